import NetworkTypes
import Testing

@testable import Daemon

/// When a helper is started and replaced.
struct HelperWatchTests {
  private let begin = Instant(sinceBoot: .seconds(100))

  @Test("A pause of the whole host counts as one interval of silence")
  func pause() {
    var watch = HelperWatch(at: begin)
    watch.started(at: begin)
    watch.heartbeatArrived(at: begin)
    watch.timerFired(at: begin + .seconds(60))
    #expect(!watch.mustReplace(shortestTimeout: .seconds(3)))
    watch.timerFired(at: watch.deadline)
    #expect(watch.mustReplace(shortestTimeout: .seconds(3)))
  }

  @Test("A helper that exits after its first heartbeat is started once a second, and does not end the outage")
  func crashLoop() {
    var watch = HelperWatch(at: begin)
    for second in 0..<12 {
      let now = begin + .seconds(second)
      #expect(watch.mustStart(at: now))
      watch.started(at: now)
      watch.heartbeatArrived(at: now)
      watch.ended()
      #expect(!watch.mustStart(at: now + .milliseconds(900)))
      watch.timerFired(at: watch.deadline)
    }
    #expect(watch.outage == .seconds(12))
  }

  /// The seconds of silence until the helper is replaced.
  private func patience(of watch: HelperWatch) -> Int? {
    var watch = watch
    return (1...100).first { _ in
      watch.timerFired(at: watch.deadline)
      return watch.mustReplace(shortestTimeout: .seconds(3))
    }
  }

  @Test("A helper that is starting gets 30 s, and one that was punctual does not")
  func progress() {
    var watch = HelperWatch(at: begin)
    watch.started(at: begin)
    #expect(patience(of: watch) == 30)
    watch.heartbeatArrived(at: begin)
    #expect(patience(of: watch) == 2)
  }

  @Test("After a slow start, a helper gets 30 s, until it has been punctual for a minute")
  func slowStart() {
    var watch = HelperWatch(at: begin)
    watch.started(at: begin)
    for _ in 0..<4 { watch.timerFired(at: watch.deadline) }
    for _ in 0..<60 { watch.heartbeatArrived(at: watch.deadline) }
    #expect(patience(of: watch) == 30)
    watch.heartbeatArrived(at: watch.deadline)
    #expect(patience(of: watch) == 2)
  }

  @Test("A silent helper is replaced before its check fails", arguments: [(1, 2, 3), (4, 3, 4), (20, 5, 20)])
  func timeouts(timeout: Int, replacedAfter: Int, failedAfter: Int) {
    var watch = HelperWatch(at: begin)
    watch.heartbeatArrived(at: begin)
    for second in 1...failedAfter {
      watch.timerFired(at: watch.deadline)
      #expect(watch.mustReplace(shortestTimeout: .seconds(timeout)) == (second >= replacedAfter))
      #expect(watch.hasJobFailed(timeout: .seconds(timeout), hasResult: true) == (second == failedAfter))
    }
  }
}
