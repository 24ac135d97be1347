// The changes of a node's inner state, as events of the trace.

import Failover
import NetworkTypes
import VRRP

extension Host {
  /// Traces what the checkers cannot work out from a node's inputs.
  mutating func traceState(into trace: inout [TraceEvent]) {
    guard let routers = vipd?.routers else { return }
    var dampedUntil: [VRID: Instant] = [:]
    var unrepaired: Set<VRID> = []
    var unrouted: Set<VRID> = []
    var hasOwnTrouble: Bool = false
    for index in routers.indices {
      let vrid: VRID = routers[index].vrid
      dampedUntil[vrid] = routers[index].participation.dampingEnd
      if routers[index].participation.isRepairUnproven { unrepaired.insert(vrid) }
      if !routers[index].routeGaps.isEmpty { unrouted.insert(vrid) }
      if routers[index].hasOwnTrouble { hasOwnTrouble = true }
      let isDemoted: Bool = routers[index].participation.demotion != nil
      if vipd?.conditions.isStarted == true, isDemoted != demotions.contains(vrid) {
        demotions.formSymmetricDifference([vrid])
        trace.append(.noticed(name, .demoted(vrid, isDemoted)))
      }
      let step: Handover.Step? = routers[index].election.phase.handover?.step
      guard step != handovers[vrid] else { continue }
      handovers[vrid] = step
      let isTransferring: Bool = routers[index].election.phase.handover?.isTransferring == true
      trace.append(.handover(name, vrid, isPreparing: step != nil && !isTransferring, isTransferring: isTransferring))
    }
    if exchange(&self.dampedUntil, with: dampedUntil) != dampedUntil {
      trace.append(.noticed(name, .damped(dampedUntil)))
    }
    if exchange(&self.unrepaired, with: unrepaired) != unrepaired {
      trace.append(.noticed(name, .unrepaired(unrepaired)))
    }
    if exchange(&self.unrouted, with: unrouted) != unrouted {
      trace.append(.noticed(name, .unrouted(unrouted)))
    }
    if exchange(&self.hasOwnTrouble, with: hasOwnTrouble) != hasOwnTrouble {
      trace.append(.noticed(name, .ownTrouble(hasOwnTrouble)))
    }
  }
}

extension RouterController {
  /// See ``TraceEvent/Notice/ownTrouble(_:)``.
  fileprivate var hasOwnTrouble: Bool {
    blocker == .firewall || !participation.ignoredTrackers.isEmpty || election.phase.isBackingOff
      || participation.demotion != nil
  }
}
