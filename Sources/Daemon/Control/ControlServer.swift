// The control server: HTTP on the Unix socket for vipctl, and on TCP for monitoring. Each has a NIO thread, so that
// requests to the port cannot starve vipctl. The VRRP thread waits for neither thread.

import Configuration
import ControlAPI
import Glibc
import HostTools
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TextOutput

/// The HTTP server that reports this node's status and accepts admins' commands.
public final class ControlServer: Sendable {
  let group: MultiThreadedEventLoopGroup
  private let socket: ControlSocket
  private let unixListener: ControlListener
  let tcpListener: Mutex<ControlListener?>
  let unixClients: ControlClients
  let tcpClients: ControlClients

  /// Starts the server without blocking. It is not `async`, because a continuation would use the shared thread pool.
  /// That leaves threads behind, one of which wakes up every second for as long as vipd runs.
  ///
  /// - Parameters:
  ///   - socket: ``close()`` closes it and removes its file.
  ///   - listen: IP address and port for TCP, which is read-only; nil for none. With port 0, the kernel chooses one.
  ///   - source: The daemon.
  ///   - permissions: Who may send commands.
  /// - Throws: If the server cannot listen on the TCP address. The socket is unchanged, so the caller can try again
  ///   without TCP.
  init(
    socket: ControlSocket, listen: ClusterConfiguration.Endpoint?, source: any ControlSource, logger: Logger,
    permissions: ControlPermissions = ControlPermissions(), limits: ControlLimits = ControlLimits()
  ) throws(ControlFailure) {
    let tcp = try listen.map(ListeningTCPSocket.init)
    group = MultiThreadedEventLoopGroup(numberOfThreads: 2)
    let (unixLoop, tcpLoop) = (group.next(), group.next())
    tcpClients = ControlClients(
      on: .tcp, of: source, eventLoop: tcpLoop, limits: limits, permissions: permissions,
      logger: logger)
    unixClients = ControlClients(
      on: .unix, of: source, eventLoop: unixLoop, limits: limits, permissions: permissions,
      logger: logger, afterCommand: tcpClients.discardStatus)
    self.socket = socket
    unixListener = ControlListener(socket.descriptor, name: socket.path, unixClients)
    tcpListener = Mutex(tcp.map { [tcpClients] in ControlListener($0.descriptor, name: $0.name, tcpClients) })
  }

  /// A server only on the Unix socket.
  public convenience init(socket: ControlSocket, source: any ControlSource, logger: Logger) throws {
    try self.init(socket: socket, listen: nil, source: source, logger: logger)
  }

  /// Closes the TCP listener, if any, and listens on another address; nil for none.
  ///
  /// - Throws: If the server cannot listen on the new address. The old listener is closed anyway.
  func changeTCPListener(to listen: ClusterConfiguration.Endpoint?) async throws(ControlFailure) {
    let old = tcpListener.withLock { $0.take() }
    await old?.close()
    guard let new = try listen.map(ListeningTCPSocket.init) else { return }
    tcpListener.withLock { $0 = ControlListener(new.descriptor, name: new.name, tcpClients) }
  }

  /// Closes event streams, waits a moment for responses in progress, and removes the socket's file.
  ///
  /// The threads stay until the process exits, because NIO needs the shared thread pool to end them.
  func close() async {
    socket.removeFile()
    // At the same time, because the port's thread may be busy.
    async let port: Void = close(tcpListener.withLock { $0 }, and: tcpClients)
    await close(unixListener, and: unixClients)
    await port
  }

  private func close(_ listener: ControlListener?, and clients: ControlClients) async {
    await listener?.close()
    await clients.close()
  }
}

/// A listening descriptor that NIO uses.
struct ControlListener: Sendable {
  let channel: EventLoopFuture<any Channel>

  init(_ descriptor: CInt, name: String, _ clients: ControlClients) {
    channel = ServerBootstrap(group: clients.eventLoop)
      // A connection that is rejected is closed before the next one is accepted.
      .serverChannelOption(.maxMessagesPerRead, value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(AcceptBackoff(logger: clients.logger))
        }
      }
      // A client may send its request, half-close, and wait for the response: `nc -N` does.
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelOption(.writeBufferWaterMark, value: .init(low: 16 << 10, high: 32 << 10))
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try clients.assumeIsolated { try $0.accept(channel) }
        }
      }
      .withBoundSocket(descriptor)
    // The socket is already listening, so only a bug in vipd can cause a failure.
    channel.whenFailure { clients.logger.error("control: \(name): cannot accept connections: \($0)") }
  }

  func close() async {
    try? await channel.flatMap { $0.close() }.get()
  }
}

/// Pauses a listener for a second after `accept` has failed. If no descriptors are left, the pending connection would
/// otherwise trigger one attempt after another.
///
/// NIO's `AcceptBackoffHandler` only delays the next `read()`. That never comes, because the failed one stays pending.
private final class AcceptBackoff: ChannelInboundHandler {
  typealias InboundIn = any Channel

  private let logger: Logger

  init(logger: Logger) { self.logger = logger }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    guard error is IOError else { return context.fireErrorCaught(error) }
    logger.warning("control: cannot accept connections for now: \(error)")
    // Setting the option fails only if the listener is closed.
    let listener = context.channel
    _ = listener.setOption(.autoRead, value: false)
    context.eventLoop.scheduleTask(in: .seconds(1)) { _ = listener.setOption(.autoRead, value: true) }
  }
}

/// A listening TCP socket. It is created with system calls instead of NIO, so that errors are known immediately.
private struct ListeningTCPSocket {
  /// The socket's descriptor. It stays open until its ``ControlListener`` closes it.
  let descriptor: CInt
  let name: String

  init(_ listen: ClusterConfiguration.Endpoint) throws(ControlFailure) {
    func failure(_ code: CInt) -> ControlFailure {
      let remedy =
        switch code {
        case EADDRINUSE: " (another program listens there; set another port in control.listen, or `off`)"
        case EADDRNOTAVAIL: " (this host does not hold that address; set another in control.listen, or `off`)"
        case EACCES: " (vipd may not use ports below 1024; set a higher one in control.listen)"
        default: ""
        }
      return ControlFailure("\(listen): cannot listen: \(systemError(code))\(remedy)")
    }
    guard let address = RawSocketAddress("\(listen.address)", port: listen.port) else { throw failure(EINVAL) }
    let descriptor = socket(address.family, streamSocketType, 0)
    guard descriptor >= 0 else { throw failure(errno) }
    // Otherwise a restart would fail while old connections are in TIME_WAIT.
    var yes: CInt = 1
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<CInt>.size))
    let isBound = address.withPointer { bind(descriptor, $0, $1) } == 0
    guard isBound, Glibc.listen(descriptor, ControlSocket.backlog) == 0 else {
      defer { close(descriptor) }
      throw failure(errno)
    }
    self.descriptor = descriptor
    name = listen.description
  }
}
