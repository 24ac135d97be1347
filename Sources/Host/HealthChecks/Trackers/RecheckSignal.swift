// Wakes a tracker before its interval is over, so that two nodes can compare results of the same moment.

import Synchronization
import Watches

/// A request for an early check. A request that arrives during a check causes another one.
public final class RecheckSignal: Sendable {
  private struct State {
    var isRaised = false
    var sleeper: Task<Void, Never>?
  }
  private let state = Mutex(State())

  public init() {}

  /// Requests a check. Any thread may call this.
  public func raise() {
    let sleeper = state.withLock { state in
      state.isRaised = true
      return state.sleeper
    }
    sleeper?.cancel()
  }

  /// Returns whether a check was requested, and discards the request, because a check begins.
  func take() -> Bool { state.withLock { exchange(&$0.isRaised, with: false) } }

  /// Runs `rest`, and cancels it if a check is requested.
  func interrupting(_ rest: @escaping @Sendable () async -> Void) async {
    let sleeper = Task(executorPreference: CheckLoop.shared.executor) { await rest() }
    let isRaised = state.withLock { state in
      state.sleeper = sleeper
      return state.isRaised
    }
    if isRaised { sleeper.cancel() }
    await withTaskCancellationHandler {
      await sleeper.value
    } onCancel: {
      sleeper.cancel()
    }
  }
}
