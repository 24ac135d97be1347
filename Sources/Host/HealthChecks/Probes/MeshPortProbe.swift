// Checks a port in Docker Swarm's routing mesh. `MeshService` says why that differs from other ports.

import Configuration

/// An `http` or `tcp` check of a port in the mesh. It succeeds if any task answers through this node.
struct MeshPortProbe: Probe {
  /// The number of further connections after the first one has failed.
  ///
  /// The mesh takes the tasks in turn. If clients' connections come between ours and half of the tasks are bad, one of
  /// 131,072 checks meets only bad ones.
  private static let attempts = 16

  let service: MeshService
  let checkOneTask: @Sendable () async -> CheckResult

  func check() async -> CheckResult {
    let first = await checkOneTask()
    guard first.verdict != .success else { return first }
    // The attempts run at the same time, because each task that hangs takes the whole timeout.
    return await withTaskGroup(of: CheckResult.self) { group in
      for _ in 0..<Self.attempts { group.addTask(operation: checkOneTask) }
      defer { group.cancelAll() }
      for await result in group where result.verdict == .success {
        return CheckResult(.success, "\(result.detail), but not from every task of \(service.name): \(first.detail)")
      }
      return CheckResult(
        first.verdict, "no task of \(service.name) answers through this node: \(first.detail)",
        rejection: first.rejection, httpStatus: first.httpStatus)
    }
  }
}
