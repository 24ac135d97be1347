// Applies a new cluster file while the node runs. Parts that did not change are not interrupted.

import NetworkTypes
import VRRP

extension Node {
  /// Why the file would take addresses from a healthy node; nil if it would not. A misspelled interface, for example, would take
  /// them from every node that reads the file.
  public func rejection(of configurations: [VirtualRouterConfiguration], at now: Instant) -> String? {
    for configuration in configurations {
      if let (address, old) = addressOfAnotherRouter(in: configuration, file: configurations) {
        return "\(address) would change from \(old) to \(configuration.name), and two nodes could hold it meanwhile"
          + " (first remove it from the file and reload all nodes, then add it to \(configuration.name) and reload them again; a restart is no safer)"
      }
      guard let router = router(configuration.vrid), router.blocker == nil else { continue }
      do throws(Blocker) {
        _ = try Placement(of: configuration, on: interfaces)
      } catch {
        let cause = MessageFormatter(configuration: configuration, now: now).text(for: error)
        return "\(configuration.name) would stop on this node: \(cause)"
      }
    }
    return nil
  }

  /// An address that belongs to another virtual router now, and the name of that one. The nodes read a file one after another, so
  /// for a while two elections would decide about the address.
  private func addressOfAnotherRouter(
    in new: VirtualRouterConfiguration, file: [VirtualRouterConfiguration]
  ) -> (IPAddress, String)? {
    var others = configurations
    if let index = new.predecessor(in: others, file: file) { others.remove(at: index) }
    let wanted = Set(new.addresses.map(\.address.address).filter { !$0.isLinkLocal })
    for other in others {
      if let shared = other.addresses.map(\.address.address).first(where: wanted.contains) {
        return (shared, other.name)
      }
    }
    return nil
  }

  mutating func applyFile(
    _ configurations: [VirtualRouterConfiguration], _ trackers: [String: Bool], _ weights: [String: Int],
    at now: Instant
  ) {
    // A changed tracker may no longer report a weight.
    for (tracker, isUp) in trackers {
      conditions.trackers[tracker] = isUp
      conditions.weights[tracker] = weights[tracker]
    }
    reconfigure(to: resolveFile(configurations), at: now)
    relocate(at: now)
    if !hasChangedAddresses { repairAddresses(at: now) }
    for index in routers.indices { reviewRoutes(of: index, at: now) }
    watchClaims(at: now)
    hellos.sendSoon(at: now)
  }

  /// Sets this node's virtual routers, in the file's order.
  mutating func reconfigure(to configurations: [VirtualRouterConfiguration], at now: Instant) {
    // The filter comes first: if the kernel dropped the packets of a new virtual router's peers, this node would
    // become a second holder.
    filter = nil
    setFilter(adding: configurations)
    var next: [Router] = []
    let before = routers.map(\.core.configuration)
    for configuration in configurations {
      guard let index = configuration.predecessor(in: before, file: configurations) else {
        next.append(Router(configuration, since: now))
        continue
      }
      for sender in routers[index].senders.indices {
        routers[index].senders[sender].heard?.isCompared = false
        // Without a window, only a reload helps after a peer's clock was set back.
        if configuration.signing?.window == nil { routers[index].senders[sender].heard?.sequence = nil }
      }
      if configuration.canReconfigureInPlace(from: routers[index].core.configuration) {
        routers[index].isRemoved = false
        routers[index].vrid = configuration.vrid
        // New addresses are installed on the interfaces in the new file, while the virtual router keeps its state.
        if let placement = try? Placement(of: configuration, on: interfaces, virtual: virtualLinkLocals) {
          routers[index].placement = placement
        }
        pass(.reconfigured(configuration), to: index, at: now)
      } else {
        // First, because the end of a choice would start the old virtual router again.
        if routers[index].isActive { endChoice(of: index, at: now) }
        // Stops with the old configuration, which its last advertisement needs.
        pass(.shutdown(.reconfigured), to: index, at: now)
        routers[index].restart(with: configuration)
      }
      next.append(routers[index])
    }
    let kept = Set(configurations.map(\.vrid))
    for var router in routers
    where (router.core.state != .initialize || router.majority != nil) && !kept.contains(router.vrid) {
      router.isRemoved = true
      next.append(router)
    }
    setRouters(next)
    updateMajorities(at: now)
    setFilter()
    // Forgets removed trackers, so that they are checked again if a later file has them.
    let tracked = Set(routers.flatMap { $0.core.configuration.trackers.map(\.tracker) })
    conditions.trackers = conditions.trackers.filter { tracked.contains($0.key) }
    conditions.weights = conditions.weights.filter { tracked.contains($0.key) }
    conditions.stopping = conditions.stopping.filter { conditions.trackers[$0.key] == false }
    place(at: now)
    for index in routers.indices {
      if !routers[index].isRemoved, routers[index].core.state == .initialize {
        routers[index].hostBlocker = hostBlocker(of: index)
      }
      settle(index, at: now)
    }
  }

  /// Deletes virtual routers that were removed from the file and have released their addresses.
  mutating func forgetRemoved() {
    // This runs after each event, and usually there is nothing to delete.
    guard let last = routers.indices.last, routers[last].isRemoved else { return }
    let left = routers.filter { !$0.isRemoved || !$0.isIdle }
    guard left.count < routers.count else { return }
    setRouters(left)
    updateOwnAddresses()
    setFilter()
  }

  // MARK: The kernel's filter

  /// The packets that the kernel accepts: from peers and groups, for this node's virtual routers.
  ///
  /// - Parameter others: the virtual routers in a new file. The current ones stay in the filter until the new file applies.
  public func receptionFilter(adding others: [VirtualRouterConfiguration] = []) -> ReceptionFilter {
    let configurations = others + routers.map(\.core.configuration)
    let unicast = configurations.filter { $0.transport == .unicast }
    let sources = Set(unicast.flatMap { $0.families.flatMap { $0.peers.map(\.address) } })
    // Packets to a group without VRIDs are rejected, but the sample includes them.
    let groups = IPFamily.allCases.map { family in
      ReceptionFilter.Group(
        address: family.vrrpGroup,
        vrids: Set(
          configurations.filter { $0.transport == .multicast && $0.family(family) != nil }.map(
            \.advertisedVRID.rawValue)
        ).sorted())
    }
    return ReceptionFilter(
      sources: sources.sorted(), vrids: Set(unicast.map(\.advertisedVRID.rawValue)).sorted(), groups: groups,
      versions: Set(configurations.map(\.version.rawValue)).sorted(),
      minimumHopLimit: configurations.map(\.minimumHopLimit).min() ?? 255)
  }

  mutating func setFilter(adding others: [VirtualRouterConfiguration] = []) {
    let new = receptionFilter(adding: others)
    guard new != filter else { return }
    filter = new
    output.append(.filter(new))
  }
}

extension VirtualRouterConfiguration {
  /// The index of the virtual router that this one continues after a change of the file: the one with the same VRID or, if its
  /// VRID was changed, the one with the same name.
  fileprivate func predecessor(in old: [VirtualRouterConfiguration], file: [VirtualRouterConfiguration]) -> Int? {
    old.firstIndex { $0.vrid == vrid }
      ?? old.firstIndex { old in old.name == name && !file.contains { $0.vrid == old.vrid } }
  }
}

extension [VirtualRouterConfiguration] {
  /// The differences between two files for one node, as text.
  ///
  /// - Parameter otherFollowers: the virtual routers whose programs or units have changed.
  public func changes(since old: Self, otherFollowers: [VRID] = [], otherTrackers: [String] = []) -> String {
    let predecessors = map { $0.predecessor(in: old, file: self) }
    let kept = zip(self, predecessors).compactMap { new, index in index.map { (old: old[$0], new: new) } }
    let added = zip(self, predecessors).filter { $0.1 == nil }.map { "\($0.0.name) added" }
    let removed = old.indices.filter { !predecessors.contains($0) }.map { "\(old[$0].name) removed" }
    let changed = kept.filter { $0.old != $0.new || otherFollowers.contains($0.new.vrid) }.map {
      "\($0.new.name) changed"
    }
    let all = added + removed + changed + otherTrackers.map { "tracker \($0) changed" }
    let secrets = kept.filter { $0.old.password != $0.new.password }.map {
      "; until the other nodes have the new password of \($0.new.name), they and this node discard each other's packets"
    }
    return (all.isEmpty ? "no virtual router changed" : all.joined(separator: ", ")) + secrets.joined()
  }
}

// MARK: - For the driver and the simulation

extension Node {
  public func configuration(of vrid: VRID) -> VirtualRouterConfiguration? { router(vrid)?.core.configuration }

  /// The state of each virtual router.
  public var states: [VRID: StateName] {
    Dictionary(routers.map { ($0.vrid, $0.core.state.name) }, uniquingKeysWith: { first, _ in first })
  }

  /// Whether each tracker is up. Trackers without a result are missing.
  public var trackers: [String: Bool] { conditions.trackers }

  public func isTracking(_ tracker: String) -> Bool { conditions.trackers[tracker] != nil }

  /// This node's virtual routers in the current file.
  public var configurations: [VirtualRouterConfiguration] {
    routers.filter { !$0.isRemoved }.map(\.core.configuration)
  }
}
