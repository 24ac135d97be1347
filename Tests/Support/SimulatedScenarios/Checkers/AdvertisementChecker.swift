import NetworkTypes
import Simulator
import VRRP

/// Checks that advertisements are sent on time, match the sender's configuration and health checks, and are accepted by
/// their receivers.
struct AdvertisementChecker: Checker {
  /// One for each advertisement whose timing was checked.
  private(set) var verdicts = 0
  /// When an Active Router last advertised.
  private var last: [Place: Instant] = [:]
  /// The priority in each router's last advertisement. Its hellos repeat a priority 0 until its handover ends.
  private var priorities: [Place: AdvertisedPriority] = [:]
  /// When the last priority 0 of each virtual router has arrived at the latest.
  private var releaseArrivals: [VRID: Instant] = [:]
  /// The nodes that prepared a handover before this step.
  private var werePreparing: [String] = []

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    defer { recordPriorities(step, model) }
    let missedAdvertisements = missedAdvertisements(step, model)
    defer { werePreparing = model.nodes.filter { !$0.preparing.isEmpty }.map(\.name) }
    return missedAdvertisements + wrongAdvertisements(step, model)
  }

  /// A running Active Router sends at least one advertisement per interval. RFC 9568 §6.4.3 (FSM-9)
  private mutating func missedAdvertisements(_ step: Step, _ model: ClusterModel) -> [String] {
    var violations: [String] = []
    for case .sent(let sending) in step.trace {
      let place = Place(node: sending.sender, vrid: sending.advertisement.vrid)
      // After sending priority 0, a router only waits for a successor, so no further advertisement is expected.
      if sending.advertisement.priority == .releasing {
        last[place] = nil
        continue
      }
      guard let before = last.updateValue(step.time, forKey: place), let quiet = model.quietSince, quiet <= before,
        let node = model[place.node], let active = node.active[place.vrid], active <= before,
        let interval = node.configuration(of: place.vrid)?.interval.duration
      else { continue }
      verdicts += 1
      guard step.time > timerStart(after: before, place.vrid, interval) + interval else { continue }
      violations.append("\(place.node), VRID \(place.vrid): did not advertise for \(step.time - before)")
    }
    return violations
  }

  /// When Adver_Timer has started at the latest. Another router's priority 0 restarts it (FSM-10), and vipd omits the
  /// reply if it has sent one within a tenth of the interval, or 10 ms if that is less.
  private func timerStart(after advertisement: Instant, _ vrid: VRID, _ interval: Duration) -> Instant {
    guard let arrival = releaseArrivals[vrid], arrival > advertisement else { return advertisement }
    let rateLimit = min(interval / 10, .milliseconds(10))
    return min(arrival, advertisement + rateLimit)
  }

  private mutating func recordPriorities(_ step: Step, _ model: ClusterModel) {
    for event in step.trace {
      switch event {
      case .sent(let sending):
        let advertisement = sending.advertisement
        priorities[Place(node: sending.sender, vrid: advertisement.vrid)] = advertisement.priority
        if advertisement.priority == .releasing { releaseArrivals[advertisement.vrid] = step.time + model.worstLatency }
      case .handover(let node, let vrid, _, _) where priorities[Place(node: node, vrid: vrid)] == .releasing:
        releaseArrivals[vrid] = step.time + model.worstLatency
      default: break
      }
    }
  }

  private func wrongAdvertisements(_ step: Step, _ model: ClusterModel) -> [String] {
    step.trace.compactMap { event in
      switch event {
      // If a node handles several events at the same time, an advertisement between them may have a priority that was
      // correct only for that moment.
      case .sent(let sending): step.isAmbiguous(for: sending.sender) ? nil : violation(about: sending, model)
      // A node that has not reloaded yet may still send advertisements for a virtual router that another node has
      // removed.
      case .discarded(_, .vrid, _?): nil
      // Discards are expected while wire settings are incompatible. That includes unknown senders: IPv6 multicast
      // advertisements come from link-local addresses, which nodes that use unicast do not know.
      case .discarded(_, .version, let vrid?) where model.mayMisunderstand(vrid),
        .discarded(_, .peer, let vrid?) where model.mayMisunderstand(vrid) || !model.filesNameAll(vrid),
        .discarded(_, .destination, let vrid?) where model.mayMisunderstand(vrid),
        .discarded(_, .intervalMismatch, let vrid?) where model.mayMisunderstand(vrid),
        .discarded(_, .authentication, let vrid?) where model.mayMisunderstand(vrid):
        nil
      // During an attack, the discarded advertisement may be a forged one.
      case .discarded where model.time <= model.forgeryEnd + model.worstLatency: nil
      case .discarded(let node, let reason, let vrid):
        "\(node), VRID \(vrid?.description ?? "unknown"), discards a peer's advertisement: \(reason.rawValue)"
      case .incident, .noticed, .named, .moved, .transition, .installed, .removed, .expired, .taken, .announced,
        .learned, .spinning, .polled, .followed, .handover, .script:
        nil
      }
    }
  }

  private func violation(about sending: Sending, _ model: ClusterModel) -> String? {
    let advertisement = sending.advertisement
    guard case .contending(let priority) = advertisement.priority else { return nil }
    // Skip a sender that is preparing a handover. It still advertises its previous priority, and the virtual router may
    // already be gone from its configuration.
    if model[sending.sender]?.preparing.isEmpty == false || werePreparing.contains(sending.sender) { return nil }
    guard let node = model[sending.sender], let configuration = node.configuration(of: advertisement.vrid) else {
      return "\(sending.sender) advertises VRID \(advertisement.vrid), which its file does not have"
    }
    if advertisement.version != configuration.version {
      return "\(node.name) advertises version \(advertisement.version.rawValue), not \(configuration.version.rawValue)"
    }
    let due = model.effectivePriority(node, advertisement.vrid)
    // Unless `preempt: true` is set, a holder that has not heard any other host advertises its rank among the nodes
    // instead of its priority.
    let mayBeBlind = priority.rawValue <= model.nodes.count && configuration.preemption.protectsLowerPriority
    // Compare the priority only once all trackers have a result. A tracker without one counts as up only from the
    // second advertisement on.
    let isChecked = configuration.trackers.allSatisfy { node.trackers[$0.tracker] != nil }
    // A priority never rises during a handover, even if a check recovers.
    let isUnchanged = priorities[Place(node: node.name, vrid: advertisement.vrid)] == advertisement.priority
    let isHeldBack = node.transferring.contains(advertisement.vrid) && isUnchanged && due ?? 0 > priority.rawValue
    if due != Int(priority.rawValue), !mayBeBlind, !isHeldBack, !node.hasOwnTrouble, isChecked,
      !model.isIsolated(node, advertisement.vrid),
      !model.mayLackNetwork
    {
      return
        "\(node.name) advertises \(priority), but its priority is \(due.map(String.init) ?? "none")"
    }
    if advertisement.interval != configuration.interval {
      return "\(node.name) advertises the interval \(advertisement.interval), not \(configuration.interval)"
    }
    if advertisement.addresses != configuration.family(sending.family)?.addresses.map(\.address.ip) {
      return "\(node.name) advertises \(advertisement.addresses), which differ from its file"
    }
    return nil
  }
}

extension Step {
  fileprivate func isAmbiguous(for name: String) -> Bool {
    let notices = trace.count { if case .noticed(name, _) = $0 { true } else { false } }
    // A takeover script can exit at the very time of an advertisement.
    if trace.contains(where: { if case .noticed(name, .ownTrouble) = $0 { true } else { false } }) { return true }
    // A pinned node may advertise and lose its pin in the same step, so the model cannot tell which priority applied.
    return notices > 1 || trace.contains { if case .noticed(name, .pinned) = $0 { true } else { false } }
  }
}
