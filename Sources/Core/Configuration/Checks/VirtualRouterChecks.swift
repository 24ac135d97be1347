import NetworkTypes
import RouterTypes
import VRRP

/// Checks whether the keys of one virtual router agree with each other, and with the file's nodes and trackers.
struct VirtualRouterChecks {
  /// An advertisement counts its addresses in one byte. RFC 9568 §5.2.5
  private static let maxAdvertisedAddresses = 255
  private static let maxListedAddresses: Int = 4

  private let cluster: ClusterConfiguration
  private let router: ClusterConfiguration.VirtualRouterEntry
  /// The virtual router's entry in the file.
  private let yaml: YAMLNode
  private var diagnostics = Diagnostics()

  /// The errors and warnings about `router`, which was read from `yaml`.
  static func diagnostics(
    of router: ClusterConfiguration.VirtualRouterEntry, at yaml: YAMLNode, in cluster: ClusterConfiguration
  ) -> Diagnostics {
    var checks = VirtualRouterChecks(cluster: cluster, router: router, yaml: yaml)
    checks.checkReferences()
    checks.checkHooks()
    checks.checkCandidateCount()
    checks.checkFamilies()
    checks.checkNetworks()
    checks.checkPrefixLengths()
    checks.checkVersion()
    checks.checkMulticastPriorities()
    checks.checkPrimary()
    checks.checkDemotion()
    checks.checkAddressOwner()
    checks.checkHopLimit()
    return checks.diagnostics
  }

  private var candidates: [ClusterConfiguration.NodeEntry] { cluster.participants(in: router) }

  private var addressOwner: ClusterConfiguration.NodeEntry? { candidates.first { $0.priority == .addressOwner } }

  // MARK: Nodes and trackers

  private mutating func checkReferences() {
    checkNodeNames(router.candidates.map(\.node), in: yaml["nodes"])
    let tracked = router.trackers.map(\.tracker)
    diagnostics.add(
      NameChecks.references(tracked, in: yaml["track"], known: cluster.trackers.map(\.name), noun: "tracker"))
  }

  private mutating func checkNodeNames(_ names: [NodeName], in list: YAMLNode?) {
    diagnostics.add(NameChecks.references(names, in: list, known: cluster.nodes.map(\.name), noun: "node"))
  }

  private mutating func checkCandidateCount() {
    if router.candidates.count == 1, cluster.nodes.count > 1 {
      diagnostics.warn(
        "virtual router '\(router.name)' has only one node, so no other node can take over",
        at: yaml["nodes"]?.keyPosition, hint: "list a second node")
    }
  }

  private mutating func checkAddressOwner() {
    guard let owner = addressOwner else { return }
    let restrictsPreemption = router.preemption != .immediate && router.preemption.delay != Preemption.standard.delay
    if restrictsPreemption {
      diagnostics.warn(
        "'preempt' does not apply to '\(owner.name)': a node with priority 255 always takes over", at: yaml["preempt"],
        hint: "give it 254 or less (RFC 9568 §6.1, Preempt_Mode)")
    }
  }

  /// With a tracker that has `primary`, only the primary of the database may hold the addresses.
  private mutating func checkPrimary() {
    let checks = router.trackers.compactMap { cluster.tracker(named: $0.tracker) }.filter(\.isPrimary)
    guard !checks.isEmpty else { return }
    if let owner = addressOwner {
      diagnostics.error(
        "with priority 255, '\(owner.name)' would hold the addresses as a replica too", at: yaml["track"],
        hint: "give it 254 or less")
    }
    for candidate in candidates {
      let hasCheck = checks.contains { check in check.nodes.isEmpty || check.nodes.contains(candidate.name) }
      guard !hasCheck else { continue }
      diagnostics.error(
        "'\(candidate.name)' has no check with 'primary', so it could hold the addresses without a database",
        at: yaml["track"], hint: "remove 'nodes' from the tracker")
    }
    if router.keepsConnections {
      diagnostics.error(
        "open connections would stay with the old primary", at: yaml["connections"], hint: "remove 'connections'")
    }
  }

  /// Warns if `verify` has `failover: true`, but can never demote a holder.
  private mutating func checkDemotion() {
    guard router.verify?.failsOver == true, let obstacle = cluster.obstacleToDemotion(in: router) else { return }
    diagnostics.warn(
      "'failover' has no effect: \(obstacle)", at: yaml["verify"]?["failover"], hint: "remove 'failover'")
  }

  // MARK: Hooks

  private mutating func checkHooks() {
    guard let notify = yaml["notify"] else { return }
    let isSingleHook = notify["run"] != nil || notify["http"] != nil
    let places = isSingleHook ? [notify] : notify.elements
    for (program, place) in zip(router.notify, places) {
      checkNodeNames(program.nodes, in: place["nodes"])
      guard let request = program.request else { continue }
      let holders = router.candidates.isEmpty ? cluster.defaultCandidates : router.candidates
      diagnostics.checkRequest(request, at: place["http"], senders: holders.map(\.node).filter(program.runs))
    }
  }

  // MARK: Addresses

  private mutating func checkFamilies() {
    let entries = zip(router.addresses, yaml.entries(of: "addresses")).map { virtual, place in
      (address: virtual.address, place: place)
    }
    for family in router.families {
      let addresses = entries.filter { $0.address.family == family }
      let lacking = cluster.participants(in: router).filter { $0.address(family) == nil }.map(\.name.rawValue)
      if !lacking.isEmpty {
        diagnostics.error(
          "\(addresses[0].address) needs nodes with an \(family.label) address: "
            + "\(lacking.joined(separator: ", ")) \(lacking.count == 1 ? "has" : "have") none",
          at: addresses[0].place, hint: "a node may have several addresses: address: [10.0.10.31, \"fd10::31\"]")
      }
      // If the file has no link-local IPv6 address, vipd adds one, which needs room too.
      let addsLinkLocal = family == .ipv6 && !addresses.contains { $0.address.ip.isLinkLocal }
      let limit = addsLinkLocal ? Self.maxAdvertisedAddresses - 1 : Self.maxAdvertisedAddresses
      if addresses.count > limit {
        diagnostics.error(
          "\(addresses.count) \(family.label) addresses: an advertisement has room for \(limit)",
          at: addresses[limit].place,
          hint: "move the others to a second virtual router with its own VRID")
      }
    }
  }

  /// An address outside the network of its nodes usually belongs on another interface.
  private mutating func checkNetworks() {
    for (virtual, place) in zip(router.addresses, yaml.entries(of: "addresses")) {
      let address = virtual.address
      guard virtual.interface == nil, address.showsNetwork else { continue }
      let participants = cluster.participants(in: router)
      let outside = participants.filter { node in
        node.address(address.family) != nil && node.address(in: address) == nil
      }
      guard !outside.isEmpty else { continue }
      let names = outside.map { node in
        let sameFamily = node.addresses.filter { $0.family == address.family }
        let rest = sameFamily.count > Self.maxListedAddresses ? ", …" : ""
        let listed = sameFamily.prefix(Self.maxListedAddresses).map(\.description)
        return "\(node.name) (\(listed.joined(separator: ", "))\(rest))"
      }
      let hint =
        outside.count < participants.count
        ? "add the node's address in that network: address: [\(outside[0].addresses[0]), …]"
        : "vipd installs it on the interface that has an address in that network; if there is none, correct the prefix length, or"
          + " name the interface: {address: \(address), interface: eth1}"
      diagnostics.all.append(
        Diagnostic(
          severity: .warning, position: place.position,
          message: "not in the network of \(address): \(names.joined(separator: ", "))",
          hint: hint, outsideAddress: address.ip))
    }
  }

  /// The holder gets a route to each address's whole network, which overrides its default route.
  private mutating func checkPrefixLengths() {
    for (virtual, place) in zip(router.addresses, yaml.entries(of: "addresses")) where !virtual.ip.isLinkLocal {
      let address: InterfaceAddress = virtual.address
      let (shortest, usual): (Int, Int) = address.family == .ipv4 ? (8, 24) : (48, 64)
      guard address.prefixLength < shortest else { continue }
      diagnostics.warn(
        "no LAN is as large as \(address.network)/\(address.prefixLength), and the holder may route all of it there",
        at: place, hint: "write the prefix length of the address's network, such as /\(usual)")
    }
  }

  // MARK: The protocol

  private mutating func checkVersion() {
    guard router.version == .v2 else {
      if router.password != nil {
        diagnostics.error(
          "'password' needs 'version: 2'", at: yaml["password"], hint: "VRRPv3 has no passwords (RFC 9568 §9)")
      }
      return
    }
    if router.password != nil {
      diagnostics.warn(
        "the password is sent in clear text, so it protects nothing", at: yaml["password"],
        hint: "keep it while any host runs keepalived; after that, use 'signing'")
    }
    if router.checksum != .auto { diagnostics.warn("'checksum' has no effect with version 2", at: yaml["checksum"]) }
    if router.families.contains(.ipv6) {
      diagnostics.error("VRRPv2 supports only IPv4 addresses", at: yaml["addresses"], hint: "use 'version: 3'")
    }
    let isInWholeSeconds = router.interval.centiseconds.isMultiple(of: 100)
    if !isInWholeSeconds {
      diagnostics.error("VRRPv2 supports only whole seconds", at: yaml["interval"], hint: "use 'version: 3'")
    }
  }

  private mutating func checkMulticastPriorities() {
    // IPv6 advertisements come from link-local addresses, which the file does not have: only the priority shows which
    // node sent one. With equal priorities, two nodes could each win one family.
    let isDualStack = router.families.count == 2
    let hasEqualPriorities = Set(candidates.map(\.priority)).count < candidates.count
    if router.transport == .multicast, isDualStack, hasEqualPriorities {
      diagnostics.error(
        "multicast with IPv4 and IPv6 addresses needs a different priority for each node", at: yaml["transport"])
    }
  }

  private mutating func checkHopLimit() {
    let acceptedHops = UInt8.max - router.minimumHopLimit
    guard acceptedHops > 0 else { return }
    diagnostics.warn(
      "advertisements from up to \(acceptedHops) routers away are accepted",
      at: yaml["minimum_ttl"],
      hint: "255 rejects packets from other networks; use less only for peers that cannot send 255")
  }
}

extension Diagnostics {
  /// Checks a request of `notify` or `alerts` that these nodes may send.
  mutating func checkRequest(_ request: ClusterConfiguration.Request, at place: YAMLNode?, senders: [NodeName]) {
    for (name, values) in request.values.sorted(by: { $0.key < $1.key }) {
      guard let lacking = senders.first(where: { values[$0] == nil }) else { continue }
      error("'\(name)' has no value for node '\(lacking)'", at: place?["values"]?[name])
    }
    let staysOnHost = IPAddress(request.url.service.host)?.isLoopback == true
    if request.secret != nil, !request.url.isSecure, !staysOnHost {
      warn("the secret is sent in clear text", at: place?["url"], hint: "use https://")
    }
  }
}
