import ControlAPI
import Logging
import Synchronization

/// Has the state that survives a restart, and writes it after each change.
final class StateStore {
  private(set) var state: SavedState
  /// Where the state is written; nil if the state file could not be opened.
  private let storage: (any StateStorage)?
  private let logger: Logger

  init(_ storage: (any StateStorage)?, logger: Logger) {
    self.storage = storage
    self.logger = logger
    state = storage?.load() ?? SavedState()
    // A boot has ended all roles and demotions, and may have brought another network configuration.
    if !isFromThisBoot {
      state.hookRoles = nil
      state.members?.demotions = nil
      state.members?.uplinks = nil
    }
  }

  /// Whether the host has not booted since the last vipd saved the state.
  var isFromThisBoot: Bool { state.boot == BootIdentifier.current }

  /// Applies `change`. If that makes a difference, writes the state in the background, and logs a failure.
  func update(_ change: (inout SavedState) -> Void) {
    let old = state
    change(&state)
    guard state != old else { return }
    storage?.save(state) { [logger] failure in
      if let failure { logger.warning("\(failure)") }
    }
  }

  /// Like ``update(_:)``, for a caller that reports a failure itself.
  func updateWithReceipt(_ change: (inout SavedState) -> Void) -> SaveReceipt {
    change(&state)
    let receipt = SaveReceipt()
    if let storage {
      storage.save(state, completion: receipt.complete)
    } else {
      receipt.complete(with: ControlFailure("the state file could not be opened"))
    }
    return receipt
  }
}

/// The outcome of one write, for one reader. A `Task` would need the shared thread pool: see ``WorkerThread``.
final class SaveReceipt: Sendable {
  private enum Phase {
    case writing
    case awaited(by: CheckedContinuation<ControlFailure?, Never>)
    case complete(ControlFailure?)
  }

  private let phase = Mutex(Phase.writing)

  /// Waits for the write, and returns why it has failed; nil on success.
  nonisolated(nonsending) func failure() async -> ControlFailure? {
    await withCheckedContinuation { reader in
      let earlier = phase.withLock { exchange(&$0, with: .awaited(by: reader)) }
      if case .complete(let failure) = earlier { reader.resume(returning: failure) }
    }
  }

  fileprivate func complete(with failure: ControlFailure?) {
    let earlier = phase.withLock { exchange(&$0, with: .complete(failure)) }
    if case .awaited(let reader) = earlier { reader.resume(returning: failure) }
  }
}
