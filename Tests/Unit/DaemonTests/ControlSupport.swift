// Helpers for the tests of the control server: a fake daemon, and a client that sends any bytes.

import Configuration
import Dispatch
import Glibc
import Logging
import NIOCore
import NIOPosix
import NetworkTypes
import Synchronization
import TextOutput

@testable import ControlAPI
@testable import Daemon
@testable import Status

/// A daemon whose status the test sets. It counts how often it is asked.
final class FakeDaemon: ControlSource {
  let history = {
    let history = History()
    for transition in TransitionRecord.sample.transitions { history.add(HistoryEntry(transition)) }
    return history
  }()
  private struct State {
    var status: NodeStatus
    var statusCount = 0
    var reloads: [Result<String, ControlFailure>] = []
    var reloadCount = 0
    var drains: [DrainRequest?] = []
    var isFrozen = false
    var frozen: [CheckedContinuation<Void, Never>] = []
  }

  private let state: Mutex<State>
  let events: EventBroadcaster

  init(_ status: NodeStatus = .sample, events: EventBroadcaster = EventBroadcaster(firstNumber: 1000)) {
    state = Mutex(State(status: status))
    self.events = events
  }

  func readout() async -> Readout {
    let status = state.withLock { $0.status }
    state.withLock { $0.statusCount += 1 }
    await waitWhileFrozen()
    return (status, history.log, .fixed("c3d4"))
  }

  func requestRecheck() {}

  func execute(_ command: ControlCommand) async throws(ControlFailure) -> ControlConfirmation {
    ControlConfirmation(try await message(for: command))
  }

  private func message(for command: ControlCommand) async throws(ControlFailure) -> String {
    switch command {
    case .reload: return try await reload().get()
    case .move(let node, let wanted): return ([node] + wanted).joined(separator: " ")
    case .drain(let request):
      state.withLock { $0.drains.append(request) }
      return "drained"
    case .resume:
      state.withLock { $0.drains.append(nil) }
      return "resumed"
    }
  }

  private func reload() async -> Result<String, ControlFailure> {
    state.withLock { $0.reloadCount += 1 }
    await waitWhileFrozen()
    return state.withLock { state in
      state.reloads.isEmpty ? .success("nothing changed") : state.reloads.removeFirst()
    }
  }

  /// The drain requests in order; nil for each `resume`.
  var drains: [DrainRequest?] { state.withLock { $0.drains } }

  var reloadCount: Int { state.withLock { $0.reloadCount } }
  var statusCount: Int { state.withLock { $0.statusCount } }

  func set(_ change: @Sendable (inout NodeStatus) -> Void) { state.withLock { change(&$0.status) } }

  func answerNextReload(_ answer: Result<String, ControlFailure>) { state.withLock { $0.reloads.append(answer) } }

  /// Stops responding, like a daemon that is stopped by a signal.
  func freeze() { state.withLock { $0.isFrozen = true } }

  func thaw() {
    let waiting = state.withLock { state in
      state.isFrozen = false
      defer { state.frozen = [] }
      return state.frozen
    }
    for continuation in waiting { continuation.resume() }
  }

  private func waitWhileFrozen() async {
    await withCheckedContinuation { continuation in
      let isFrozen = state.withLock { state in
        if state.isFrozen { state.frozen.append(continuation) }
        return state.isFrozen
      }
      if !isFrozen { continuation.resume() }
    }
  }
}

extension NodeStatus {
  static let sample = NodeStatus(
    cluster: "swarm-prod", node: "swarm1", version: "0.1.0", uptime: .milliseconds(12_300),
    virtualRouters: [
      VirtualRouterStatus(
        name: "ingress", family: .ipv4, vrid: 12, interface: "eth0", state: .active, since: .milliseconds(4_200),
        priority: 200, effectivePriority: 80, reason: "no other node is fitter",
        activeRouter: HolderStatus(node: "swarm1", address: "10.0.10.31", priority: 80),
        addresses: [VirtualAddressStatus(address: "10.0.10.39/24", installed: true)], transitions: 1,
        advertisementsSent: 5, advertisementsReceived: 0, discarded: ["ttl": 2, "checksum": 0],
        adjustments: [PriorityAdjustment(tracker: "docker", amount: -120)], interval: .seconds(1),
        protocolVersion: 3, announcementsSent: 3, addressesLost: 2, conflicts: 1,
        oneWayLinks: [OneWayLinkStatus(from: "swarm1", to: "swarm2")], checks: .failing)
    ],
    trackers: [
      TrackerStatus(
        name: "docker", kind: "process", up: false, weight: -120, since: .seconds(12), detail: "no such process",
        duration: .milliseconds(3), checks: 20, timeouts: 2)
    ],
    peers: [
      PeerStatus(node: "swarm2", address: "10.0.10.32", lastHeard: nil),
      PeerStatus(
        node: "swarm3", address: "10.0.10.33", lastHeard: .milliseconds(400), checksum: "rfc9568", protocolVersion: 3,
        interval: .seconds(2), mismatches: ["ingress: swarm3 (10.0.10.33) advertises every 2s, …"]),
    ],
    summary: ClusterSummary(problems: [], addresses: []),
    health: NodeHealth(isHealthy: true, problems: []),
    configuration: ConfigurationStatus(file: "/etc/vipd/vipd.yaml", digest: "a1b2", loaded: .seconds(12)),
    timerDelay: TimerDelayStatus(
      timers: 9, maximum: .milliseconds(2), last: .zero, sum: 0.005,
      buckets: [.init(within: 0.0001, timers: 7), .init(within: 1, timers: 9)]),
    pid: 811)
}

/// A directory that is deleted with the last reference to it.
final class TemporaryDirectory: Sendable {
  let path: String

  init() {
    var template = Array("/tmp/vipd-control-\(getpid())-XXXXXX".utf8CString)
    let made = mkdtemp(&template)
    precondition(made != nil, "cannot make a directory in /tmp")
    path = String(decoding: template.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
  }

  deinit {
    unlink(path + "/run/vipd.sock")
    unlink(path + "/vipd.sock")
    rmdir(path + "/run")
    rmdir(path)
  }
}

/// Runs `body` with a control server that has both listeners.
func withServer(
  _ daemon: FakeDaemon = FakeDaemon(), limits: ControlLimits = .patient,
  permissions: ControlPermissions = ControlPermissions(owner: geteuid()),
  _ body: (ServerUnderTest) async throws -> Void
) async throws {
  let directory = TemporaryDirectory()
  let socket = try ControlSocket.bind(path: directory.path + "/vipd.sock")
  var logger = Logger(label: "control")
  logger.logLevel = .critical
  let server = try ControlServer(
    socket: socket, listen: ClusterConfiguration.Endpoint("127.0.0.1"), source: daemon, logger: logger,
    permissions: permissions, limits: limits)
  let serverUnderTest = ServerUnderTest(server: server, daemon: daemon, path: socket.path)
  do {
    try await body(serverUnderTest)
  } catch {
    await serverUnderTest.stop()
    throw error
  }
  await serverUnderTest.stop()
}

extension ControlLimits {
  /// The default limits, with a longer timeout for busy machines.
  static var patient: ControlLimits {
    var limits = ControlLimits()
    limits.statusTimeout = .seconds(60)
    return limits
  }
}

final class ServerUnderTest: Sendable {
  let server: ControlServer
  let daemon: FakeDaemon
  let path: String
  private let isStopped = Atomic(false)

  init(server: ControlServer, daemon: FakeDaemon, path: String) {
    self.server = server
    self.daemon = daemon
    self.path = path
  }

  /// Stops the server, unless a test has done that.
  func stop() async {
    let wasStopped = isStopped.exchange(true, ordering: .relaxed)
    if !wasStopped { await server.stop() }
  }

  func connect(_ transport: ControlTransport = .unix, autoRead: Bool = true) async throws -> RawClient {
    switch transport {
    case .unix: try await RawClient(SocketAddress(unixDomainSocketPath: path), autoRead: autoRead)
    case .tcp: try await RawClient(SocketAddress(ipAddress: "127.0.0.1", port: server.tcpPort), autoRead: autoRead)
    }
  }

  /// Runs `body` while the thread of the TCP port is blocked, as if it had endless requests to answer.
  func whilePortIsBusy(_ body: () async throws -> Void) async throws {
    let end = DispatchSemaphore(value: 0)
    defer { end.signal() }
    let eventLoop = server.tcpListener.withLock { $0?.channel.eventLoop }
    eventLoop?.execute { end.wait() }
    try await body()
  }

  /// Sends a request on a new connection and returns the whole response.
  func ask(_ method: String, _ path: String, _ transport: ControlTransport = .unix, headers: String = "") async throws
    -> RawAnswer
  {
    let client = try await connect(transport)
    client.send("\(method) \(path) HTTP/1.1\r\nHost: vipd\r\nConnection: close\r\n\(headers)\r\n")
    return try RawAnswer(await client.everything())
  }
}

/// A minimal parser for HTTP responses.
struct RawAnswer: Equatable {
  var status: Int
  var headers: [String: String]
  var body: String

  init(_ text: String) throws {
    guard let end = text.firstRange(of: "\r\n\r\n") else { throw ControlFailure("no HTTP answer: \(text)") }
    let lines = text[..<end.lowerBound].split(separator: "\r\n")
    status = lines.first.flatMap { $0.split(separator: " ").dropFirst().first }.flatMap { Int($0) } ?? 0
    headers = [:]
    for line in lines.dropFirst() {
      let parts = line.split(separator: ":", maxSplits: 1)
      headers[parts[0].lowercased()] = String(parts.last ?? "").trimmingPrefix(" ").description
    }
    body = String(text[end.upperBound...])
  }

  /// The message in `{"error": "…"}`.
  var error: String? { try? JSON.decode(ControlFailure.self, from: body.utf8).error }
}

/// A connection that sends any bytes and records everything that it receives.
final class RawClient: Sendable {
  private let channel: any Channel
  private let received: Received

  init(_ address: SocketAddress, autoRead: Bool = true) async throws {
    let received = Received()
    self.received = received
    channel = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
      .channelOption(.autoRead, value: autoRead)
      .channelOption(.allowRemoteHalfClosure, value: false)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Collector(received)) }
      }
      .connect(to: address).get()
  }

  deinit { channel.close(promise: nil) }

  func send(_ text: String) { send(Array(text.utf8)) }

  func send(_ bytes: [UInt8]) { channel.writeAndFlush(ByteBuffer(bytes: bytes), promise: nil) }

  /// Returns when all of the text is sent, and throws if the server closes the connection before that. Until then, the
  /// client ignores that the server has closed its own side, like a program that only reads after it has written.
  func sendCompletely(_ text: String) async throws {
    try await channel.setOption(.allowRemoteHalfClosure, value: true).get()
    try await channel.writeAndFlush(ByteBuffer(string: text)).get()
  }

  /// Does nothing if the server has already closed the connection.
  func closeOutput() async throws {
    do {
      try await channel.close(mode: .output).get()
    } catch let error as ChannelError where [.alreadyClosed, .ioOnClosedChannel].contains(error) {
    } catch let error as IOError where [ENOTCONN, EBADF].contains(error.errnoCode) {}
  }

  func close() async throws { try await channel.close().get() }

  /// Waits until the received text contains `text`, or the server closes the connection. Returns all of it.
  func receive(until text: String) async throws -> String {
    // This runs after each read. With megabytes, `contains` would take seconds.
    try await received.text { strstr($0, text) != nil }
  }

  /// Waits until the server closes the connection. Returns everything that was received.
  func everything() async throws -> String { try await received.text { _ in false } }

  func receive(until isEnough: @escaping @Sendable (String) -> Bool) async throws -> String {
    try await received.text(isEnough)
  }

  /// Waits until the server closes the connection.
  func untilClosed() async throws { _ = try await everything() }

  /// The bytes received on a connection, for one waiting reader.
  private final class Received: Sendable {
    private struct State {
      var bytes: [UInt8] = []
      var isClosed = false
      var waiting: (isEnough: @Sendable (String) -> Bool, promise: EventLoopPromise<String>)?
    }

    private let state = Mutex(State())

    func append(_ bytes: [UInt8]) { update { $0.bytes += bytes } }
    func close() { update { $0.isClosed = true } }

    private func update(_ change: (inout State) -> Void) {
      state.withLock { state in
        change(&state)
        let text = String(decoding: state.bytes, as: UTF8.self)
        if let waiting = state.waiting, state.isClosed || waiting.isEnough(text) {
          waiting.promise.succeed(text)
          state.waiting = nil
        }
      }
    }

    func text(_ isEnough: @escaping @Sendable (String) -> Bool) async throws -> String {
      let eventLoop = MultiThreadedEventLoopGroup.singleton.any()
      let promise = eventLoop.makePromise(of: String.self)
      let timeout = eventLoop.scheduleTask(in: .seconds(30)) { [self] in
        let text = state.withLock { String(decoding: $0.bytes, as: UTF8.self) }
        promise.fail(ControlFailure("nothing more within 30 s, after: \(text)"))
      }
      update { $0.waiting = (isEnough, promise) }
      defer { timeout.cancel() }
      return try await promise.futureResult.get()
    }
  }

  private final class Collector: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    private let received: Received

    init(_ received: Received) { self.received = received }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      received.append(Array(unwrapInboundIn(data).readableBytesView))
    }

    func channelInactive(context: ChannelHandlerContext) { received.close() }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
      received.close()
      context.close(promise: nil)
    }
  }
}

extension ClusterConfiguration.Endpoint {
  /// - Parameter port: 0 for any that is free.
  init(_ address: String, port: Int = 0) { self.init(address: IPAddress(address)!, port: UInt16(port)) }
}

extension ControlServer {
  /// Nil if there is no TCP listener.
  var tcpAddress: SocketAddress? { try? tcpListener.withLock { $0 }?.channel.wait().localAddress }

  /// The port that the kernel chose.
  var tcpPort: Int { tcpAddress?.port ?? 0 }

  func connectionCount() async -> Int { await unixClients.count + tcpClients.count }

  /// Closes the server, and ends its threads.
  func stop() async {
    await close()
    try? await group.shutdownGracefully()
  }
}

extension ControlClients {
  fileprivate var count: Int { connections.count }
}

extension TransitionRecord {
  static let sample = TransitionRecord(transitions: [
    ControlEvent(
      kind: .transition, message: "ingress: backup → active: no advertisement was received", virtualRouter: "ingress",
      family: .ipv4, from: .backup, to: .active)
  ])
}

extension RunningNode {
  nonisolated func status() async -> NodeStatus { await readout().status }
}
