// What the key `labels` needs to know of Docker: which services ask for addresses, and which of them have a healthy container here.
//
// Only a Swarm with a leader answers the first question. The second one needs only this host's dockerd, so it has a loop of its own. Without
// an answer, what was known last stays.

import Configuration
import HTTPClient
import HostTools
import NetworkTypes
import Synchronization
import TextOutput

/// All that is known. A report replaces the one before it.
public struct LabelReport: Codable, Sendable, Hashable {
  /// Nil until the Swarm has answered.
  public var services: [LabeledService]?
  /// Why services are missing.
  public var failure: String?
  /// Of the services with a label; nil until Docker has answered.
  public var containers: LocalContainers?
}

public final class LabelWatch: Sendable {
  /// Events make a loop ask at once. This is for those that are missed.
  private static let interval = Duration.seconds(10)
  /// The longest wait for an answer before a loop looks at other things, and the pause after a failure.
  private static let patience = Duration.seconds(1)
  /// A Swarm does not answer while it elects a leader, which is no news.
  private static let longestSilence = Duration.seconds(30)
  /// In bytes. Docker's own limit is much higher.
  private static let longestLabel = 4096
  /// In bytes of JSON: a report must fit into one message.
  private static let longestList = 56_000

  private struct State {
    var known = LabelReport()
    var reported = LabelReport()
    /// The services with a label.
    var names: Set<String>
  }

  private let state: Mutex<State>
  private let report: @Sendable (LabelReport) -> Void

  /// - Parameter names: the services that had a label when the Swarm last answered.
  public init(names: [String], report: @escaping @Sendable (LabelReport) -> Void) {
    state = Mutex(State(names: Set(names)))
    self.report = report
  }

  /// Reports each change, until the task is canceled.
  public func run() async {
    async let services: Void = watchServices()
    await watchContainers()
    await services
  }

  private func update(_ change: (inout LabelReport) -> Void) {
    state.withLock { state in
      change(&state.known)
      if let services = state.known.services { state.names = Set(services.map(\.name)) }
      var new = state.known
      new.containers?.services = state.known.containers?.services.filter { state.names.contains($0.key) } ?? [:]
      if new != state.reported { report(new) }
      state.reported = new
    }
  }

  /// Waits for an event, for the end of a process, or for the next regular question.
  ///
  /// - Parameters:
  ///   - isCurrent: whether the last answer has all changes until now. Otherwise the next question follows soon.
  ///   - begin: of the last question. A storm of events must not keep Docker busy.
  /// - Returns: Whether it has ended early. Docker reports some events before its lists show them, so the next answer is not current.
  private func rest(_ events: EngineEvents, processes: [WatchedProcess] = [], isCurrent: Bool, since begin: Instant)
    async -> Bool
  {
    await sleep(until: .now() + min(max(TrackerHost.shortestPause, (.now() - begin) * 2), Self.patience / 4))
    let descriptors = (processes.map(\.descriptor) + [events.watch?.descriptor ?? -1]).filter { $0 >= 0 }
    let pause = isCurrent && events.watch != nil ? Self.interval : Self.patience
    let isEarly = await DispatchWaiting().untilReadable(descriptors, or: .now() + pause)
    _ = events.watch?.readNotifications()
    withExtendedLifetime(processes) {}
    return isEarly
  }

  // MARK: This host's containers

  private func watchContainers() async {
    let engine = Engine()
    var events = EngineEvents(
      of: engine, filters: EngineEvents.filters(for: nil, besides: ["health_status", "pause", "unpause"]))
    var question = OpenQuestion(timeout: Self.patience) { Run { try? await ContainerList(asking: engine) } }
    defer { question.cancel() }
    var judge = ContainerJudge()
    var wasWoken = false
    while !Task.isCancelled {
      let begin = Instant.now()
      let isCovered = events.watch != nil && question.age == .zero && !wasWoken
      let list = await question.answer() ?? nil
      events.renew(isHealthy: list != nil)
      let containers = judge.judge(list, at: .now())
      update { $0.containers = containers }
      // The answer may lack a change that came before the stream of events began, or while an earlier question was open.
      wasWoken = await rest(events, processes: judge.processes, isCurrent: list != nil && isCovered, since: begin)
    }
  }

  // MARK: The Swarm's services

  private func watchServices() async {
    let engine = Engine()
    var events = EngineEvents(of: engine, filters: Engine.filters(["type": ["service", "node"]]))
    var question = OpenQuestion(timeout: Self.interval) { Run { await Self.services(asking: engine) } }
    defer { question.cancel() }
    var lastAnswer: Instant?
    var wasWoken = false
    while !Task.isCancelled {
      let begin = Instant.now()
      let isCovered = events.watch != nil && question.age == .zero && !wasWoken
      let answer = await question.answer() ?? .failure(ConnectionFailure(reason: "the Swarm does not respond"))
      let isAnswered = (try? answer.get()) != nil
      events.renew(isHealthy: isAnswered)
      if isAnswered { lastAnswer = .now() }
      let isOverdue = lastAnswer.map { .now() - $0 > Self.longestSilence } ?? true
      update { known in
        switch answer {
        case .success(let all):
          known.services = Self.fitting(all)
          known.failure = known.services == all ? nil : "there are too many, so the newest are left out"
        case .failure(let error): if isOverdue { known.failure = error.reason }
        }
      }
      wasWoken = await rest(events, isCurrent: isAnswered && isCovered, since: begin)
    }
  }

  private static func fitting(_ services: [LabeledService]) -> [LabeledService] {
    var room = longestList
    return services.filter { service in
      // Its name comes again with its container.
      let size = ((try? JSON.line(service)) ?? "").utf8.count + service.name.utf8.count + 8
      defer { if size <= room { room -= size } }
      return size <= room
    }
  }

  /// The oldest comes first.
  private static func services(asking engine: Engine) async -> Result<[LabeledService], ConnectionFailure> {
    do throws(ConnectionFailure) {
      let all = try await engine.decode([Service].self, from: "/services").filter { $0.labeled != nil }
      // They are only for a hint.
      let workers = (try? await workers(of: all.map(\.ID), asking: engine)) ?? [:]
      let services = all.compactMap { service in
        var labeled = service.labeled
        labeled?.workers = Array((workers[service.ID] ?? []).sorted().prefix(4))
        return labeled
      }
      return .success(services.sorted { ($0.created, $0.name) < ($1.created, $1.name) })
    } catch {
      return .failure(error)
    }
  }

  /// The host names of the workers that should run a container of each service.
  private static func workers(of services: [String], asking engine: Engine) async throws(ConnectionFailure) -> [String:
    Set<String>]
  {
    struct Assignment: Decodable { var ServiceID, NodeID: String? }
    guard !services.isEmpty else { return [:] }
    let workers = try await engine.ask("/nodes?filters=\(Engine.filters(["role": ["worker"]]))").list
    guard !workers.isEmpty else { return [:] }
    let hosts = Dictionary(workers.map { ($0["ID"].text, $0["Description"]["Hostname"].text) }) { $1 }
    let filters = Engine.filters(["service": services, "desired-state": ["running"]])
    return try await engine.decode([Assignment].self, from: "/tasks?filters=\(filters)").reduce(into: [:]) {
      found, task in
      if let service = task.ServiceID, let host = hosts[task.NodeID ?? ""] { found[service, default: []].insert(host) }
    }
  }

  /// In the response to /services.
  private struct Service: Decodable {
    var ID, CreatedAt: String
    var Spec: Specification

    struct Specification: Decodable {
      var Name: String
      var Labels: [String: String]?
      var TaskTemplate: Template?
      var Mode: Modes?
    }
    struct Template: Decodable { var ContainerSpec: Container? }
    struct Container: Decodable { var Labels: [String: String]? }
    struct Modes: Decodable { var Replicated: Count? }
    struct Count: Decodable { var Replicas: Int? }

    /// Nil without a label.
    var labeled: LabeledService? {
      guard let addresses = label(LabeledService.addressLabel) else { return nil }
      var service = LabeledService(
        name: Spec.Name, addresses: addresses, connections: label(LabeledService.connectionsLabel), created: CreatedAt)
      service.isOff = Spec.Mode?.Replicated?.Replicas == 0
      return service
    }

    /// A value that is too long is replaced as a whole: a part of an address could be another address.
    private func label(_ key: String) -> String? {
      let value = Spec.Labels?[key] ?? Spec.TaskTemplate?.ContainerSpec?.Labels?[key]
      return value.map { $0.utf8.count > longestLabel ? "(more-than-\(longestLabel)-bytes)" : $0 }
    }
  }
}
