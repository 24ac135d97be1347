// What an admin's command needs to know of a node: why it should be refused, and whether it has had its effect.

import NetworkTypes
import Peers
import VRRP

package struct CommandChecks {
  private let node: Node
  private let now: Instant

  package init(of node: Node, at now: Instant) { (self.node, self.now) = (node, now) }

  // MARK: reload

  /// Why the file would take addresses from a healthy node; nil if it would not. A misspelled interface, for example, would take
  /// them from every node that reads the file.
  package func rejection(of configurations: [VirtualRouterConfiguration]) -> String? {
    for configuration in configurations {
      if let (address, old) = addressOfAnotherRouter(in: configuration, file: configurations) {
        if let service = configuration.service,
          node.configurations.contains(where: { $0.name == old && $0.service != nil })
        {
          return "\(address) of the service \(service) would lose its VRID to another address"
            + " (choose another VRID or range, or remove the service's label first)"
        }
        return "\(address) would change from \(old) to \(configuration.name), and two nodes could hold it meanwhile"
          + " (first remove it from the file and reload all nodes, then add it to \(configuration.name) and reload them again; a restart is no safer)"
      }
      guard let router = node.routers[configuration.vrid], router.blocker == nil else { continue }
      do throws(Blocker) {
        _ = try Placement(of: configuration, on: node.host.interfaces)
      } catch {
        return "\(configuration.name) would stop on this node: \(error.sentence)"
      }
    }
    return nil
  }

  /// An address that belongs to another virtual router now, and the name of that one. The nodes read a file one after another, so
  /// for a while two elections would decide about the address.
  private func addressOfAnotherRouter(
    in new: VirtualRouterConfiguration, file: [VirtualRouterConfiguration]
  ) -> (IPAddress, String)? {
    var others = node.configurations
    if let index = new.predecessor(in: others, file: file) { others.remove(at: index) }
    let wanted = Set(new.addresses.map(\.address.address).filter { !$0.isLinkLocal })
    for other in others {
      if let shared = other.addresses.map(\.address.address).first(where: wanted.contains) {
        return (shared, other.name)
      }
    }
    return nil
  }

  // MARK: drain

  /// Why this node should not hand over its addresses: all other nodes are unhealthy, so clients would reach a failed service. Nil if
  /// one is healthy, or does not say, as another VRRP implementation.
  package var drainObstacle: String? {
    let obstacles = node.routers.filter(\.isActive).compactMap { router -> String? in
      let peers = node.members.filter { mayHold($0, in: router) }
      let unhealthy = peers.compactMap { member in
        state(of: member, in: router).flatMap { $0.report.fitness.priority > 0 ? weakness(of: $0) : nil }
      }
      let silent = peers.count { $0.runsVipd && !$0.isAlive(at: now) }
      guard !unhealthy.isEmpty, unhealthy.count + silent == peers.count else { return nil }
      return "\(router.configuration.name): no other node is healthy (\(unhealthy.joined(separator: ", ")))"
    }
    return obstacles.isEmpty ? nil : obstacles.joined(separator: "; ")
  }

  /// Whether a holder has a successor that is about to take over, or may have one that it cannot name.
  package func expectsSuccessor(in vrid: VRID) -> Bool {
    guard let router = node.routers[vrid], router.isActive else { return false }
    return router.election.isLeaving
      || router.election.hasStandby(among: router.members.states.filter { $0.report.fitness.priority > 1 }, at: now)
      || node.members.contains {
        mayHold($0, in: router) && !$0.isAlive(at: now)
          && $0.answered.map { now - $0 < PeerTiming.peerTimeout } ?? !$0.runsVipd
      }
  }

  /// Whether another node has become the holder.
  package func hasSuccessor(in vrid: VRID, since begin: Instant) -> Bool {
    guard let router = node.routers[vrid] else { return false }
    return router.configuration.families.flatMap(\.peers).contains { peer in
      if isHolder(peer.node, of: vrid) { return true }
      guard let heard = router.advertiser.sender(at: peer.address)?.heard, heard.last >= begin else { return false }
      return heard.advertisement.priority != .releasing
    }
  }

  // MARK: move and resume

  /// Why a node cannot take over; nil if it can, as far as this node knows.
  package func moveObstacle(_ vrid: VRID, to successor: String) -> String? {
    guard let router = node.routers[vrid] else { return "there is no such virtual router" }
    let name = router.nodeName
    if router.isWitness { return "\(name) only votes (run this on a node that can hold the addresses)" }
    if router.role == .initialize, !router.lacksContainer { return router.trouble ?? "\(name) does not participate" }
    let priorities = router.configuration.families.flatMap(\.peers).compactMap(\.healthyPriority)
    if max(priorities.max() ?? .least, router.configuration.priority) >= .chosen {
      return "a node with priority 254 or 255 would take it back (use lower ones in the cluster file)"
    }
    if lacksContainer(successor, in: vrid) { return "\(successor) has no healthy container of the service" }
    if successor == name { return router.participation.isFit ? nil : router.trouble ?? "\(name) is not healthy" }
    guard let member = node.members.first(where: { $0.node == successor }), mayHold(member, in: router) else {
      return "\(successor) is not one of the nodes that can hold it"
    }
    guard node.members.keys != nil else { return "without the cluster key, this node cannot ask \(successor)" }
    guard !member.hasKeyMismatch(at: now) else { return "\(successor) has another cluster key" }
    guard let state = state(of: member, in: router) else {
      return "\(successor) does not answer, or runs another VRRP implementation"
    }
    return weakness(of: state)
  }

  /// Whether a label has made this virtual router, and a node says that it does not participate.
  package func lacksContainer(_ name: String, in vrid: VRID) -> Bool {
    guard let router = node.routers[vrid], router.configuration.service != nil else { return false }
    return name == router.nodeName ? router.lacksContainer : router.members[name]?.report.fitness.priority == 0
  }

  /// Whether a node holds the addresses, as far as this node knows.
  package func isHolder(_ name: String, of vrid: VRID) -> Bool {
    guard let router = node.routers[vrid] else { return false }
    return name == router.nodeName
      ? router.isActive : !router.isActive && router.members[name].map { $0.isActive && $0.isAlive(at: now) } == true
  }

  /// Another node that an admin has chosen.
  package var chosenNode: String? {
    node.routers.lazy.compactMap { router in
      router.election.holder.flatMap { router.isChosen($0) ? router.node(at: $0.address) : nil }
    }.first
  }

  // MARK: forget

  /// Why an admin cannot declare that a node is gone; nil if that is possible.
  package func forgetObstacle(_ name: String) -> String? {
    let quorums = node.routers.compactMap(\.quorum)
    let awaited = quorums.flatMap { $0.majority.votes(at: now) }.filter { $0.voter.node == name && $0.isAwaited }
    if awaited.isEmpty {
      return node.members.contains { $0.isConfigured && $0.node == name }
        ? "it is still in the cluster file (remove it, and run `vipctl reload` first)"
        : "no vote waits for a node with that name"
    }
    // An older list may have its name with another address.
    let running = node.members.first { $0.isConfigured && $0.node == name && $0.isAlive(at: now) }
    let current = running.map { member in quorums.compactMap { $0.voter(member) } } ?? []
    return awaited.contains { $0.state == .silent && !current.contains($0.voter.address) }
      ? nil : "it answers (give it the same cluster file, and `vipctl reload` there)"
  }

  // MARK: Members

  private func state(of member: Member, in router: Router) -> MemberState? {
    router.members[member.node].flatMap { $0.isAlive(at: now) ? $0 : nil }
  }

  private func weakness(of member: MemberState) -> String? {
    let (priority, healthy) = (member.report.fitness.priority, member.report.healthyPriority)
    guard priority < healthy.rawValue else { return nil }
    return "\(member.node) is drained or unhealthy"
  }

  /// Whether the file lets a member hold the addresses. A witness has no priority.
  private func mayHold(_ member: Member, in router: Router) -> Bool {
    member.isConfigured
      && router.configuration.families[0].peers.contains {
        $0.node == member.node && (router.quorum == nil || $0.healthyPriority != nil)
      }
  }
}
