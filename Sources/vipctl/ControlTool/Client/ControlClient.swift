import ControlAPI
import HTTPClient
import HostTools
import Status
import TextOutput

/// The requests that vipctl sends to vipd.
struct ControlClient: Sendable {
  /// The `Host` header. It is not the name in the URL: vipd refuses names with a domain, which a web page could have
  /// chosen.
  private static let hostHeader = "vipd"
  private static let maxResponseBytes = 16 << 20
  private static let maxErrorBytes = 4096
  private static let maxAgeOfLastMove = Duration.seconds(3600)
  /// After this silence, the event stream counts as lost. vipd sends something at least every 15 seconds.
  private static let streamIdleTimeout = Duration.seconds(40)
  private static let reconnectBackoff = Duration.seconds(1)

  let endpoint: ServiceEndpoint
  let timeout: Duration
  /// The timeout for commands that wait for a handover, or check new trackers, whose own timeout can be an hour.
  var longTimeout: Duration = .seconds(3620)

  func status() async throws(ClientFailure) -> NodeStatus { try decode(try await send("GET", "/v1/status")) }

  /// The status as the daemon wrote it.
  func statusJSON() async throws(ClientFailure) -> [UInt8] {
    let body = try await send("GET", "/v1/status")
    // Decoding verifies that the response is vipd's, since any web server may have answered.
    let _: NodeStatus = try decode(body)
    return body
  }

  func history() async throws(ClientFailure) -> TransitionRecord { try decode(try await send("GET", "/v1/history")) }

  /// The last move within an hour; nil if there was none, or if the request fails.
  func lastMove() async -> HistoryEntry? {
    guard let move = try? await history().moves.last(where: \.isMove),
      let time = Duration(timestamp: move.time)
    else { return nil }
    return Duration.wallClock - time < Self.maxAgeOfLastMove ? move : nil
  }

  func reload(_ request: ReloadRequest = ReloadRequest()) async throws(ClientFailure) -> ControlConfirmation {
    // Detects a frozen vipd within the normal timeout. Its version may differ, so the status is not decoded.
    _ = try await send("GET", "/v1/status")
    var headers: [String: String] = [:]
    headers[ReloadRequest.authorHeader] = request.author.map(printable)
    return try await withLongTimeout.command("reload" + request.query, headers: headers)
  }

  /// - Parameter firstRequest: from the refusal of the drain that this one repeats.
  func drain(for duration: Duration?, force: Bool, wait: Bool, firstRequest: Int?) async throws(ClientFailure)
    -> ControlConfirmation
  {
    var parameters: [String] = []
    if let duration { parameters.append("for=\(duration.components.seconds)") }
    if force { parameters.append("force=true") }
    if wait { parameters.append("wait=true") }
    if let firstRequest { parameters.append("first_request=\(firstRequest)") }
    let query = parameters.isEmpty ? "" : "?" + parameters.joined(separator: "&")
    return try await withLongTimeout.command("drain" + query)
  }

  func move(_ addresses: [String], to node: String) async throws(ClientFailure) -> ControlConfirmation {
    try await withLongTimeout.command("move?to=\(node)" + addresses.map { "&only=\($0)" }.joined())
  }

  func resume(_ scope: ResumeScope) async throws(ClientFailure) -> String {
    try await command("resume" + (scope == .usual ? "" : "?\(scope.rawValue)")).message
  }

  /// Asks all nodes to repeat their checks. Does nothing over TCP, which is read-only.
  func requestRecheck() async throws(ClientFailure) {
    if case .unix = endpoint { _ = try await command("recheck") }
  }

  /// This client, with at least ``longTimeout``.
  private var withLongTimeout: ControlClient {
    ControlClient(endpoint: endpoint, timeout: max(timeout, longTimeout))
  }

  /// Follows the events of vipd, and connects again when vipd restarts. Never returns.
  ///
  /// - Parameter handler: gets each event. If the connection is lost, gets the reason, and again if the reason changes.
  /// - Throws: a failure that waiting does not fix: no permission, or another server than vipd.
  func followEvents(_ handler: (Result<ControlEvent, ClientFailure>) throws -> Void) async throws {
    var lastEventID: String?
    var reportedReason: ClientFailure?
    while true {
      do {
        let stream = try await events(after: lastEventID)
        reportedReason = nil
        var parser = ServerSentEventParser()
        for try await chunk in stream.body {
          for event in try parser.append(chunk) {
            lastEventID = event.id ?? lastEventID
            guard let event = try? JSON.decode(ControlEvent.self, from: event.data.utf8) else { continue }
            try handler(.success(event))
          }
        }
        throw ClientFailure.disconnected(endpoint)
      } catch {
        let reason = failure(error)
        guard reason.isOutage else { throw reason }
        if reason != reportedReason { try handler(.failure(reason)) }
        reportedReason = reason
      }
      try await Task.sleep(for: Self.reconnectBackoff)
    }
  }

  /// - Parameter lastEventID: the last event that is already known; the stream continues after it.
  private func events(after lastEventID: String?) async throws -> HTTPStream {
    var request = HTTPRequest(endpoint: endpoint, target: "/v1/events", bodyLimit: .max)
    request.host = Self.hostHeader
    request.headers["Accept"] = "text/event-stream"
    request.headers["Last-Event-ID"] = lastEventID
    request.idleTimeout = Self.streamIdleTimeout
    let stream = try await request.stream(within: timeout)
    if stream.status == HTTPStatusCode.ok { return stream }
    var body: [UInt8] = []
    do {
      for try await chunk in stream.body {
        // vipd sends a single line. Another server's response may never end.
        guard body.count < Self.maxErrorBytes else { break }
        body += chunk
      }
    } catch {
      // The rejection is reported with as much of the body as has arrived.
    }
    throw rejection(stream.status, body)
  }

  private func command(_ command: String, headers: [String: String] = [:]) async throws(ClientFailure)
    -> ControlConfirmation
  {
    try decode(try await send("POST", "/v1/" + command, headers: headers))
  }

  /// - Returns: the body of a response with status 200.
  private func send(_ method: String, _ path: String, headers: [String: String] = [:]) async throws(ClientFailure)
    -> [UInt8]
  {
    var request = HTTPRequest(endpoint: endpoint, target: path, bodyLimit: Self.maxResponseBytes)
    request.host = Self.hostHeader
    request.method = method
    request.headers = headers
    do {
      let response = try await request.ask(within: timeout)
      guard response.status == HTTPStatusCode.ok else { throw rejection(response.status, response.body) }
      return response.body
    } catch {
      throw failure(error)
    }
  }

  private func rejection(_ status: Int, _ body: [UInt8]) -> ClientFailure {
    guard let failure = try? JSON.decode(ControlFailure.self, from: body) else {
      return .notVipd(endpoint, "HTTP status \(status)")
    }
    if let condition = failure.awaitedCondition {
      return .premature(failure.error, awaitedCondition: condition, firstRequest: failure.firstRequest)
    }
    if let plan = failure.plan { return .notApplied(failure.error, plan) }
    return .rejected(status: status, failure.error)
  }

  private func decode<Value: Decodable>(_ body: [UInt8]) throws(ClientFailure) -> Value {
    do {
      return try JSON.decode(Value.self, from: body)
    } catch {
      throw failure(error)
    }
  }

  private func failure(_ error: any Error) -> ClientFailure {
    switch error {
    case let failure as ClientFailure: failure
    case let failure as ConnectionFailure: ClientFailure(failure, endpoint, timeout: timeout)
    default: .notVipd(endpoint, "\(error)")
    }
  }
}
