import Configuration
import NetworkTypes
import VRRP

/// The new cluster, with the origin of its parts in keepalived.conf. An invalid cluster file is not written, so its
/// errors are reported at the instance or script that they come from.
struct ClusterDraft {
  var cluster: ClusterConfiguration
  /// The origin of each of the cluster's virtual routers, in the same order.
  let routers: [MatchedRouter]
  let trackerPlaces: [TrackerName: KeepalivedPlace]

  /// The line at which findings about a tracker are reported.
  func place(of tracker: TrackerName) -> KeepalivedPlace { trackerPlaces[tracker] ?? routers[0].place }

  /// The cluster as vipd would read it from the new file. Nil if that file has errors, which are logged.
  func validated(log: FindingLog) -> ClusterConfiguration? {
    let lines = cluster.fileText.split(separator: "\n")
    let outcome = ClusterFile.parse(text: cluster.fileText, fileName: "")
    for error in outcome.diagnostics where error.severity == .error {
      let message = error.message.replacing(firstLineRemark, with: "")
      let place = originOfLastLine(in: lines.prefix(error.line))
      log.error(message + " (correct it in keepalived's files, or in --address)", at: place)
    }
    return outcome.configuration
  }

  /// The origin of the last virtual router that begins in these lines of the new file, or else of the last tracker.
  private func originOfLastLine(in lines: ArraySlice<Substring>) -> KeepalivedPlace {
    let routerCount = lines.count { $0.hasPrefix("  - name: ") }
    if let router = routers.prefix(routerCount).last { return router.place }
    let tracker = cluster.trackers.last { lines.contains("  \($0.name.rawValue.yaml):") }
    guard let tracker else { return routers[0].place }
    return place(of: tracker.name)
  }
}

private nonisolated(unsafe) let firstLineRemark: Regex<Substring> = /\ \(first on line \d+\)/
