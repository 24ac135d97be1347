// Docker Swarm's routing mesh: which services use it, and how a port in it is checked. `MeshService` says why that differs.

import Configuration
import HTTPClient
import TextOutput

public enum RoutingMesh {
  /// A list of all services is large, and rarely changes.
  private static let interval = Duration.seconds(10)
  /// How long trackers wait for the first answer, and the pause after a request that has failed.
  private static let patience = Duration.seconds(1)

  private enum Answer {
    /// None on a node that is no manager.
    case services([MeshService])
    /// The Swarm has no leader. The mesh continues to work as it is.
    case unknown
    /// Nothing shows that the mesh works on this node.
    case noDocker
  }

  /// Reports the services in the mesh every few seconds, until the task is canceled.
  ///
  /// - Parameter report: gets nil if the last list still applies.
  public static func watch(_ report: ([MeshService]?) -> Void) async {
    let engine = Engine()
    var question = OpenQuestion(timeout: patience) { Run { await ask(engine) } }
    defer { question.cancel() }
    while !Task.isCancelled {
      var pause = patience
      switch await question.answer() ?? .unknown {
      case .services(let services):
        report(services)
        pause = interval
      case .unknown: report(nil)
      case .noDocker: report([])
      }
      try? await Task.sleep(for: pause)
    }
  }

  private static func ask(_ engine: Engine) async -> Answer {
    if let services = try? await engine.ask("/services?status=true") {
      return .services(services.list.compactMap(MeshService.init(docker:)))
    }
    // The status of the refusal does not tell a worker from a manager whose leader has died.
    guard let swarm = try? await engine.ask("/info")["Swarm"] else { return .noDocker }
    return SwarmSnapshot(blocking: swarm)?.meaning == .unhealthy ? .services([]) : .unknown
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
