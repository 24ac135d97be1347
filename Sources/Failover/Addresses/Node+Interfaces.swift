// Reacts to changes of the host's links and addresses. The kernel's complete state is read and compared each time,
// so this node's view cannot drift from it.

import NetworkTypes
import VRRP

extension Node {
  mutating func start(_ interfaces: [NetworkInterface], at now: Instant) {
    look(at: interfaces)
    setRouters(resolveFile(routers.map(\.core.configuration)).map { Router($0, since: now) })
    setFilter()
    place(at: now)
    // Without VRRP's own network, the members decide whether this node can take part.
    updateMembers(at: now)
    for index in routers.indices { routers[index].hostBlocker = hostBlocker(of: index) }
    adoptAddresses()
    updateMajorities(at: now)
    recallChoices(at: now)
    for index in routers.indices { routers[index].hostBlocker = hostBlocker(of: index) }
    conditions.isStarted = true
    if !members.isEmpty { hellos.next = now }
    removeStrays(isStart: true)
    warnOfUnmanagedAddresses(at: now)
    watchClaims(at: now)
    for index in routers.indices { settle(index, isStart: true, at: now) }
    removeUnusedAdoptions()
    adoptRoutes(at: now)
  }

  /// Updates every virtual router after a report from the kernel.
  mutating func updateInterfaces(_ interfaces: [NetworkInterface], at now: Instant) {
    // First, a holder that did not run for too long releases its addresses.
    for index in routers.indices { pass(.awake, to: index, at: now) }
    let hasHostChanged = look(at: interfaces)
    if hasHostChanged {
      disownReplacedAddresses()
      relocate(at: now)
    }
    // After a change of addresses, another report follows.
    if !hasChangedAddresses { repairAddresses(at: now) }
    warnOfUnmanagedAddresses(at: now)
    watchClaims(at: now)
  }

  /// - Returns: Whether anything changed except addresses that vipd installed.
  @discardableResult
  private mutating func look(at new: [NetworkInterface]) -> Bool {
    present = AddressTable(new)
    hasChangedAddresses = false
    let host = new.map { interface in
      var interface = interface
      interface.addresses.removeAll(where: \.isOurs)
      return interface
    }
    defer { interfaces = host }
    return host != interfaces
  }

  /// Finds the interfaces of each virtual router again, and whether it can participate.
  mutating func relocate(at now: Instant) {
    let current = configurations
    let resolved = resolve(current)
    if resolved != current { reconfigure(to: resolved, at: now) }
    let before = routers.map(\.placement)
    place(at: now)
    updateMembers(at: now)
    for index in routers.indices {
      if let old = before[index], let name = routers[index].placement?.replacedInterface(since: old) {
        // The interface was replaced by another one with the same name. The addresses on the old one are gone.
        routers[index].installFailure = nil
        routers[index].hostBlocker = .interfaceReplaced(name)
        settle(index, at: now)
      }
      if !awaitsOwnAddress(index, at: now) { setHostBlocker(of: index, at: now) }
      announceChangedHardware(of: index, since: before[index])
    }
  }

  /// A bridge or a bond may change its hardware address when its ports change. Neighbors would send to the old one.
  private mutating func announceChangedHardware(of index: Int, since old: Placement?) {
    guard routers[index].isActive, let old, let placement = routers[index].placement else { return }
    let changed = routers[index].core.configuration.addresses.filter { address in
      old.carrying[address].map { $0.hardwareAddress != placement.carrying[address]?.hardwareAddress } ?? false
    }
    if !changed.isEmpty { announce(changed, of: index) }
  }

  /// Like ``resolve(_:)``, for the configurations in a file.
  mutating func resolveFile(_ configurations: [VirtualRouterConfiguration]) -> [VirtualRouterConfiguration] {
    let named = configurations.flatMap(\.addresses).filter { $0.interface != nil }
    addressesWithInterface = Set(named.map(\.address.address))
    return resolve(configurations)
  }

  /// Adds what only the host knows now: the source addresses for advertisements, and the interfaces of addresses that are not in
  /// the network of VRRP's interface.
  private func resolve(_ configurations: [VirtualRouterConfiguration]) -> [VirtualRouterConfiguration] {
    let virtual = virtualLinkLocals.union(Self.linkLocals(of: configurations))
    return configurations.map { configuration in
      let configuration = configuration.locatingAddresses(except: addressesWithInterface, on: interfaces)
      let placement = try? Placement(of: configuration, on: interfaces, virtual: virtual)
      return configuration.speaking(from: placement?.primaryAddresses ?? [:])
    }
  }

  /// Finds the interfaces of each virtual router, and joins the multicast groups there.
  mutating func place(at now: Instant) {
    for index in routers.indices { place(index, at: now) }
    joinGroups()
  }

  private mutating func place(_ index: Int, at now: Instant) {
    do throws(Blocker) {
      let configuration = routers[index].core.configuration
      var placement = try Placement(of: configuration, on: interfaces, virtual: virtualLinkLocals)
      for (address, interface) in placement.carrying where isElsewhere(address, than: interface) {
        try placement.remove(address, of: configuration)
      }
      routers[index].placement = placement
      routers[index].displacement = nil
    } catch {
      // In any other state, the transition to Initialize is logged with this reason.
      if routers[index].core.state == .initialize, error != routers[index].displacement, !routers[index].isRemoved {
        let reason = messages(about: index, at: now).text(for: error)
        logOccasionally("\(routers[index].configuration.name): cannot hold its addresses: \(reason)", at: now)
      }
      routers[index].displacement = error
    }
  }

  mutating func setHostBlocker(of index: Int, at now: Instant) {
    routers[index].hostBlocker = hostBlocker(of: index)
    settle(index, at: now)
  }

  /// The network problem that keeps this node from participating in a virtual router; nil if there is none.
  func hostBlocker(of index: Int) -> Blocker? {
    let router = routers[index]
    if let displacement = router.displacement { return displacement }
    if let failure = router.placement?.vrrpFailure, !canUseHellosAlone(index) { return failure }
    if let reason = groups.failure(router) { return .groupJoinFailed(reason) }
    if let failure = router.installFailure, failure.retry != nil { return .addressesRefused(failure.summary) }
    if let retreat = router.losses.retreat { return .addressesRemoved(retreat.cause) }
    return networkFailure(of: router).map(Blocker.networkFailed)
  }
}

// MARK: - Multicast groups

/// The multicast groups that the node listens to.
struct Groups: Sendable {
  var wanted: Set<GroupMembership> = []
  var sampled: Set<GroupMembership> = []
  /// The error message for each group that could not be joined.
  var failures: [GroupMembership: String] = [:]
  var retry: Instant?
  /// Groups that are being joined.
  var pending: Set<GroupMembership> = []

  static let pause = Duration.seconds(5)

  /// Why advertisements for a virtual router cannot be received; nil if they can.
  func failure(_ router: Router) -> String? {
    guard router.core.configuration.transport == .multicast else { return nil }
    if let reason = router.memberships.lazy.compactMap({ failures[$0] }).first { return reason }
    // A holder that resumes after a restart must not wait.
    guard router.core.state == .initialize, !router.isResuming, !pending.isDisjoint(with: router.memberships) else {
      return nil
    }
    return "the kernel has not joined the group yet"
  }
}

extension Router {
  fileprivate var memberships: [GroupMembership] {
    (placement?.speaking ?? [:]).map { GroupMembership(group: $0.vrrpGroup, interfaceIndex: $1.index) }
  }
}

extension Node {
  /// Joins the groups of multicast virtual routers on the interfaces that they use, and leaves all others.
  private mutating func joinGroups() {
    var wanted: Set<GroupMembership> = []
    // Unicast virtual routers only sample the group, to detect peers that use multicast.
    var sampled: Set<GroupMembership> = []
    for index in routers.indices where routers[index].displacement == nil {
      switch routers[index].core.configuration.transport {
      case .unicast: sampled.formUnion(routers[index].memberships)
      case .multicast: wanted.formUnion(routers[index].memberships)
      }
    }
    guard wanted != groups.wanted || sampled != groups.sampled || !groups.failures.isEmpty else { return }
    groups.pending = wanted.subtracting(groups.wanted)
    groups.wanted = wanted
    groups.sampled = sampled
    output.append(.join(wanted, sampled: sampled))
  }

  /// A node that cannot receive advertisements must not participate: it would become a second holder.
  mutating func notJoined(_ failures: [GroupMembership: String], at now: Instant) {
    let hasChanged = failures != groups.failures || !groups.pending.isEmpty
    groups.failures = failures
    groups.pending = []
    groups.retry = failures.isEmpty ? nil : now + Groups.pause
    guard hasChanged else { return }
    for index in routers.indices where routers[index].core.configuration.transport == .multicast {
      // A holder may wait for the host's own address until its deadline.
      if routers[index].ownAddressDeadline == nil { setHostBlocker(of: index, at: now) }
    }
  }
}
