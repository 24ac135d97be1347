// Tests with real timers take turns, so that they do not compete for the machine.
//
// Swift Testing starts all tests at once, on one thread for each core. Tests that only compute keep those threads for
// minutes, and a timer that expires meanwhile is not served. So they go first, and the others wait.

import Glibc
import HostTools
import NetworkTypes
import Testbed
import Testing

extension Trait where Self == UsesRealTime {
  /// For a suite with timers, sockets, or processes that needs the machine to itself. One such suite runs at a time.
  public static var usesRealTime: Self { UsesRealTime() }
}

extension Trait where Self == RunsClusters {
  /// The test makes hosts in network namespaces. It gets a thread of its own, and waits for a free slot. This
  /// includes ``FailsOnCrashes``.
  public static var runsClusters: Self { RunsClusters(isFirstInLine: false) }

  /// The same for a serialized or long suite. Its tests get the next free slot, or the suite would run alone at the end.
  public static var runsClustersFirst: Self { RunsClusters(isFirstInLine: true) }
}

public struct UsesRealTime: SuiteTrait, TestScoping {
  fileprivate static let slots = Slots(count: 1)

  public func provideScope(
    for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
  ) async throws {
    try await Self.slots.withSlot {
      try await endOfComputations.value
      try await timing(test, function)
    }
  }
}

public struct RunsClusters: TestTrait, SuiteTrait, TestScoping {
  /// The default suits two cores, and daemons that were built without optimization.
  private static let slots = Slots(count: max(1, Terminal.variable("VIPD_MAX_CLUSTERS").flatMap { Int($0) } ?? 7))

  fileprivate let isFirstInLine: Bool

  public var isRecursive: Bool { true }

  public func prepare(for test: Test) async throws { try await ConditionTrait.needsNamespaces.prepare(for: test) }

  public func provideScope(
    for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
  ) async throws {
    try await endOfComputations.value
    // By now, all suites that use real time are in their queue, so this waits for the last of them.
    await UsesRealTime.slots.withSlot {}
    try await Self.slots.withSlot(isFirstInLine: isFirstInLine) {
      try await withTaskExecutorPreference(OwnThreadExecutor()) {
        try await timing(test) { try await FailsOnCrashes.run(function) }
      }
    }
  }
}

/// Ends when this process is nearly idle for the first time, and after 15 minutes at the latest.
private let endOfComputations = Task.detached {
  let period = Duration.milliseconds(500)
  let limit = Instant.now() + .seconds(900)
  var busyTime: Duration
  repeat {
    let before = clock()
    try await Task.sleep(for: period)
    busyTime = .microseconds(clock() - before)
  } while busyTime > period / 20 && .now() < limit
}

/// Logs how long a test has taken. The testing library's own times include the wait for its turn.
private func timing(_ test: Test, _ body: () async throws -> Void) async rethrows {
  let begin = Instant.now()
  defer { print("took \((Instant.now() - begin).components.seconds) s: \(test.id)") }
  try await body()
}
