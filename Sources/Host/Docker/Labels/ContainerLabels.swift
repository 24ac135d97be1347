import Configuration
import Glibc
import HTTPClient
import HostTools
import NetworkTypes
import ProblemTypes
import Synchronization

/// The labels of this host's own containers: those of Compose, of `docker run`, and of the tasks on a Swarm's worker.
///
/// Docker shows an image's labels as those of its containers. They count for nothing, because an image must not be able
/// to ask for an address.
struct ContainerLabels: Sendable {
  /// The services whose containers ask for addresses, except the services that `SwarmLabels` has already.
  var services: [LabeledService] = []
  /// This host's containers of `services`, and of the services in `SwarmLabels`.
  var survey = ContainerSurvey()
  var problems: [Problem] = []
}

final class ContainerLabelReader: Sendable {
  private static let composeServiceLabel = "com.docker.compose.service"
  /// A container of `compose run` has the labels of its service, but not its ports.
  private static let composeOneOffLabel = "com.docker.compose.oneoff"
  /// The Swarm keeps the containers of old tasks, with their old labels.
  private static let statesOfCurrentTasks = ["created", "running", "paused"]
  private static let composeNumberLabel = "com.docker.compose.container-number"
  /// The time limit for a task's start, in seconds. A task that has not started after this time has failed, but its
  /// container stays in the state `created`.
  private static let maxTaskStartTime = 120
  private static let maxCachedImages = 512

  let engine: Engine
  /// The labels that are meant for vipd, by the image's ID. An image never changes.
  private let imageLabels = Mutex<[String: [String: String]]>([:])
  /// The names of the labeled containers in the last complete list.
  private let knownNames = Mutex<[String]>([])
  private let nextSpellingCheck = Mutex(Instant.now())

  init(_ engine: Engine) {
    self.engine = engine
  }

  /// - Parameter known: the services of the last report.
  func read(besides swarm: SwarmLabels, known: [LabeledService]) async throws(ConnectionFailure) -> ContainerLabels {
    var result = ContainerLabels()
    var containers = try await tasks(of: swarm.services)
    for (name, container) in try await readableContainers(includingTasks: !swarm.isManager, problems: &result.problems)
    {
      guard !swarm.services.contains(where: { $0.name == name }) else { continue }
      var labels = container.labels ?? [:]
      do throws(ConnectionFailure) {
        labels = try await ownLabels(of: container)
      } catch {
        // A service that has its address must not lose it only because its image cannot be read.
        guard known.contains(where: { $0.name == name && $0.addresses == labels[LabeledService.addressLabel] }) else {
          result.problems.append(
            .label(of: name, "it gets no address, because its image cannot be read: \(error.reason)"))
          continue
        }
      }
      guard labels[LabeledService.addressLabel] != nil, labels[Self.composeOneOffLabel] != "True" else { continue }
      let service = LabeledService(name: name, labels: labels, created: "\(container.created ?? 0)")
      let uniqueName = result.add(service, of: container)
      containers[uniqueName, default: []].append(container)
    }
    result.survey = await engine.survey(containers)
    return result
  }

  /// Hints about misspelled labels of running containers. If huge labels make Docker's response too large, there are no
  /// hints, and Docker is not asked again for five minutes.
  func misspellings() async -> [Problem] {
    guard nextSpellingCheck.withLock({ $0 }) <= .now() else { return [] }
    var problems: [Problem?] = []
    do throws(ConnectionFailure) {
      for container in try await engine.containers(["is-task": ["false"], "status": ["running"]]) {
        let labels = try await ownLabels(of: container)
        problems.append(LabeledService.misspelling(among: labels.keys, of: serviceName(of: container)))
      }
    } catch {
      if error.code == EMSGSIZE { nextSpellingCheck.withLock { $0 = .now() + .seconds(300) } }
    }
    return problems.compactMap(\.self)
  }

  /// This host's containers of these Swarm services, by the service's name.
  private func tasks(of services: [LabeledService]) async throws(ConnectionFailure) -> [String: [Container]] {
    let names = services.filter { $0.origin == .swarm }.map(\.name)
    guard !names.isEmpty else { return [:] }
    // The container of a task is called SERVICE.REPLICA.TASK.
    let patterns = names.map { "^/?\($0)[.]" }
    let containers = try await engine.taskContainers(["name": patterns, "status": Self.statesOfCurrentTasks])
    return Dictionary(grouping: containers, by: serviceName(ofTask:))
  }

  private typealias Labeled = (service: String, container: Container)

  /// All labeled containers. If a new container makes Docker's response too large, this adds a problem, and returns
  /// only the containers of the last complete list.
  private func readableContainers(includingTasks: Bool, problems: inout [Problem]) async throws(ConnectionFailure)
    -> [Labeled]
  {
    var filters = ["label": [LabeledService.addressLabel]]
    do throws(ConnectionFailure) {
      let all = try await labeledContainers(filters, includingTasks: includingTasks)
      knownNames.withLock { $0 = all.map(\.container.name) }
      return all
    } catch {
      guard error.code == EMSGSIZE else { throw error }
      let advice = "find the one with huge labels in `docker ps --all --filter label=vipd.address`"
      problems.append(Problem(.label, "new containers get no address: \(error.reason)", advice: advice))
    }
    let names = knownNames.withLock { $0 }
    guard !names.isEmpty else { return [] }
    filters["name"] = names.map { "^/?\($0)$" }
    return try await labeledContainers(filters, includingTasks: includingTasks)
  }

  /// The matching containers with their services' names. Running containers come first, newest first.
  private func labeledContainers(_ filters: Engine.Filters, includingTasks: Bool) async throws(ConnectionFailure)
    -> [Labeled]
  {
    var filters = filters
    filters["is-task"] = ["false"]
    var all: [Labeled] = try await engine.containers(filters).map { (serviceName(of: $0), $0) }
    if includingTasks {
      filters["status"] = Self.statesOfCurrentTasks
      let oldestStart = Int(Duration.wallClock.components.seconds) - Self.maxTaskStartTime
      for task in try await engine.taskContainers(filters) {
        let isAbandoned = task.state == "created" && (task.created ?? 0) < oldestStart
        if !isAbandoned { all.append((serviceName(ofTask: task), task)) }
      }
    }
    return all.filter(\.container.isRunning) + all.filter { !$0.container.isRunning }
  }

  private func serviceName(ofTask container: Container) -> String {
    container.labels?[Container.swarmServiceLabel] ?? container.name
  }

  /// The name of the container's Compose service, or else the container's own name. An image that Compose has built has
  /// the service label too, so only the number label shows that Compose has made the container.
  private func serviceName(of container: Container) -> String {
    let isOfCompose = container.labels?[Self.composeNumberLabel] != nil
    let composeName = container.labels?[Self.composeServiceLabel].flatMap { TrackerName($0) }
    guard isOfCompose, let composeName else { return container.name }
    return composeName.rawValue
  }

  /// The labels for vipd that an admin has set. A label with the same value as in the image is left out, because it
  /// looks inherited.
  private func ownLabels(of container: Container) async throws(ConnectionFailure) -> [String: String] {
    let labels = (container.labels ?? [:]).filter { Self.isRelevant($0.key) }
    guard labels.keys.contains(where: LabeledService.isMeantForVipd), let image = container.imageID else {
      return labels
    }
    let inherited = try await self.labels(ofImage: image)
    return labels.filter { key, value in inherited[key] != value }
  }

  private static func isRelevant(_ key: String) -> Bool {
    key == composeOneOffLabel || LabeledService.isMeantForVipd(key)
  }

  private func labels(ofImage id: String) async throws(ConnectionFailure) -> [String: String] {
    if let cached = imageLabels.withLock({ $0[id] }) { return cached }
    let labels = try await engine.labels(ofImage: id).filter { Self.isRelevant($0.key) }
    imageLabels.withLock { cache in
      if cache.count >= Self.maxCachedImages { cache.removeAll() }
      cache[id] = labels
    }
    return labels
  }
}

extension ContainerLabels {
  /// Adds the service of a container, unless it is known.
  ///
  /// - Returns: The name of the service that the container counts for.
  fileprivate mutating func add(_ new: LabeledService, of container: Container) -> String {
    for known in services where !known.ips.isDisjoint(with: new.ips) {
      // A stopped container that someone has forgotten must not keep the address from its replacement.
      if known.name == new.name || !container.isRunning { return known.name }
    }
    var service = new
    // Two Compose projects may have services of the same name.
    if services.contains(where: { $0.name == new.name }) { service.name = container.name }
    services.append(service)
    if container.lacksPort(on: service.ips) {
      let advice = "publish its ports without a host address, as in `53:53/udp`, or use `network_mode: host`"
      problems.append(.label(of: service.name, "it publishes no port on its virtual address", advice: advice))
    }
    return service.name
  }
}

extension Container {
  /// Whether no client can reach it through these addresses, as on a macvlan network.
  fileprivate func lacksPort(on addresses: Set<IPAddress>) -> Bool {
    // The list does not show the ports of the routing mesh, of the host's network, or of another container's.
    guard isRunning, labels?[Self.swarmServiceLabel] == nil, let mode = hostConfig?.networkMode else { return false }
    guard mode != "host", !mode.hasPrefix("container:") else { return false }
    let reachable = ["0.0.0.0", "::"] + addresses.map(\.description)
    return !(ports ?? []).compactMap(\.ip).contains(where: reachable.contains)
  }
}
