import Configuration
import LinuxNetwork
import NetworkTypes
import ProblemTypes
import Status
import TextOutput
import VRRP

/// Sends ARP and neighbor discovery requests to find peers that cannot be reached, and hosts that have a virtual
/// address without advertising it. The frames bypass this host's firewall.
struct Neighbors: Sendable {
  let context: DoctorContext
  /// The VRIDs that were advertised on the network; nil if the doctor has not listened.
  let advertised: Set<UInt8>?

  private static let timeout = Duration.milliseconds(500)
  /// The number of times that a probe may be sent, since frames can be lost.
  private static let rounds = 3

  func findings() -> [Problem] {
    context.vrrpInterfaces.flatMap(findings(on:))
  }

  private func findings(on interface: HostInterface) -> [Problem] {
    guard interface.hasCarrier, let hardware = interface.hardwareAddress else { return [] }
    func isOnLink(_ address: IPAddress) -> Bool { interface.addresses.contains { $0.network(contains: address) } }
    let peers = context.peers.flatMap { peer in peer.addresses.filter(isOnLink).map { (node: peer, address: $0) } }
    let peerAddresses = peers.map(\.address)
    let free = unclaimed.filter { isOnLink($0.ip) }
    let targets = peerAddresses + free.map(\.ip)
    guard let holders = probe(targets, mustReply: Set(peerAddresses), on: interface, hardware) else { return [] }
    var findings: [Problem] = []
    for peer in peers where holders[peer.address] == nil && !isVLANSuspected(toward: peer.node, on: interface) {
      findings.append(unreachablePeerFinding(peer.node, peer.address, interface))
    }
    for virtual in free {
      if let holder = holders[virtual.ip] { findings.append(addressInUseFinding(virtual, holder, interface)) }
    }
    return findings
  }

  /// Whether the status already says that this node or the peer does not hear the holder on this interface. An
  /// unanswered probe then adds nothing, and the fault may be on this side.
  private func isVLANSuspected(toward peer: ClusterConfiguration.NodeEntry, on interface: HostInterface) -> Bool {
    guard let status = context.status else { return false }
    let affected = status.summary.problems.filter(\.isAboutSilentNetwork).map(\.virtualRouter)
    let routers = status.virtualRouters.filter { affected.contains($0.name) && $0.interface == interface.name }
    return routers.flatMap(\.oneWayLinks).contains { link in
      [status.node, peer.name.rawValue].contains(link.to)
    }
  }

  /// The virtual addresses that no host should have: vipd does not run here, and no router advertises them.
  private var unclaimed: [InterfaceAddress] {
    guard context.status == nil, let advertised else { return [] }
    return context.routers.filter { !advertised.contains($0.advertisedVRID.rawValue) }
      .flatMap(\.addresses).map(\.address).filter { !$0.ip.isLinkLocal }
  }

  private func unreachablePeerFinding(
    _ peer: ClusterConfiguration.NodeEntry, _ address: IPAddress, _ interface: HostInterface
  ) -> Problem {
    Problem(
      .peerUnreachable, .error, "\(peer.name) (\(address))",
      seen: "it does not answer \(address.family == .ipv4 ? "ARP" : "neighbor discovery") on \(interface.name)",
      why:
        "the host or its link is down, it has a different address, or it is on a different network: it cannot take over",
      fix: ["ip -brief address"], on: peer.name.rawValue)
  }

  private func addressInUseFinding(_ virtual: InterfaceAddress, _ holder: MACAddress, _ interface: HostInterface)
    -> Problem
  {
    Problem(
      .addressInUse, .error, virtual.description,
      seen: "\(holder) answers for it on \(interface.name), but no router advertises it",
      why: "another host has the address: when a node also holds it, clients may reach either one",
      advice:
        "choose another virtual address, or remove it from that host: your DHCP server or your switch knows its MAC address",
      fix: ["ip neighbor show"])
  }

  /// Probes the addresses, and repeats that while one in `mustReply` is silent.
  ///
  /// - Returns: the MAC address of each address that replied; nil if the interface cannot be opened.
  private func probe(
    _ addresses: [IPAddress], mustReply: Set<IPAddress>, on interface: HostInterface, _ hardware: MACAddress
  ) -> [IPAddress: MACAddress]? {
    guard let listener = try? LinkListener(for: .neighbors, on: interface.name) else { return nil }
    let own = Set(context.interfaces.compactMap(\.hardwareAddress))
    // Probes are not sent from a virtual address, because that would tell the neighbors that this host has it.
    let virtual = Set(context.virtualAddresses.map(\.ip)).subtracting(context.node.addresses)
    let sources = interface.addresses.filter { !virtual.contains($0.ip) }
    var holders: [IPAddress: MACAddress] = [:]
    let clock = ContinuousClock()
    for round in 0..<Self.rounds {
      let missing = addresses.filter { holders[$0] == nil }
      let needsRound = round == 0 ? !missing.isEmpty : missing.contains(where: mustReply.contains)
      guard needsRound else { break }
      let probes = missing.compactMap { address in
        // Proxy ARP answers ordinary requests for an address that no host has.
        address.family == .ipv4 && !mustReply.contains(address)
          ? AddressProbe(anonymouslyFor: address, hardwareAddress: hardware)
          : AddressProbe(for: address, from: sources, hardwareAddress: hardware)
      }
      for probe in probes { listener.send(probe.frame) }
      let end = clock.now + Self.timeout
      while addresses.contains(where: { holders[$0] == nil }), LinkListener.wait(for: [listener], until: end) {
        guard let frame = listener.nextFrame(), let claim = try? NeighborClaim.decode(frame),
          !own.contains(claim.hardwareAddress), addresses.contains(claim.address)
        else { continue }
        holders[claim.address] = claim.hardwareAddress
      }
    }
    return holders
  }
}
