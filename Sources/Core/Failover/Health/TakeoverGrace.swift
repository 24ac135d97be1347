import NetworkTypes

/// A script that runs at a takeover often restarts the service. Its check then fails for a moment, the next node takes
/// over, and its script does the same, for ever. `FlapDamping` cannot end that loop, because it only delays failbacks.
///
/// To break the loop, a new holder with such a script gets a grace period. It ignores new check failures while the
/// script runs, and afterwards for as long as the checks need to pass again.
struct TakeoverGrace: Sendable {
  /// When the grace ends; nil while there is none.
  private(set) var end: Instant?
  private var state = State.standby

  private enum State {
    case standby, holding, runningScript
  }

  /// - Parameters:
  ///   - scriptTimeout: the time limit of the takeover's script while that runs; otherwise nil.
  ///   - restartTime: how long the checks may need to pass again after the script.
  mutating func update(isHolder: Bool, scriptTimeout: Duration?, restartTime: Duration, at now: Instant) {
    guard isHolder else {
      self = TakeoverGrace()
      return
    }
    _ = end.takeIfDue(at: now)
    switch (state, scriptTimeout) {
    // This node has just taken over. Start the grace period without waiting for the script, because a quick script may
    // finish before the helper process reports that it runs.
    case (.standby, nil): end = now + restartTime
    // The script has started. Its timeout limits the grace period, in case the helper hangs and never reports the end.
    case (.standby, let timeout?), (.holding, let timeout?): end = now + timeout + restartTime
    case (.runningScript, nil): end = end.map { limit in min(limit, now + restartTime) }
    case (.holding, nil), (.runningScript, .some): break
    }
    state = scriptTimeout == nil ? .holding : .runningScript
  }
}
