// What all clients of one listener share: their number, which is limited, the event streams, and the answers of
// the VRRP thread. Many clients that ask for the status at the same time get one answer, which is also used again for a
// moment.

import ControlAPI
import HostTools
import Logging
import NIOCore
import NIOHTTP1
import Status

/// The state that the connections of the Unix socket share, or those of the TCP port. It runs on their event loop.
actor ControlClients {
  private static let maxHeaderFields = 100
  private static let recheckVerb: String = "recheck"
  /// How long responses in progress may take when the server stops.
  private static let closeTimeout = TimeAmount.milliseconds(300)

  private struct CachedStatus {
    let status: EventLoopFuture<Readout>
    /// When the VRRP thread returned the status; nil while it is preparing it.
    var completed: NIODeadline?

    func isUsable(maxAge: TimeAmount) -> Bool {
      guard let completed else { return true }
      return completed + maxAge > .now()
    }
  }

  nonisolated let transport: ControlTransport
  nonisolated let source: any ControlSource
  nonisolated let limits: ControlLimits
  nonisolated let permissions: ControlPermissions
  nonisolated let logger: Logger
  nonisolated let eventLoop: any EventLoop
  private let afterCommand: @Sendable () -> Void

  private(set) var connections: [ObjectIdentifier: ControlConnection] = [:]
  /// The ID of the listener for new events; nil if there is no event stream.
  private var listener: UInt64?
  /// Fulfilled when the last connection has closed; nil until the server stops.
  private var allClosed: EventLoopPromise<Void>?

  /// The last status, or the one that the VRRP thread is preparing.
  private var cache: CachedStatus?
  /// The names of the commands that are running, such as "drain".
  private var verbsInProgress: Set<String> = []
  /// Look-ups of clients' names and groups, which may come from a server that does not respond.
  private var pendingLookUps = 0

  nonisolated var unownedExecutor: UnownedSerialExecutor { eventLoop.executor.asUnownedSerialExecutor() }

  init(
    on transport: ControlTransport, of source: any ControlSource, eventLoop: any EventLoop,
    limits: ControlLimits, permissions: ControlPermissions, logger: Logger,
    afterCommand: @escaping @Sendable () -> Void = {}
  ) {
    self.transport = transport
    self.source = source
    self.eventLoop = eventLoop
    self.limits = limits
    self.permissions = permissions
    self.logger = logger
    self.afterCommand = afterCommand
  }

  // MARK: Connections

  /// Prepares a connection that was just accepted.
  func accept(_ channel: any Channel) throws {
    let isStopping = allClosed != nil
    guard !isStopping, makeRoom() else {
      return try channel.pipeline.syncOperations.addHandler(ExcessConnectionRejecter())
    }
    let connection = ControlConnection(self)
    let id = ObjectIdentifier(connection)
    connections[id] = connection
    channel.closeFuture.whenComplete { _ in self.assumeIsolated { $0.remove(id) } }

    var decoding = NIOHTTPDecoderLimitConfiguration()
    decoding.maxHeaderFieldSize = limits.headerSize
    decoding.maxHeaderListSize = limits.headerSize
    decoding.maxHeaderFieldCount = Self.maxHeaderFields
    try channel.pipeline.syncOperations.addHandler(InputLimiter(maxBytes: limits.inputSize))
    try channel.pipeline.syncOperations.configureHTTPServerPipeline(
      withPipeliningAssistance: false, withErrorHandling: false, withEncoderConfiguration: .init(),
      withDecoderLimitConfiguration: decoding)
    try channel.pipeline.syncOperations.addHandler(connection)
  }

  /// At the limit, closes the oldest idle connection of the host that has the most, so that a probe gets through.
  ///
  /// - Returns: Whether there is room for another connection.
  private func makeRoom() -> Bool {
    guard connections.count >= limits.connections else { return true }
    let idleByHost = Dictionary(grouping: connections.values.filter(\.isIdle), by: \.host)
    let longestList = idleByHost.values.max { $0.count < $1.count }
    guard let oldest = longestList?.min(by: { $0.accepted < $1.accepted }) else { return false }
    connections[ObjectIdentifier(oldest)] = nil
    oldest.close()
    return true
  }

  private func remove(_ id: ObjectIdentifier) {
    connections[id] = nil
    if streamCount == 0, let listener {
      source.events.removeListener(listener)
      self.listener = nil
    }
    if connections.isEmpty { allClosed?.succeed() }
  }

  /// Closes all connections. Responses in progress get up to 300 ms.
  func close() async {
    let empty = eventLoop.makePromise(of: Void.self)
    allClosed = empty
    for connection in connections.values { connection.finish() }
    if connections.isEmpty { empty.succeed() }
    let timeout = eventLoop.scheduleTask(in: Self.closeTimeout) { empty.succeed() }
    try? await empty.futureResult.get()
    timeout.cancel()
  }

  // MARK: Event streams

  private var streamCount: Int { connections.values.count(where: \.isStreaming) }

  /// Admits one more event stream, and subscribes to the node's events if it is the first one.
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

  /// The node's status and history, at most a few milliseconds old. It never comes if the VRRP thread hangs.
  func status() -> EventLoopFuture<Readout> {
    if let cache, cache.isUsable(maxAge: limits.statusFreshness) { return cache.status }
    let promise = eventLoop.makePromise(of: Readout.self)
    cache = CachedStatus(status: promise.futureResult)
    Task {
      let status = await source.readout()
      if cache?.status === promise.futureResult { cache?.completed = .now() }
      promise.succeed(status)
    }
    return promise.futureResult
  }

  /// Returns at once. However many clients ask, at most one request waits for the VRRP thread.
  func requestRecheck() {
    guard verbsInProgress.insert(Self.recheckVerb).inserted else { return }
    Task {
      await source.requestRecheck()
      verbsInProgress.remove(Self.recheckVerb)
    }
  }

  /// Makes the next request get a new status. Returns at once, on any thread.
  nonisolated func discardStatus() { eventLoop.execute { self.assumeIsolated { $0.cache = nil } } }

  /// Counts a look-up of a client's name and groups as pending, until ``endLookUp()``.
  ///
  /// - Returns: False if too many look-ups wait.
  func beginLookUp() -> Bool {
    guard pendingLookUps < limits.connections else { return false }
    pendingLookUps += 1
    return true
  }

  func endLookUp() { pendingLookUps -= 1 }

  /// Sends a command to the daemon, one of each kind at a time.
  ///
  /// - Parameter hangUp: the end of the client's connection. It cancels a command that still waits for checks, because the
  ///   admin expects that nothing changes then.
  func start(
    _ command: ControlCommand, respondingTo promise: EventLoopPromise<ControlResponse>, hangUp: EventLoopFuture<Void>
  ) {
    let task: Task<Void, Never> = Task { promise.succeed(await perform(command)) }
    hangUp.whenComplete { _ in task.cancel() }
  }

  private func perform(_ command: ControlCommand) async -> ControlResponse {
    guard verbsInProgress.insert(command.kind).inserted else {
      return .refusal(.conflict, "another \(command.kind) is in progress (try again when it finishes)")
    }
    defer {
      verbsInProgress.remove(command.kind)
      // Even a status that is still being prepared may describe the node before this command.
      cache = nil
      afterCommand()
    }
    do throws(ControlFailure) {
      return .json(.ok, try await source.execute(command))
    } catch {
      return .json(.unprocessableEntity, error)
    }
  }
}

/// Rejects a connection that exceeds the limit.
private final class ExcessConnectionRejecter: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  private static let response = {
    let body = "{\"error\": \"too many connections; try again later\"}\n"
    return "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nRetry-After: 1\r\n"
      + "Connection: close\r\nContent-Length: \(body.utf8.count)\r\n\r\n" + body
  }()

  func channelActive(context: ChannelHandlerContext) {
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: Self.response)), promise: nil)
    context.close(promise: nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {}
}
