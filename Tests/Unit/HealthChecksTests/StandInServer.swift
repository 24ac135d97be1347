import CLibssl
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import NetworkTypes
import Synchronization
import Testing

@testable import Configuration
@testable import HTTPClient
@testable import HealthChecks

/// A stub web server over TCP, TLS, or a Unix socket. Tests decide how it responds, or that it does not.
final class StandInServer: Sendable {
  struct Request: Sendable, Hashable {
    var method: String
    var target: String
    var host: String
  }

  enum Reply: Sendable {
    case answer(Int, String)
    /// Keeps the connection open without a response.
    case silence
    /// Ends the body by closing the connection, as in HTTP/1.0.
    case untilTheEnd(String)
    /// Closes the connection in the middle of the response.
    case rupture
    /// Sends the text as it is, and keeps the connection open.
    case raw(String, whenSent: @Sendable () -> Void = {}, whenClosed: @Sendable () -> Void = {})
    /// Sends the text as it is, and closes the connection.
    case rawAndClose(String)
  }

  private static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private let channel: any Channel
  private let state: Mutex<State>

  private struct State {
    var reply: @Sendable (Request) -> Reply
    var requests: [Request] = []
    var silenced: [any Channel] = []
    var isClosed = false
  }

  var requests: [Request] { state.withLock { $0.requests } }
  var port: UInt16 { UInt16(channel.localAddress?.port ?? 0) }
  /// The server's address, if it listens on a TCP port.
  var endpoint: ServiceEndpoint { .tcp(host: "127.0.0.1", port: port) }
  var service: HostAndPort { .init(host: "127.0.0.1", port: port) }

  /// - Parameters:
  ///   - socket: path of a Unix socket. Default: a TCP port on 127.0.0.1.
  ///   - files: PEM files.
  ///   - pause: the time from accepting a connection to reading from it.
  convenience init(
    socket: String? = nil, tls files: (certificate: String, key: String), pause: TimeAmount = .zero,
    _ reply: @escaping @Sendable (Request) -> Reply
  ) async throws {
    let settings = try TLSSettings(TLS_server_method())
    try settings.use(certificates: files.certificate, key: files.key)
    try await self.init(socket: socket, tls: settings, pause: pause, reply)
  }

  /// - Parameter hangsUp: whether the server closes every connection after it receives the first bytes.
  init(
    socket: String? = nil, tls settings: TLSSettings? = nil, hangsUp: Bool = false, pause: TimeAmount = .zero,
    _ reply: @escaping @Sendable (Request) -> Reply
  ) async throws {
    let state = Mutex(State(reply: reply))
    let box = Box()
    let bootstrap = ServerBootstrap(group: Self.group)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelInitializer { channel in
        channel.eventLoop.scheduleTask(in: pause) {
          if hangsUp { return try channel.pipeline.syncOperations.addHandler(HangUp()) }
          if let settings { try channel.pipeline.syncOperations.addHandler(TLSHandler(accepting: settings)) }
          try channel.pipeline.syncOperations.configureHTTPServerPipeline()
          try channel.pipeline.syncOperations.addHandler(Answerer { box.server?.reply(to: $0, on: $1) ?? .rupture })
        }.futureResult
      }
    channel =
      if let socket {
        try await bootstrap.bind(unixDomainSocketPath: socket, cleanupExistingSocketFile: true).get()
      } else {
        try await bootstrap.bind(host: "127.0.0.1", port: 0).get()
      }
    self.state = state
    box.set(self)
  }

  private final class Box: Sendable {
    private let weak = Mutex<Weak>(Weak())
    private struct Weak { weak var server: StandInServer? }
    var server: StandInServer? { weak.withLock { $0.server } }
    func set(_ server: StandInServer) { weak.withLock { $0.server = server } }
  }

  /// Changes how the server responds to new requests.
  func answer(_ reply: @escaping @Sendable (Request) -> Reply) { state.withLock { $0.reply = reply } }

  /// Closes all connections, as if the process was killed. No client keeps waiting, not even one that has just connected.
  func close() async throws {
    let silenced = state.withLock { state in
      state.isClosed = true
      return state.silenced
    }
    for channel in silenced { channel.close(promise: nil) }
    try await channel.close()
  }

  /// Number of open connections that wait for a response.
  var silenced: Int { state.withLock { $0.silenced.count { $0.isActive } } }

  private func reply(to request: Request, on channel: any Channel) -> Reply {
    let reply = state.withLock { state in
      state.requests.append(request)
      return state.reply
    }(request)
    guard case .silence = reply else { return reply }
    let isClosed = state.withLock { state in
      state.silenced.append(channel)
      return state.isClosed
    }
    if isClosed { channel.close(promise: nil) }
    return reply
  }
}

/// Reads before it closes. With unread data, the kernel would reset the connection.
private final class HangUp: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  func channelRead(context: ChannelHandlerContext, data: NIOAny) { context.close(promise: nil) }
}

private final class Answerer: ChannelInboundHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundOut = HTTPServerResponsePart

  private let reply: @Sendable (StandInServer.Request, any Channel) -> StandInServer.Reply

  init(_ reply: @escaping @Sendable (StandInServer.Request, any Channel) -> StandInServer.Reply) { self.reply = reply }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard case .head(let head) = unwrapInboundIn(data) else { return }
    let request = StandInServer.Request(
      method: head.method.rawValue, target: head.uri, host: head.headers.first(name: "host") ?? "")
    switch reply(request, context.channel) {
    case .silence: return
    case .raw(let text, let whenSent, let whenClosed):
      context.channel.closeFuture.whenComplete { _ in whenClosed() }
      let encoder = try? context.pipeline.syncOperations.context(handlerType: HTTPResponseEncoder.self)
      encoder?.writeAndFlush(NIOAny(ByteBuffer(string: text))).whenSuccess(whenSent)
    case .rawAndClose(let text):
      let encoder = try? context.pipeline.syncOperations.context(handlerType: HTTPResponseEncoder.self)
      encoder?.writeAndFlush(NIOAny(ByteBuffer(string: text)), promise: nil)
      context.close(promise: nil)
    case .untilTheEnd(let body):
      context.write(wrapOutboundOut(.head(.init(version: .http1_0, status: .ok))), promise: nil)
      context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: body)))), promise: nil)
      context.close(promise: nil)
    case .rupture:
      let headers: HTTPHeaders = ["Content-Length": "100"]
      context.write(wrapOutboundOut(.head(.init(version: .http1_1, status: .ok, headers: headers))), promise: nil)
      context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: "half")))), promise: nil)
      context.close(promise: nil)
    case .answer(let status, let body):
      let headers: HTTPHeaders = ["Content-Length": "\(body.utf8.count)"]
      let head = HTTPResponseHead(version: .http1_1, status: .init(statusCode: status), headers: headers)
      context.write(wrapOutboundOut(.head(head)), promise: nil)
      context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: body)))), promise: nil)
      context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
    }
  }
}

extension TLSSettings {
  /// - Parameters: paths of PEM files.
  func use(certificates: String, key: String) throws {
    try #require(SSL_CTX_use_certificate_chain_file(context, certificates) == 1)
    try #require(SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) == 1)
  }
}

extension TLSHandler {
  convenience init(accepting settings: TLSSettings) throws {
    try self.init(settings, peer: nil)
    SSL_set_accept_state(session)
  }
}
