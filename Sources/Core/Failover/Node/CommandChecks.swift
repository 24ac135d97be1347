// Read-only queries for `vipctl` commands: whether a reload must be refused, and whether a handover has taken effect.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The checks for `vipctl` commands, on one node at one moment.
public struct CommandChecks {
  private let node: Node
  private let now: Instant

  public init(of node: Node, at now: Instant) {
    self.node = node
    self.now = now
  }

  // MARK: reload

  /// Why a reload must be refused; nil if it is safe. A new configuration is refused if it moves an address to another
  /// virtual router, or would take addresses from a healthy node. A misspelled interface, for example, would take them
  /// from every node that loads it.
  public func rejection(of configurations: [VirtualRouterConfiguration]) -> String? {
    for configuration in configurations {
      if let (address, old) = addressOfAnotherRouter(in: configuration, among: configurations) {
        let isOldGone = !configurations.contains { $0.vrid == old.vrid || $0.name == old.name }
        let isNew = configuration.predecessor(in: node.configurations, new: configurations) == nil
        let renaming =
          "if all nodes run vipd with the cluster key, change only the name and reload all nodes, then change the VRID "
          + "and reload them again; otherwise, "
        return
          "\(address) would change from \(old.name) to \(configuration.name), and two nodes could hold it during the change"
          + " (\(isOldGone && isNew ? renaming : "")first remove it from the file and reload all nodes, then add it to "
          + "\(configuration.name) and reload them again; a restart is no safer)"
      }
      guard let router = node.routers[configuration.vrid], router.blocker == nil else { continue }
      do throws(ParticipationBlocker) {
        let placement = try Placement(of: configuration, on: node.host.interfaces)
        if let failure = placement.familyFailure, !router.lacksFamily {
          return "\(configuration.name) would lack an address family on this node: \(failure.sentence)"
        }
      } catch {
        return "\(configuration.name) would stop on this node: \(error.sentence)"
      }
    }
    return nil
  }

  /// Finds an address of `new` that currently belongs to another virtual router, and returns it with that router.
  /// Moving it is unsafe: the nodes reload one after another, so two elections could each give it a holder.
  private func addressOfAnotherRouter(
    in new: VirtualRouterConfiguration, among newConfigurations: [VirtualRouterConfiguration]
  ) -> (IPAddress, VirtualRouterConfiguration)? {
    var others = node.configurations
    if let index = new.predecessor(in: others, new: newConfigurations) { others.remove(at: index) }
    let wanted = Set(new.addresses.map(\.ip).filter { !$0.isLinkLocal })
    for other in others {
      if let shared = other.addresses.map(\.ip).first(where: wanted.contains) {
        return (shared, other)
      }
    }
    return nil
  }

  /// The virtual addresses that clients may use: this node has seen a member hold them, or the holder advertises them.
  public var addressesInService: Set<IPAddress> {
    let advertised: [IPAddress] = node.routers.flatMap { router -> [IPAddress] in
      guard let holder = router.advertisingHolder(at: now) else { return [] }
      return router.advertiser.sender(at: holder.address)?.heard?.advertisement.addresses ?? []
    }
    return node.newAddresses.held.union(advertised)
  }

  // MARK: drain

  public func isHandingOver(_ vrid: VRID) -> Bool { node.routers[vrid]?.election.phase.handover != nil }

  /// Why a handover has been aborted since `begin`; nil if none has.
  public func handoverFailure(in vrid: VRID, since begin: Instant) -> String? {
    guard let router = node.routers[vrid] else { return nil }
    guard let abort = router.reporter.lastAbort, abort.time >= begin else { return nil }
    return router.sentence(for: abort.obstacle, of: abort.successor)
  }

  /// Whether another node has become the holder.
  public func hasSuccessor(in vrid: VRID, since begin: Instant) -> Bool {
    guard let router = node.routers[vrid] else { return false }
    return router.configuration.families.flatMap(\.peers).contains { peer in
      if router.members[peer.node]?.isAlive(at: now) == true { return isHolder(peer.node, of: vrid) }
      guard let heard = router.advertiser.sender(at: peer.address)?.heard, heard.last >= begin else { return false }
      return heard.advertisement.priority != .releasing
    }
  }

  // MARK: move and resume

  /// Whether a node holds the addresses, as far as this node knows.
  public func isHolder(_ name: String, of vrid: VRID) -> Bool {
    guard let router = node.routers[vrid] else { return false }
    if name == router.nodeName { return router.heldAddresses.kernel == .installed }
    guard !router.isActive, let member = router.members[name], member.isAlive(at: now) else { return false }
    return member.isActive && !member.report.isInstalling
  }

  /// The name of another node to which `vipctl move` has pinned a virtual router; nil if there is none.
  public var pinnedNode: String? {
    node.routers.lazy.compactMap { router -> String? in
      guard let holder = router.election.holder, router.isPinned(to: holder) else { return nil }
      return router.node(at: holder.address)
    }.first
  }
}
