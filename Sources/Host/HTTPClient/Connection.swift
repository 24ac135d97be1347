// Connections over TCP or a Unix socket, and why they fail.

import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import NetworkTypes
import Synchronization
import TextOutput

/// Where a server listens. The host is a name, or an IP address without brackets.
public enum ServiceEndpoint: Sendable, Hashable, CustomStringConvertible {
  case tcp(host: String, port: UInt16)
  case unix(path: String)

  /// `host:port`, as in a URL, or the path of the Unix socket.
  public var description: String {
    switch self {
    case .tcp(let host, let port): HostAndPort(host: host, port: port).description
    case .unix(let path): path
    }
  }

  var hostHeader: String {
    switch self {
    case .tcp: description
    case .unix: "localhost"
    }
  }
}

/// Why a connection could not be made, or ended before the response was complete.
public struct ConnectionFailure: Error, Sendable, Hashable {
  /// The cause, for the end of a message: `connection refused`.
  public let reason: String
  /// `errno`, if a system call failed.
  public var code: CInt?
  /// Whether TLS has failed in a way that wrong options of the client can explain.
  public private(set) var isTLSError = false

  public init(reason: String, code: CInt? = nil) {
    self.reason = reason
    self.code = code
  }

  init(tlsError reason: String) {
    self.init(reason: "TLS: \(reason)")
    isTLSError = true
  }

  public static let endedEarly = ConnectionFailure(
    reason: "the connection was closed before the response was complete")
  static let notHTTP = ConnectionFailure(reason: "the response is not HTTP")
  static let headerTooLarge = ConnectionFailure(reason: "the response's header is too large")
  static let invalidLineEnd = ConnectionFailure(
    reason: "the response has a line that does not end with CRLF, or an invalid Transfer-Encoding")
  static let invalidHeaderLine = ConnectionFailure(
    reason: "the response has a header line that is folded, is malformed, or does not end with CRLF")
  public static let timeout = ConnectionFailure(reason: "timed out", code: ETIMEDOUT)

  /// Whether the server has sent something that the HTTP decoder rejects.
  public var isInvalidResponse: Bool {
    [.notHTTP, .headerTooLarge, .invalidLineEnd, .invalidHeaderLine].contains(self)
  }

  init(_ error: any Error) {
    switch error {
    case let error as ConnectionFailure: self = error
    case let error as IOError: self.init(reason: systemError(error.errnoCode), code: error.errnoCode)
    case ChannelError.connectTimeout: self.init(reason: "connection timed out", code: ETIMEDOUT)
    case let error as NIOConnectionError:
      if let first = error.connectionErrors.first?.error ?? error.dnsAError ?? error.dnsAAAAError {
        self = ConnectionFailure(first)
      } else {
        self.init(reason: "no address for this host name")
      }
    case HTTPParserError.invalidEOFState, ChannelError.ioOnClosedChannel, is CancellationError: self = .endedEarly
    case HTTPParserError.headerOverflow, is ByteToMessageDecoderError.PayloadTooLargeError: self = .headerTooLarge
    // SwiftNIO has no lenient mode, and each of its errors covers several causes. `unknown` stands for llhttp's
    // HPE_CR_EXPECTED and HPE_INVALID_TRANSFER_ENCODING.
    case HTTPParserError.unknown: self = .invalidLineEnd
    case HTTPParserError.invalidHeaderToken, HTTPParserError.invalidStatus: self = .invalidHeaderLine
    case is HTTPParserError: self = .notHTTP
    default: self.init(reason: "\(error)")
    }
  }
}

extension ServiceEndpoint {
  /// All connections share one thread.
  static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)

  /// Connects, and closes the connection immediately.
  public func checkConnection(within timeout: Duration) async throws(ConnectionFailure) {
    try await Self.result(within: timeout) { result in
      let connection = connect(within: timeout) { _ in }
      connection.whenSuccess { $0.close(promise: nil) }
      connection.map { _ in }.cascade(to: result)
    }
  }

  /// Waits until `start` has a result, at most until the timeout. If the task is cancelled, this throws immediately.
  ///
  /// - Parameter start: runs on the event loop, so that it never finds a connection in the middle of closing.
  static func result<Value: Sendable>(
    within timeout: Duration, _ start: @escaping @Sendable (EventLoopPromise<Value>) throws -> Void
  ) async throws(ConnectionFailure) -> Value {
    let loop = group.next()
    // The operation, the timer, and a cancellation all try to complete this promise. The first one wins.
    let result = loop.makePromise(of: Value.self)
    loop.execute {
      // Only here does the timer's cancellation spare the loop a needless wake-up.
      let timer = loop.scheduleTask(in: TimeAmount(timeout)) { result.fail(ConnectionFailure.timeout) }
      result.futureResult.whenComplete { _ in timer.cancel() }
      do { try start(result) } catch { result.fail(error) }
    }
    do {
      return try await withTaskCancellationHandler {
        try await result.futureResult.get()
      } onCancel: {
        result.fail(CancellationError())
      }
    } catch {
      throw ConnectionFailure(error)
    }
  }

  /// - Parameters:
  ///   - timeout: includes the lookup of the host name.
  ///   - prepare: adds handlers to the new channel.
  func connect(
    within timeout: Duration, _ prepare: @escaping @Sendable (any Channel) throws -> Void
  ) -> EventLoopFuture<any Channel> {
    let loop = Self.group.next()
    let bootstrap = ClientBootstrap(group: loop).resolver(HostLookup(loop: loop)).connectTimeout(TimeAmount(timeout))
      .channelInitializer { channel in channel.eventLoop.makeCompletedFuture { try prepare(channel) } }
    switch self {
    case .unix(let path): return bootstrap.connect(unixDomainSocketPath: path)
    case .tcp(let host, let port):
      // An IP address needs no race between the address families.
      guard let address = try? SocketAddress(ipAddress: host, port: Int(port)) else {
        return bootstrap.connect(host: host, port: Int(port))
      }
      return bootstrap.connect(to: address)
    }
  }
}

/// A connection that stays open for the next request.
///
/// It also stays open after a request that got no answer in time, to show whether the server closes it. The next
/// request then replaces it. If the server has closed it, all further requests fail without connecting.
public final class PersistentConnection: Sendable {
  private struct State {
    var channel: (any Channel)?
    var isBusy = false
  }
  private let state = Mutex(State())

  public init() {}

  /// Whether the server has closed the connection. False before the first request has connected.
  public var isClosed: Bool { state.withLock { $0.channel?.isActive == false } }

  /// Reserves the connection for a request. Returns nil if the request needs a new connection, and throws if the server
  /// has closed this one.
  func acquire() throws(ConnectionFailure) -> (any Channel)? {
    try state.withLock { state throws(ConnectionFailure) in
      guard let channel = state.channel else { return nil }
      guard channel.isActive else { throw .endedEarly }
      guard !state.isBusy else { return nil }
      state.isBusy = true
      return channel
    }
  }

  /// Keeps the new connection of a request, and closes the last one.
  func replace(with channel: any Channel) {
    let previous = state.withLock { exchange(&$0, with: State(channel: channel, isBusy: true)) }
    previous.channel?.close(promise: nil)
  }

  /// Makes the connection available for the next request.
  func release() { state.withLock { $0.isBusy = false } }

  deinit { state.withLock { $0.channel?.close(promise: nil) } }
}
