import Configuration
import Glibc
import HTTPClient

/// The containers of one workload on this host, and which of them are about to end. This needs no Swarm quorum.
///
/// Each request names the containers that it is about. So no other container can make a response too large to read.
public struct ContainerSurvey: Sendable {
  /// What Docker's last events say about a container that it lists as running.
  enum Lifecycle {
    case started
    /// Docker has told it to stop. A good proxy serves for a few more seconds, which is the time to move the addresses.
    case stopping
    /// It was killed, or has ended by itself.
    case died
  }

  /// After this time, a container that still runs has ignored the signal to stop.
  static let maxStopTime = Duration.seconds(60)

  /// The newest container comes first.
  var containers: [Container] = []
  var lifecycles: [Container.ID: Lifecycle] = [:]
  /// Why Docker could not start the newest container, such as a port that is in use.
  var startError: String?
}

extension Engine {
  /// Surveys a workload. A proxy for Docker's socket may refuse the requests for events and details, and the survey then
  /// has only the list of containers.
  public func survey(_ workload: ClusterConfiguration.DockerWorkload) async throws(ConnectionFailure) -> ContainerSurvey
  {
    var survey = ContainerSurvey(containers: try await containers(of: workload))
    let running = survey.containers.filter(\.isRunning)
    survey.lifecycles = (try? await lifecycles(of: running.map(\.id))) ?? [:]
    guard let newest = survey.containers.first, !newest.isRunning else { return survey }
    if let error = try? await details(of: newest.id).state?.error, !error.isEmpty { survey.startError = error }
    return survey
  }

  func containers(of workload: ClusterConfiguration.DockerWorkload) async throws(ConnectionFailure) -> [Container] {
    switch workload {
    case .service(let name):
      // The label alone does not show that the Swarm has made a container, because an image can have any label.
      return try await containers(["is-task": ["true"], "label": [SwarmService.containerLabel(of: name)]])
    case .container(let name):
      // Docker's filter is a regular expression, in which a name's dots match any character.
      let matches = try await containers(["name": ["^/?\(name)$"]])
      guard let container = matches.first(where: { $0.isNamed(name) }) else { return [] }
      return [await healthMemory.completing(container, asking: self)]
    }
  }

  /// The lifecycles of these containers, from Docker's recent events. Only the events show that a container is
  /// stopping. They also show the end of a container sooner than its list does.
  private func lifecycles(of containers: [Container.ID]) async throws(ConnectionFailure) -> [Container.ID:
    ContainerSurvey.Lifecycle]
  {
    guard !containers.isEmpty else { return [:] }
    let filters = ["event": ["start", "kill", "die"], "container": containers]
    var lifecycles: [Container.ID: ContainerSurvey.Lifecycle] = [:]
    for event in try await events(inTheLast: ContainerSurvey.maxStopTime, filters) {
      let id = event.actor.id
      let signal = event.actor.attributes?["signal"].flatMap { CInt($0) }
      if event.action == "start" {
        lifecycles[id] = .started
      } else if event.action == "die" || signal == SIGKILL {
        // The end of a planned stop is no failure.
        if lifecycles[id] != .stopping { lifecycles[id] = .died }
      } else if let signal, await isStopSignal(signal, of: id) {
        lifecycles[id] = .stopping
      }
    }
    return lifecycles
  }

  /// Whether a signal asks the container to stop. An image can choose its own stop signal: SIGUSR1 stops HAProxy, but
  /// only makes nginx and Traefik reopen their logs.
  private func isStopSignal(_ signal: CInt, of container: Container.ID) async -> Bool {
    if [SIGTERM, SIGQUIT, SIGINT].contains(signal) { return true }
    guard let chosen = try? await details(of: container).config?.stopSignal else { return false }
    let numbers = ["HUP": SIGHUP, "USR1": SIGUSR1, "USR2": SIGUSR2, "WINCH": SIGWINCH, "PWR": SIGPWR, "RTMIN+3": 37]
    let name = String(chosen.uppercased().trimmingPrefix("SIG"))
    return signal == (CInt(chosen) ?? numbers[name])
  }
}
