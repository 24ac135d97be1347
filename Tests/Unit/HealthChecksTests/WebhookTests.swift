import Configuration
import HTTPClient
import Testing
import TextOutput

@testable import HealthChecks
@testable import Hooks

/// What an HTTP request that follows the addresses sends, and what it makes of the answer.
struct WebhookTests {
  private func parse(_ keys: String) -> ClusterFile.Outcome {
    let text = """
      cluster: c
      nodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}]
      virtual_routers: [{name: r, vrid: 1, addresses: [10.0.0.9/24], notify: {http: {\(keys)}}}]
      """
    return ClusterFile.parse(text: text, fileName: "f")
  }

  @Test("Placeholders are escaped for the URL, the headers, and JSON, and only a new holder sends the request")
  func message() throws {
    let cluster = try parse(
      #"url: "https://x/${secret}?r=${reason}", headers: {T: "${reason}"}, body: '{"r": "${reason}", "id": ${id}}', "#
        + "secret: {credential: t}, values: {id: {a: 1, b: 2}}"
    ).get()
    let program = cluster.virtualRouters[0].notify[0]
    let message = Webhook(try #require(program.request), on: NodeName("b"), values: ["reason": "a \"b\"\n${secret}"])
      .message(secret: "s/t")
    #expect(message.target == "/s/t?r=a%20%22b%22%0A%24%7Bsecret%7D" && message.tls != nil)
    #expect(message.headers["T"]?.contains("\n") == false && message.headers["Content-Type"] == "application/json")
    #expect(String(decoding: message.content, as: UTF8.self) == #"{"r": "a \"b\"\n${secret}", "id": 2}"#)
    #expect(program.roles == [.active])
    #expect(try ClusterFile.parse(text: cluster.fileText, fileName: "f").get() == cluster)
  }

  @Test(
    "A body is sent as JSON only if its template is JSON",
    arguments: [
      ("[${cluster}] ${reason}", #"[c] "x""#, false), ("{${cluster}} ${reason}", #"{c} "x""#, false),
      ("[${reason}] [${cluster}]", #"["x"] [c]"#, false), ("${reason}", #""x""#, false),
      (#"{"a": 1, ${cluster}}"#, #"{"a": 1, c}"#, true),
      (#"["${reason}"]"#, #"["\"x\""]"#, true), (#" {"a": "${reason}"}"#, #" {"a": "\"x\""}"#, true),
    ])
  func bodyType(template: String, sent: String, isJSON: Bool) throws {
    let program = try parse("url: 'https://x/', body: '\(template)'").get().virtualRouters[0].notify[0]
    let message = Webhook(try #require(program.request), on: nil, values: ["cluster": "c", "reason": #""x""#])
      .message(secret: "")
    #expect(String(decoding: message.content, as: UTF8.self) == sent)
    #expect(message.headers["Content-Type"] == (isJSON ? "application/json" : "text/plain; charset=utf-8"))
  }

  @Test(
    "Invalid settings of a webhook are reported",
    arguments: [
      ("url: 'https://x/${nod}'", "unknown placeholder"), ("url: 'https://x/${secret}'", "unknown placeholder"),
      ("url: 'https://${node}/'", "without a placeholder in its host"),
      ("url: 'https://x/', values: {id: {a: 1}}", "no value for node 'b'"),
      ("url: 'https://x/', headers: {'a b': c}", "not a valid name"),
      ("url: 'http://x/', secret: {file: /t}", "clear text"),
    ])
  func mistakes(_ keys: String, message: String) {
    #expect(parse(keys).diagnostics.map(\.message).joined().contains(message))
  }

  @Test(
    "The header Retry-After gives the delay before the next attempt",
    arguments: [
      ("7", 7), ("999999", 3600), ("Thu, 01 Jan 1970 00:02:00 GMT", 20), ("Thu, 01 Jan 1970 00:00:00 GMT", 0),
      ("soon", nil),
    ])
  func retryAfter(_ header: String, seconds: Int?) {
    #expect(Webhook.retryDelay(inHeader: header, at: .seconds(100)) == seconds.map { .seconds($0) })
  }

  @Test(
    "What the server repeats of the request is hidden",
    arguments: [
      ("T0001/abcdef", "no T0001\\/abcdef\nhere", #"no ***\/*** here"#), ("p@ss/w0!", "no p%40ss/w0%21", "no ***"),
      ("", "Cannot POST /chat/tokenInFile", "Cannot POST /chat/***"), ("", "bad key keyInFile", "bad key ***"),
    ])
  func quotations(secret: String, response: String, shown: String) {
    var request = HTTPRequest(endpoint: .tcp(host: "a", port: 80), target: "/chat/tokenInFile")
    request.headers = ["Authorization": "Bearer keyInFile"]
    #expect(Webhook.quotation(of: Array(response.utf8), hiding: secret, and: request) == ": “\(shown)”")
  }

  @Test("A failure names the host for an admin, but not for the HTTP port")
  func secretHost() async throws {
    // The token is missing, so nothing is sent.
    let cluster = try parse("url: 'https://s3cret.invalid/${secret}', secret: {file: /nonexistent}").get()
    let program = cluster.virtualRouters[0].notify[0]
    let failure = await Webhook(try #require(program.request), on: nil, values: [:]).send(within: .seconds(10))
    for text in [try #require(failure).cause, program.destination] {
      #expect(text.contains("s3cret.invalid") && !ProgramOutput.hidden(in: text).contains("s3cret"))
    }
  }
}
