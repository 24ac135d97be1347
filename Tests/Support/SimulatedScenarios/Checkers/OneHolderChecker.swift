import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Checks that no lasting split brain begins while all nodes can exchange hellos, even if VRRP is blocked.
///
/// A pass proves that, on such a network, two running nodes with a virtual address in common were never both Active for
/// longer than two round trips plus 20 ms. The addresses that a killed, frozen, or stopped vipd leaves in its kernel
/// count too, but only if VRRP gets through and the overlap was avoidable: the successor had to probe for a holder
/// first, or the stopping vipd could have predicted the takeover.
///
/// A pass does not prove that there was always at most one holder, or any holder at all. Nothing is checked during a
/// partition, a link fault, an attack, or a stall, or while a node has a manually added address. A split brain that
/// remains from such a period is exempt until it ends; ``AgreementChecker`` checks that it does. An address owner that
/// is missing from a peer's configuration is exempt too, as are leftover addresses that are no longer configured.
struct OneHolderChecker: Checker {
  /// One for each check of how long two holders have overlapped.
  private(set) var verdicts = 0
  /// When each virtual router began to have more than one holder.
  private var since: [VRID: Instant] = [:]
  /// Whether the node that last became Active must have probed for an existing holder first. That is not expected after
  /// priority 0 or a preemption.
  private var asked: [VRID: Bool] = [:]
  /// Virtual routers that had two holders when the network recovered, and have had two since.
  private var excused: Set<VRID> = []
  /// When the network last dropped frames. The holder may have renewed its lease after the others last received it.
  private var lastOutage = Instant(sinceBoot: .zero)
  /// Whether any virtual router had more than one holder after the last step that could change that.
  private var hasSeveral = false

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    if step.trace.contains(where: \.mayChangeHolders) {
      hasSeveral = model.vrids.contains { model.active($0).count > 1 || model.holders($0).count > 1 }
    } else if !hasSeveral, model.carriesFrames {
      return []
    }
    for case .transition(let node, let vrid, let transition) in step.trace where transition.to == .active {
      // Expect no probe after a recent change on the node: a new priority shifts Active_Down_Timer, which may then fire
      // at once.
      let isCalm = model[node].map { step.time - $0.lastChange > model.longestLease } ?? false
      // If the previous takeover needed no probe, a node that takes over from that still Active node does not probe
      // either.
      let isFirst = model.active(vrid).count == 1 || asked[vrid] != false
      asked[vrid] = isCalm && transition.reason.isSilence && step.time - lastOutage > model.longestLease && isFirst
    }
    guard model.carriesFrames, !model.isStalled else {
      since = [:]
      excused = Set(model.vrids.filter { max(model.holders($0).count, model.active($0).count) > 1 })
      // Record the outage, because probes may have been lost in it. Takeovers shortly afterward do not count as probed.
      if !model.carriesFrames { lastOutage = step.time }
      return []
    }
    var violations: [String] = []
    for vrid in model.vrids {
      let reachable = model.carriesVRRP && asked[vrid] == true ? model.holders(vrid) : []
      // On a clean shutdown, vipd may leave its addresses behind only if no peer will take over. It cannot predict that
      // for an address owner or a recently frozen node, so those cases are exempt.
      let mayBeLate = model.nodes.contains { node in
        model.effectivePriority(node, vrid) == 255 || node.isFrozen
          || node.lastThaw.map { step.time - $0 < model.longestLease * 2 } ?? false
      }
      // A vipd that stopped before or during the last network outage could not predict a takeover either.
      let informed = model.nodes.filter { $0.hasLeftAddresses && $0.lastChange > lastOutage }
      let left = model.carriesVRRP && !mayBeLate ? informed.map(\.name) : []
      let holders = model.nodes.filter { node in
        // Ignore an address owner that was removed from a peer's configuration, because an owner always holds its
        // addresses.
        if model.effectivePriority(node, vrid) == 255, !model.isNamedByAll(node, vrid) { return false }
        return node.active[vrid] != nil && !model.isAbsent(node)
          || reachable.contains(node.name) && !node.hasAbandonedAddresses
          || left.contains(node.name) && model.holders(vrid).contains(node.name)
      }.map(\.name)
      guard holders.count > 1, holders.dropFirst().allSatisfy({ model.understandDirectly($0, holders[0], vrid) })
      else {
        since[vrid] = nil
        if model.active(vrid).count < 2 { excused.remove(vrid) }
        continue
      }
      if excused.contains(vrid) { continue }
      verdicts += 1
      let begin = since[vrid] ?? step.time
      since[vrid] = begin
      guard step.time > begin + model.worstLatency * 4 + .milliseconds(20) else { continue }
      since[vrid] = step.time + .seconds(3600)
      violations.append("VRID \(vrid): \(holders) have the addresses at the same time")
    }
    return violations
  }
}

extension TraceEvent {
  fileprivate var mayChangeHolders: Bool {
    switch self {
    case .sent, .named, .moved, .announced, .discarded, .learned, .spinning, .polled, .followed, .handover, .script:
      false
    case .incident, .noticed, .transition, .installed, .removed, .expired, .taken: true
    }
  }
}

extension Transition.Reason {
  fileprivate var isSilence: Bool {
    switch self {
    case .silence, .noAdvertisement: true
    default: false
    }
  }
}
