/// Detects a tracker that has stalled: it reports nothing, although its helper sends heartbeats. The helper is replaced
/// once. If the tracker stalls in the new helper too, that is only a warning, because nothing is known about the
/// service, and all nodes may have the same fault.
///
/// Time is counted in the helper's heartbeats, so a pause of the host or of the helper does not count.
struct StallWatch {
  /// How late a report may be.
  private static let margin = Duration.seconds(60)

  enum Verdict {
    case working
    case needsNewHelper
    /// A new helper has not helped.
    case stalled
  }

  private enum Phase {
    case normal
    /// The helper was replaced. That has helped if the tracker reports after this much more time.
    case probation(remaining: Duration)
  }

  private let maxSilence: Duration
  private var silence = Duration.zero
  private var phase = Phase.normal

  init(interval: Duration, timeout: Duration) {
    // A check may first have to wait for a killed script.
    maxSilence = interval + timeout * 2 + Self.margin
  }

  var verdict: Verdict {
    guard silence > maxSilence else { return .working }
    return switch phase {
    case .normal: .needsNewHelper
    case .probation: .stalled
    }
  }

  mutating func heartbeatArrived() {
    silence += HelperWatch.heartbeatInterval
    if case .probation(let remaining) = phase {
      phase = .probation(remaining: remaining - HelperWatch.heartbeatInterval)
    }
  }

  mutating func reportArrived() {
    silence = .zero
    if case .probation(let remaining) = phase, remaining <= .zero { phase = .normal }
  }

  /// Records that the helper was replaced because this tracker or another one has stalled.
  mutating func helperReplaced() {
    guard case .normal = phase else { return }
    // A tracker that always stalls after its first check must not have its helper replaced again and again.
    phase = .probation(remaining: verdict == .needsNewHelper ? maxSilence : .zero)
    silence = .zero
  }
}
