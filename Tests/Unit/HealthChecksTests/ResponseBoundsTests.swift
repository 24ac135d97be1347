import Synchronization
import TestTraits
import Testing

@testable import HTTPClient
@testable import HealthChecks

/// Servers must not exhaust the HTTP client of the checks, the requests, and vipctl.
@Suite(.timeLimit(.minutes(3)), .usesRealTime) struct ResponseBoundsTests {
  private static let status = "HTTP/1.1 200 OK\r\n"
  private static let chunkedHead = status + "Transfer-Encoding: chunked\r\n\r\n"

  /// NIO's own limits count no blanks.
  @Test(
    "A header that never ends fails the check, and its connection is closed",
    arguments: [(status + "A:", " "), (status + "A:", "\t"), (chunkedHead + "0\r\nA:", " "), (status + "A:", "x")])
  func endlessHeader(beginning: String, filler: String) async throws {
    let isClosed = Atomic(false)
    let server = try await StandInServer { _ in
      .raw(
        beginning + String(repeating: filler, count: 1 << 20), whenClosed: { isClosed.store(true, ordering: .relaxed) })
    }
    let report = try await firstReport(.http(.init(server.service)), timeout: .seconds(30))
    #expect(report.isUp == false && report.detail == "\(server.service): the response's header is too large")
    await eventually("the connection is closed") { isClosed.load(ordering: .relaxed) }
    try await server.close()
  }

  @Test(
    "A response that the decoder rejects fails the check with its cause",
    arguments: [
      ("HTTP/1.1 200 OK\nContent-Length: 2\n\nOK", "does not end with CRLF"),
      ("HTTP/1.1 200\n\n", "does not end with CRLF"), (status + "A: b\n\n", "does not end with CRLF"),
      (status + "\n", "does not end with CRLF"), (status + "A: b;\r\n c\r\n\r\n", "is folded"),
      (status + "A b: c\r\n\r\n", "is malformed"),
      (status + "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n", "an invalid Transfer-Encoding"),
      ("SSH-2.0-OpenSSH\r\n", "is not HTTP"), ("220 mail\n", "is not HTTP"),
    ])
  func invalidResponse(response: String, cause: String) async throws {
    let server = try await StandInServer { _ in .raw(response) }
    let report = try await firstReport(.http(.init(server.service)), timeout: .seconds(30))
    #expect(report.isUp == false && report.detail.contains(cause), "\(report.detail)")
    try await server.close()
  }

  @Test("Large headers within NIO's limits, and a long body, are accepted")
  func largeResponse() async throws {
    let fields = String(repeating: "A: " + String(repeating: "x", count: 80_000) + "\r\n", count: 20)
    let body = String(repeating: "x", count: 2 << 20)
    let server = try await StandInServer { _ in
      .raw(Self.status + fields + "Content-Length: \(body.utf8.count)\r\n\r\n" + body)
    }
    let request = HTTPRequest(endpoint: server.endpoint, target: "/", bodyLimit: .max)
    #expect(try await request.ask(within: .seconds(60)).body.count == body.utf8.count)
    try await server.close()
  }

  @Test("A stream makes its server wait for a slow reader, which is no timeout, and loses nothing")
  func slowReader() async throws {
    let directory = try TemporaryDirectory()
    // Unlike TCP, a Unix socket has small buffers in the kernel.
    let path = directory.path + "/socket"
    let parts = (0..<1000).map { String(repeating: "\(1000 + $0)", count: 1024) }
    let isSent = Atomic(false)
    let server = try await StandInServer(socket: path) { _ in
      let chunks = parts.map { "1000\r\n\($0)\r\n" }
      return .raw(
        Self.chunkedHead + chunks.joined() + "0\r\n\r\n", whenSent: { isSent.store(true, ordering: .relaxed) })
    }
    var request = HTTPRequest(endpoint: .unix(path: path), target: "/")
    request.idleTimeout = .seconds(3)
    let stream = try await request.stream(within: .seconds(60))
    try await Task.sleep(for: .seconds(4))
    let wasSentUnread = isSent.load(ordering: .relaxed)
    #expect(!wasSentUnread)

    var received: [UInt8] = []
    for try await bytes in stream.body { received += bytes }
    let isComplete = String(decoding: received, as: UTF8.self) == parts.joined()
    #expect(isComplete)
    try await server.close()
  }

  @Test("A stream ends if its server is silent")
  func silentStream() async throws {
    let server = try await StandInServer { _ in .raw(Self.chunkedHead) }
    var request = HTTPRequest(endpoint: server.endpoint, target: "/")
    request.idleTimeout = .milliseconds(100)
    await #expect(throws: ConnectionFailure.timeout) {
      for try await _ in try await request.stream(within: .seconds(3600)).body {}
    }
    try await server.close()
  }

  @Test("A stream's connection is closed when the stream is released")
  func releasedStream() async throws {
    let isClosed = Atomic(false)
    let server = try await StandInServer { _ in
      .raw(Self.chunkedHead, whenClosed: { isClosed.store(true, ordering: .relaxed) })
    }
    #expect(try await HTTPRequest(endpoint: server.endpoint, target: "/").stream(within: .seconds(60)).status == 200)
    await eventually("the connection is closed") { isClosed.load(ordering: .relaxed) }
    try await server.close()
  }
}
