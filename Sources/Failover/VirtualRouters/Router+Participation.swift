// Decides whether this node participates in a virtual router, and with which priority. The inputs are the file, the host's
// network, the trackers, and an admin's drain.

import NetworkTypes
import VRRP

extension Router {
  /// Why the node does not participate, or only as a last resort; nil if it participates normally.
  package var blocker: Blocker? {
    let all = blockers
    return all.first { !$0.isLastResort } ?? all.first
  }

  /// Why VRRP can be neither sent nor received, although the node participates: it uses hellos alone.
  package var vrrpFailure: Blocker? { displacement == nil ? placement?.vrrpFailure : nil }

  package var isWitness: Bool { core.configuration.majority?.isWitness == true }

  private var blockers: [Blocker] {
    [
      isRemoved ? .removed : isWitness ? .witness : nil, hostBlocker, health.blocker,
      drain.map { .drained(isForced: $0.isForced) },
    ]
    .compactMap(\.self)
  }

  /// Whether this node is as healthy as it can be.
  package var isFit: Bool {
    // A priority of 1 cannot fall.
    blocker == nil && health.priority >= core.configuration.healthyPriority
      && !health.adjustments.contains { $0.weight < 0 }
  }

  /// Whether it uses priority 1 until it has received something. A new file may have another Preempt_Mode.
  var isBlind: Bool { blindness != nil && core.configuration.preemption.protectsLowerPriority }

  private var isLastResort: Bool { blockers.contains(where: \.isLastResort) }

  /// Starts or stops the protocol as needed, and sets its priority.
  ///
  /// - Parameter isStart: whether a holder that resumes after a restart may become Active now.
  mutating func settle(_ node: Node.Conditions, isStart: Bool, at now: Instant) -> [VirtualRouter.Action] {
    let mayResume = isStart && isResuming
    drain = node.drain
    assessHealth(node, at: now)
    if let blocker = node.isStarted ? blocker : .stopped, !blocker.isLastResort {
      return core.handle(.shutdown(blocker), at: now) + setPriority(at: now)
    }
    // The priority comes first, because the first timer depends on it.
    return setPriority(at: now) + core.handle(mayResume ? .resume : .startup, at: now)
  }

  private mutating func assessHealth(_ node: Node.Conditions, at now: Instant) {
    let configuration = core.configuration
    let unchecked = configuration.trackers.map(\.tracker).filter { node.trackers[$0] == nil }
    var trackers = node.trackers
    if isResuming { for tracker in unchecked { trackers[tracker] = true } }
    if unchecked.isEmpty {
      isResuming = false
      let link = hostBlocker?.isCutOff == true ? [FlapDamping.link] : []
      let failed = configuration.trackers.map(\.tracker).filter { trackers[$0] == false }
      damping.note(down: Set(failed + link), isPlanned: node.isInMaintenance(for: configuration), at: now)
    }
    let dampingEnd = damping.end(firstStep: configuration.preemption.delay)
    if core.dampedUntil != dampingEnd { core.dampedUntil = dampingEnd }
    health = EffectivePriority(of: configuration, trackers: trackers, dynamicWeights: node.weights)
  }

  private mutating func setPriority(at now: Instant) -> [VirtualRouter.Action] {
    let wasLastResort = hasResigned
    hasResigned = isLastResort
    if hasResigned { return wasLastResort ? [] : core.handle(.resign, at: now) }
    let priority = isBlind ? .least : core.isChosen && isFit ? max(health.priority, .chosen) : health.priority
    guard core.priority != priority else { return [] }
    return core.handle(.priorityChanged(priority), at: now)
  }
}

extension Router {
  /// Whether the file lets a member hold the addresses. A witness has no priority.
  func mayHold(_ member: Member) -> Bool {
    guard address(of: member) != nil else { return false }
    return majority == nil
      || configuration.families[0].peers.contains { $0.node == member.node && $0.healthyPriority != nil }
  }
}
