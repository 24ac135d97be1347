// Wakes a tracker before its interval is over, so that two nodes can compare results of the same moment.

import Synchronization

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

  /// Discards the requests so far, because a check begins.
  func clear() { state.withLock { $0.isRaised = false } }

  /// Runs `rest`, and cancels it if a check is requested.
  func interrupting(_ rest: @escaping @Sendable () async -> Void) async {
    let sleeper = Task { await rest() }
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
