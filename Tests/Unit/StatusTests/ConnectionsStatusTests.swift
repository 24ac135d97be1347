import Status
import Testing

/// What the log and the status say about kept connections.
struct ConnectionsStatusTests {
  @Test("Each change is logged once")
  func news() {
    var status = ConnectionsStatus()
    func lines(after change: (inout ConnectionsStatus) -> Void) -> [String] {
      let last = status
      change(&status)
      return status.news(since: last)
    }
    #expect(lines { $0.trackingWarning = "nearly full" } == ["nearly full"])
    #expect(lines { $0.resets = 2 } == ["reset 2 connections that no node serves"])
    #expect(lines { $0.abandoned = 2 }.count == 1)
    #expect(lines { $0.old = 2 } == ["still serving 2 old connections"])
    #expect(lines { $0.old = 1 } == [])
    #expect(lines { $0.old = 0 } == ["no old connections are left"])
  }

  @Test("The status warns when the conntrack table is 80 % full", arguments: [(799, false), (800, true)])
  func trackingTable(entries: Int, warns: Bool) {
    var status = ConnectionsStatus()
    status.warnIfTrackingTableIsNearlyFull(entries: entries, limit: 1000)
    #expect((status.trackingWarning != nil) == warns)
  }
}
