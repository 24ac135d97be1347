import Configuration
import NetworkTypes
import RouterTypes
import TextOutput
import VRRP

/// Converts a virtual router so that it can share its election with keepalived during a migration, or says that it
/// cannot.
struct RouterConverter {
  typealias Entry = ClusterConfiguration.VirtualRouterEntry

  let router: MatchedRouter
  /// The nodes, and the virtual routers that are already converted.
  let cluster: ClusterConfiguration
  /// The VRIDs of all instances on all hosts.
  let keepalivedVRIDs: [Int]
  let log: FindingLog

  /// The virtual router for the cluster file, without trackers and programs. Nil if it has no valid VRID.
  func makeEntry() -> Entry? {
    guard let number = router.commonValue(of: "virtual_router_id", log: log, \.instance.vrid),
      let vrid = VRID(rawValue: UInt8(number))
    else { return nil }
    var entry = Entry(
      name: Name(cleaning: router.best.name, unlike: cluster.virtualRouters.map(\.name)), vrid: vrid,
      addresses: addresses().map { VirtualAddress($0) }, candidates: participants())
    let election = ElectionConverter(router: router, log: log)
    setLabels(of: &entry)
    election.setProtocol(of: &entry)
    NetworkConverter(router: router, cluster: cluster, log: log).setNetwork(of: &entry)
    resolveVRIDConflict(of: &entry)
    entry.preemption = election.preemption(at: entry.interval)
    entry.routes = routes()
    warnOfStrictMode()
    return entry
  }

  /// In strict mode, keepalived's default is `no_accept`. RFC 9568 §6.1
  private func warnOfStrictMode() {
    for member in router.members where member.isStrict {
      log.warning(
        "keepalived may drop packets to the virtual addresses, but vipd always accepts them (if you relied on that, use a firewall to reject them)",
        about: member.instance.isStrict == nil ? "vrrp_strict" : "strict_mode", at: member.instance.place)
    }
  }

  /// The nodes of the virtual router, the best one first. Empty if those are all nodes, in the file's order.
  private func participants() -> [ClusterConfiguration.Participant] {
    var priorities: [NodeName: Int] = [:]
    for member in router.members { priorities[member.host.name] = member.priority }
    var nodes = cluster.nodes.filter { priorities[$0.name] != nil }
    nodes.sort { one, other in priorities[one.name, default: 0] > priorities[other.name, default: 0] }
    guard nodes != cluster.nodes else { return [] }
    return nodes.map { .init(node: $0.name, priority: $0.priority) }
  }

  /// Gives the entry the highest free VRID if its own is taken. Two virtual routers can have one VRID only if the
  /// nodes' addresses show that they are on different networks.
  private func resolveVRIDConflict(of entry: inout Entry) {
    let hasConflict = cluster.virtualRouters.contains { other in
      other.advertisedVRID == entry.advertisedVRID && !cluster.areSeparate(other, entry)
    }
    guard hasConflict else { return }
    let taken = keepalivedVRIDs + cluster.virtualRouters.map { Int($0.advertisedVRID.rawValue) }
    let highestFree = (1...UInt8.max).last { !taken.contains(Int($0)) }
    guard let highestFree, let vrid = VRID(rawValue: highestFree) else { return }
    entry.advertisedVRID = vrid
    entry.transport = .unicast
    log.cannotShareElection(of: router, because: "\(entry.name) gets VRID \(vrid)")
  }

  // MARK: Addresses

  /// The virtual addresses, taken from the host that has the most.
  private func addresses() -> [InterfaceAddress] {
    let fullest = router.members.map(\.instance).max { $0.virtualIPs.count < $1.virtualIPs.count } ?? router.best
    // This call only logs a warning if the hosts differ.
    _ = router.commonValue(of: "their addresses", log: log, \.instance.virtualIPs)
    if let other = router.members.first(where: { !$0.instance.virtualIPs.isSubset(of: fullest.virtualIPs) }) {
      log.error(
        "the hosts have different addresses, and vipd has one list (make them the same)", about: fullest.name,
        at: other.instance.place)
    }
    if !fullest.excluded.isEmpty {
      log.cannotShareElection(of: router, because: "vipd advertises excluded addresses too")
    }
    if fullest.family == .ipv6, fullest.addresses.first?.ip.isLinkLocal != true {
      log.cannotShareElection(of: router, because: "IPv6 needs a link-local address first")
    }
    guard !fullest.virtualIPs.isEmpty else { return placeholderAddresses(for: fullest) }
    // A link-local address may be on several interfaces, and then it is not a duplicate.
    let scoped = fullest.allAddresses.map { virtual in
      VirtualAddress(
        virtual.address, interface: virtual.ip.isLinkLocal ? fullest.realInterface(virtual.interface) : nil)
    }
    return scoped.uniqued.map(\.address)
  }

  /// One unused address for an instance that has none.
  private func placeholderAddresses(for instance: KeepalivedSettings.Instance) -> [InterfaceAddress] {
    log.warning(
      "vipd cannot hold a virtual router without an address: it gets an unused one in 169.254.112.0/24, and the scripts follow that",
      about: instance.name, at: instance.place)
    log.cannotShareElection(of: router, because: "an address was added")
    return [InterfaceAddress("169.254.112.\(instance.vrid ?? 0)/32")].compactMap(\.self)
  }

  private func setLabels(of entry: inout Entry) {
    let onAllHosts = Dictionary(grouping: router.members.flatMap(\.instance.allAddresses), by: \.ip)
    for (index, virtual) in entry.addresses.enumerated() {
      let labels = onAllHosts[virtual.ip, default: []].compactMap(\.label)
      entry.addresses[index].label = labels.first
      guard Set(labels).count > 1 else { continue }
      log.note(
        "the hosts have different labels, and all get \(labels[0])", about: "\(virtual.address)",
        at: router.place)
    }
  }

  // MARK: Routes

  private func routes() -> [Route] {
    if let other = router.members.first(where: { Set($0.instance.routes) != Set(router.best.routes) }) {
      log.error(
        "the hosts have different routes (make them the same, or set them in a `notify` program with `nodes` and `root: true`)",
        about: router.best.name, at: other.instance.place)
    }
    return router.best.routes.map { route in
      var route = route
      let hasRoutableGateway = route.gateway?.isLinkLocal == false
      if route.interface != nil || !hasRoutableGateway {
        route.interface = router.best.realInterface(route.interface)
      }
      return route
    }
  }
}
