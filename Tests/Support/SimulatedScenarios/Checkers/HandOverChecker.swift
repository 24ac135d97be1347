import NetworkTypes
import Simulator
import VRRP

/// The duration of a failover: if the holder of a settled cluster dies, leaves, or becomes unhealthy, the next Active
/// Router takes over within the protocol's time plus the network's latency.
struct HandOverChecker: Checker {
  /// One for each expected takeover that has happened, or is overdue.
  private(set) var verdicts = 0
  /// The Active Router of each virtual router when the cluster was last settled.
  private var settled: [VRID: String] = [:]
  private var expectedTakeovers: [VRID: ExpectedTakeover] = [:]

  /// The time that a holder gives a plain peer to respond, beyond the longest Active_Down_Interval.
  private static let plainPeerResponseTime = Duration.milliseconds(170)

  private struct ExpectedTakeover {
    var candidates: [String]
    var latest: Instant
    var cause: String
  }

  /// How a successor learns that the holder is lost.
  private enum Loss {
    /// Advertisements stop, and the successor takes over after Active_Down_Interval. RFC 9568 §6.4.2
    case silence
    /// The holder advertises priority 0 or a reduced priority, and the successor takes over after Skew_Time.
    case word
  }

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    let violations = overdue(step.time)
    verdicts += violations.count
    for case .transition(let node, let vrid, let transition) in step.trace where transition.to == .active {
      if expectedTakeovers[vrid]?.candidates.contains(node) == true {
        expectedTakeovers[vrid] = nil
        verdicts += 1
      }
      // Track the holder even in a settled cluster, because a node that failed repeatedly may preempt it much later.
      if settled[vrid] != nil { settled[vrid] = node }
    }
    if model.lastDisturbance == step.time, step.trace.contains(where: \.isDisturbance) {
      expectedTakeovers = [:]  // After a disturbance, earlier deadlines no longer apply.
      if model.quietSince != nil { step.trace.forEach { expectTakeover($0, model) } }
      settled = [:]
    } else if model.isSettled, settled.isEmpty {
      for vrid in model.vrids {
        let active = model.active(vrid)
        if active.count == 1 { settled[vrid] = active[0] }
      }
    }
    for vrid in model.awaitingChecks { expectedTakeovers[vrid] = nil }
    return violations
  }

  private mutating func overdue(_ now: Instant) -> [String] {
    var violations: [String] = []
    for (vrid, takeover) in expectedTakeovers.sorted(by: { $0.key < $1.key }) where takeover.latest < now {
      violations.append(
        "VRID \(vrid): after \(takeover.cause), none of \(takeover.candidates) is Active at \(takeover.latest.transcriptText)"
      )
      expectedTakeovers[vrid] = nil
    }
    return violations
  }

  private mutating func expectTakeover(_ event: TraceEvent, _ model: ClusterModel) {
    switch event {
    case .incident(.crash(let node)), .incident(.kill(let node)):
      expectTakeover(after: event, on: node, .silence, model)
    case .noticed(let node, .link(isUp: false)): expectTakeover(after: event, on: node, .silence, model)
    case .noticed(let node, .stopped): expectTakeover(after: event, on: node, .word, model)
    case .noticed(let node, .drained(isForced: _?)): expectTakeover(after: event, on: node, .word, model)
    case .noticed(let node, .tracker(_, isUp: false)): expectTakeover(after: event, on: node, .word, model)
    case .incident, .noticed, .sent, .named, .moved, .discarded, .transition, .installed, .removed,
      .expired, .taken,
      .announced,
      .learned, .spinning, .followed, .handover, .script, .polled:
      break
    }
  }

  private mutating func expectTakeover(
    after cause: TraceEvent, on name: String, _ loss: Loss, _ model: ClusterModel
  ) {
    for vrid in model.vrids where settled[vrid] == name {
      // A holder that has only lost the interface that VRRP uses keeps the addresses.
      if let node = model[name], node.isRunning, model.isIsolated(node, vrid) { continue }
      let candidates = model.validHolders(vrid).filter { understands($0, name, vrid, model) }
      // Set a deadline only if the addresses must move, and all wire settings are compatible. Otherwise a node with
      // different settings may take over first.
      guard !candidates.isEmpty, !candidates.contains(name), model.electorates(vrid).count == 1 else { continue }
      // Set no deadline if a candidate is cut off from the VRRP network and has never exchanged hellos with the holder,
      // because it cannot recognize the holder.
      let isolated = candidates.compactMap { model[$0] }.filter { model.isIsolated($0, vrid) }
      if let holder = model[name], isolated.contains(where: { !model.haveMet($0, holder) }) { continue }
      let waits = candidates.compactMap { wait(of: $0, vrid, loss, after: name, model) }
      guard var longest = waits.max() else { continue }
      if loss == .word, let attempt = plainVRRPAttempt(by: name, before: candidates, vrid, model) {
        longest = max(longest, attempt)
      }
      // Allow for the lease-wait rule: candidates wait while a host still replies to probes for the addresses. That
      // happens after vipd was killed, or if the addresses were added manually.
      let isKill = if case .incident(.kill) = cause { true } else { false }
      if isKill || model.nodes.contains(where: \.hasManualAddresses) {
        longest = max(longest, model.longestLease) + maxPause(vrid, model)
      }
      // Manually added addresses do not expire, so the candidate waits for the whole lease and then for Skew_Time,
      // which is less than an interval.
      if model[name]?.hasManualAddresses == true { longest += maxPause(vrid, model) }
      expectedTakeovers[vrid] = ExpectedTakeover(
        candidates: candidates,
        latest: model.time + longest + model.worstLatency * 5 + ClusterModel.helloDistance,
        cause: "\(cause)")
    }
  }

  /// How long a holder that still participates tries plain VRRP before it asks a member; nil if it has no reason to.
  ///
  /// It does so if a peer's host is up and outranks the candidates, but the holder has not met a vipd there, or an
  /// attacker has advertised in its name since. That peer may run keepalived. ElectionRules.md, handover rule
  private func plainVRRPAttempt(by name: String, before candidates: [String], _ vrid: VRID, _ model: ClusterModel)
    -> Duration?
  {
    guard let holder = model[name], model.effectivePriority(holder, vrid) != nil,
      let configuration = holder.configuration(of: vrid),
      let best = candidates.compactMap({ model[$0] }).compactMap({ model.effectivePriority($0, vrid) }).max()
    else { return nil }
    let hasUnheardBetterPeer = configuration.families[0].peers.contains { peer in
      guard let node = model[peer.node], let priority = peer.healthyPriority else { return false }
      let seemsReplaced: Bool = model.seemsReplaced(node)
      return priority.rawValue > best && node.repliesWithoutVipd && (seemsReplaced || !model.haveMet(holder, node))
    }
    guard hasUnheardBetterPeer else { return nil }
    let interval = configuration.interval.duration
    let maxSkewTime = configuration.version == .v2 ? .seconds(1) : interval
    return interval * 3 + maxSkewTime + Self.plainPeerResponseTime
  }

  /// The maximum time from a host's last reply to a probe until the takeover: half an interval.
  private func maxPause(_ vrid: VRID, _ model: ClusterModel) -> Duration {
    (model.nodes.compactMap { $0.configuration(of: vrid)?.interval.duration }.max() ?? .zero) / 2
  }

  private func understands(_ one: String, _ other: String, _ vrid: VRID, _ model: ClusterModel) -> Bool {
    guard let one = model[one], let other = model[other] else { return false }
    return model.areCompatible(one, other, vrid)
  }

  /// How long this candidate waits before it takes over. RFC 9568 §6.1
  private func wait(
    of name: String, _ vrid: VRID, _ loss: Loss, after holder: String, _ model: ClusterModel
  ) -> Duration? {
    guard let node = model[name], let priority = model.effectivePriority(node, vrid),
      let configuration = node.configuration(of: vrid),
      let interval = model[holder]?.configuration(of: vrid)?.interval.duration
    else { return nil }
    // In version 2, Skew_Time is a fraction of one second instead of the interval. RFC 3768 §6.1
    let skew = (configuration.version == .v2 ? .seconds(1) : interval) * (256 - priority) / 256
    switch loss {
    // After the lease, the probes must go unanswered for three quarters of an interval, and for at least 120 ms.
    case .silence where model[holder]?.hasPower == false && model.isMisledByUnknownHost(node, vrid):
      return model.longestLease + max(interval * 3 / 4, .milliseconds(120)) + skew
    case .silence: return interval * 3 + skew
    // The holder advertises again after 250/256 of an interval. At priority 6 or less, Skew_Time has not elapsed by
    // then, so the Backup's wait starts over.
    case .word where priority <= 6: return interval + skew
    // A Backup that is cut off from the VRRP network first probes for a holder, which adds half an interval.
    case .word:
      let first = model.isIsolated(node, vrid) ? interval / 2 + skew : skew
      // At short intervals, allow one more interval if there is a better Backup. The holder gives that Backup a chance
      // by waiting for this candidate's second request.
      let hasBetter = model.nodes.contains {
        $0.name != holder && model.effectivePriority($0, vrid) ?? 0 > priority
      }
      return hasBetter && interval <= .milliseconds(100) ? first + interval : first
    }
  }
}
