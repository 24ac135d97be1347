// Checks whether the values of a cluster file are consistent. Every check reports all diagnostics, each at the value to
// change.

import NetworkTypes
import RouterTypes
import VRRP

/// Runs all checks of a file. The checks of trackers, of `control`, and of conflicts between virtual routers are here;
/// the others have their own types.
struct ClusterChecks {
  /// The configuration as it was read: its lists have the same order as in `root`.
  private let cluster: ClusterConfiguration
  private let root: YAMLNode
  private var diagnostics = Diagnostics()

  /// All errors and warnings about `cluster`, which was read from `root` and is not resolved yet.
  ///
  /// - Parameter localOnly: this host's addresses that are only on `lo` or a dummy interface, with its name.
  static func diagnostics(in cluster: ClusterConfiguration, root: YAMLNode, localOnly: [IPAddress: String])
    -> Diagnostics
  {
    var checks = ClusterChecks(cluster: cluster, root: root)
    checks.run(localOnly: localOnly)
    return checks.diagnostics
  }

  private var routerEntries: [YAMLNode] { root.entries(of: "virtual_routers") }

  private mutating func run(localOnly: [IPAddress: String]) {
    checkSize()
    guard !diagnostics.haveErrors else { return }
    diagnostics.add(NodeChecks.diagnostics(in: cluster, root: root, localOnly: localOnly))
    checkTrackers()
    checkVirtualAddresses()
    checkRouterNames()
    checkVRIDs()
    for (router, yaml) in zip(cluster.virtualRouters, routerEntries) {
      diagnostics.add(VirtualRouterChecks.diagnostics(of: router, at: yaml, in: cluster))
      diagnostics.checkHooks(router.notify, at: yaml["notify"])
    }
    checkAlerts()
    checkControl()
  }

  private mutating func checkAlerts() {
    for (alert, place) in zip(cluster.alerts, root.entries(of: "alerts")) {
      diagnostics.checkArguments(of: alert, at: place["run"] ?? place)
      guard let request = alert.request else { continue }
      diagnostics.checkRequest(request, at: place["http"], senders: cluster.nodes.map(\.name))
      diagnostics.checkAlert(request, at: place["http"])
    }
  }

  /// Limits the length of the lists. A larger file is a mistake or an attack, and the checks would take long.
  private mutating func checkSize() {
    let limits = [
      ("nodes", SizeLimits.nodes), ("trackers", SizeLimits.trackers),
      ("virtual_routers", SizeLimits.virtualRouters), ("alerts", SizeLimits.alerts),
    ]
    for (key, limit) in limits { checkLength(of: key, in: root, limit: limit) }
    for node in root.entries(of: "nodes") { checkLength(of: "address", in: node, limit: SizeLimits.addressesOfNode) }
    checkTotal(\.addresses.count, of: "addresses", limit: SizeLimits.virtualAddresses)
    checkTotal(\.routes.count, of: "routes", limit: SizeLimits.routes)
    checkTotal(\.notify.count, of: "notify", limit: SizeLimits.hooks)
  }

  private mutating func checkLength(of key: String, in parent: YAMLNode, limit: Int) {
    let entries = parent.entries(of: key)
    guard entries.count > limit else { return }
    diagnostics.error("'\(key)' has \(entries.count) entries, but only \(limit) are allowed", at: entries[limit])
  }

  /// Limits a list over all virtual routers. The error points at the one that exceeds the limit.
  private mutating func checkTotal(
    _ count: (ClusterConfiguration.VirtualRouterEntry) -> Int, of key: String, limit: Int
  ) {
    let owners = zip(cluster.virtualRouters, routerEntries).flatMap { repeatElement($1, count: count($0)) }
    guard owners.count > limit else { return }
    diagnostics.error(
      "'\(key)' has \(owners.count) entries in all virtual routers together, but only \(limit) are allowed",
      at: owners[limit][key]?.keyPosition)
  }

  // MARK: Trackers

  private mutating func checkTrackers() {
    let used = Set(cluster.virtualRouters.flatMap(\.trackers).map(\.tracker))
    // An unknown name in `track` has an error of its own.
    let areAllUsedNamesKnown = used.isSubset(of: cluster.trackers.map(\.name))
    for (tracker, yaml) in zip(cluster.trackers, root.entries(of: "trackers")) {
      diagnostics.add(
        NameChecks.references(tracker.nodes, in: yaml["nodes"], known: cluster.nodes.map(\.name), noun: "node"))
      if case .script(let script) = tracker.kind, let mistake = ShellLineMistake(in: script.command) {
        if mistake.isOnlyWarning {
          diagnostics.warn(mistake.message, at: yaml["script"], hint: mistake.cure)
        } else {
          diagnostics.error(mistake.message, at: yaml["script"], hint: mistake.cure)
        }
      }
      if case .http(let check) = tracker.kind, !check.isSecure, !check.verifies {
        diagnostics.warn("'verify' has no effect without https", at: yaml["http"]?["verify"]?.keyPosition)
      }
      if case .file(let check) = tracker.kind, check.holdsWeight, let weight = tracker.weight, weight > 0 {
        diagnostics.warn(
          "'\(tracker.name)' has 'holds: weight' and a positive 'weight', so a node counts as unhealthy while its number is below \(weight)",
          at: yaml["weight"]?.position, details: ["`vipctl drain` refuses to hand over to such a node"],
          hint: "leave 'weight' out: the number in the file is added to the priority without it")
      }
      let probed = Self.possibleHosts(of: tracker.kind).compactMap { IPAddress($0) }
      if let warning = cluster.virtualAddressWarning(for: tracker, probing: probed) {
        diagnostics.warn(warning, at: yaml[tracker.kind.key], hint: "ask 127.0.0.1 or ::1")
      }
      if let node = singleNode(probedBy: tracker) {
        diagnostics.warn(
          "'\(tracker.name)' checks the address of \(node), so all nodes get the same result, and nothing fails over",
          at: yaml[tracker.kind.key], hint: "ask 127.0.0.1 or ::1, or give each node a tracker of its own with 'nodes'")
      }
      if !used.contains(tracker.name), areAllUsedNamesKnown {
        diagnostics.warn(
          "tracker '\(tracker.name)' is not used", at: yaml.keyPosition,
          hint: "add it to the 'track' list of a virtual router")
      }
    }
  }

  /// The node to whose own address an `http` or `tcp` tracker connects; nil unless several nodes run that tracker.
  private func singleNode(probedBy tracker: ClusterConfiguration.Tracker) -> NodeName? {
    // A script's arguments may name nodes for many other reasons.
    if case .script = tracker.kind { return nil }
    let routers = cluster.virtualRouters.filter { router in router.trackers.contains { $0.tracker == tracker.name } }
    var runners = Set(routers.flatMap { $0.candidates.isEmpty ? cluster.defaultCandidates : $0.candidates }.map(\.node))
    if !tracker.nodes.isEmpty { runners.formIntersection(tracker.nodes) }
    guard runners.count > 1 else { return nil }
    let probed = Self.possibleHosts(of: tracker.kind).compactMap { IPAddress($0) }
    return cluster.nodes.first { $0.addresses.contains(where: probed.contains) }?.name
  }

  /// The hosts that a check connects to. For a script, each part of an argument that could be a host.
  private static func possibleHosts(of kind: ClusterConfiguration.TrackerKind) -> [String] {
    switch kind {
    case .http(let check): return check.socket == nil ? [check.service.host] : []
    case .tcp(let service): return [service.host]
    case .script(let check):
      // A script with grep may only look whether this host has the address, which is no request.
      let usesGrep = check.words.contains { $0.hasSuffix("grep") }
      guard !usesGrep else { return [] }
      let parts = check.words.flatMap { word in word.split { "/[]@".contains($0) } }
      return parts.flatMap { part in
        let withoutPort = part.prefix { $0 != ":" }
        return [String(part), String(withoutPort)]
      }
    default: return []
    }
  }

  // MARK: Virtual routers

  private mutating func checkRouterNames() {
    let places = routerEntries.map { $0["name"] }
    diagnostics.add(NameChecks.duplicates(in: cluster.virtualRouters.map(\.name), noun: "virtual router", at: places))
  }

  private mutating func checkVirtualAddresses() {
    let addresses = cluster.virtualRouters.flatMap(\.addresses).map(\.ip)
    let entries = routerEntries.flatMap { $0.entries(of: "addresses") }
    let places = entries.map { entry in entry["address"] ?? entry }
    let scoped = cluster.virtualRouters.flatMap { router in router.addresses.map { scope($0, in: router) } }
    diagnostics.add(NameChecks.duplicates(in: scoped, noun: "virtual address", at: places))
    for (address, place) in zip(addresses, places) {
      guard let node = cluster.nodes.first(where: { $0.addresses.contains(address) }) else { continue }
      diagnostics.error(
        "\(address) is the address of node '\(node.name)'", at: place,
        hint: "choose an unused address in the network")
    }
  }

  /// An address with its scope: a link-local address only has to be unique on its link. RFC 4007 §5
  private struct ScopedAddress: Hashable, CustomStringConvertible {
    var address: IPAddress
    /// The name of its interface, or else a node's address on that link. Nil if the address is not link-local.
    var link: String?

    var description: String { address.description }
  }

  private func scope(_ virtual: VirtualAddress, in router: ClusterConfiguration.VirtualRouterEntry) -> ScopedAddress {
    let address = virtual.ip
    guard address.isLinkLocal else { return ScopedAddress(address: address) }
    let nodeAddress = cluster.nodes.first.flatMap { node in cluster.address(of: node, in: router, address.family) }
    return ScopedAddress(address: address, link: virtual.interface ?? router.interface ?? nodeAddress?.description)
  }

  /// A VRID is unique on its network. The nodes' addresses show on which one a virtual router advertises.
  private mutating func checkVRIDs() {
    let routers = cluster.virtualRouters
    let places = routerEntries.map { $0["vrid"] }
    let free = (1...255).first { id in !routers.contains { $0.advertisedVRID.rawValue == id } }
    for (index, router) in routers.enumerated() {
      let rival = routers[..<index].firstIndex { earlier in
        earlier.advertisedVRID == router.advertisedVRID && !cluster.areSeparate(earlier, router)
      }
      guard let rival else { continue }
      let line = places[rival].map { " (first on line \($0.position.line))" } ?? ""
      let remedies = [
        hintForSharingVRID(routers[rival], router), free.map { "VRID \($0) is free in this file" },
      ]
      diagnostics.error(
        "duplicate VRID '\(router.advertisedVRID)'\(line)", at: places[index],
        hint: remedies.compactMap(\.self).joined(separator: "; "))
    }
  }

  /// The node addresses that two virtual routers lack to have the same VRID; nil unless their networks differ.
  private func hintForSharingVRID(
    _ one: ClusterConfiguration.VirtualRouterEntry, _ other: ClusterConfiguration.VirtualRouterEntry
  ) -> String? {
    let networks = one.families.flatMap(one.networks)
    let otherNetworks = other.families.flatMap(other.networks)
    let shareNetwork = networks.contains { network in otherNetworks.contains { network.sharesNetwork(with: [$0]) } }
    guard !networks.isEmpty, !otherNetworks.isEmpty, !shareNetwork else { return nil }
    let missing = missingNodeAddresses(of: one, in: networks) + missingNodeAddresses(of: other, in: otherNetworks)
    let maxListed = 4
    return "two networks can use the same VRID if each node has an address in both: "
      + missing.prefix(maxListed).joined(separator: ", ")
  }

  /// A phrase for each network and each participant that has no address in it.
  private func missingNodeAddresses(of router: ClusterConfiguration.VirtualRouterEntry, in networks: [InterfaceAddress])
    -> [String]
  {
    networks.flatMap { network in
      let lacking = cluster.participants(in: router).filter { $0.address(in: network) == nil }
      return lacking.map { node in "\(node.name) has none in \(network.network)/\(network.prefixLength)" }
    }
  }

  // MARK: Control

  private mutating func checkControl() {
    guard let address = cluster.control.listen?.address else { return }
    let isWildcard = address.bytes.allSatisfy { $0 == 0 }
    guard !address.isLoopback, !isWildcard else { return }
    diagnostics.warn(
      "at most one node has the address \(address), but every node uses this file", at: root["control"]?["listen"],
      hint: "every node has 127.0.0.1 and ::1; 0.0.0.0 and :: are all addresses of a node")
  }
}

extension ClusterConfiguration {
  /// The warning that a tracker connects to an address of a virtual router that tracks it; nil if `probed` has none.
  public func virtualAddressWarning(for tracker: Tracker, probing probed: [IPAddress]) -> String? {
    let routers = virtualRouters.filter { router in router.trackers.contains { $0.tracker == tracker.name } }
    guard let address = routers.flatMap(\.addresses).map(\.ip).first(where: probed.contains) else { return nil }
    return
      "'\(tracker.name)' checks the virtual address \(address), so all nodes get the holder's result, and none is better if that fails"
  }
}

extension IPFamily {
  /// The family's name in messages: `IPv4` or `IPv6`.
  public var label: String { self == .ipv4 ? "IPv4" : "IPv6" }
}
