// Adds what the file leaves out: the priorities and weights of each virtual router, and IPv6 link-local addresses.

import NetworkTypes
import RouterTypes
import VRRP

extension ClusterConfiguration {
  /// The configuration with all defaults filled in. `self` must be as read from the file, and have passed
  /// `ClusterChecks`.
  var resolved: ClusterConfiguration {
    var cluster = self
    for index in nodes.indices {
      let addresses = nodes[index].addresses
      cluster.nodes[index].addresses = IPFamily.allCases.flatMap { family in addresses.filter { $0.family == family } }
    }
    for index in virtualRouters.indices {
      var router = virtualRouters[index]
      router.candidates = resolvedCandidates(of: router)
      // The default weight depends on whether a tracker is `primary`, so that is resolved first.
      router.trackers = router.trackers.map { resolve($0.tracker, automaticWeight: 0) }
      let automaticWeight = router.automaticWeight
      router.trackers = router.trackers.map { resolve($0.tracker, automaticWeight: automaticWeight) }
      // A former primary that returns must not take the address from the present one.
      if router.tracksPrimary { router.settings.preemption = .never }
      router.vrid = uniqueVRID(index, among: cluster.virtualRouters[..<index])
      router.addresses = Self.withLinkLocalFirst(router.addresses, vrid: router.vrid)
      cluster.virtualRouters[index] = router
    }
    return cluster
  }

  /// The effect of a tracker on a virtual router whose default weight is `automaticWeight`.
  private func resolve(_ name: TrackerName, automaticWeight: Int) -> TrackedBy {
    let definition = tracker(named: name)
    let isPrimary = definition?.isPrimary == true
    let weight = isPrimary ? 0 : definition?.weight
    return TrackedBy(
      tracker: name, weight: weight ?? automaticWeight, isAutomatic: weight == nil, nodes: definition?.nodes ?? [],
      isPrimary: isPrimary)
  }

  /// The members of a virtual router, with their priorities.
  private func resolvedCandidates(of router: VirtualRouterEntry) -> [Participant] {
    if router.candidates.isEmpty { return defaultCandidates }
    return PriorityRules.candidates(participants(in: router))
  }

  /// The members of a virtual router without its own list of `nodes`.
  var defaultCandidates: [Participant] {
    nodes.map { Participant(node: $0.name, priority: $0.priority) }
  }

  /// The file's VRID or, if an earlier virtual router on another network has it, the highest one that is free.
  private func uniqueVRID(_ index: Int, among earlier: ArraySlice<VirtualRouterEntry>) -> VRID {
    let written = virtualRouters[index].advertisedVRID
    guard earlier.contains(where: { $0.vrid == written }) else { return written }
    let taken = Set((virtualRouters.map(\.advertisedVRID) + earlier.map(\.vrid)).map(\.rawValue))
    // There are at most 255 virtual routers, and two of them have the same VRID.
    let highestFree = valid((1...UInt8.max).last { !taken.contains($0) })
    return valid(VRID(rawValue: highestFree))
  }

  /// The first address of an IPv6 list is link-local (RFC 9568 §5.2.9): the file's own, or one derived from the VRID.
  private static func withLinkLocalFirst(_ addresses: [VirtualAddress], vrid: VRID) -> [VirtualAddress] {
    let ipv6 = addresses.filter { $0.address.family == .ipv6 }
    guard !ipv6.isEmpty else { return addresses }
    let ipv4 = addresses.filter { $0.address.family == .ipv4 }
    let linkLocal = ipv6.first(where: \.ip.isLinkLocal) ?? VirtualAddress(linkLocalAddress(for: vrid))
    return ipv4 + [linkLocal] + ipv6.filter { $0 != linkLocal }
  }

  /// fe80::200:5eff:fe00:2XX/64, where XX is the VRID. It is the modified EUI-64 interface identifier (RFC 4291 §2.5.1)
  /// of the virtual router MAC address 00-00-5E-00-02-XX (RFC 9568 §7.3), so no host has it already.
  static func linkLocalAddress(for vrid: VRID) -> InterfaceAddress {
    let prefix = UInt128(0xfe80) << 112
    let identifier: UInt128 = 0x0200_5eff_fe00_0200 | UInt128(vrid.rawValue)
    return valid(InterfaceAddress(address: .v6(IPv6Address(rawValue: prefix | identifier)), prefixLength: 64))
  }
}
