import AddressProbing
import Configuration
import Failover
import LinuxNetwork
import NetworkTypes
import ProblemTypes
import Status
import VRRP

/// Sends ARP and neighbor discovery requests to find peers that cannot be reached, and hosts that have a virtual
/// address without advertising it. The frames bypass this host's firewall.
struct Neighbors: Sendable {
  let context: DoctorContext
  /// The VRIDs that were advertised on the network; nil if the doctor has not listened.
  let advertised: Set<UInt8>?

  func findings() -> [Problem] {
    let findings = context.vrrpInterfaces.flatMap(findings(on:))
    let reported = Set(findings.map(\.subject))
    return findings + newAddressFindings().filter { !reported.contains($0.subject) }
  }

  /// The findings for the addresses that a reload would refuse: this node does not use them yet, and a host has them.
  private func newAddressFindings() -> [Problem] {
    let inUse = (context.status?.virtualRouters ?? []).flatMap(\.addresses).compactMap { InterfaceAddress($0.address) }
    let searches = AddressSearch.all(
      for: context.configuration.virtualRouters(for: context.node.name), except: Set(inUse.map(\.ip)),
      on: context.interfaces.map(\.link.interface))
    do throws(HostNetworkFailure) {
      return try searches.findConflicts().map { conflict in
        addressInUseFinding(conflict.address, conflict.host, on: conflict.interface)
      }
    } catch {
      let why = "a host that has a new virtual address would go unnoticed"
      return [
        Problem(.notChecked, .note, "new addresses", seen: error.description, why: why, fix: ["sudo vipctl doctor"])
      ]
    }
  }

  private func findings(on interface: HostInterface) -> [Problem] {
    guard interface.hasCarrier, let hardware = interface.hardwareAddress else { return [] }
    func isOnLink(_ address: IPAddress) -> Bool { interface.addresses.contains { $0.network(contains: address) } }
    let peers = context.peers.flatMap { peer in peer.addresses.filter(isOnLink).map { (node: peer, address: $0) } }
    let peerAddresses = peers.map(\.address)
    let free = unclaimed.filter { isOnLink($0.ip) }
    guard let holders = probe(peers: peerAddresses, free: free.map(\.ip), on: interface, hardware) else { return [] }
    var findings: [Problem] = []
    for peer in peers where holders[peer.address] == nil && !isVLANSuspected(toward: peer.node, on: interface) {
      findings.append(unreachablePeerFinding(peer.node, peer.address, interface))
    }
    for virtual in free {
      guard let holder = holders[virtual.ip]?.first else { continue }
      findings.append(addressInUseFinding(virtual, holder, on: interface.name))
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

  private func addressInUseFinding(_ virtual: InterfaceAddress, _ holder: MACAddress, on interface: String) -> Problem {
    Problem(
      .addressInUse, .error, virtual.description,
      seen: "\(holder) answers for it on \(interface), but no router advertises it",
      why: "another host has the address: when a node also holds it, clients may reach either one",
      advice:
        "choose another virtual address, or remove it from that host: your DHCP server or your switch knows its MAC address",
      fix: ["ip neighbor show"])
  }

  /// - Returns: The hosts that have answered for each address; nil if the interface cannot be opened.
  private func probe(peers: [IPAddress], free: [IPAddress], on interface: HostInterface, _ hardware: MACAddress)
    -> [IPAddress: Set<MACAddress>]?
  {
    // Probes are not sent from a virtual address, because that would tell the neighbors that this host has it.
    let virtual = Set(context.virtualAddresses.map(\.ip)).subtracting(context.node.addresses)
    let sources = interface.addresses.filter { !virtual.contains($0.ip) }
    let forPeers = peers.compactMap { AddressProbe(for: $0, from: sources, hardwareAddress: hardware) }
    let forOwners = free.compactMap { AddressProbe(forOwnerOf: $0, from: sources, hardwareAddress: hardware) }
    return try? LinkListener.replies(to: forPeers + forOwners, on: interface.name, mustReply: Set(peers))
  }
}
