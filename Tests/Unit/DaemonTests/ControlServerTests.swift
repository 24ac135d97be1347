import Configuration
import Glibc
import Logging
import NIOCore
import ProblemTypes
import RouterTypes
import TestTraits
import Testing
import TextOutput

@testable import ControlAPI
@testable import Daemon
@testable import Status

/// Every route and method of the control server, over TCP and the Unix socket.
@Suite(.timeLimit(.minutes(2)), .usesRealTime) struct ControlServerTests {
  @Test(arguments: [ControlTransport.unix, .tcp])
  func answersStatus(transport: ControlTransport) async throws {
    try await withServer { server in
      let answer = try await server.ask("GET", "/v1/status?pretty", transport)
      #expect(answer.status == 200)
      #expect(answer.headers["content-type"] == "application/json")
      #expect(answer.headers["cache-control"] == "no-store")
      let expected = transport == .tcp ? PublicDigest.fixed("c3d4").applied(to: .sample) : .sample
      #expect(try JSON.decode(NodeStatus.self, from: answer.body.utf8) == expected)
    }
  }

  @Test(
    "The output of scripts and the addresses of clients are shown on the socket, but not on the TCP port",
    arguments: [ControlTransport.unix, .tcp], ["/v1/status", "/healthz", "/metrics", "/v1/history", "/v1/events"])
  func keepsSecrets(transport: ControlTransport, path: String) async throws {
    let message = "exit status 1: " + ProgramOutput.quoted(#"no \ "login" with ” hunter"#)
    var status = NodeStatus.sample
    // The second one was shortened.
    status.health.problems = [Problem(.tracker, message), Problem(.tracker, String(message.dropLast()))]
    status.trackers[0].output = "hunter"
    status.hooks = [HookStatus("ingress", role: "active", .init(failure: message), since: .zero)]
    status.connections.oldest = [.init(client: "hunter:1", server: "10.0.10.39:80", age: .zero)]
    let daemon = FakeDaemon(status)
    let event = ControlEvent(kind: .transition, message: message)
    daemon.history.add(HistoryEntry(event))
    daemon.events.publish(event)
    try await withServer(daemon) { server in
      let client = try await server.connect(transport)
      client.send("GET \(path) HTTP/1.0\r\nLast-Event-ID: 0\r\n\r\n")
      let answer = try await path == "/v1/events" ? client.receive(until: "}\n") : client.everything()
      #expect(answer.contains("exit status 1: “"), "\(answer)")
      #expect(answer.contains("hunter") == (transport == .unix), "\(answer)")
      if path == "/v1/status" {
        #expect(
          try JSON.decode(NodeStatus.self, from: RawAnswer(answer).body.utf8).health.problems.map(\.kind) == [
            .tracker, .tracker,
          ])
      }
    }
  }

  @Test(
    "A foreign domain that points at this host gets nothing but the health and the metrics",
    arguments: [
      ("/v1/status", "attacker.example:9112", 421), ("/", "swarm1.attacker.example", 421),
      ("/metrics", "swarm1.example", 200),
      ("/v1/status", "10.0.10.31:9112", 200), ("/v1/status", "[fd10::31]:9112", 200),
      ("/v1/status", "swarm1:9112", 200),
    ])
  func checksTheHost(path: String, host: String, status: Int) async throws {
    try await withServer { server in
      let client = try await server.connect(.tcp)
      client.send("GET \(path) HTTP/1.1\r\nHost: \(host)\r\nConnection: close\r\n\r\n")
      #expect(try RawAnswer(await client.everything()).status == status)
    }
  }

  @Test(arguments: [ControlTransport.unix, .tcp])
  func saysWhetherThisNodeIsFit(transport: ControlTransport) async throws {
    try await withServer { server in
      let healthy = try await server.ask("GET", "/healthz", transport)
      #expect(healthy.status == 200)
      #expect(healthy.body == "healthy\n")

      server.daemon.set {
        $0.health = NodeHealth(
          isHealthy: false,
          problems: [Problem(.tracker, "docker is down: no such process"), Problem(.tracker, "eth0 is down")])
      }
      let unhealthy = try await untilFresh {
        try await server.ask("GET", "/healthz", transport)
      } until: {
        $0.status != 200
      }
      #expect(unhealthy.status == 503)
      #expect(unhealthy.headers["content-type"] == "text/plain; charset=utf-8")
      #expect(unhealthy.body == "unhealthy\ndocker is down: no such process\neth0 is down\n")
    }
  }

  @Test(
    "The cluster's health is only its level, under any host name",
    arguments: [(ClusterSummary.Level.ok, 200), (.starting, 200), (.warning, 200), (.critical, 503)])
  func clusterHealth(level: ClusterSummary.Level, status: Int) async throws {
    try await withServer { server in
      server.daemon.set { $0.summary.level = level }
      let client = try await server.connect(.tcp)
      client.send("GET /healthz/cluster HTTP/1.1\r\nHost: www.example.com:9112\r\nConnection: close\r\n\r\n")
      let answer = try RawAnswer(await client.everything())
      #expect(answer.status == status && answer.body == "\(level)\n")
    }
  }

  @Test("A browser gets the live page, which may run only its own script")
  func page() async throws {
    try await withServer { server in
      let answer = try await server.ask("GET", "/", .tcp, headers: "Accept: text/html,*/*;q=0.8\r\n")
      #expect(answer.status == 200 && answer.headers["content-type"] == "text/html; charset=utf-8")
      let policy = try #require(answer.headers["content-security-policy"])
      #expect(policy.hasPrefix("default-src 'none'; script-src 'nonce-"))
      let nonce = try #require(policy.split(separator: "'nonce-").dropFirst().first?.prefix { $0 != "'" })
      #expect(answer.body.contains("<script nonce=\"\(nonce)\">") && !answer.body.contains("NONCE"))
      let another = try await server.ask("GET", "/", .tcp, headers: "Accept: text/html\r\n")
      #expect(another.headers["content-security-policy"] != policy)
    }
  }

  @Test func answersMetricsAndIndex() async throws {
    try await withServer { server in
      let metrics = try await server.ask("GET", "/metrics", .tcp)
      #expect(metrics.status == 200)
      #expect(metrics.headers["content-type"] == "text/plain; version=0.0.4; charset=utf-8")
      #expect(metrics.body == PrometheusMetrics.text(for: .sample).replacing("a1b2", with: "c3d4"))

      let index = try await server.ask("GET", "/", .tcp)
      #expect(index.status == 200)
      for route in ControlRoute.allCases { #expect(index.body.contains(route.rawValue)) }
    }
  }

  @Test(arguments: [ControlTransport.unix, .tcp])
  func answersTheHistory(transport: ControlTransport) async throws {
    try await withServer { server in
      let answer = try await server.ask("GET", "/v1/history", transport)
      #expect(answer.status == 200)
      #expect(
        try JSON.decode(TransitionRecord.self, from: answer.body.utf8).transitions
          == TransitionRecord.sample.transitions)
    }
  }

  @Test(arguments: ["/", "/healthz", "/healthz/cluster", "/metrics", "/v1/status", "/v1/history", "/v1/events"])
  func answersHeadWithoutABody(path: String) async throws {
    try await withServer { server in
      let answer = try await server.ask("HEAD", path)
      #expect(answer.status == 200)
      #expect(answer.body.isEmpty)
    }
  }

  @Test("The response to a reload has the daemon's result")
  func reloads() async throws {
    try await withServer { server in
      server.daemon.answerNextReload(.success("ingress: interval 1s → 100ms"))
      let done = try await server.ask("POST", "/v1/reload")
      #expect(done.status == 200)
      #expect(
        try JSON.decode(ControlConfirmation.self, from: done.body.utf8).message == "ingress: interval 1s → 100ms"
      )

      server.daemon.answerNextReload(.failure(ControlFailure("vipd.yaml:3:5: unknown key \"nods\"")))
      let refused = try await server.ask("POST", "/v1/reload")
      #expect(refused.status == 422)
      #expect(refused.error == "vipd.yaml:3:5: unknown key \"nods\"")
    }
  }

  @Test func takesOneReloadAtATime() async throws {
    try await withServer { server in
      server.daemon.freeze()
      let first = try await server.connect()
      first.send("POST /v1/reload HTTP/1.1\r\nHost: vipd\r\nConnection: close\r\n\r\n")
      try await eventually("the first reload has begun") { server.daemon.reloadCount == 1 }
      let refused = try await server.ask("POST", "/v1/reload")
      #expect(refused.status == 409)
      server.daemon.thaw()
      #expect(try await RawAnswer(first.everything()).status == 200)
      #expect(try await server.ask("POST", "/v1/reload").status == 200)
    }
  }

  @Test(
    "A drain and a resume reach the daemon with their options",
    arguments: [
      ("/v1/drain", DrainRequest()), ("/v1/drain?for=1800", DrainRequest(duration: .seconds(1800))),
      ("/v1/drain?force=true&for=1", DrainRequest(duration: .seconds(1), isForced: true)),
    ])
  func drains(path: String, request: DrainRequest) async throws {
    try await withServer { server in
      let drained = try await server.ask("POST", path)
      #expect(drained.status == 200)
      #expect(server.daemon.drains == [request])
      let resumed = try await server.ask("POST", "/v1/resume")
      #expect(resumed.status == 200)
      #expect(server.daemon.drains == [request, nil])
    }
  }

  @Test(arguments: ["for=0", "for=-1", "for=soon", "for=99999999999", "for", "force=maybe", "until=noon"])
  func refusesADrainThatMakesNoSense(query: String) async throws {
    try await withServer { server in
      let answer = try await server.ask("POST", "/v1/drain?" + query)
      #expect(answer.status == 400)
      #expect(answer.error?.contains(query.prefix { $0 != "=" }) == true)
      #expect(server.daemon.drains == [])
    }
  }

  @Test(arguments: ["/v1/reload", "/v1/drain", "/v1/resume", "/v1/recheck", "/v1/status"])
  func takesNoCommandsOverTCP(path: String) async throws {
    try await withServer { server in
      let answer = try await server.ask("POST", path, .tcp)
      #expect(answer.status == 403)
      #expect(answer.error?.contains("Unix socket") == true)
    }
  }

  @Test(arguments: [
    ("POST", "/v1/status", "GET, HEAD"), ("DELETE", "/", "GET, HEAD"), ("OPTIONS", "/metrics", "GET, HEAD"),
    ("PUT", "/healthz", "GET, HEAD"), ("PATCH", "/v1/events", "GET, HEAD"), ("GET", "/v1/reload", "POST"),
    ("HEAD", "/v1/drain", "POST"), ("TRACE", "/v1/resume", "POST"),
  ])
  func refusesOtherMethods(method: String, path: String, allowed: String) async throws {
    try await withServer { server in
      let answer = try await server.ask(method, path)
      #expect(answer.status == 405)
      #expect(answer.headers["allow"] == allowed)
    }
  }

  @Test(arguments: ["/v2/status", "/v1/status/", "//", "/%2e%2e/etc/passwd", "*", "/v1/%C3%A9"])
  func refusesOtherPaths(path: String) async throws {
    try await withServer { server in
      let answer = try await server.ask("GET", path)
      #expect(answer.status == 404)
      #expect(answer.error?.contains("/v1/status") == true)
    }
  }

  @Test("Each connection has one request; further ones in the same packet are not answered")
  func oneRequest() async throws {
    try await withServer { server in
      let client = try await server.connect()
      client.send(String(repeating: "GET /healthz HTTP/1.1\r\nHost: vipd\r\n\r\n", count: 1000))
      let answer = try await RawAnswer(client.everything())
      #expect(answer.status == 200 && answer.body == "healthy\n" && answer.headers["connection"] == "close")
    }
  }

  @Test func answersAClientThatHasHalfClosed() async throws {
    try await withServer { server in
      for request in ["GET /v1/status HTTP/1.0\r\n\r\n", "GET /healthz HTTP/1.1\r\nHost: vipd\r\n\r\n"] {
        let client = try await server.connect()
        client.send(request)
        try await client.closeOutput()
        #expect(try await RawAnswer(client.everything()).status == 200)
      }
    }
  }

  @Test func closesAfterARequestToUpgrade() async throws {
    try await withServer { server in
      let client = try await server.connect()
      client.send("GET /healthz HTTP/1.1\r\nHost: vipd\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\nPRI * HTTP/2.0")
      #expect(try await RawAnswer(client.everything()).status == 200)
    }
  }

  /// If many clients request the status, the server asks the daemon's thread only a few times.
  @Test("Simultaneous requests share a status")
  func asksTheDaemonOnceForMany() async throws {
    try await withServer { server in
      server.daemon.freeze()
      var clients: [RawClient] = []
      for _ in 0..<40 {
        let client = try await server.connect()
        client.send("GET /v1/status HTTP/1.1\r\nHost: vipd\r\nConnection: close\r\n\r\n")
        clients.append(client)
      }
      // This request needs no status, and its connection comes after all others, so the server has received their
      // requests.
      #expect(try await server.ask("GET", "/").status == 200)
      server.daemon.thaw()
      for client in clients { #expect(try await RawAnswer(client.everything()).status == 200) }
      #expect(server.daemon.statusCount <= 3)
    }
  }

  @Test(
    "After a command, no client gets a status that another client has requested before it",
    arguments: [ControlTransport.unix, .tcp])
  func discardsPendingStatusAfterCommand(transport: ControlTransport) async throws {
    var limits = ControlLimits.patient
    limits.statusFreshness = .minutes(10)
    try await withServer(limits: limits) { server in
      server.daemon.freeze()
      async let earlier = server.ask("GET", "/healthz", transport)
      try await eventually("the status is being prepared") { server.daemon.statusCount == 1 }
      server.daemon.set { $0.health = NodeHealth(isHealthy: false, problems: []) }
      #expect(try await server.ask("POST", "/v1/drain").status == 200)
      server.daemon.thaw()
      let earlierAnswer = try await earlier
      #expect(earlierAnswer.status == 200)

      for _ in 1...2 { #expect(try await server.ask("GET", "/healthz", transport).status == 503) }
      #expect(server.daemon.statusCount == 2, "without a command, the status stays cached")
    }
  }

  @Test func saysThatTheDaemonHangs() async throws {
    var limits = ControlLimits.patient
    limits.statusTimeout = .milliseconds(100)
    try await withServer(limits: limits) { server in
      server.daemon.freeze()
      for path in ["/v1/status", "/healthz", "/metrics"] {
        let answer = try await server.ask("GET", path)
        #expect(answer.status == 503)
        #expect(answer.error == "the VRRP thread did not respond within 100 ms (systemctl status vipd)")
      }
      server.daemon.thaw()
      let answer = try await untilFresh {
        try await server.ask("GET", "/healthz")
      } until: {
        $0.status == 200
      }
      #expect(answer.status == 200)
    }
  }

  /// The server caches the status for some milliseconds, so a change is not visible immediately.
  private func untilFresh(_ ask: () async throws -> RawAnswer, until isFresh: (RawAnswer) -> Bool) async throws
    -> RawAnswer
  {
    let limit = ContinuousClock.now + .seconds(20)
    var answer = try await ask()
    while !isFresh(answer), ContinuousClock.now < limit { answer = try await ask() }
    return answer
  }
}

@Suite(.timeLimit(.minutes(2)), .usesRealTime, .serialized) struct ControlListenerTests {
  @Test(
    "An invalid address in `listen` is rejected",
    arguments: [
      "localhost:9112", "127.0.0.1", "127.0.0.1:", "127.0.0.1:99999", ":9112", "", "[::1]", "::1:-1", "127.0.0.1:http",
    ])
  func refusesAnAddressThatIsNone(listen: String) {
    let text = Harness.clusterFile(more: "control: {listen: \"\(listen)\"}")
    let outcome = ClusterFile.parse(text: text, fileName: "vipd.yaml")
    #expect(outcome.configuration == nil)
    #expect(outcome.diagnostics.contains { $0.description.contains("'listen'") })
  }

  @Test("If the server cannot listen, the error says why")
  func namesTheRemedy() async throws {
    try await withServer { server in
      let taken = ClusterConfiguration.Endpoint("127.0.0.1", port: server.server.tcpPort)
      let directory = TemporaryDirectory()
      let socket = try ControlSocket.bind(path: directory.path + "/vipd.sock")
      defer { withExtendedLifetime(directory) { _ = close(socket.descriptor) } }
      let foreign = ClusterConfiguration.Endpoint("192.0.2.1", port: 80)
      for (listen, remedy) in [
        (taken, "another program listens there"), (foreign, "does not hold that address"),
      ] {
        let failure = #expect(throws: ControlFailure.self) {
          try ControlServer(
            socket: socket, listen: listen, source: FakeDaemon(), logger: Logger(label: "control"))
        }
        #expect(failure?.description.contains(remedy) == true)
        #expect(failure?.description.hasPrefix("\(listen): cannot listen: ") == true)
      }
    }
  }

  @Test func changesTheTCPListener() async throws { try await expectChangeOfListener(to: "127.77.7.8") }

  @Test(.needsIPv6Loopback) func changesTheTCPListenerToIPv6() async throws {
    try await expectChangeOfListener(to: "::1")
  }

  private func expectChangeOfListener(to address: String) async throws {
    try await withServer { server in
      // Other tests do not use this address, so that no other server gets the port after it is closed.
      try await server.server.changeTCPListener(to: ClusterConfiguration.Endpoint("127.77.7.7"))
      let old = server.server.tcpPort
      #expect(try await RawAnswer(Self.ask("127.77.7.7", old)).status == 200)
      try await server.server.changeTCPListener(to: ClusterConfiguration.Endpoint(address))
      #expect(server.server.tcpAddress?.ipAddress == address)
      await #expect(throws: (any Error).self) {
        try await RawClient(SocketAddress(ipAddress: "127.77.7.7", port: old))
      }
      try await server.server.changeTCPListener(to: nil)
      #expect(server.server.tcpAddress == nil)
      #expect(try await server.ask("GET", "/healthz").status == 200)
    }
  }

  private static func ask(_ host: String, _ port: Int) async throws -> String {
    let client = try await RawClient(SocketAddress(ipAddress: host, port: port))
    client.send("GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n")
    return try await client.everything()
  }

  @Test(arguments: [ControlTransport.unix, .tcp])
  func stopClosesConnectionsAndStreams(transport: ControlTransport) async throws {
    let daemon = FakeDaemon()
    var clients: [RawClient] = []
    try await withServer(daemon) { server in
      let idle = try await server.connect(transport)
      let stream = try await server.connect(transport)
      stream.send("GET /v1/events HTTP/1.1\r\nHost: vipd\r\n\r\n")
      _ = try await stream.receive(until: "vipd's events")
      clients = [idle, stream]
    }
    for client in clients { try await client.untilClosed() }
    // No client is left that this event could be sent to.
    daemon.events.publish(ControlEvent(kind: .daemon, message: "after the end"))
  }

  @Test("A stop closes the Unix socket's streams without waiting for a busy TCP port")
  func stopDoesNotWaitForThePort() async throws {
    try await withServer { server in
      let stream = try await server.connect()
      stream.send("GET /v1/events HTTP/1.1\r\nHost: vipd\r\n\r\n")
      _ = try await stream.receive(until: "vipd's events")
      var stop: Task<Void, Never>?
      try await server.whilePortIsBusy {
        stop = Task { await server.stop() }
        try await stream.untilClosed()
      }
      await stop?.value
    }
  }
}
