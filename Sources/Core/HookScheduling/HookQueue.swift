import Configuration
import NetworkTypes

public typealias Hook = ClusterConfiguration.Program

/// Why a script or a request has failed.
public struct HookFailure: Error, Sendable, Hashable {
  /// The limit for `Retry-After`. A wrong header must not stop the attempts for days.
  public static let maxRetryAfter: Duration = .seconds(3600)

  /// What went wrong, in one line.
  public var cause: String
  /// The minimum time until the next attempt, if the server has asked for one.
  public var retryAfter = Duration.zero

  public init(_ cause: String) { self.cause = cause }
}

/// Hooks that run one after another for one role. Those that fail are tried again in the next round, after a backoff.
struct HookQueue: Sendable {
  /// The limits of the backoff, which doubles with each round.
  private static let backoffRange = Duration.seconds(1) ... .seconds(60)

  /// Why the hooks of the last complete round have failed.
  private(set) var causes: [String] = []
  /// When the next round begins; nil unless a backoff is running.
  private(set) var nextRound: Instant?
  /// The hooks that this round has not finished.
  private var pending: [Hook]
  private var failed: [(hook: Hook, failure: HookFailure)] = []
  private var backoff = backoffRange.lowerBound

  init(_ hooks: [Hook] = []) { pending = hooks }

  var isInFirstRound: Bool { !pending.isEmpty && causes.isEmpty }

  /// Returns the next hook to run; nil if there is none, or during a backoff. The same hook is returned until
  /// ``finishTurn(with:at:)`` is called.
  mutating func dueHook(at now: Instant) -> Hook? {
    if let nextRound, now < nextRound { return nil }
    nextRound = nil
    return pending.first
  }

  /// Records the result of the current hook. After the last hook of a round, schedules a retry of those that failed.
  ///
  /// - Parameter failure: nil unless the hook must be retried.
  mutating func finishTurn(with failure: HookFailure?, at now: Instant) {
    let hook = pending.removeFirst()
    if let failure { failed.append((hook, failure)) }
    guard pending.isEmpty else { return }

    causes = failed.map(\.failure.cause)
    pending = failed.map(\.hook)
    if let minDelay = failed.map(\.failure.retryAfter).min() {
      nextRound = now + max(backoff, minDelay)
      backoff = min(backoff * 2, Self.backoffRange.upperBound)
    }
    failed = []
  }
}
