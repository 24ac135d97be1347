import Configuration
import NetworkTypes

/// Knows which services are in Swarm's routing mesh, because that changes what their trackers check. The mesh makes a
/// service's port answer on every host of the Swarm, wherever its containers run.
final class MeshWatch {
  /// Docker makes this bridge when it joins a Swarm. On other hosts, vipd talks to Docker only if the file asks for it.
  private static let swarmBridge = "docker_gwbridge"
  private static let jobID = "mesh"

  private enum State {
    case off, awaitingFirstAnswer, watching
  }

  /// The services in the mesh, as far as they are known.
  private(set) var services: [MeshService] = []
  private var state = State.off
  private let context: NodeContext

  init(_ context: NodeContext) {
    self.context = context
  }

  var awaitsFirstAnswer: Bool { state == .awaitingFirstAnswer }

  func startIfInSwarm(onReport: @escaping () -> Void) {
    // if_nametoindex(3) must not be used here: for an unknown name, the kernel runs modprobe, and waits for it.
    guard state == .off, context.driver.interfaces.contains(where: { $0.name == Self.swarmBridge }) else { return }
    state = .awaitingFirstAnswer
    services = context.store.state.meshServices ?? []
    let receiver = context.driver.callback { [self] (result: Job.Result) in
      guard state != .off, !context.isStopping else { return }
      // If the Swarm does not answer, its last answer still applies.
      if case .mesh(let reported?) = result { services = reported }
      state = .watching
      onReport()
    }
    context.helper(.docker).start(Self.jobID, .mesh, report: receiver)
  }

  func stop() {
    guard state != .off else { return }
    context.helper(.docker).end(Self.jobID)
    state = .off
    services = []
  }
}
