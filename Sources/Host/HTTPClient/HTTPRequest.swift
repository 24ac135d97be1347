// The HTTP client of vipd and vipctl: one request over TCP, TLS or a Unix socket. The response is read whole, up to a
// limit, or as a stream.

import CLinux
import NIOCore
import NIOHTTP1

/// An HTTP/1.1 request, with the server that it goes to and the limits for its response.
public struct HTTPRequest: Sendable {
  public var endpoint: ServiceEndpoint
  /// How the server's certificate is verified; nil for plain HTTP.
  public var tls: TLSVerifier?
  public var method = "GET"
  /// Path and query.
  public var target: String
  /// The Host header.
  public var host: String
  /// Further header fields. They replace default fields of the same name.
  public var headers: [String: String] = [:]
  /// The request's body.
  public var content: [UInt8] = []
  /// The maximum size of the response's body, in bytes. The rest of a longer body is not kept.
  public var bodyLimit: Int
  /// A text to search for in the response's body. See ``HTTPResponse/containsText``.
  public var text = ""
  /// Ends a stream if the server sends nothing for this time.
  public var idleTimeout: Duration?

  public init(endpoint: ServiceEndpoint, target: String, bodyLimit: Int = 64 << 10) {
    self.endpoint = endpoint
    self.target = target
    self.bodyLimit = bodyLimit
    host = endpoint.hostHeader
  }
}

/// A response that was read to its end, or to the request's ``HTTPRequest/bodyLimit``.
public struct HTTPResponse: Sendable {
  public var status: Int
  public var body: [UInt8] = []
  /// Whether the request's text was found, also beyond the limit of the body.
  public var containsText = false
  /// The value of the Retry-After header; nil if there is none. RFC 9110 §10.2.3
  public var retryAfter: String?
  /// The value of the Location header; nil if there is none. RFC 9110 §10.2.2
  public var location: String?
}

/// A response whose body is read as it arrives. The server must wait while the body is not read. The connection is
/// closed when the stream is released.
public struct HTTPStream {
  public var status: Int
  public var body: any AsyncSequence<[UInt8], any Error>
}

extension HTTPRequest {
  /// The limit for what the decoder has not parsed yet, in bytes. It keeps a header field until its end, and its own
  /// limit of 80 KiB for a field does not count blanks.
  private static let maxUnparsedSize = 256 << 10

  /// Sends the request and reads the response.
  ///
  /// - Parameters:
  ///   - timeout: the limit for the lookup of the host name, the connection, and the response together.
  ///   - persistent: a connection to use, and to keep open for the next request.
  public func ask(
    within timeout: Duration, over persistent: PersistentConnection? = nil
  ) async throws(ConnectionFailure) -> HTTPResponse {
    let settings = try await tls?.currentSettings()
    return try await ServiceEndpoint.result(within: timeout) { response in
      let pending = PendingRequest(request: self, keepsAlive: persistent != nil, response: response, stream: nil)
      if let open = try persistent?.acquire() {
        open.writeAndFlush(pending).cascadeFailure(to: response)
      } else {
        let connection = endpoint.connect(within: timeout) { try addHandlers($0, pending, settings) }
        connection.cascadeFailure(to: response)
        if let persistent {
          connection.whenSuccess { persistent.replace(with: $0) }
        } else {
          response.futureResult.whenComplete { _ in connection.whenSuccess { $0.close(promise: nil) } }
        }
      }
      response.futureResult.whenSuccess { _ in persistent?.release() }
    }
  }

  /// Sends the request, and returns as soon as the response's header has arrived.
  ///
  /// - Parameter timeout: the limit until the response begins.
  public func stream(within timeout: Duration) async throws(ConnectionFailure) -> HTTPStream {
    let settings = try await tls?.currentSettings()
    let connection = ServiceEndpoint.group.next().makePromise(of: (any Channel).self)
    // The watermarks count parts of the body, which have at most 64 KiB each.
    let body = BodyStream.makeSequence(
      backPressureStrategy: .init(lowWatermark: 16, highWatermark: 64), finishOnDeinit: true,
      delegate: StreamDelegate(connection: connection.futureResult))
    let response = try await ServiceEndpoint.result(within: timeout) { [source = body.source] response in
      let pending = PendingRequest(request: self, keepsAlive: false, response: response, stream: source)
      connection.completeWith(endpoint.connect(within: timeout) { try addHandlers($0, pending, settings) })
      connection.futureResult.cascadeFailure(to: response)
    }
    return HTTPStream(status: response.status, body: body.sequence)
  }

  private func addHandlers(_ channel: any Channel, _ pending: PendingRequest, _ settings: TLSSettings?) throws {
    let pipeline = channel.pipeline.syncOperations
    if let tls, let settings {
      try pipeline.addHandler(TLSHandler(settings, connectingTo: tls.peer(at: endpoint)))
    }
    let decoder = ByteToMessageHandler(HTTPResponseDecoder(), maximumBufferSize: Self.maxUnparsedSize)
    try pipeline.addHandlers(HTTPRequestEncoder(), decoder, NIOHTTPRequestHeadersValidator())
    if let idleTimeout { try pipeline.addHandler(IdleStateHandler(readTimeout: TimeAmount(idleTimeout))) }
    try pipeline.addHandler(ResponseReader(pending))
  }
}

private typealias BodyStream = NIOThrowingAsyncSequenceProducer<
  [UInt8], any Error, NIOAsyncSequenceProducerBackPressureStrategies.HighLowWatermark, StreamDelegate
>

/// Resumes reading when the consumer of a stream has caught up, and closes the connection when the consumer is gone.
private struct StreamDelegate: NIOAsyncSequenceProducerDelegate {
  let connection: EventLoopFuture<any Channel>

  func produceMore() { connection.whenSuccess { _ = $0.setOption(.autoRead, value: true) } }
  func didTerminate() { connection.whenSuccess { $0.close(promise: nil) } }
}

/// A request, and the receivers of its response.
private struct PendingRequest: Sendable {
  let request: HTTPRequest
  let keepsAlive: Bool
  let response: EventLoopPromise<HTTPResponse>
  /// The receiver of a streamed body; nil if the body is collected. With a stream, `response` is fulfilled when the
  /// body begins.
  let stream: BodyStream.Source?

  var head: HTTPRequestHead {
    var headers: HTTPHeaders = [
      "Host": request.host, "User-Agent": "vipd", "Accept": "*/*", "Connection": keepsAlive ? "keep-alive" : "close",
    ]
    for (name, value) in request.headers { headers.replaceOrAdd(name: name, value: value) }
    if !request.content.isEmpty || ["POST", "PUT", "PATCH"].contains(request.method) {
      headers.replaceOrAdd(name: "Content-Length", value: "\(request.content.count)")
    }
    return HTTPRequestHead(
      version: .http1_1, method: .init(rawValue: request.method), uri: request.target, headers: headers)
  }
}

/// Sends requests, one at a time, and reads their responses.
private final class ResponseReader: ChannelDuplexHandler {
  typealias InboundIn = HTTPClientResponsePart
  typealias OutboundIn = PendingRequest
  typealias OutboundOut = HTTPClientRequestPart

  private var pending: PendingRequest
  private var response = HTTPResponse(status: 0)
  /// The last bytes of the body so far. The searched text may begin there, and continue in the next part.
  private var overlap: [UInt8] = []

  /// - Parameter pending: is sent as soon as the connection is open.
  init(_ pending: PendingRequest) { self.pending = pending }

  func channelActive(context: ChannelHandlerContext) {
    send(context, nil)
    context.flush()
  }

  /// Sends the next request.
  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    pending = unwrapOutboundIn(data)
    send(context, promise)
  }

  private func send(_ context: ChannelHandlerContext, _ promise: EventLoopPromise<Void>?) {
    context.write(wrapOutboundOut(.head(pending.head)), promise: nil)
    if !pending.request.content.isEmpty {
      context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: pending.request.content)))), promise: nil)
    }
    context.write(wrapOutboundOut(.end(nil)), promise: promise)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch unwrapInboundIn(data) {
    case .head(let head):
      response = HTTPResponse(status: Int(head.status.code), containsText: pending.request.text.isEmpty)
      response.retryAfter = head.headers.first(name: "Retry-After")
      response.location = head.headers.first(name: "Location")
      overlap = []
      if pending.stream != nil { pending.response.succeed(response) }
    case .body(let bytes):
      if let stream = pending.stream {
        let demand = stream.yield(Array(bytes.readableBytesView))
        if demand == .stopProducing { _ = context.channel.setOption(.autoRead, value: false) }
      } else {
        read(bytes.readableBytesView)
        let hasReadEnough = response.body.count >= pending.request.bodyLimit && response.containsText
        guard hasReadEnough else { return }
        pending.response.succeed(response)
        // On an open connection, the rest of the body would be mistaken for the next response.
        context.close(promise: nil)
      }
    case .end:
      pending.response.succeed(response)
      pending.stream?.finish()
    }
  }

  private func read(_ bytes: ByteBufferView) {
    response.body += bytes.prefix(pending.request.bodyLimit - response.body.count)
    guard !response.containsText else { return }
    let text = Array(pending.request.text.utf8)
    overlap += bytes
    response.containsText = clinux_contains(overlap, overlap.count, text, text.count)
    overlap.removeFirst(max(0, overlap.count - text.count + 1))
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    let waitsForConsumer = (try? context.channel.syncOptions?.getOption(.autoRead)) == false
    guard event is IdleStateHandler.IdleStateEvent, !waitsForConsumer else { return }
    errorCaught(context: context, error: ConnectionFailure.timeout)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    end(error)
    context.close(promise: nil)
  }

  func channelInactive(context: ChannelHandlerContext) { end(ConnectionFailure.endedEarly) }

  /// Fails the pending request. Has no effect after the end of the response.
  private func end(_ error: any Error) {
    pending.response.fail(error)
    pending.stream?.finish(ConnectionFailure(error))
  }
}
