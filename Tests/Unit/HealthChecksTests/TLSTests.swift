import CLibssl
import Glibc
import TestTraits
import Testing

@testable import Configuration
@testable import HTTPClient
@testable import HealthChecks

/// HTTPS with a stub server that uses the same TLS handler, and with OpenSSL's own server: which certificates are
/// accepted, and the message for each that is not.
@Suite("TLS", .needs(.openssl), .usesRealTime)
struct TLSTests {
  private let directory: TemporaryDirectory
  private let known: Certificate

  /// The names are in a domain that is reserved for tests (RFC 2606 §2).
  init() throws {
    directory = try TemporaryDirectory()
    known = try Certificate("www.example", "DNS:www.example,DNS:*.wild.example,IP:127.0.0.1", in: directory)
  }

  private struct Certificate {
    let path: String
    let key: String

    init(
      _ name: String, _ names: String, key kind: String = "ec -pkeyopt ec_paramgen_curve:prime256v1",
      in directory: TemporaryDirectory
    ) throws {
      path = "\(directory.path)/\(name).pem"
      key = "\(directory.path)/\(name).key"
      let command =
        "openssl req -x509 -newkey \(kind) -nodes -days 2 -subj /CN=\(name) -addext subjectAltName=\(names) "
        + "-keyout \(key) -out \(path) 2>\(directory.path)/log"
      try TestProcess("/bin/sh", ["-c", command]).wait()
    }
  }

  /// Sends a request that trusts only one certificate. Default: `known`.
  private func ask(
    _ endpoint: ServiceEndpoint, for name: String?, trusting trusted: Certificate? = nil, bodyLimit: Int = 64 << 10
  ) async throws -> HTTPResponse {
    let settings = try TLSSettings(verifies: true)
    try #require(SSL_CTX_load_verify_locations(settings.context, (trusted ?? known).path, nil) == 1)
    var verifier = TLSVerifier(verifies: true, name: name)
    verifier.settings = settings
    var question = HTTPRequest(endpoint: endpoint, target: "/", bodyLimit: bodyLimit)
    question.tls = verifier
    question.host = name ?? "localhost"
    return try await question.ask(within: .seconds(60))
  }

  private func check(
    _ server: StandInServer, verifies: Bool = true, body: String? = nil
  ) -> ClusterConfiguration.HTTPCheck {
    var check = ClusterConfiguration.HTTPCheck(server.service, isSecure: true)
    check.verifies = verifies
    check.body = body
    return check
  }

  private func reason(_ asking: () async throws -> HTTPResponse) async throws -> String {
    do {
      let answer = try await asking()
      Issue.record("answered with \(answer.status)")
      return ""
    } catch let failure as ConnectionFailure {
      return failure.reason
    }
  }

  @Test("An untrusted certificate is rejected, unless verification is off")
  func verification() async throws {
    // The request is already waiting when the handshake fails.
    let server = try await StandInServer(tls: (known.path, known.key), pause: .milliseconds(200)) { _ in
      .answer(200, "well")
    }
    let verified = try await firstReport(.http(check(server)))
    #expect(verified.isUp == false)
    #expect(verified.detail.hasSuffix("TLS: the certificate is not accepted: self-signed certificate"), "\(verified)")
    #expect(verified.advice?.contains("`verify: false`") == true)
    #expect(try await firstReport(.http(check(server, verifies: false, body: "well"))).isUp == true)
    try await server.close()
  }

  @Test("An expired certificate never gets the advice to turn verification off, even if it is also untrusted")
  func expired() async throws {
    let path = "\(directory.path)/expired.pem"
    let command = "openssl x509 -in \(known.path) -signkey \(known.key) -days 0 -out \(path) 2>\(directory.path)/log"
    try TestProcess("/bin/sh", ["-c", command]).wait()
    let server = try await StandInServer(tls: (path, known.key)) { _ in .answer(200, "") }
    let report = try await firstReport(.http(check(server)))
    #expect(report.isUp == false && report.detail.hasSuffix("certificate has expired"), "\(report)")
    #expect(report.advice == nil)
    try await server.close()
  }

  @Test(
    "The certificate must be for the server's address, or for the host name of the check",
    arguments: [
      (nil, nil), ("www.example", nil), ("www.example:8443", nil), ("127.0.0.1", nil),
      ("www.example.", nil), ("a.wild.example", nil), ("[127.0.0.1]:443", nil),
      ("other.example", "TLS: the certificate is not for other.example"),
      ("a.b.wild.example", "TLS: the certificate is not for a.b.wild.example"),
      ("[2001:db8::7]:8443", "TLS: the certificate is not for 2001:db8::7"),
      ("192.0.2.7", "TLS: the certificate is not for 192.0.2.7"),
    ] as [(String?, String?)])
  func names(name: String?, refusal: String?) async throws {
    let server = try await StandInServer(tls: (known.path, known.key)) { _ in .answer(200, "") }
    if let refusal {
      #expect(try await reason { try await ask(server.endpoint, for: name) } == refusal)
      #expect(server.requests.isEmpty)
    } else {
      #expect(try await ask(server.endpoint, for: name).status == 200)
      #expect(server.requests.map(\.host) == [name ?? "localhost"])
    }
    try await server.close()
  }

  @Test(
    "Without a host name, the certificate must be for the server's address; over a Unix socket it cannot be verified")
  func unsaid() async throws {
    let named = try Certificate("named.example", "DNS:named.example", in: directory)
    let server = try await StandInServer(tls: (named.path, named.key)) { _ in .answer(200, "") }
    let refusal = try await reason { try await ask(server.endpoint, for: nil, trusting: named) }
    #expect(refusal == "TLS: the certificate is not for 127.0.0.1")
    try await server.close()
    let path = "\(directory.path)/server.sock"
    let hidden = try await StandInServer(socket: path, tls: (named.path, named.key)) { _ in .answer(200, "") }
    #expect(
      try await reason { try await ask(.unix(path: path), for: nil, trusting: named) }
        == "TLS: the certificate cannot be verified without a host name")
    #expect(try await ask(.unix(path: path), for: "named.example", trusting: named).status == 200)
    try await hidden.close()
  }

  @Test("The request contains the host name, by which OpenSSL's own server chooses the certificate")
  func serverName() async throws {
    let standard = try Certificate("standard.example", "DNS:standard.example", in: directory)
    let command =
      "exec openssl s_server -accept 127.0.0.1:0 -www -cert \(standard.path) -key \(standard.key) "
      + "-servername www.example -cert2 \(known.path) -key2 \(known.key) >\(directory.path)/said 2>&1 </dev/null"
    let server = try TestProcess("/bin/sh", ["-c", command])
    defer { server.end() }
    var port: UInt16?
    await eventually("the server listens") {
      let announced = directory.text("said").firstMatch(of: /ACCEPT 127\.0\.0\.1:([0-9]+)\n/)
      port = announced.flatMap { UInt16($0.1) }
      return port != nil
    }
    let endpoint = ServiceEndpoint.tcp(host: "127.0.0.1", port: try #require(port))
    #expect(try await ask(endpoint, for: "www.example").status == 200)
    let refusal = try await reason { try await ask(endpoint, for: "standard.example") }
    #expect(refusal == "TLS: the certificate is not accepted: self-signed certificate")
  }

  @Test("A long response is read completely, or up to the limit")
  func length() async throws {
    let text = String(repeating: "0123456789abcdef", count: 20_000)
    let server = try await StandInServer(tls: (known.path, known.key)) { _ in .answer(200, text) }
    #expect(try await ask(server.endpoint, for: nil, bodyLimit: 1 << 20).body == Array(text.utf8))
    #expect(try await ask(server.endpoint, for: nil, bodyLimit: 70_001).body == Array(text.utf8.prefix(70_001)))
    server.answer { _ in .rupture }
    let refusal = try await reason { try await ask(server.endpoint, for: nil) }
    #expect(refusal == "the connection was closed before the response was complete")
    try await server.close()
  }

  /// A server that closes its connections with or without a close_notify alert.
  private func closingServer(sendsAlert: Bool, _ reply: StandInServer.Reply) async throws -> StandInServer {
    let settings = try TLSSettings(TLS_server_method())
    try settings.use(certificates: known.path, key: known.key)
    SSL_CTX_set_quiet_shutdown(settings.context, sendsAlert ? 0 : 1)
    return try await StandInServer(tls: settings) { _ in reply }
  }

  @Test("A response without a length ends with the connection, also without close_notify", arguments: [true, false])
  func withoutLength(sendsAlert: Bool) async throws {
    let server = try await closingServer(sendsAlert: sendsAlert, .untilTheEnd("well"))
    #expect(try await ask(server.endpoint, for: nil).body == Array("well".utf8))
    #expect(try await firstReport(.http(check(server, verifies: false))).isUp == true)
    #expect(try await firstReport(.http(check(server, verifies: false, body: "well done"))).isUp == false)
    try await server.close()
  }

  @Test(
    "A response that is cut off fails, with or without close_notify",
    arguments: [true, false],
    [
      "", "HTTP/1.1 200 OK\r\nServer: x\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n",
    ])
  func cutOff(sendsAlert: Bool, response: String) async throws {
    let server = try await closingServer(sendsAlert: sendsAlert, .rawAndClose(response))
    let refusal = try await reason { try await ask(server.endpoint, for: nil) }
    #expect(refusal == "the connection was closed before the response was complete")
    try await server.close()
  }

  @Test("A weak key is rejected according to the system's settings, and accepted if verification is off")
  func weakKey() async throws {
    let weak = try Certificate("weak.example", "IP:127.0.0.1", key: "rsa:1024", in: directory)
    // A server with the system's settings could not use this key.
    let settings = try TLSSettings(TLS_server_method())
    SSL_CTX_set_security_level(settings.context, 0)
    try settings.use(certificates: weak.path, key: weak.key)
    let server = try await StandInServer(tls: settings) { _ in .answer(200, "") }
    let refusal = try await reason { try await ask(server.endpoint, for: nil, trusting: weak) }
    #expect(refusal == "TLS: the certificate is not accepted: EE certificate key too weak")
    #expect(try await firstReport(.http(check(server, verifies: false))).isUp == true)
    try await server.close()
  }

  @Test("HTTP to a TLS server fails")
  func mixedUp() async throws {
    let secure = try await StandInServer(tls: (known.path, known.key)) { _ in .answer(200, "") }
    let plainly = try await firstReport(.http(.init(secure.service)))
    #expect(plainly.isUp == false, "\(plainly.detail)")
    try await secure.close()
  }

  @Test("TLS to an HTTP server fails with OpenSSL's reason")
  func plainServer() async throws {
    let plain = try await StandInServer { _ in .answer(200, "") }
    #expect(try await reason { try await ask(plain.endpoint, for: nil) } == "TLS: wrong version number")
    try await plain.close()
  }

  @Test("A server that closes during the handshake is reported as such")
  func closedDuringHandshake() async throws {
    let closing = try await StandInServer(hangsUp: true) { _ in .silence }
    let refusal = try await reason { try await ask(closing.endpoint, for: nil) }
    #expect(refusal == "TLS: the connection was closed during the handshake")
    try await closing.close()
  }
}
