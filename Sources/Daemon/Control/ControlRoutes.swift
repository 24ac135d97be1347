// Maps requests to routes, and creates the responses.

import ControlAPI
import NIOHTTP1
import NetworkTypes
import Status
import TextOutput

/// What a request asks for.
enum ControlRoute: String, CaseIterable, Sendable {
  case index = "/"
  case health = "/healthz"
  case clusterHealth = "/healthz/cluster"
  case metrics = "/metrics"
  case status = "/v1/status"
  case events = "/v1/events"
  case history = "/v1/history"
  case reload = "/v1/reload"
  case move = "/v1/move"
  case drain = "/v1/drain"
  case resume = "/v1/resume"
  case recheck = "/v1/recheck"

  /// Whether the route changes something. Commands are POST requests, and accepted only on the Unix socket, which
  /// identifies the client.
  var isCommand: Bool {
    switch self {
    case .index, .health, .clusterHealth, .metrics, .status, .events, .history: false
    case .reload, .move, .drain, .resume, .recheck: true
    }
  }

  var allowedMethods: String { isCommand ? "POST" : "GET, HEAD" }

  private func allows(_ method: HTTPMethod) -> Bool {
    if isCommand { return method == .POST }
    return method == .GET || method == .HEAD
  }

  /// The route's line in the list of paths.
  fileprivate var indexLine: String {
    let summaryColumn = 23
    let methodAndPath = "\(isCommand ? "POST" : "GET ") \(rawValue)"
    let padding = String(repeating: " ", count: max(1, summaryColumn - methodAndPath.count))
    return methodAndPath + padding + summary + "\n"
  }

  var summary: String {
    switch self {
    case .index: "a live page of the cluster for browsers; this list for others"
    case .health: "200 while this node is healthy; otherwise 503 and the problems"
    case .clusterHealth: "the cluster's level; 503 if it is critical, and otherwise 200"
    case .metrics: "Prometheus metrics"
    case .status: "the complete status of this node, as JSON"
    case .events: "events as they happen, as server-sent events"
    case .history: "the last 1,000 transitions, as JSON"
    case .reload: "reload the cluster file; ?dry_run=true&force=true (Unix socket only)"
    case .move: "move addresses to a node; ?to=NODE&only=ADDRESS (Unix socket only)"
    case .drain: "move the addresses to other nodes; ?for=SECONDS&force=true (Unix socket only)"
    case .resume: "end a drain, a demotion, or a move; ?force=true (Unix socket only)"
    case .recheck: "make all nodes repeat their checks and probes (Unix socket only)"
    }
  }

  /// The route of a request, or the response that rejects it.
  static func find(_ method: HTTPMethod, _ uri: String, over transport: ControlTransport)
    -> Result<ControlRoute, ControlResponse>
  {
    let path = String(uri.prefix { $0 != "?" && $0 != "#" })
    guard let route = ControlRoute(rawValue: path) else {
      let known = allCases.map(\.rawValue).joined(separator: ", ")
      return .failure(.refusal(.notFound, "\(shortened(path)): no such path (use one of \(known))"))
    }
    if method == .POST, transport == .tcp {
      return .failure(
        .refusal(
          .forbidden, "\(path): commands are accepted only on the Unix socket (run vipctl without --url)")
      )
    }
    guard route.allows(method) else {
      var response = ControlResponse.refusal(
        .methodNotAllowed, "\(path): \(method.rawValue) is not supported (use \(route.allowedMethods))")
      response.headers.append(("Allow", route.allowedMethods))
      return .failure(response)
    }
    return .success(route)
  }

  /// The response that rejects a request over TCP because of its Host header; nil if it is acceptable.
  ///
  /// A web page can point its own domain at this host, and then read the answers through its visitor's browser (DNS
  /// rebinding). It cannot do that with an address, or with a name that has no domain. Monitoring systems use any name,
  /// and get little to read.
  func refusal(ofHost header: String?) -> ControlResponse? {
    let isForMonitoring = [.health, .clusterHealth, .metrics].contains(self)
    guard !isForMonitoring, let header else { return nil }
    let (host, isIPv6Address, _) = HostAndPort.split(header[...])
    let hasDomain = !isIPv6Address && host.contains(".") && IPAddress(host) == nil
    guard hasDomain else { return nil }
    return .refusal(
      .misdirectedRequest,
      "\(Self.shortened(String(host))): vipd shows this only under an IP address, or a name without a domain")
  }

  /// Shortens a path for an error message, since clients can send any text.
  private static func shortened(_ path: String) -> String {
    let maxLength = 80
    return path.count <= maxLength ? path : path.prefix(maxLength) + "…"
  }
}

/// The kind of listener that accepted a connection.
enum ControlTransport: Sendable {
  case unix
  case tcp
}

/// A complete response.
struct ControlResponse: Sendable, Error {
  var status: HTTPResponseStatus
  var contentType: String
  var body: [UInt8]
  /// Header fields in addition to those of every response.
  var headers: [(String, String)] = []

  static let plainText = "text/plain; charset=utf-8"

  static func text(_ status: HTTPResponseStatus, _ text: String) -> ControlResponse {
    ControlResponse(status: status, contentType: plainText, body: Array(text.utf8))
  }

  static func json(_ status: HTTPResponseStatus, _ value: some Encodable) -> ControlResponse {
    do {
      return try ControlResponse(
        status: status, contentType: "application/json", body: Array(JSON.document(value).utf8))
    } catch {
      // Only numbers such as NaN cannot be written as JSON.
      return text(.internalServerError, "the response cannot be encoded as JSON: \(error)\n")
    }
  }

  /// An error response with the body `{"error": "…"}`.
  static func refusal(_ status: HTTPResponseStatus, _ sentence: String) -> ControlResponse {
    json(status, ControlFailure(sentence))
  }

  /// The live page for browsers, and a list of the paths for others.
  ///
  /// - Parameter accepted: the media types that the client accepts.
  static func index(accepted: [Substring]) -> ControlResponse {
    let isBrowser = accepted.contains { $0.hasPrefix("text/html") }
    return isBrowser ? LivePage.response : pathList
  }

  private static let pathList = text(
    .ok, "vipd's control interface\n\n" + ControlRoute.allCases.map(\.indexLine).joined())

  /// Status 200 if the node is healthy, otherwise 503. Either way, there is a line for each problem.
  static func health(_ status: NodeStatus) -> ControlResponse {
    let health = status.health
    let lines = [health.isHealthy ? "healthy" : "unhealthy"] + health.problems.map(\.sentence)
    return text(health.isHealthy ? .ok : .serviceUnavailable, lines.joined(separator: "\n") + "\n")
  }

  /// Status 503 if the cluster's level is critical, otherwise 200. The body has only the level, because any web page
  /// may be able to read it.
  static func clusterHealth(_ level: ClusterSummary.Level) -> ControlResponse {
    text(level == .critical ? .serviceUnavailable : .ok, level.rawValue + "\n")
  }

  static func metrics(_ status: NodeStatus) -> ControlResponse {
    ControlResponse(
      status: .ok, contentType: "text/plain; version=0.0.4; charset=utf-8",
      body: Array(PrometheusMetrics.text(for: status).utf8))
  }
}
