// Docker Swarm's routing mesh: which services use it, and how a port in it is checked. `MeshService` says why that differs.

import ClusterConfiguration
import HTTPClient
import TextOutput

public enum RoutingMesh {
  /// A list of all services is large, and rarely changes.
  private static let interval = Duration.seconds(10)
  /// Trackers wait for the first answer, but not for a Swarm that elects a leader.
  private static let patience = Duration.seconds(1)

  /// Reports the services in the mesh every few seconds, until the task is canceled. Only a manager knows any.
  ///
  /// - Parameter report: gets nil while the Swarm has no leader. The mesh then continues to work as it is.
  public static func watch(_ report: ([MeshService]?) -> Void) async {
    let engine = Engine()
    var question = OpenQuestion(timeout: patience) { Run { await services(of: engine) } }
    defer { question.cancel() }
    while !Task.isCancelled {
      let answer = await question.answer()
      report(answer ?? nil)
      // A request that is still open is only waited for, which costs Docker nothing.
      if answer != nil { try? await Task.sleep(for: interval) }
    }
  }

  private static func services(of engine: Engine) async -> [MeshService]? {
    // Without dockerd, and on a node that is no manager (503), nothing shows that the mesh works here.
    guard let response = try? await engine.response(to: "/services?status=true"), response.status != 503 else {
      return []
    }
    guard response.status == 200 else { return nil }
    return (try? JSON.decode(JSONTree.self, from: response.body))?.list.compactMap(MeshService.init(docker:))
  }
}

/// An `http` or `tcp` check of a port in the mesh. It succeeds if any task answers through this node.
struct MeshPortProbe: Probe {
  /// The mesh takes the tasks in turn. If clients' connections come between ours and half of the tasks are bad, one of 131,072 checks
  /// meets only bad ones.
  private static let attempts = 16

  let service: MeshService
  let checkOneTask: @Sendable () async -> CheckResult

  func check() async -> CheckResult {
    let first = await checkOneTask()
    guard first.verdict != .success else { return first }
    // At the same time, because each task that hangs takes the whole timeout.
    return await withTaskGroup(of: CheckResult.self) { group in
      for _ in 0..<Self.attempts { group.addTask(operation: checkOneTask) }
      defer { group.cancelAll() }
      for await result in group where result.verdict == .success {
        return CheckResult(.success, "\(result.detail), but not from every task of \(service.name): \(first.detail)")
      }
      return CheckResult(first.verdict, "no task of \(service.name) answers through this node: \(first.detail)")
    }
  }
}
