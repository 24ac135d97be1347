// The sentence in the status that says why a node is, or is not, the holder.

import Failover
import NetworkTypes
import Peers
import RouterTypes
import TextOutput
import VRRP

extension MessageFormatter {
  /// Why the node is, or is not, Active now.
  func explanation(of router: RouterController) -> String {
    let failure = router.binding.vrrpFailure.map { failure in
      "; \(failure.sentence), so VRRP can be neither sent nor received: the nodes use hellos on the other networks instead"
    }
    var text = protocolExplanation(of: router)
    if router.isActive, router.participation.probation.end != nil {
      let priority = router.election.advertisedFitness.priority
      text += "; no other host had answered when it took over, so it advertises priority \(priority) for now"
    }
    return text + (failure ?? "")
  }

  private func protocolExplanation(of router: RouterController) -> String {
    switch router.role {
    case .initialize: return (router.blocker ?? .stopped).sentence
    case .backup: return router.blocker?.sentence ?? backupExplanation(router)
    case .active:
      if router.awaitsHealthySuccessor(at: now) {
        return "drained, but keeps the addresses until another node is healthy"
      }
      let problem = router.blocker.map { "; " + $0.sentence } ?? failedTrackers(router.participation.health)
      if router.participation.isPinned {
        return "an admin has moved the addresses here (until `vipctl resume`)\(problem)"
      }
      // Times in the message are relative to the transition.
      let then = MessageFormatter(configuration: configuration, now: router.roleHistory.since)
      return "became Active: \(then.cause(of: router.roleHistory.takeoverReason ?? .startup))\(problem)"
    }
  }

  /// The failed trackers of an Active Router, for the end of a sentence.
  private func failedTrackers(_ health: EffectivePriority) -> String {
    let failed = health.adjustments.filter { $0.weight < 0 }.map(\.tracker)
    guard !failed.isEmpty else { return "" }
    return "; unhealthy (\(failed.joined(separator: ", "))), but no healthier node took over"
  }

  private func backupExplanation(_ router: RouterController) -> String {
    let ours = "this node has \(arithmetic(of: router.participation.health))"
    guard let active = router.election.holder else {
      let rest = max(.zero, (router.election.stateMachine.deadline ?? now) - now)
      return "no advertisement yet; becomes Active in \(rest.inWords) unless one arrives"
    }
    let holder = name(of: active.address)
    guard case .contending(let theirs) = active.priority else { return "\(holder) released the role; \(ours)" }
    if router.isPinned(to: active) {
      return "an admin has moved the addresses to \(holder) (until `vipctl resume` there)"
    }
    let prospect = prospect(router, beside: active).map { ", " + $0 } ?? ""
    return "\(holder) is Active with priority \(theirs); \(ours)\(prospect)"
  }

  /// A clause that says when this Backup will take over from a holder of lower priority, or why it will not. Nil if
  /// this node does not outrank the holder.
  private func prospect(_ router: RouterController, beside holder: ActiveRouter) -> String? {
    guard router.participation.fitness.priority > holder.priority.fieldValue else { return nil }
    let member = router.members.states.current(holder.address, at: now)
    if let member, router.isUnheard(by: member) {
      return "but \(name(of: holder.address)) does not receive this node's hellos"
    }
    guard let obstacle = router.succession(at: now)[router.primaryAddress] else {
      let isWithheld = member?.report.fitness.isLastResort == true && !router.participation.fitness.isHealthy
      return isWithheld ? "so this node takes over once it is healthy" : "so this node takes over shortly"
    }
    switch obstacle {
    case .priority: return nil
    case .betterNode: return "but a better node comes first"
    case .otherFile: return "but waits until both have the same cluster file"
    case .oneWayLink: return "but this node has missed the holder's hellos"
    case .notReady, .noTakeover:
      return "but the last handover was aborted: \(router.sentence(for: obstacle, of: .member(router.primaryAddress)))"
    case .ineligible: return "but some nodes' cluster files do not name this node yet"
    case .noFailback:
      if router.participation.isOutsideSwarm { return "but this host is outside the Swarm" }
      if !router.routeGaps.isEmpty { return "but this host has lost its default route" }
      if router.isFailbackWithheld { return "but no repair was seen since its demotion (until `vipctl resume`)" }
      guard configuration.preemption != .never, let node = router.memberThatMissesThisNode(at: now) else {
        return "but preempt is false"
      }
      return "but \(node) does not receive this node's hellos"
    case .delay:
      if let end = router.failbackProbationEnd {
        let rest = max(.zero, end - now)
        return "but waits up to \(rest.inWords) to hear \(name(of: holder.address)) on this network, "
          + "because this node's switch port may still block traffic"
      }
      let failures = router.participation.damping.failures
      let cause = failures > 1 ? "has failed \(failures) times, so it " : ""
      let rest = max(.zero, (router.participation.dampingEnd ?? now) - now)
      return "but \(cause)must stay healthy for another \(rest.inWords) before it takes over from a healthy node"
    }
  }
}
