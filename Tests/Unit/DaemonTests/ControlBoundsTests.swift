import Glibc
import NIOCore
import NIOPosix
import ProblemTypes
import Status
import Synchronization
import TestTraits
import Testing
import TextOutput

@testable import Daemon

/// Clients must not exhaust, block, or crash the control server.
@Suite(.timeLimit(.minutes(3)), .usesRealTime) struct ControlBoundsTests {
  @Test func closesTheOldestIdleConnectionForANewOne() async throws {
    var limits = ControlLimits.patient
    limits.connections = 4
    try await withServer(limits: limits) { server in
      var clients: [RawClient] = []
      for _ in 0..<4 { clients.append(try await server.connect(.tcp)) }
      #expect(try await server.ask("GET", "/healthz", .tcp).status == 200)
      #expect(try await clients[0].everything().isEmpty)
      for client in clients.dropFirst() { try await client.close() }
    }
  }

  @Test func pausesAfterAFailedAccept() async throws {
    try await withServer { server in
      let listener = server.server.tcpListener.withLock { $0 }
      let channel = try await #require(listener).channel.get()
      let start = ContinuousClock.now
      try await channel.eventLoop.submit {
        channel.pipeline.fireErrorCaught(IOError(errnoCode: ENFILE, reason: "accept"))
      }.get()
      #expect(try await server.ask("GET", "/healthz", .tcp).status == 200)
      #expect(ContinuousClock.now - start >= .seconds(1))
    }
  }

  @Test func refusesHeadersThatAreTooLarge() async throws {
    try await withServer { server in
      let answer = try await server.ask("GET", "/", headers: "X: \(String(repeating: "x", count: 20 << 10))\r\n")
      #expect(answer.status == 431)
      let many = try await server.ask("GET", "/", headers: (0..<200).map { "X-\($0): 1\r\n" }.joined())
      #expect(many.status == 431)
    }
  }

  @Test(arguments: ["Content-Length: 20000", "Content-Length: 9223372036854775807", "Transfer-Encoding: chunked"])
  func refusesBodiesThatAreTooLarge(header: String) async throws {
    try await withServer { server in
      let client = try await server.connect()
      client.send("POST /v1/reload HTTP/1.1\r\nHost: vipd\r\n\(header)\r\n\r\n")
      for _ in 0..<20 { client.send("400\r\n\(String(repeating: "x", count: 1024))\r\n") }
      #expect(try await RawAnswer(client.receive(until: "\"error\"")).status == 413)
      try await client.untilClosed()
    }
  }

  @Test func takesASmallBody() async throws {
    try await withServer { server in
      let client = try await server.connect()
      client.send("POST /v1/reload HTTP/1.1\r\nHost: vipd\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}")
      #expect(try await RawAnswer(client.everything()).status == 200)
    }
  }

  private static let eventsRequest = "GET /v1/events HTTP/1.1\r\n"
  private static let chunkedRequest = "POST /v1/reload HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"

  /// NIO's own limits count none of these.
  @Test(
    arguments: [
      ("GET /", " "),
      ("GET /healthz HTTP/1.1\r\nA:", " "),
      (chunkedRequest + "0\r\nA:", " "),
      (chunkedRequest + "1;", "x"),
      (eventsRequest + "Connection: upgrade\r\nUpgrade: x\r\n\r\n", " "),
      (eventsRequest + "\r\nCONNECT host:1 HTTP/1.1\r\n\r\n", " "),
      (eventsRequest + "\r\n", "GET /healthz HTTP/1.1\r\n\r\n"),
      (eventsRequest + "\r\n" + chunkedRequest, "1\r\nx\r\n"),
    ], [ControlTransport.unix, .tcp])
  func closesAConnectionThatSendsTooMuch(input: (beginning: String, filler: String), transport: ControlTransport)
    async throws
  {
    var limits = ControlLimits.patient
    limits.requestTimeout = .hours(1)
    try await withServer(limits: limits) { server in
      let client = try await server.connect(transport)
      client.send(input.beginning + String(repeating: input.filler, count: (1 << 20) / input.filler.utf8.count))
      // After any other response, the client would close the connection itself.
      let text = try await client.everything()
      #expect(text.isEmpty || text.contains("text/event-stream"))
      #expect(try await server.ask("GET", "/healthz", transport).status == 200)
    }
  }

  @Test(
    "A client that reads only after it has sent an oversized request still gets the refusal",
    arguments: [
      ("POST /v1/reload HTTP/1.1\r\nContent-Length: 9000000\r\n\r\n", "x", 413), (chunkedRequest, "1\r\nx\r\n", 413),
      ("GET / HTTP/1.1\r\nA: ", "x", 431),
    ], [ControlTransport.unix, .tcp])
  func lingersAfterARefusal(input: (beginning: String, filler: String, status: Int), transport: ControlTransport)
    async throws
  {
    var limits = ControlLimits.patient
    limits.lingerTime = .hours(1)
    try await withServer(limits: limits) { server in
      let client = try await server.connect(transport)
      let rest = String(repeating: input.filler, count: (4 << 20) / input.filler.utf8.count)
      try await client.sendCompletely(input.beginning + rest)
      #expect(try await RawAnswer(client.receive(until: "\"error\"")).status == input.status)
    }
  }

  @Test("A client that keeps sending after its response is disconnected", arguments: [ControlTransport.unix, .tcp])
  func closesAfterEndlessRequests(transport: ControlTransport) async throws {
    var limits = ControlLimits.patient
    limits.lingerTime = .hours(1)
    try await withServer(limits: limits) { server in
      let client = try await server.connect(transport)
      let request = "GET / HTTP/1.1\r\n\r\n"
      try await client.sendCompletely(request)
      _ = try await client.receive(until: "control interface")
      client.send(String(repeating: request, count: 50_000))
      try await eventually("it is closed") { await server.server.connectionCount() == 0 }
      try? await client.close()
    }
  }

  @Test("The largest valid request is answered, even in chunks of one byte")
  func takesTheLargestRequest() async throws {
    try await withServer { server in
      let limits = ControlLimits()
      let client = try await server.connect()
      let header = "A: " + String(repeating: "x", count: limits.headerSize - 100)
      client.send("POST /v1/reload HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\(header)\r\n\r\n")
      client.send(String(repeating: "1\r\nx\r\n", count: limits.bodySize) + "0\r\n\r\n")
      #expect(try await RawAnswer(client.everything()).status == 200)
    }
  }

  @Test("A busy TCP port does not delay the Unix socket")
  func portHasItsOwnThread() async throws {
    try await withServer { server in
      try await server.whilePortIsBusy {
        let status = try await server.ask("GET", "/v1/status")
        let drain = try await server.ask("POST", "/v1/drain")
        #expect(status.status == 200 && drain.status == 200)
      }
    }
  }

  /// A client that is silent, or sends a byte from time to time, cannot keep its connection open.
  @Test(arguments: [
    ("", ""), ("GET /healthz", "x"), ("GET / HTTP/1.1\r\nX: ", "x"),
    ("POST /v1/reload HTTP/1.1\r\nContent-Length: 9000\r\n\r\n", "x"),
  ])
  func closesASlowRequest(beginning: String, byte: String) async throws {
    var limits = ControlLimits.patient
    limits.requestTimeout = .milliseconds(500)
    try await withServer(limits: limits) { server in
      let client = try await server.connect()
      client.send(beginning)
      let trickle = MultiThreadedEventLoopGroup.singleton.any()
        .scheduleRepeatedTask(initialDelay: .zero, delay: .milliseconds(20)) { _ in client.send(byte) }
      defer { trickle.cancel() }
      let text = try await client.everything()
      #expect(text.isEmpty || text.contains(" 408 "))
    }
  }

  /// A client that never reads its response is disconnected.
  @Test func closesAClientThatTakesNoAnswer() async throws {
    var limits = ControlLimits.patient
    limits.writeTimeout = .milliseconds(300)
    try await withServer(limits: limits) { server in
      // Does not fit into the kernel's buffers.
      server.daemon.set { $0.health.problems = [Problem(.tracker, String(repeating: "x", count: 16 << 20))] }
      let client = try await server.connect(autoRead: false)
      client.send("GET /v1/status HTTP/1.1\r\n\r\n")
      try await eventually("it is closed", within: .seconds(60)) { await server.server.connectionCount() == 0 }
      #expect(try await server.ask("GET", "/").status == 200)
      try? await client.close()
    }
  }

  @Test(arguments: [
    "\r\n\r\n\r\n", "GET\r\n\r\n", "GET / HTTP/2.0\r\n\r\n", "GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
    "GET / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", "GET / HTTP/1.1\r\n: empty\r\n\r\n",
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\u{16}\u{3}\u{1}\u{2}\u{0}", "GET / HTTP/1.1\r\nTransfer-Encoding: x\r\n\r\n",
    "POST /v1/reload HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
    "GET /healthz HTTP/1.1\r\n\r\nGARBAGE\r\n\r\n",
  ])
  func refusesWhatIsNoRequest(text: String) async throws {
    try await withServer { server in
      let client = try await server.connect()
      client.send(text)
      try await client.closeOutput()
      let answer = try await client.everything()
      #expect(answer.isEmpty || answer.contains(" 400 ") || answer.contains(" 405 "))
      #expect(try await server.ask("GET", "/healthz").status == 200)
    }
  }

  /// Random bytes and mutated requests. Seeded, so that a failure can be repeated.
  @Test func livesThroughMalformedRequests() async throws {
    try await withServer { server in
      var random = SplitMix(state: 0x76_69_70_64)
      let good = [
        "GET /v1/status HTTP/1.1\r\nHost: vipd\r\n\r\n", "POST /v1/reload HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}",
        "GET /v1/events HTTP/1.1\r\nLast-Event-ID: 3\r\n\r\n", "HEAD / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
        "POST /v1/drain HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
      ]
      for round in 0..<600 {
        var bytes: [UInt8]
        if round.isMultiple(of: 3) {
          bytes = (0..<Int.random(in: 1...300, using: &random)).map { _ in .random(in: 0...255, using: &random) }
        } else {
          bytes = (0..<Int.random(in: 1...3, using: &random)).flatMap { _ in
            Array(good[Int.random(in: 0..<good.count, using: &random)].utf8)
          }
          for _ in 0..<Int.random(in: 1...6, using: &random) {
            let place = Int.random(in: 0..<bytes.count, using: &random)
            switch Int.random(in: 0...2, using: &random) {
            case 0: bytes[place] = .random(in: 0...255, using: &random)
            case 1: bytes.insert(.random(in: 0...255, using: &random), at: place)
            default: bytes.remove(at: place)
            }
          }
        }
        let client = try await server.connect(round.isMultiple(of: 2) ? .unix : .tcp)
        client.send(bytes)
        // An event stream does not end by itself, even if the client has closed its side.
        if round.isMultiple(of: 5) || String(decoding: bytes, as: UTF8.self).contains("/v1/events") {
          try? await client.close()
        } else {
          try? await client.closeOutput()
          try await client.untilClosed()
        }
      }
      #expect(try await server.ask("GET", "/healthz", .unix).status == 200)
      #expect(try await server.ask("GET", "/healthz", .tcp).status == 200)
    }
  }
}

/// SplitMix64: a small random number generator.
struct SplitMix: RandomNumberGenerator {
  var state: UInt64

  mutating func next() -> UInt64 {
    state &+= 0x9e37_79b9_7f4a_7c15
    var mixed = state
    mixed = (mixed ^ mixed >> 30) &* 0xbf58_476d_1ce4_e5b9
    mixed = (mixed ^ mixed >> 27) &* 0x94d0_49bb_1331_11eb
    return mixed ^ mixed >> 31
  }
}
