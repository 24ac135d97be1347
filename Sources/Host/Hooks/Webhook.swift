// A hook that is an HTTP request: fills in its placeholders, sends it, and says what went wrong without showing the
// secret.

import Configuration
import Glibc
import HTTPClient
import HookScheduling
import HostTools
import TextOutput

/// An HTTP request of `notify` or `alerts`, with the values for its placeholders.
public struct Webhook: Sendable {
  private let request: ClusterConfiguration.Request
  private let values: [String: String]

  /// The number of characters of a response that a message quotes.
  private static let maxQuotationLength = 120
  /// The length from which a part of the secret is hidden in a quotation.
  private static let minSecretPartLength = 4
  /// The length from which a word of the request may be a token, and is hidden in a quotation.
  private static let minTokenLength = 8

  /// - Parameter values: the values for ``ClusterConfiguration/Request/placeholders``.
  public init(_ request: ClusterConfiguration.Request, on node: NodeName?, values: [String: String]) {
    self.request = request
    let nodeValues = request.values.compactMapValues { valuesByNode in node.flatMap { valuesByNode[$0] } }
    self.values = values.merging(nodeValues) { builtIn, _ in builtIn }
  }

  /// Sends the request once.
  ///
  /// - Returns: Nil if the server has answered with an expected status.
  public func send(within timeout: Duration) async -> HookFailure? {
    let subject = "\(request.method) \(request.destination)"
    let secret: String
    do throws(HookFailure) {
      secret = try readSecret()
    } catch {
      return HookFailure("\(subject): \(error.cause)")
    }
    do throws(ConnectionFailure) {
      let message = message(secret: secret)
      let response = try await message.ask(within: timeout)
      let isExpected = request.statuses.contains { range in range.contains(response.status) }
      if isExpected { return nil }
      let quotation = Self.quotation(of: response.body, hiding: secret, and: message)
      var failure = HookFailure("\(subject): HTTP status \(response.status)" + quotation)
      if let header = response.retryAfter, let delay = Self.retryDelay(inHeader: header, at: .seconds(time(nil))) {
        failure.retryAfter = delay
      }
      return failure
    } catch {
      if error == .timeout { return HookFailure("\(subject): no response within \(timeout.inWords)") }
      let namesHost = error.reason.contains(request.url.service.host)
      return HookFailure("\(subject): \(namesHost ? ProgramOutput.quoted(error.reason) : error.reason)")
    }
  }

  /// The request with its placeholders filled in, each escaped as its place demands.
  func message(secret: String) -> HTTPRequest {
    func fill(_ template: String, escaping escape: (String) -> String) -> String {
      ClusterConfiguration.Request.fill(template) { name in escape(name == "secret" ? secret : values[name] ?? "") }
    }
    let url = request.url
    // Slack's secret is a part of the path, with slashes.
    let target = fill(url.target) { value in value.percentEncoded(except: value == secret ? "/:" : ":") }
    var message = HTTPRequest(endpoint: .tcp(host: url.service.host, port: url.service.port), target: target)
    if url.isSecure { message.tls = TLSVerifier(verifies: true, name: url.service.host) }
    message.host = url.authority
    message.method = request.method
    message.headers = request.headers.mapValues { template in fill(template, escaping: printable) }
    guard let body = request.body else { return message }
    let type = request.headers.first { name, _ in name.lowercased() == "content-type" }?.value
    // A digit is valid both inside a string and as a value of its own, as in `{"id": ${id}}`.
    let sample = ClusterConfiguration.Request.fill(body) { _ in "1" }
    // An object may take whole members from `values`.
    let isJSON = type?.contains("json") ?? (JSON.isObjectOrArray(sample) || body.hasPrefix("{\""))
    if type == nil { message.headers["Content-Type"] = isJSON ? "application/json" : "text/plain; charset=utf-8" }
    let isForm = type?.contains("x-www-form-urlencoded") == true
    let content = fill(body) { value in
      if isJSON { return value.jsonEscaped }
      return isForm ? value.percentEncoded() : value
    }
    message.content = Array(content.utf8)
    return message
  }

  /// Reads the request's secret; empty if it has none. Only the file's first line counts.
  private func readSecret() throws(HookFailure) -> String {
    let path: String
    let fix: String
    switch request.secret {
    case nil: return ""
    case .file(let file):
      path = file
      fix = "the user vipd-requests must be able to read it"
    case .credential(let name):
      fix = "add LoadCredential=\(name):PATH to vipd-requests@.service, and restart vipd"
      guard let directory = getenv("CREDENTIALS_DIRECTORY") else {
        throw HookFailure("there are no credentials (\(fix))")
      }
      path = "\(String(cString: directory))/\(name)"
    }
    guard let bytes = SmallFile.head(path) else { throw HookFailure("\(path): \(systemError(errno)) (\(fix))") }
    if let flaw = SavedValue(bytes).flaw { throw HookFailure("\(path): \(flaw)") }
    let line = SavedValue(bytes).firstLine
    guard !line.isEmpty else { throw HookFailure("\(path): its first line is empty") }
    return line
  }

  /// The beginning of a response, for a message. Secrets are hidden, because a response may repeat the request.
  static func quotation(of body: [UInt8], hiding secret: String, and request: HTTPRequest) -> String {
    var text = String(decoding: body, as: UTF8.self)
    // Servers also repeat only a part of the secret, or escape it in their own way.
    let secretWords = secret.split { !$0.isLetter && !$0.isNumber }
    let secretParts = secretWords.filter { $0.count >= minSecretPartLength }.map(String.init)
    // The cluster file itself may have a token, in the path or in a header.
    let sentTexts = [request.target] + request.headers.values
    let sentWords = sentTexts.flatMap { text in text.split { "/?&= ".contains($0) } }
    let tokens = sentWords.filter { $0.count >= minTokenLength }.map(String.init)
    let forms = [secret, secret.percentEncoded(except: "/:"), secret.percentEncoded(), secret.jsonEscaped]
    for hidden in forms + tokens + secretParts where !hidden.isEmpty {
      text.replace(hidden, with: "***")
    }
    let line = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    return line.isEmpty ? "" : ": " + ProgramOutput.quoted(printable(String(line.prefix(maxQuotationLength))))
  }

  /// The delay in a `Retry-After` header, such as `120` or `Fri, 31 Dec 1999 23:59:59 GMT`; nil if the header is not
  /// valid. RFC 9110 §10.2.3
  ///
  /// - Parameter now: time since 1970.
  static func retryDelay(inHeader text: String, at now: Duration) -> Duration? {
    if let seconds = UInt32(text) { return min(.seconds(seconds), HookFailure.maxRetryAfter) }
    let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
    let pattern = /\w+, (?<day>\d\d) (?<month>\w+) (?<year>\d{4}) (?<time>[\d:]{8}) GMT/
    guard let date = text.wholeMatch(of: pattern), let monthIndex = months.firstIndex(of: String(date.month)) else {
      return nil
    }
    let month = monthIndex + 1
    let paddedMonth = month < 10 ? "0\(month)" : "\(month)"
    guard let time = Duration(timestamp: "\(date.year)-\(paddedMonth)-\(date.day)T\(date.time).000Z") else {
      return nil
    }
    return min(max(.zero, time - now), HookFailure.maxRetryAfter)
  }
}

extension String {
  /// This text, escaped for the inside of a JSON string.
  fileprivate var jsonEscaped: String {
    guard let quoted = try? JSON.line(self) else { return "" }
    return String(quoted.dropFirst().dropLast())
  }
}
