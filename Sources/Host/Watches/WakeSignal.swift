import Synchronization

/// Ends a wait early. A signal that is raised while nothing waits ends the next wait.
public final class WakeSignal: Sendable {
  private struct State {
    var isRaised = false
    var sleeper: Task<Void, Never>?
  }
  private let state = Mutex(State())

  public init() {}

  /// Any thread may call this.
  public func raise() {
    let sleeper = state.withLock { state in
      state.isRaised = true
      return state.sleeper
    }
    sleeper?.cancel()
  }

  public var isRaised: Bool { state.withLock { $0.isRaised } }

  /// Returns whether the signal was raised, and lowers it.
  public func take() -> Bool { state.withLock { exchange(&$0.isRaised, with: false) } }

  /// Runs `rest`, and cancels it if the signal is raised.
  public func interrupting(_ rest: @escaping @Sendable () async -> Void) async {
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
