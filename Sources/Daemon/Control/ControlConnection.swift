import ControlAPI
import HostTools
import Logging
import NIOCore
import NIOHTTP1
import Status
import TextOutput

/// One client's connection: one request, and its response or event stream. Then the server closes it.
final class ControlConnection: ChannelInboundHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundOut = HTTPServerResponsePart

  private static let maxEventsPerWrite = 32

  private enum Phase {
    case receiving(HTTPRequestHead?, bodySize: Int)
    /// The daemon prepares the response.
    case waiting(HTTPRequestHead)
    case streaming(nextEvent: UInt64)
    /// The response is being sent, or was sent. Further input is discarded, so that the client can still read the
    /// response. An early response refuses a request that is not complete.
    case responded(isEarly: Bool)
  }

  private let clients: ControlClients
  let accepted = NIODeadline.now()
  private var phase = Phase.receiving(nil, bodySize: 0)
  private var context: ChannelHandlerContext?
  private var deadline: Scheduled<Void>?
  /// Whether the client accepted no data when the last keep-alive was due.
  private var isStuck = false
  private var isResponseWritten = false

  private var limits: ControlLimits { clients.limits }
  private var transport: ControlTransport { clients.transport }

  var isStreaming: Bool {
    guard case .streaming = phase else { return false }
    return true
  }

  /// Whether the server waits for the client: for its request, or for it to take its response and close.
  var isIdle: Bool {
    switch phase {
    case .receiving, .responded: true
    case .waiting, .streaming: false
    }
  }

  private var isAnsweringHeadRequest: Bool {
    guard case .waiting(let head) = phase else { return false }
    return head.method == .HEAD
  }

  init(_ clients: ControlClients) { self.clients = clients }

  func handlerAdded(context: ChannelHandlerContext) {
    self.context = context
    setDeadline(limits.requestTimeout)
  }

  func handlerRemoved(context: ChannelHandlerContext) {
    deadline?.cancel()
    self.context = nil
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard case .receiving(let head, let size) = phase else { return }
    switch (unwrapInboundIn(data), head) {
    case (.head(let head), _):
      // A body that is announced as too large is refused before it arrives.
      let announcedSize = head.headers.first(name: "content-length").flatMap { Int($0) } ?? 0
      receive(head, bodySize: announcedSize)
      // Unless the request was refused, the count restarts at 0 for the bytes that really arrive.
      if case .receiving = phase { phase = .receiving(head, bodySize: 0) }
    case (.body(let bytes), let head?): receive(head, bodySize: size + bytes.readableBytes)
    case (.end, let head?): respond(to: head)
    case (.body, nil), (.end, nil): break  // Cannot come without a head.
    }
  }

  private func receive(_ head: HTTPRequestHead, bodySize: Int) {
    phase = .receiving(head, bodySize: bodySize)
    if bodySize > limits.bodySize {
      send(.refusal(.payloadTooLarge, "the body has more than \(limits.bodySize) bytes; this path needs none"))
    }
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard let event = event as? ChannelEvent, event == .inputClosed else {
      return context.fireUserInboundEventTriggered(event)
    }
    // A client may close its side after the request, and wait for the response: `nc -N` does.
    if case .waiting = phase { return }
    if case .responded = phase, !isResponseWritten { return }
    context.close(promise: nil)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // The client is still sending, and a reset could keep it from reading the refusal. So the deadline closes the
    // connection. RFC 9112 §9.6
    if case .responded(isEarly: true) = phase { return }
    guard case .receiving = phase, let error = error as? HTTPParserError else { return context.close(promise: nil) }
    if case .headerOverflow = error {
      send(
        .refusal(.requestHeaderFieldsTooLarge, "the header fields have more than \(limits.headerSize) bytes"))
    } else {
      send(.refusal(.badRequest, "not an HTTP request: \(error)"))
    }
  }

  func channelWritabilityChanged(context: ChannelHandlerContext) {
    sendEvents()
    context.fireChannelWritabilityChanged()
  }

  /// Called when the server stops. A response in progress is still sent.
  func finish() {
    switch phase {
    case .receiving, .streaming: context?.close(promise: nil)
    case .waiting, .responded: break
    }
  }

  /// The client's IP address; nil on the Unix socket.
  var host: String? { context?.remoteAddress?.ipAddress }

  func close() { context?.close(promise: nil) }

  private func setDeadline(_ time: TimeAmount?) {
    deadline?.cancel()
    deadline = time.flatMap { time in
      context?.eventLoop.assumeIsolated().scheduleTask(in: time) { self.deadlinePassed() }
    }
  }

  private func deadlinePassed() {
    switch phase {
    // Without a complete request header there is nothing to respond to.
    case .receiving(nil, _), .responded: context?.close(promise: nil)
    case .receiving(_?, _): send(.refusal(.requestTimeout, "the request was not complete in time"))
    case .waiting:
      let timeout = Duration.nanoseconds(limits.statusTimeout.nanoseconds).inWords
      send(.refusal(.serviceUnavailable, "the VRRP thread did not respond within \(timeout) (systemctl status vipd)"))
    case .streaming: keepStreamAlive()
    }
  }

  // MARK: Responses

  private func respond(to head: HTTPRequestHead) {
    phase = .waiting(head)
    setDeadline(nil)
    let query = head.uri.drop { $0 != "?" }.dropFirst()
    let route = ControlRoute.find(head.method, head.uri, over: transport)
    if transport == .tcp, case .success(let knownRoute) = route {
      let host = head.headers.first(name: "host")
      if let refusal = knownRoute.refusal(ofHost: host) { return send(refusal) }
    }
    switch route {
    case .failure(let refusal): send(refusal)
    case .success(.index): send(.index(accepted: head.headers[canonicalForm: "accept"]))
    case .success(.status): sendReadout { .json(.ok, $0.status) }
    case .success(.health): sendReadout { .health($0.status) }
    case .success(.clusterHealth): sendReadout { .clusterHealth($0.status.summary.level) }
    case .success(.metrics): sendReadout { .metrics($0.status) }
    case .success(.events): startStream(head)
    case .success(.history): sendReadout { .json(.ok, $0.history.record) }
    case .success(.reload):
      let author: String? = head.headers.first(name: ReloadRequest.authorHeader)
      perform(query) { query throws(ControlFailure) in try .reload(query: query, author: author) }
    case .success(.recheck): requestRecheck()
    case .success(.resume): perform(query, as: ControlCommand.resume(query:))
    case .success(.move): perform(query, as: ControlCommand.move(query:))
    case .success(.drain): perform(query, as: ControlCommand.drain(query:))
    }
  }

  private func sendReadout(_ render: @escaping (Readout) -> ControlResponse) {
    setDeadline(limits.statusTimeout)
    let pendingStatus = clients.assumeIsolated { $0.status() }
    pendingStatus.assumeIsolated().whenSuccess { readout in
      guard case .waiting = self.phase else { return }
      var shown = readout
      if self.transport == .tcp { shown.status = readout.publicDigest.applied(to: readout.status.redacted) }
      self.send(render(shown))
    }
  }

  /// A recheck changes nothing, so whoever can use the Unix socket may ask for one.
  private func requestRecheck() {
    clients.assumeIsolated { $0.requestRecheck() }
    send(.json(.ok, ControlConfirmation("all nodes are asked to repeat their checks")))
  }

  private func perform(_ query: Substring, as parse: (Substring) throws(ControlFailure) -> ControlCommand) {
    do throws(ControlFailure) {
      perform(try parse(query))
    } catch {
      send(.json(.badRequest, error))
    }
  }

  private func perform(_ command: ControlCommand) {
    let verb = command.verb
    guard let context, let caller = PeerCredentials(of: context.channel) else {
      return send(.refusal(.forbidden, "the client's user is unknown, so it may not \(verb)"))
    }
    // Only a limited number of look-ups of users may be pending. Root is exempt.
    let isAdmitted = caller.isRoot || clients.assumeIsolated { $0.beginLookUp() }
    guard isAdmitted else {
      return send(.refusal(.serviceUnavailable, "the user directory server does not respond; try again later"))
    }
    let promise = context.eventLoop.makePromise(of: ControlResponse.self)
    promise.futureResult.assumeIsolated().whenSuccess { self.send($0) }
    // On its own thread: the names of users and groups may come from a server that does not respond.
    HostThread.run { [clients, hangUp = context.channel.closeFuture] in
      let refusal = clients.permissions.refusal(of: caller, to: verb)
      let name = caller.name
      if !caller.isRoot {
        clients.eventLoop.execute { clients.assumeIsolated { $0.endLookUp() } }
      }
      if let refusal {
        clients.logger.warning("control: \(refusal)")
        return promise.succeed(.refusal(.forbidden, refusal))
      }
      clients.logger.notice("control: \(name) asked to \(verb)")
      clients.eventLoop.execute { clients.assumeIsolated { $0.start(command, respondingTo: promise, hangUp: hangUp) } }
    }
  }

  /// Sends the only response, and closes the connection when the client has received it.
  private func send(_ response: ControlResponse) {
    guard let context else { return }
    let isHead = isAnsweringHeadRequest
    let isEarly = if case .receiving = phase { true } else { false }
    phase = .responded(isEarly: isEarly)
    setDeadline(limits.writeTimeout)
    let body = redact(response.body, hasQuotedStrings: response.contentType != ControlResponse.plainText)
    var headers = HTTPHeaders(response.headers)
    headers.add(name: "Content-Type", value: response.contentType)
    headers.add(name: "Content-Length", value: String(body.count))
    headers.add(name: "Cache-Control", value: "no-store")
    headers.add(name: "Connection", value: "close")
    let head = HTTPResponseHead(version: .http1_1, status: response.status, headers: headers)
    context.write(wrapOutboundOut(.head(head)), promise: nil)
    if !isHead, !body.isEmpty {
      context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: body)))), promise: nil)
    }
    let written = context.eventLoop.makePromise(of: Void.self)
    context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: written)
    written.futureResult.assumeIsolated().whenComplete { _ in
      self.isResponseWritten = true
      self.setDeadline(self.limits.lingerTime)
      context.close(mode: .output, promise: nil)
    }
  }

  /// Hides the output of programs from TCP clients. Every body that is sent passes here. The Unix socket's permissions
  /// keep other users out, but anyone can connect to the TCP port.
  private func redact(_ bytes: [UInt8], hasQuotedStrings: Bool) -> [UInt8] {
    transport == .tcp ? ProgramOutput.hidden(in: bytes, hasStrings: hasQuotedStrings) : bytes
  }

  // MARK: The event stream

  private func startStream(_ head: HTTPRequestHead) {
    guard let context else { return }
    // The only other method that is routed here is HEAD, which gets the header without a stream.
    guard head.method == .GET else {
      return send(ControlResponse(status: .ok, contentType: "text/event-stream", body: []))
    }
    guard clients.assumeIsolated({ $0.admitStream() }) else {
      return send(.refusal(.serviceUnavailable, "too many event streams; try again later"))
    }
    let last = head.headers.first(name: "last-event-id").flatMap { UInt64($0) }
    let events = clients.source.events
    phase = .streaming(nextEvent: last.map(events.resumption(after:)) ?? events.nextNumber)
    setDeadline(limits.keepAlive)
    let headers: HTTPHeaders = [
      "Content-Type": "text/event-stream", "Cache-Control": "no-store", "Connection": "close",
    ]
    context.write(
      // In the client's HTTP version, because HTTP/1.0 has no chunked encoding.
      wrapOutboundOut(.head(HTTPResponseHead(version: head.version, status: .ok, headers: headers))), promise: nil)
    stream(ServerSentEvent.comment("vipd's events"))
    sendEvents()
  }

  /// Sends new events for as long as the client accepts data.
  func sendEvents() {
    while let context, case .streaming(let next) = phase {
      // The broadcaster is asked even if the client accepts no data, to detect that the client has missed events.
      let limit = context.channel.isWritable ? Self.maxEventsPerWrite : 0
      let broadcaster = clients.source.events
      guard let batch = broadcaster.events(from: next, limit: limit) else {
        clients.logger.info("control: a client of /v1/events was too slow and is disconnected")
        return context.close(promise: nil)
      }
      guard let last = batch.last else { return }
      // The position advances before the write: if the client accepts the batch immediately, this function is
      // reentered.
      phase = .streaming(nextEvent: last.number + 1)
      isStuck = false
      let encoded = batch.compactMap { number, event in try? ServerSentEvent(event, id: number).encoded }
      stream(encoded.joined())
    }
  }

  private func stream(_ text: String) {
    let bytes = redact(Array(text.utf8), hasQuotedStrings: true)
    context?.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: bytes)))), promise: nil)
  }

  private func keepStreamAlive() {
    guard let context else { return }
    setDeadline(limits.keepAlive)
    if context.channel.isWritable {
      isStuck = false
      stream(ServerSentEvent.comment("keep-alive"))
    } else if isStuck {
      clients.logger.info("control: a client of /v1/events stopped reading and is disconnected")
      context.close(promise: nil)
    } else {
      isStuck = true
    }
  }
}

extension NodeStatus {
  /// The status for TCP clients: without the addresses of clients, and without the output of the trackers' scripts.
  fileprivate var redacted: NodeStatus {
    var status = self
    status.connections.oldest = []
    for index in trackers.indices { status.trackers[index].output = nil }
    return status
  }
}
