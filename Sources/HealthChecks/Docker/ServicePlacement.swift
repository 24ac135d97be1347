// Why a Swarm service has no container on this host: its name is wrong, the Swarm runs it on other nodes, or it has failed.
//
// The answer only changes what an admin reads. The check fails in each case, so it does not matter that only a manager with a quorum knows it.

import Configuration
import NetworkTypes
import TextOutput

struct ServicePlacement: Sendable {
  private enum Answer {
    /// All of its tasks run, on other nodes.
    case elsewhere
    /// It is scaled to zero, or no node meets its constraints.
    case nowhere
    /// The Swarm has no service with this name.
    case missing(similar: String?)
    /// A task has failed, or Docker does not say.
    case unexplained
  }

  /// How long a check waits for the Swarm, and how long an answer is used.
  private static let patience = Duration.milliseconds(300)
  private static let validity = Duration.seconds(10)

  private let service: String
  private var question: OpenQuestion<Answer>
  private var latest: (answer: Answer, time: Instant)?

  init(of service: String, _ engine: Engine) {
    self.service = service
    question = OpenQuestion(timeout: Self.patience) { Run { await Self.ask(engine, about: service) } }
  }

  /// - Parameter result: that of a check that has found no running container.
  mutating func explain(_ result: CheckResult) async -> CheckResult {
    let isCurrent = latest.map { _, time in Instant.now() - time < Self.validity } ?? false
    if !isCurrent, let answer = await question.answer() { latest = (answer, .now()) }
    switch latest?.answer {
    case .elsewhere:
      var explained = CheckResult(.failure, "the Swarm runs \(service) on other nodes")
      explained.excuse = .elsewhere
      return explained
    case .nowhere: return CheckResult(.failure, "\(service) has no replica on any node")
    case .missing(let similar):
      let hint = similar.map { name in "; did you mean \(name)?" } ?? ""
      return CheckResult(.failure, "the Swarm has no service \(service)\(hint)")
    case .unexplained, nil: return result
    }
  }

  /// Call this when the service has a container here.
  mutating func forget() {
    latest = nil
    question.abandon()
  }

  func cancel() { question.cancel() }

  private static func ask(_ engine: Engine, about service: String) async -> Answer {
    if let tasks = try? await engine.ask("/tasks?filters=\(Engine.filters(["service": [service]]))") {
      guard !tasks.list.isEmpty else { return .nowhere }
      // The Swarm may not know yet that a container here has ended.
      guard let local = try? await engine.containers(of: service).map(\.id) else { return .unexplained }
      let running = tasks.list.map { task in task["Status"] }.filter { status in status["State"].text == "running" }
      let isStale = running.contains { status in local.contains(status["ContainerStatus"]["ContainerID"].text) }
      return !isStale && areSettled(tasks.list) ? .elsewhere : .unexplained
    }
    guard let services = try? await engine.ask("/services") else { return .unexplained }
    let names = services.list.map { $0["Spec"]["Name"].text }.sorted()
    guard !names.contains(service) else { return .unexplained }
    // `docker stack deploy` puts the stack's name before a service's own.
    return .missing(similar: names.first { $0.hasSuffix("_\(service)") } ?? NearestWord.to(service, among: names))
  }

  /// Whether the service runs, and the newest task of each replica either runs or was shut down on purpose.
  private static func areSettled(_ tasks: [JSONTree]) -> Bool {
    // The tasks of a global service have a node instead of a slot.
    let replicas = Dictionary(grouping: tasks) { task in task["Slot"].number.map { "\($0)" } ?? task["NodeID"].text }
    let newest = replicas.values.compactMap { history in
      history.max { one, other in one["CreatedAt"].text < other["CreatedAt"].text }
    }
    let states = newest.map { task in task["Status"]["State"].text }
    return states.contains("running") && states.allSatisfy(["running", "shutdown"].contains)
  }
}
