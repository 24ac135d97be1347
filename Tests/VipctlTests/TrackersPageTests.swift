// The exact output of `vipctl trackers`.

import Testing
import TextOutput

@testable import ControlAPI
@testable import vipctl

@Suite struct TrackersPageTests {
  private func page(_ status: NodeStatus) -> String {
    DetailsPage(status: status, width: 110, style: TextStyle(isColored: false)).allAboutTrackers
  }

  @Test("Each tracker with its last result, how many times in a row, and its effect on the priority")
  func page() {
    var status = NodeStatus.failedOver
    status.trackers.append(
      TrackerStatus(
        name: "web", kind: "http", up: true, weight: 0, since: .seconds(3), detail: "HTTP status 200",
        duration: .milliseconds(2), streak: 3, checks: 20, timeouts: 4))
    status.trackers.append(
      TrackerStatus(
        name: "late", kind: "swarm", up: false, weight: 0, since: .seconds(0), detail: "not checked yet", pending: true)
    )
    status.trackers[1].output = "a longer story"
    #expect(
      page(status) == """
        TRACKER  KIND     STATE    SINCE       TOOK   IN A ROW  COSTS          LAST RESULT
        docker   process  DOWN     10.2 s      –      –         −120           no process of the name dockerd
        proxy    script   up       4 min 10 s  12 ms  250       nothing        exit status 0
          output: a longer story
        web      http     up       3 s         2 ms   3         nothing        HTTP status 200
          4 of 20 checks timed out
        late     swarm    pending  0 ms        –      –         all addresses  not checked yet

        """)
  }

  @Test("No trackers")
  func none() {
    var status = NodeStatus.fine
    status.trackers = []
    #expect(page(status) == "no virtual router of this node has a tracker\n")
  }
}
