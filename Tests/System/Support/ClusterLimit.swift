// Limits how many tests run clusters at the same time. Tests spend most of their time waiting for protocol timers, so several
// share the machine. No test may depend on the speed of the machine; measurements belong in Tests/Tools/benchmark.

import HostTools
import NetworkTypes
import Testbed
import Testing

package struct ClusterLimit: TestTrait, SuiteTrait, TestScoping {
  var isLong = false
  package var isRecursive: Bool { true }

  package func provideScope(
    for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
  ) async throws {
    await Slots.shared.acquire(isLong: isLong)
    let begin = Instant.now()
    let result: Result<Void, any Error>
    do {
      result = .success(try await withTaskExecutorPreference(OwnThreadExecutor()) { try await function() })
    } catch {
      result = .failure(error)
    }
    // Tests/run lists the slowest tests. The testing library's own times include the wait for a slot.
    print("took \((Instant.now() - begin) / .milliseconds(1)) ms: \(Self.name(of: test))")
    await Slots.shared.release(isLong: isLong)
    try result.get()
  }

  /// The name that Tests/run accepts: `SystemTests.DrainTests/end()`.
  private static func name(of test: Test) -> String {
    "\(test.id)".split(separator: "/").dropLast().joined(separator: "/")
  }
}

extension Trait where Self == ClusterLimit {
  package static var runsClusters: ClusterLimit { ClusterLimit() }
  /// For tests that take a minute or more.
  package static var runsClustersForMinutes: ClusterLimit { ClusterLimit(isLong: true) }
}

private actor Slots {
  static let shared = Slots()
  private static let mostLong = 3

  private var free = 17
  private var freeForLong = mostLong
  /// When the long tests have ended, so have the emulator and the package tests, and processor time is left.
  private var afterLong: Int? = 5
  private var waiting: [(isLong: Bool, test: CheckedContinuation<Void, Never>)] = []

  func acquire(isLong: Bool) async {
    await withCheckedContinuation {
      waiting.append((isLong, $0))
      startNext()
    }
  }

  func release(isLong: Bool) {
    free += cost(isLong: isLong)
    if isLong { freeForLong += 1 }
    if isLong, freeForLong == Self.mostLong, !waiting.contains(where: \.isLong) { free += afterLong.take() ?? 0 }
    startNext()
  }

  /// Most long tests run Docker on several hosts, which needs a lot of CPU time.
  private func cost(isLong: Bool) -> Int { isLong ? 3 : 2 }

  /// The index of the test that starts next. Long ones start first, so that none runs alone for minutes at the end.
  private var next: Int? {
    waiting.firstIndex { $0.isLong && freeForLong > 0 } ?? waiting.firstIndex { !$0.isLong }
  }

  private func startNext() {
    while let next, free >= cost(isLong: waiting[next].isLong) {
      let (isLong, test) = waiting.remove(at: next)
      free -= cost(isLong: isLong)
      if isLong { freeForLong -= 1 }
      test.resume()
    }
  }
}
