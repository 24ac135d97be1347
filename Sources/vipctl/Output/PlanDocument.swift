// The output of `vipctl plan --json`. Durations are in seconds; those that depend on the moment of the fault are
// [minimum, maximum]. Pure.

import Configuration
import Plan
import TextOutput

extension FailoverPlan {
  var document: JSONObject {
    [
      "cluster": cluster,
      // The number of rows and chains that have a warning.
      "warnings": warningCount,
      "virtual_routers": virtualRouters.map(\.document),
    ]
  }
}

extension FailoverPlan.VirtualRouter {
  fileprivate var document: JSONObject {
    [
      "name": name.rawValue,
      "addresses": addresses.map(\.address.description),
      "interval_seconds": interval.duration.inSeconds,
      "holder": holder?.rawValue,
      "rows": rows.map(\.document),
      "chains": chains.map(\.document),
    ]
  }
}

extension FailoverPlan.Row {
  fileprivate var document: JSONObject {
    let (fault, tracker): (String, String?) =
      switch fault {
      case .trackerFails(let tracker): ("tracker", tracker.rawValue)
      case .hostDies: ("host", nil)
      case .linkCut: ("link", nil)
      case .stopped: ("stop", nil)
      case .cutOff: ("partition", nil)
      }
    return [
      "fault": fault,
      // The tracker that fails.
      "tracker": tracker,
      "node": node.rawValue,
      "before": self.before?.rawValue,
      // Two nodes during a partition.
      "after": self.after.map(\.rawValue),
      "moves": self.isMove,
      // Missing if no node takes over.
      "moved_after_seconds": self.movedAfter.map(bounds),
      // Missing if no node holds the address again.
      "no_holder_seconds": self.noHolder.map(bounds),
      // How long two nodes hold the address after the end of a partition.
      "split_brain_seconds": bounds(self.splitBrain),
      "detection_seconds": self.detection.map(bounds),
      "because": self.reason,
      // `no_holder`, `never_moves` or `unhealthy_holder`; missing if there is none.
      "warning": warning?.rawValue,
    ]
  }
}

extension FailoverPlan.Chain {
  fileprivate var document: JSONObject {
    [
      "failures": failures.map { ["tracker": $0.tracker.rawValue, "node": $0.node.rawValue] },
      // The first holder, and the holder after each failure.
      "holders": holders.map { $0?.rawValue },
      "warning": warning?.rawValue,
    ]
  }
}

private func bounds(_ range: ClosedRange<Duration>) -> [Double] {
  [range.lowerBound.inSeconds, range.upperBound.inSeconds]
}
