// A client of the Docker Engine's API on its Unix socket. It only reads.
//
// https://docs.docker.com/reference/api/engine/ The paths name no version, so each dockerd uses its newest one.

import Configuration
import Glibc
import HTTPClient
import HostTools
import TextOutput
import Watches

/// One dockerd. It sends one request at a time, so a request that may hang needs an `Engine` of its own.
///
/// Each request throws a ``ConnectionFailure`` whose reason an admin can read.
public struct Engine: Sendable {
  /// Conditions for a list. All keys must match, each with any of its values. Only `label` needs all of its values.
  typealias Filters = [String: [String]]

  /// In bytes. Any image can make a response as large as it likes, with its labels.
  private static let maxResponseSize = 16 << 20

  let socket: String
  let socketGuard: DockerSocketGuard
  let healthMemory = HealthMemory()
  private let timeout: Duration

  /// - Parameter timeout: of each request. The default is long, because a stopped dockerd keeps each request that
  ///   its client has given up.
  public init(
    socket: String = ClusterConfiguration.DockerCheck.standardSocket, timeout: Duration = .seconds(300),
    table: ProcessTable = ProcessTable()
  ) {
    self.socket = socket
    self.timeout = timeout
    socketGuard = DockerSocketGuard(path: socket, table: table)
  }

  // MARK: This host

  public func ping() async throws(ConnectionFailure) {
    _ = try await get("/_ping")
  }

  /// This host's state in the Swarm. The request is costly: dockerd starts two programs to answer it.
  public func swarmInfo() async throws(ConnectionFailure) -> SwarmInfo {
    struct Info: Decodable { var swarm: SwarmInfo }
    return try await decode(Info.self, from: "/info").swarm
  }

  public func runningContainers() async throws(ConnectionFailure) -> [Container] {
    try await decode([Container].self, from: "/containers/json")
  }

  /// The containers that match the filters, including stopped containers.
  func containers(_ filters: Filters) async throws(ConnectionFailure) -> [Container] {
    try await decode([Container].self, from: "/containers/json?all=true&\(Self.query(filters))")
  }

  func details(of container: Container.ID, timeout: Duration? = nil) async throws(ConnectionFailure) -> ContainerDetails
  {
    try DockerJSON.decode(ContainerDetails.self, from: try await get("/containers/\(container)/json", timeout: timeout))
  }

  /// Docker's recent events, oldest first. Docker keeps only its last 256 events.
  func events(inTheLast period: Duration, _ filters: Filters) async throws(ConnectionFailure) -> [ContainerEvent] {
    let now = Duration.wallClock
    let range = "since=\((now - period).unixTimestamp)&until=\(now.unixTimestamp)"
    let lines = try await get("/events?\(range)&\(Self.query(filters))").split(separator: UInt8(ascii: "\n"))
    return try lines.map { line throws(ConnectionFailure) in try DockerJSON.decode(ContainerEvent.self, from: line) }
  }

  public func networks() async throws(ConnectionFailure) -> [DockerNetwork] {
    try await decode([DockerNetwork].self, from: "/networks")
  }

  // MARK: The Swarm, which only a manager with a quorum knows

  public func services() async throws(ConnectionFailure) -> [SwarmService] {
    try await decode([SwarmService].self, from: "/services?status=true")
  }

  func nodes() async throws(ConnectionFailure) -> [SwarmNode] {
    try await decode([SwarmNode].self, from: "/nodes")
  }

  /// The tasks of a service, including the last few tasks of each replica that have ended.
  func tasks(of service: SwarmService) async throws(ConnectionFailure) -> [SwarmTask] {
    try await decode([SwarmTask].self, from: "/tasks?\(Self.query(["service": [service.id]]))")
  }

  // MARK: Requests

  /// - Returns: The body of a response with status 200.
  func get(_ target: String, timeout: Duration? = nil) async throws(ConnectionFailure) -> [UInt8] {
    let connection: PersistentConnection?
    do {
      connection = try socketGuard.connection()
    } catch {
      throw staleMount ?? error
    }
    let request = HTTPRequest(endpoint: .unix(path: socket), target: target, bodyLimit: Self.maxResponseSize)
    let response: HTTPResponse
    do throws(ConnectionFailure) {
      response = try await request.ask(within: timeout ?? self.timeout, over: connection)
    } catch {
      throw staleMount ?? ConnectionFailure(reason: words(for: error), code: error.code)
    }
    guard response.body.count < Self.maxResponseSize else {
      socketGuard.allowNewConnection()
      throw ConnectionFailure(reason: "Docker's response is larger than 16 MiB", code: EMSGSIZE)
    }
    guard response.status == 200 else { throw Self.refusal(in: response) }
    return response.body
  }

  private func decode<Value: Decodable>(_ type: Value.Type, from target: String) async throws(ConnectionFailure)
    -> Value
  {
    try DockerJSON.decode(type, from: try await get(target))
  }

  /// `filters=…`, for a URL.
  static func query(_ filters: Filters) -> String {
    // Encoding cannot fail for strings.
    let json = (try? JSON.line(filters)) ?? ""
    return "filters=" + json.percentEncoded()
  }

  private static func refusal(in response: HTTPResponse) -> ConnectionFailure {
    struct Refusal: Decodable { var message: String }
    let message = (try? DockerJSON.decode(Refusal.self, from: response.body))?.message ?? ""
    return ConnectionFailure(reason: "Docker responded with status \(response.status): \(plainWords(for: message))")
  }

  // MARK: Messages

  /// A short form of Docker's error message. Docker passes on the errors of its managers' gRPC calls: `rpc error: code
  /// = Unknown desc = The swarm does not have a leader. It's…`
  static func plainWords(for message: String) -> String {
    if message.isEmpty { return "no message" }
    if message.contains("does not have a leader") { return "the Swarm has no leader: too few managers are online" }
    if message.contains("code = DeadlineExceeded") { return "the Swarm's managers do not respond" }
    return quotation(of: message.replacing(#/rpc error: code = \w+ desc = /#, with: ""))
  }

  /// The end of an error of Docker, marked as a program's output. Each layer of Docker puts its own words in front of
  /// the cause, and the error can quote a command or a volume's password.
  static func quotation(of error: String) -> String {
    // With the names of the tracker and the service, this fits into the 200 characters of a problem's text.
    let maxLength = 110
    let line = oneLine(error, limit: .max)
    return ProgramOutput.quoted(line.count > maxLength ? "…" + line.suffix(maxLength - 1) : line)
  }

  /// A container's bind mount keeps the old socket, without any link to it, after the host has made a new one.
  private var staleMount: ConnectionFailure? {
    var file = stat()
    guard stat(socket, &file) == 0, file.st_nlink == 0 else { return nil }
    let reason =
      "the host has removed the socket that is mounted at \(socket) (restart vipd's container; if the node is the holder, first check that its successor is ready)"
    return ConnectionFailure(reason: reason, code: ECONNREFUSED)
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

  /// Whether this failure of a dockerd that has just responded means that it is shutting down in order. It closes its
  /// API first, and then gives its containers time to finish. Without systemd, it also removes its socket.
  public func showsShutdown(_ failure: ConnectionFailure) -> Bool {
    if failure == DockerSocketGuard.stopping { return true }
    return failure.code == ENOENT && socketGuard.visibleDockerd() != nil
  }

  /// Why dockerd may not respond, as far as /proc shows it.
  public func silence(for age: Duration) -> String {
    let words = "dockerd has not responded for \(age.inWords)"
    guard let daemon = socketGuard.visibleDockerd() else { return words }
    if daemon.state == .stopped { return words + ": it is stopped, pid \(daemon.pid)" }
    if let uptime = daemon.age, uptime < .seconds(60) {
      return words + ": it was started \(Duration.seconds(uptime.components.seconds).written) ago, pid \(daemon.pid)"
    }
    return words + ": it hangs, pid \(daemon.pid)"
  }
}

extension Duration {
  /// Seconds with nine decimals.
  fileprivate var unixTimestamp: String {
    let nanoseconds = String(components.attoseconds / 1_000_000_000)
    return "\(components.seconds)." + String(repeating: "0", count: 9 - nanoseconds.count) + nanoseconds
  }
}
