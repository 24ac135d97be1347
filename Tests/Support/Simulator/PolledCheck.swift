import Failover
import NetworkTypes

/// A health check that runs at an interval, and counts its results for `rise` and `fall` as `TrackerHost` does.
public struct PolledCheck: Sendable, Hashable {
  public let interval: Duration
  public let rise: Int
  public let fall: Int
  /// Whether it asks for a Swarm's quorum. Then `fall` plays the grace period, in which a failed run is only a doubt.
  public var isQuorum = false
  /// Whether the last run has passed.
  private(set) var hasPassed: Bool?
  /// How many of the next runs fail.
  var failingRuns = 0
  private(set) var nextRun = Instant(sinceBoot: .zero)
  private(set) var last: TrackerResult?
  /// The number of counted runs in a row that had the last result.
  private var streak = 0

  public init(interval: Duration, rise: Int, fall: Int) {
    self.interval = interval
    self.rise = rise
    self.fall = fall
  }

  mutating func restart(at time: Instant) {
    last = nil
    hasPassed = nil
    nextRun = time
  }

  /// A run before ``nextRun`` counts only if it has another result than the last one.
  mutating func run(at now: Instant) -> TrackerResult {
    let hasPassed = failingRuns == 0
    failingRuns = max(0, failingRuns - 1)
    let isRepetition = hasPassed == exchange(&self.hasPassed, with: hasPassed)
    if now >= nextRun || !isRepetition {
      streak = isRepetition ? streak + 1 : 1
      nextRun = now + interval
    }
    var result = last ?? TrackerResult(isUp: hasPassed)
    if streak >= (hasPassed ? rise : fall) { result.isUp = hasPassed }
    result.poll = TrackerResult.Poll(hasPassed: hasPassed, begin: now, timeout: .milliseconds(100))
    if isQuorum {
      result.isAboutSwarm = true
      result.poll?.hasPassed = hasPassed || result.isUp
      result.poll?.quorum = hasPassed ? .certain : .doubtful
    }
    last = result
    return result
  }
}
