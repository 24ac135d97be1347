// The networks of the virtual addresses: whether this host is in them, and whether anything arrives there. A link with carrier may
// lead nowhere: a VLAN may be missing on the switch port. Members compare what they receive.

import NetworkTypes
import VRRP

extension Node {
  /// The networks of the addresses that this host can serve, and for how long nothing was received there.
  func networkReports(at now: Instant) -> [Hello.Network] {
    var reports: [Hello.Network] = []
    for index in routers.indices where !routers[index].isRemoved {
      for (address, interface) in routers[index].placement?.carrying ?? [:] where isHome(interface, of: address) {
        guard !isSecondNetwork(address, on: interface, of: index) else { continue }
        let digest = AddressDigest(address.address.network)
        guard !reports.contains(where: { $0.digest == digest }), reports.count < Hello.mostNetworks else { continue }
        reports.append(Hello.Network(digest: digest, silence: silence(on: interface.index, at: now)))
      }
    }
    return reports.sorted { $0.digest.rawValue < $1.digest.rawValue }
  }

  /// Whether an address is in another network on VRRP's own link. Members can serve it there without an address of their own in it.
  private func isSecondNetwork(_ address: VirtualAddress, on interface: NetworkInterface, of index: Int) -> Bool {
    let sources = routers[index].core.configuration.families.map(\.localAddress)
    return sources.contains { source in interface.holds(source) }
      && !sources.contains { source in address.address.network(contains: source) }
  }

  /// Whether an address belongs to an interface because of the host's own address there, or because of the file.
  private func isHome(_ interface: NetworkInterface, of address: VirtualAddress) -> Bool {
    !address.address.address.isLinkLocal
      && (address.interface != nil || interface.hostAddress(covering: address.address.address) != nil)
  }

  private func silence(on interfaceIndex: Int, at now: Instant) -> Duration {
    traffic[interfaceIndex].map { now - $0 } ?? .seconds(600)
  }

  /// Whether an address belongs to a network that members have, but this host does not. Without a member that knows better, an address
  /// that fits no interface is on the one that VRRP uses.
  func isElsewhere(_ address: VirtualAddress, than interface: NetworkInterface) -> Bool {
    guard !address.address.address.isLinkLocal, !isHome(interface, of: address) else { return false }
    let digest = AddressDigest(address.address.network)
    return members.contains { member in member.networks.contains { $0.digest == digest } }
  }

  mutating func learnNetworks(_ networks: [Hello.Network], of member: Int, at now: Instant) {
    let known = members[member].networks.map(\.digest)
    members[member].networks = networks
    if known != networks.map(\.digest) { relocate(at: now) }
  }

  // MARK: Taking over without having received anything

  /// Unless the file has `preempt: true`, a holder that has just booted must not win against the one that it could not hear: its switch port may
  /// forward only seconds after the link is up. So it advertises priority 1 until it has received something for four intervals.
  mutating func checkBlindness(of index: Int) {
    guard routers[index].core.configuration.preemption.protectsLowerPriority, members.contains(where: isNeighbor),
      let interfaces = routers[index].placement?.speaking.values, !interfaces.isEmpty
    else { return }
    let isBlind = interfaces.allSatisfy { interface in
      traffic[interface.index].map { heard in linkedSince.map { heard < $0 } ?? true } ?? true
    }
    if routers[index].core.isBlind != isBlind { routers[index].core.isBlind = isBlind }
  }

  /// Whether a member's kernel would answer this node's probes. Otherwise silence is normal.
  private func isNeighbor(_ member: Member) -> Bool {
    interfaces.contains { $0.hardwareAddress != nil && $0.hostAddress(covering: member.address) != nil }
  }

  mutating func noteTraffic(on interface: Int, at now: Instant) {
    traffic[interface] = now
    for index in routers.indices where routers[index].blindness != nil {
      guard routers[index].blindness?.end == nil else { continue }
      routers[index].blindness = Blindness(end: now + routers[index].core.configuration.interval.duration * 4)
    }
  }

  mutating func endBlindness(of index: Int, at now: Instant) {
    guard let end = routers[index].blindness?.end, end <= now else { return }
    routers[index].blindness = nil
    settle(index, at: now)
  }

  // MARK: Silent networks

  /// Looks for networks on which this node receives nothing, but a member does. Once a second, with the hellos.
  mutating func reviewNetworks(at now: Instant) {
    let interval = ChannelTimes.helloInterval
    // Two reviews, which may each be early.
    let limit = (interval - ChannelTimes.earliness) * 2
    let suspects = Set(
      servedInterfaces.filter { carrier in
        guard silence(on: carrier, at: now) >= limit, now - (carrierSince[carrier] ?? now) >= interval * 2 else {
          return false
        }
        let digests = digests(on: carrier)
        // Once it was found, only something that arrives ends it. What members receive comes and goes.
        if silentCarriers.contains(carrier) { return true }
        return members.contains { member in
          member.isCurrent(at: now)
            && member.networks.contains { digests.contains($0.digest) && $0.silence < interval * 2 }
        }
      })
    // Without hellos from members, only the interface's counters show whether anything arrives.
    if servedInterfaces.contains(where: { silence(on: $0, at: now) >= interval }) { output.append(.countTraffic) }
    // After a failure that concerned all nodes, this one may be the last to receive something.
    suspectCarriers = suspects.reduce(into: [:]) { $0[$1] = suspectCarriers[$1] ?? now }
    let silent = Set(suspectCarriers.filter { now - $0.value >= interval * 3 / 2 }.keys)
    guard silent != silentCarriers else { return }
    silentCarriers = silent
    for index in routers.indices { setHostBlocker(of: index, at: now) }
  }

  private func digests(on carrier: Int) -> Set<AddressDigest> {
    let addresses = routers.flatMap { ($0.placement?.carrying ?? [:]).filter { $0.value.index == carrier }.keys }
    return Set(addresses.filter { !$0.address.address.isLinkLocal }.map { AddressDigest($0.address.network) })
  }

  /// The kernel's counters of received packets.
  mutating func countTraffic(_ counters: [Int: UInt64], at now: Instant) {
    for (interface, count) in counters {
      if let known = trafficCounters[interface], known != count { traffic[interface] = now }
    }
    trafficCounters = counters
    traffic = traffic.filter { counters[$0.key] != nil }
  }

  /// Why this node should hold the addresses only if no other one can; nil if all their networks work.
  func networkFailure(of router: Router) -> String? {
    guard let placement = router.placement else { return nil }
    for address in router.core.configuration.addresses {
      if let blocker = placement.missing[address] {
        return "\(address.address): "
          + MessageFormatter(configuration: router.configuration, now: Instant(sinceBoot: .zero))
          .text(for: blocker)
      }
      if let carrier = placement.carrying[address], silentCarriers.contains(carrier.index) {
        return "\(address.address): nothing arrives on \(carrier.name), but other nodes receive something there"
          + " (check the VLAN of its switch port)"
      }
    }
    return nil
  }
}

/// This node became Active before it had received anything.
struct Blindness: Sendable {
  /// Nil until something is received.
  var end: Instant?
}
