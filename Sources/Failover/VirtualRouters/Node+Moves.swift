// `vipctl move`: an admin chooses the node that holds the addresses.
//
// The chosen node uses priority 254, so no other one takes them back, whatever VRRP implementation it runs. It is an ordinary preemption
// otherwise: the holder serves until the chosen node is Active. The choice ends when that node loses the addresses, or with `vipctl resume`.
//
// An admin can ask on any node, which passes it on in its hellos.

import NetworkTypes
import VRRP

/// An admin on this node wants a member to take over.
struct Offer: Sendable {
  var member: String
  /// When this node stops saying so. By then, the member is Active, or cannot be.
  var end: Instant

  static let duration = Duration.seconds(3)
  /// Until then, a chosen node that was restarted must be healthy again.
  static let longestRestart = Duration.seconds(600)
}

extension Node {
  mutating func move(_ vrids: Set<VRID>, to node: String, at now: Instant) {
    for index in routers.indices where vrids.contains(routers[index].vrid) {
      if node == name {
        choose(index, at: now)
      } else {
        routers[index].offer = Offer(member: node, end: now + Offer.duration)
      }
    }
    hellos.sendNow(at: now)
    hellos.repeatLater(at: now)
  }

  /// Makes this node the chosen one, if it is fit to hold the addresses.
  mutating func choose(_ index: Int, at now: Instant) {
    guard conditions.isStarted, !routers[index].core.isChosen, routers[index].isFit else { return }
    routers[index].core.isChosen = true
    // A holder that sends no hellos is replaced only after its next advertisement.
    let longest = max(Offer.duration, routers[index].core.configuration.interval.duration * 5)
    if !routers[index].isActive {
      routers[index].choiceEnd = now + longest + (routers[index].configuration.followTimeout ?? .zero)
    }
    rememberChoices()
    settle(index, at: now)
    // The holder's answer starts the preemption.
    hellos.sendNow(asQuestions: true, at: now)
  }

  mutating func endChoice(of index: Int, at now: Instant) {
    // A vipd that is stopped comes back, and then gets the addresses again.
    guard routers[index].core.isChosen, conditions.isStarted else { return }
    routers[index].core.isChosen = false
    routers[index].choiceEnd = nil
    routers[index].hasOldChoice = false
    rememberChoices()
    settle(index, at: now)
  }

  /// While vipd was stopped here, an admin may have chosen another node. The latest choice counts.
  mutating func compareChoices(_ index: Int, with report: Hello.Router, at now: Instant) {
    guard routers[index].hasOldChoice, report.role == .active(.contending(.chosen)), report.healthyPriority != .chosen
    else { return }
    endChoice(of: index, at: now)
  }

  /// Call this when vipd stops in order.
  mutating func saveChoices() {
    guard memory.chosen?.isEmpty == false else { return }
    memory.wasStopped = true
    output.append(.remember(memory))
  }

  /// A restarted node is still the chosen one if it continues as the holder, or if vipd was stopped in order. One that failed is not.
  mutating func recallChoices(at now: Instant) {
    for index in routers.indices where memory.chosen?.contains(routers[index].vrid) == true {
      guard routers[index].isResuming || memory.wasStopped == true else { continue }
      routers[index].core.isChosen = true
      guard !routers[index].isResuming else { continue }
      routers[index].choiceEnd = now + Offer.longestRestart
      routers[index].hasOldChoice = true
    }
    if memory.wasStopped == true {
      memory.wasStopped = nil
      output.append(.remember(memory))
    }
    rememberChoices()
  }

  private mutating func rememberChoices() {
    let chosen = Set(routers.lazy.filter(\.core.isChosen).map(\.vrid))
    guard chosen != memory.chosen ?? [] else { return }
    memory.chosen = chosen
    output.append(.remember(memory))
  }

  /// Why a node cannot take over; nil if it can, as far as this node knows.
  package func moveObstacle(_ vrid: VRID, to node: String, at now: Instant) -> String? {
    guard let index = index(of: vrid) else { return "there is no such virtual router" }
    let router = routers[index]
    if router.isWitness { return "\(name) only votes (run this on a node that can hold the addresses)" }
    if router.core.state == .initialize { return "\(name) does not participate" }
    let priorities = router.configuration.families.flatMap(\.peers).compactMap(\.healthyPriority)
    if max(priorities.max() ?? .least, router.configuration.priority) >= .chosen {
      return "a node with priority 254 or 255 would take it back (use lower ones in the cluster file)"
    }
    if node == name { return router.isFit ? nil : "\(name) is not healthy" }
    guard let member = members.first(where: { $0.isNamed && $0.node == node }), router.mayHold(member) else {
      return "\(node) is not one of the nodes that can hold it"
    }
    guard member.isCurrent(at: now), let report = member.standings[vrid]?.report else {
      return "\(node) does not answer, or runs another VRRP implementation"
    }
    switch report.role {
    case .backup(let priority) where priority < report.healthyPriority,
      .active(.contending(let priority)) where priority < report.healthyPriority:
      return "\(node) has priority \(priority) instead of \(report.healthyPriority)"
    case .backup, .active: return nil
    }
  }

  /// Whether another node has become the holder.
  package func hasSuccessor(in vrid: VRID, since begin: Instant) -> Bool {
    guard let router = router(vrid) else { return false }
    return router.configuration.families.flatMap(\.peers).contains { peer in
      if isHolder(peer.node, of: vrid) { return true }
      guard let heard = router.sender(at: peer.address)?.heard, heard.last >= begin else { return false }
      return heard.advertisement.priority != .releasing
    }
  }

  /// Another node that an admin has chosen.
  package var chosenNode: String? {
    routers.lazy.compactMap { router in
      router.core.activeRouter.flatMap { holder in
        router.configuration.isChosen(holder) ? router.configuration.peer(at: holder.address)?.node : nil
      }
    }.first
  }

  /// Whether a node holds the addresses, as far as this node knows.
  package func isHolder(_ node: String, of vrid: VRID) -> Bool {
    if node == name { return isActive(vrid) }
    return !isActive(vrid) && members.contains { $0.node == node && $0.standings[vrid]?.activeSince != nil }
  }
}
