import Dispatch
import HostTools
import Synchronization

/// Limits the total time for which vipctl waits for ``ScriptValidation``, because a command may mention a path on a hung
/// network share. The helpers must not use this: they never run a script that they have not examined.
public final class ExaminationBudget: Sendable {
  /// Why a script was skipped, for messages.
  public static let causeOfSkip = "the time ran out, as happens if a path is on a hung network share"

  private let remaining = Mutex(Duration.seconds(6))
  /// `vipctl convert` meets the same command for each host and instance, and must wait for it only once.
  private let hungCommands = Mutex<Set<[String]>>([])

  public init() {}

  /// Runs an examination on a thread of its own, and abandons that thread if it takes too long.
  ///
  /// Each examination gets half of the remaining time, so that one hung path does not prevent the later examinations.
  ///
  /// - Returns: Nil if the time ran out.
  public func run<Result: Sendable>(on command: [String], _ examination: @escaping @Sendable () -> Result) -> Result? {
    if hungCommands.withLock({ $0.contains(command) }) { return nil }
    let result = Mutex<Result?>(nil)
    let done = DispatchSemaphore(value: 0)
    HostThread.run {
      let found = examination()
      result.withLock { $0 = found }
      done.signal()
    }
    let limit = remaining.withLock { $0 / 2 }
    let elapsed = ContinuousClock().measure { _ = done.wait(timeout: .now() + limit / .seconds(1)) }
    remaining.withLock { $0 -= min(elapsed, limit) }
    if let found = result.withLock({ $0 }) { return found }
    hungCommands.withLock { _ = $0.insert(command) }
    return nil
  }
}
