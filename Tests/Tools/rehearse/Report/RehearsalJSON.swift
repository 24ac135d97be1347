// The report as JSON. Times are in seconds since the start of the virtual router's rehearsal.

import NetworkTypes
import Testbed
import TextOutput

extension RehearsalReport {
  func json() throws -> String {
    let report: JSONObject = [
      "cluster": cluster, "as_predicted": isAsPredicted, "tolerance_seconds": Self.tolerance.inSeconds,
      "notes": notes, "virtual_routers": routers.map(\.json),
    ]
    return try JSON.document(report)
  }
}

extension RehearsalReport.Router {
  fileprivate var json: JSONObject {
    [
      "name": name, "addresses": addresses, "port": port, "interval_seconds": interval.inSeconds,
      "duration_seconds": (endedAt - startedAt).inSeconds, "longest_hiccup_seconds": longestHiccup.inSeconds,
      "rows": rows.map { $0.json(since: startedAt) },
    ]
  }
}

extension RehearsalReport.Row {
  fileprivate func json(since start: Instant) -> JSONObject {
    [
      "number": number, "run": run, "at_seconds": (moment - start).inSeconds, "what": happening,
      "fault": fault.keyword.rawValue, "is_repair": isRepair, "node": node, "before": before, "after": after,
      "expected": prediction.holder, "moved_after_seconds": movedAfter?.inSeconds, "outage_seconds": outage.inSeconds,
      "two_holders_seconds": twoHolders.inSeconds,
      "predicted_outage_seconds": prediction.outage.map { [$0.lowerBound.inSeconds, $0.upperBound.inSeconds] },
      "open_connection": connection?.rawValue, "because": prediction.reason, "complaints": complaints,
    ]
  }
}
