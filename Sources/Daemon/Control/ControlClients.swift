// What all clients of the control server share: their number, which is limited, the event streams, and the answers of the VRRP
// thread. Many clients that ask for the status at the same time get one answer, which is also used again for a moment.

import ControlAPI
import HostTools
import Logging
import NIOCore
import NIOHTTP1
import Status
import TextOutput

/// Runs on NIO's event loop.
actor ControlClients {
  nonisolated let source: any ControlSource
  nonisolated let limits: ControlLimits
  nonisolated let permissions: ControlPermissions
  nonisolated let logger: Logger
  nonisolated let eventLoop: any EventLoop
  private let cluster: ClusterWatch

  private(set) var connections: [ObjectIdentifier: ControlConnection] = [:]
  /// The ID of the listener for new events; nil if there is no event stream.
  private var listener: UInt64?
  private var whenEmpty: EventLoopPromise<Void>?

  /// The last status, or the one that the VRRP thread is preparing. Then it has no time.
  private var latest: (status: EventLoopFuture<NodeStatus>, time: NIODeadline?)?
  private var underWay: Set<String> = []
  /// Look-ups of clients' names and groups, which may come from a server that does not respond.
  private var lookUps = 0

  nonisolated var unownedExecutor: UnownedSerialExecutor { eventLoop.executor.asUnownedSerialExecutor() }

  init(
    _ source: any ControlSource, eventLoop: any EventLoop, limits: ControlLimits, permissions: ControlPermissions,
    logger: Logger
  ) {
    self.source = source
    self.eventLoop = eventLoop
    self.limits = limits
    self.permissions = permissions
    self.logger = logger
    cluster = ClusterWatch(source, eventLoop: eventLoop, logger: logger)
    cluster.start()
  }

  // MARK: Connections

  /// Prepares a connection that was just accepted.
  func welcome(_ channel: any Channel, over transport: ControlTransport) throws {
    guard connections.values.count(where: { $0.transport == transport }) < limits.connections, whenEmpty == nil else {
      return try channel.pipeline.syncOperations.addHandler(Overcrowded())
    }
    let connection = ControlConnection(self, transport)
    let id = ObjectIdentifier(connection)
    connections[id] = connection
    channel.closeFuture.whenComplete { _ in self.assumeIsolated { $0.remove(id) } }

    var decoding = NIOHTTPDecoderLimitConfiguration()
    decoding.maxHeaderFieldSize = limits.headerSize
    decoding.maxHeaderListSize = limits.headerSize
    decoding.maxHeaderFieldCount = 100
    try channel.pipeline.syncOperations.configureHTTPServerPipeline(
      withPipeliningAssistance: false, withErrorHandling: false, withEncoderConfiguration: .init(),
      withDecoderLimitConfiguration: decoding)
    try channel.pipeline.syncOperations.addHandler(connection)
  }

  private func remove(_ id: ObjectIdentifier) {
    connections[id] = nil
    if streamCount == 0, let listener {
      source.events.removeListener(listener)
      self.listener = nil
    }
    if connections.isEmpty { whenEmpty?.succeed() }
  }

  /// Closes all connections. Responses in progress get up to 300 ms.
  func close() async {
    let empty = eventLoop.makePromise(of: Void.self)
    whenEmpty = empty
    cluster.stop()
    for connection in connections.values { connection.finish() }
    if connections.isEmpty { empty.succeed() }
    let timeout = eventLoop.scheduleTask(in: .milliseconds(300)) { empty.succeed() }
    try? await empty.futureResult.get()
    timeout.cancel()
  }

  // MARK: Event streams

  private var streamCount: Int { connections.values.count(where: \.isStreaming) }

  /// Call this before a connection starts its stream.
  ///
  /// - Returns: False if there are too many streams.
  func admitStream() -> Bool {
    guard streamCount < limits.eventStreams else { return false }
    if listener == nil {
      listener = source.events.listen { [weak self, eventLoop] in
        eventLoop.execute { [weak self] in self?.assumeIsolated { $0.sendEvents() } }
      }
    }
    return true
  }

  private func sendEvents() {
    if let listener { source.events.rearm(listener) }
    for connection in connections.values { connection.sendEvents() }
  }

  // MARK: The VRRP thread

  /// The last transitions.
  var history: ControlResponse { .json(.ok, cluster.record) }

  /// The node's status, at most a few milliseconds old. It never comes if the VRRP thread hangs.
  func status() -> EventLoopFuture<NodeStatus> {
    if let latest, latest.time.map({ $0 + limits.statusFreshness > .now() }) ?? true { return latest.status }
    let promise = eventLoop.makePromise(of: NodeStatus.self)
    latest = (promise.futureResult, nil)
    Task {
      let status = await cluster.complete(source.status())
      latest?.time = .now()
      promise.succeed(status)
    }
    return promise.futureResult
  }

  /// - Returns: False if too many look-ups wait.
  func beginLookUp() -> Bool {
    guard lookUps < limits.connections else { return false }
    lookUps += 1
    return true
  }

  func endLookUp() { lookUps -= 1 }

  /// Sends a command to the daemon, one of each kind at a time.
  func perform(_ command: ControlCommand) async -> ControlResponse {
    guard underWay.insert(command.verb).inserted else {
      return .refusal(.conflict, "another \(command.verb) is in progress (try again when it ends)")
    }
    defer {
      underWay.remove(command.verb)
      if latest?.time != nil { latest = nil }
    }
    do throws(ControlFailure) {
      return .json(.ok, ControlConfirmation(try await source.execute(command)))
    } catch {
      return .json(.unprocessableEntity, error)
    }
  }
}

/// Rejects a connection that exceeds the limit.
private final class Overcrowded: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private static let answer = {
    let body = "{\"error\": \"too many connections; try again later\"}\n"
    return "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nRetry-After: 1\r\n"
      + "Connection: close\r\nContent-Length: \(body.utf8.count)\r\n\r\n" + body
  }()

  func channelActive(context: ChannelHandlerContext) {
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: Self.answer)), promise: nil)
    context.close(promise: nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {}
}
