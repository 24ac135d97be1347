import Testing
import TextOutput

@testable import ControlTool
@testable import Status

/// The trackers in the output of `vipctl status --details`.
@Suite struct TrackerTableTests {
  @Test("The table shows each tracker's last result, output, and timeouts")
  func table() {
    var status = NodeStatus.failedOver
    status.trackers.append(
      TrackerStatus(
        name: "web", kind: "http", up: true, weight: 0, since: .seconds(3), detail: "HTTP status 200",
        duration: .milliseconds(2), streak: 3, checks: 20, timeouts: 4))
    status.trackers[1].output = "a longer story"
    let page = DetailsPage(status: status, width: 110, style: TextStyle(isColored: false)).text
    #expect(
      page.contains(
        """
        TRACKER  KIND     STATE  SINCE       WEIGHT   DETAIL
        docker   process  DOWN   10.2 s      −120     no process of the name dockerd
        proxy    script   up     4 min 10 s  −120     exit status 0
          output: a longer story
        web      http     up     3 s         release  HTTP status 200
          4 of 20 checks timed out

        """), "\(page)")
  }
}
