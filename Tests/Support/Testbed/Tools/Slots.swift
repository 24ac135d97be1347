/// Limits how many clusters run at the same time. A cluster mostly waits for timers, so several can share a machine.
public actor Slots {
  private var free: Int
  private var waiting: [CheckedContinuation<Void, Never>] = []

  public init(count: Int) { free = count }

  /// Runs `body` when a slot is free. Callers get their turn in the order in which they came, unless they are
  /// first in line.
  public nonisolated func withSlot<Value>(isFirstInLine: Bool = false, _ body: () async throws -> Value) async rethrows
    -> Value
  {
    await acquire(isFirstInLine: isFirstInLine)
    do {
      let value = try await body()
      await release()
      return value
    } catch {
      await release()
      throw error
    }
  }

  private func acquire(isFirstInLine: Bool) async {
    if free > 0 {
      free -= 1
    } else {
      await withCheckedContinuation { waiting.insert($0, at: isFirstInLine ? 0 : waiting.count) }
    }
  }

  private func release() {
    if waiting.isEmpty {
      free += 1
    } else {
      waiting.removeFirst().resume()
    }
  }
}
