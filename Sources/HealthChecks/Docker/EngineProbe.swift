// The tracker kind `docker`: does dockerd respond in time, and does a service have a healthy container on this host?
//
// This uses Docker's API, because a dockerd process can also be stopped, deadlocked, or starting, which takes seconds. Listing
// the containers does not need a Swarm quorum. A service in the routing mesh needs no container on this host.

import Configuration
import Glibc
import HTTPClient
import HostTools
import NetworkTypes
import TextOutput

struct DockerProbe: Probe {
  private let engine: Engine
  private var question: OpenQuestion<CheckResult>
  private var events: EngineEvents
  private let container = ContainerProcess()
  /// Nil if the check has no service.
  private var placement: ServicePlacement?
  /// The last result in which Docker has responded.
  private var last: CheckResult?

  /// - Parameter mesh: the check's service, if it is in the routing mesh.
  init(_ check: ClusterConfiguration.DockerCheck, mesh: MeshService? = nil, timeout: Duration) {
    let engine = Engine(socket: check.socket)
    self.engine = engine
    placement = check.service.map { service in ServicePlacement(of: service, engine) }
    events = EngineEvents(of: engine, filters: check.service.map { EngineEvents.filters(for: $0) } ?? EngineEvents.none)
    // A stopped dockerd queues every request, and 4095 of them fill the queue.
    question = OpenQuestion(timeout: timeout) { [container] in
      Run { await Self.check(engine, service: check.service, isInMesh: mesh != nil, container) }
    }
  }

  mutating func check() async -> CheckResult {
    var result = await question.answer() ?? CheckResult(.timeout, engine.silence(for: question.age))
    // The Swarm also stops a container because it has failed.
    if result.isStopping, last?.verdict != .success, last?.isStopping != true {
      result = CheckResult(.failure, result.detail)
    }
    // A container that has just ended is reported first: the Swarm's answer must not delay a failover.
    if result.lacksContainer, last?.verdict != .success {
      result = await placement?.explain(result) ?? result
    } else {
      placement?.forget()
    }
    if result.verdict != .timeout { last = result }
    events.renew(isHealthy: result.verdict == .success)
    return result
  }

  func rest(until nextCheck: Instant, _ descriptors: any DescriptorWaiting) async {
    // A process that has ended would end each rest immediately.
    let process = last?.verdict == .success ? container.watched : nil
    let watched = [process?.descriptor, events.watch?.descriptor].compactMap(\.self).filter { $0 >= 0 }
    _ = await descriptors.untilReadable(watched, or: nextCheck)
    _ = events.watch?.readNotifications()
    withExtendedLifetime(process) {}
  }

  mutating func stop() async {
    question.cancel()
    placement?.cancel()
  }

  private static func check(_ engine: Engine, service: String?, isInMesh: Bool, _ process: ContainerProcess) async
    -> CheckResult
  {
    do throws(ConnectionFailure) {
      _ = try await engine.get("/_ping")
      guard let service else { return CheckResult(.success, "Docker responds") }
      if isInMesh { return CheckResult(.success, "Docker responds, and \(service) is in the routing mesh") }
      let containers = try await engine.containers(of: service)
      let running = containers.filter(\.isRunning)
      guard let first = running.first else {
        let detail = containers.first.map { last in "\(service) is not running here: \(last.status)" }
        var result = CheckResult(.failure, detail ?? "\(service) has no container here")
        result.lacksContainer = true
        return result
      }
      // A proxy for Docker's socket may not allow this question.
      let ends = (try? await engine.endingContainers(of: service)) ?? [:]
      let healthy = running.filter(\.isHealthy)
      if let good = healthy.first(where: { ends[$0.id] ?? .notYet == .notYet && !process.hasEnded($0.id) }) {
        return CheckResult(.success, "\(service) runs here: \(good.status)")
      }
      if running.contains(where: { ends[$0.id] == .stopping }) {
        return CheckResult(.failure, "\(service) is being stopped here", isStopping: true)
      }
      return CheckResult(
        .failure, healthy.isEmpty ? "\(service) is not healthy here: \(first.status)" : "\(service) has ended here")
    } catch {
      return CheckResult(.failure, error.reason)
    }
  }
}

/// Docker's API.
package struct Engine: Sendable {
  /// The timeout of a tracker's request. After that, the request is lost, and the next check sends a new one.
  static let longestRequest = Duration.seconds(300)
  /// The label in which a container has the name of its service.
  static let serviceLabel = "com.docker.swarm.service.name"

  let socket: String
  let socketGuard: DockerSocketGuard
  private let table: ProcessTable

  package init(socket: String = ClusterConfiguration.DockerCheck.standardSocket) {
    self.init(socket: socket, table: ProcessTable())
  }

  init(socket: String, table: ProcessTable) {
    self.socket = socket
    self.table = table
    socketGuard = DockerSocketGuard(path: socket, table: table)
  }

  /// - Throws: if the status is not 200, Docker's error message.
  package func ask(_ target: String, timeout: Duration = longestRequest) async throws(ConnectionFailure) -> JSONTree {
    let body = try await get(target, timeout: timeout)
    guard let answer = try? JSON.decode(JSONTree.self, from: body) else {
      throw ConnectionFailure(reason: "unexpected response from Docker")
    }
    return answer
  }

  /// - Returns: the body of a response with status 200.
  func get(_ target: String, timeout: Duration = longestRequest) async throws(ConnectionFailure) -> [UInt8] {
    let connection = try socketGuard.connection()
    let request = HTTPRequest(endpoint: .unix(path: socket), target: target, bodyLimit: 16 << 20)
    let response: HTTPResponse
    do throws(ConnectionFailure) {
      response = try await request.ask(within: timeout, over: connection)
    } catch {
      throw ConnectionFailure(reason: words(for: error), code: error.code)
    }
    guard response.status == 200 else {
      let message = (try? JSON.decode(JSONTree.self, from: response.body))?["message"].text ?? ""
      let cause = message.isEmpty ? "no message" : Self.plainWords(for: message)
      throw ConnectionFailure(reason: "Docker responded with status \(response.status): \(cause)")
    }
    return response.body
  }

  /// Faster than ``ask(_:timeout:)`` for long lists.
  func decode<Answer: Decodable>(_ type: Answer.Type, from target: String) async throws(ConnectionFailure) -> Answer {
    let body = try await get(target)
    guard let answer = try? JSON.decode(type, from: body) else {
      throw ConnectionFailure(reason: "unexpected response from Docker")
    }
    return answer
  }

  /// The value of `filters=` in a URL.
  static func filters(_ filters: [String: [String]]) -> String {
    let fields = filters.sorted { $0.key < $1.key }.map { key, values in
      "\"\(key)\":[\"\(values.joined(separator: "\",\""))\"]"
    }
    return "{\(fields.joined(separator: ","))}".percentEncoded()
  }

  func containers(of service: String) async throws(ConnectionFailure) -> [DockerContainer] {
    // Select by label, which needs no quorum. Include stopped containers, to report why none runs.
    let filters = Self.filters(["label": ["\(Self.serviceLabel)=\(service)"]])
    return try await ask("/containers/json?all=true&filters=\(filters)").list.map {
      DockerContainer(id: $0["Id"].text, isRunning: $0["State"].text == "running", status: $0["Status"].text)
    }
  }

  /// How a container ends.
  enum End {
    /// Docker has told it to stop. A good proxy still serves for a few seconds then, which is the time to move the addresses.
    case stopping
    /// It was killed, or has ended by itself.
    case died
    /// It was started, and has not been told to stop since.
    case notYet
  }

  /// By their IDs. Only Docker's events show a stop. They also show the end of a container sooner than its list does.
  ///
  /// - Parameter service: nil for all containers.
  func endingContainers(of service: String?) async throws(ConnectionFailure) -> [String: End] {
    var now = timespec()
    clock_gettime(CLOCK_REALTIME, &now)
    let until = "\(now.tv_sec).\(String(1_000_000_000 + now.tv_nsec).dropFirst())"
    let target =
      "/events?since=\(now.tv_sec - Self.longestGrace)&until=\(until)&filters=\(EngineEvents.filters(for: service))"
    let events = try await get(target).split(separator: UInt8(ascii: "\n")).compactMap {
      try? JSON.decode(JSONTree.self, from: $0)
    }
    var signals: [String: Set<CInt>] = [:]
    for event in events {
      let (id, action) = (event["Actor"]["ID"].text, event["Action"].text)
      if action == "start" {
        signals[id] = []
      } else if let signal = action == "die" ? SIGKILL : CInt(event["Actor"]["Attributes"]["signal"].text) {
        signals[id, default: []].insert(signal)
      }
    }
    var ends: [String: End] = [:]
    for (id, received) in signals {
      if await isStopped(id, by: received.subtracting([SIGKILL])) {
        ends[id] = .stopping
      } else if received.contains(SIGKILL) {
        ends[id] = .died
      } else if received.isEmpty {
        ends[id] = .notYet
      }
    }
    return ends
  }

  /// An image can choose its own signal. SIGUSR1 stops HAProxy, but only makes nginx and Traefik open their logs again.
  private func isStopped(_ container: String, by signals: Set<CInt>) async -> Bool {
    guard signals.isDisjoint(with: [SIGTERM, SIGQUIT, SIGINT]) else { return true }
    guard !signals.isEmpty else { return false }
    guard let text = try? await ask("/containers/\(container)/json")["Config"]["StopSignal"].text else { return false }
    let names = ["HUP": SIGHUP, "USR1": SIGUSR1, "USR2": SIGUSR2, "WINCH": SIGWINCH, "PWR": SIGPWR, "RTMIN+3": 37]
    return (CInt(text) ?? names[String(text.uppercased().trimmingPrefix("SIG"))]).map(signals.contains) ?? false
  }

  /// After this time in seconds, a container that still runs has ignored the signal.
  static let longestGrace = 60

  // MARK: Messages

  /// Docker passes on the errors of its managers' gRPC calls: `rpc error: code = Unknown desc = The swarm does not have a leader. It's…`
  static func plainWords(for message: String) -> String {
    if message.contains("does not have a leader") { return "the Swarm has no leader: too few managers are online" }
    if message.contains("code = DeadlineExceeded") { return "the Swarm's managers do not respond" }
    return message.replacing(#/rpc error: code = \w+ desc = /#, with: "")
  }

  private func words(for failure: ConnectionFailure) -> String {
    switch failure.code {
    case ENOENT: "dockerd is not running: \(socket) does not exist"
    case ECONNREFUSED: "dockerd is not running: no process listens on \(socket)"
    case EACCES, EPERM: "\(socket): \(failure.reason) (it must belong to the group docker, with mode 0660)"
    case EAGAIN: "dockerd does not respond: its connection queue is full"
    default: "\(socket): \(failure.reason)"
    }
  }

  /// Why dockerd may not respond, as far as /proc shows it.
  func silence(for age: Duration) -> String {
    let words = "dockerd has not responded for \(age.inWords)"
    guard let daemon = (try? table.processes(.name("dockerd")))?.first else {
      return words + ": there is no process with that name"
    }
    if daemon.state == .stopped { return words + ": it is stopped, pid \(daemon.pid)" }
    if let life = daemon.age, life < .seconds(60) {
      return words + ": it was started \(Duration.seconds(life.components.seconds).written) ago, pid \(daemon.pid)"
    }
    return words + ": it hangs, pid \(daemon.pid)"
  }
}

/// A container in the response to /containers/json.
struct DockerContainer {
  var id: String
  var isRunning: Bool
  /// "Up 3 minutes (unhealthy)"
  var status: String

  /// False if its health check fails, or has no result yet.
  var isHealthy: Bool { !["(unhealthy)", "(health: starting)", "(Paused)"].contains { status.contains($0) } }
}

extension ProcessStatus {
  /// Nil if the start time is in the future.
  fileprivate var age: Duration? {
    let ticks = UInt64(max(1, sysconf(CInt(_SC_CLK_TCK))))
    let now = UInt64(Instant.now().sinceBoot.components.seconds)
    let began = startTime / ticks
    return now >= began ? .seconds(Int64(now - began)) : nil
  }
}
