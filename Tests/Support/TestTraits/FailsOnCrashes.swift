import Testbed
import Testing

extension Trait where Self == FailsOnCrashes {
  /// For a suite that makes hosts without the trait `runsClusters`.
  public static var failsOnCrashes: Self { FailsOnCrashes() }
}

/// Fails a test if one of its hosts logs a crash that the test has not declared to the ``CrashLog``.
public struct FailsOnCrashes: TestTrait, SuiteTrait, TestScoping {
  public var isRecursive: Bool { true }

  public func provideScope(
    for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
  ) async throws {
    try await Self.run(function)
  }

  public static func run(_ body: () async throws -> Void) async throws {
    let crashes = CrashLog()
    defer {
      for crash in crashes.unexpected { Issue.record("\(crash)") }
    }
    try await CrashLog.$current.withValue(crashes, operation: body)
  }
}
