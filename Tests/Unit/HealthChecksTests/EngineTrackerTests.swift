import Glibc
import HTTPClient
import NetworkTypes
import Synchronization
import TestTraits
import Testing
import Watches

@testable import Configuration
@testable import Docker
@testable import HealthChecks

/// The tracker kinds `docker` and `swarm`, with a stub that responds as a real Docker was observed to.
@Suite("Docker and Swarm trackers", .usesRealTime)
struct EngineTrackerTests {
  private static let socket = "docker.sock"

  private func engine(
    _ directory: TemporaryDirectory, _ reply: @escaping @Sendable (String) -> StandInServer.Reply
  ) async throws -> StandInServer {
    try await StandInServer(socket: "\(directory.path)/\(Self.socket)") { reply($0.target) }
  }

  private func docker(_ directory: TemporaryDirectory, service: String? = nil) -> ClusterConfiguration.TrackerKind {
    .docker(.init(socket: "\(directory.path)/\(Self.socket)", workload: service.map { .service($0) }))
  }

  private func swarm(_ directory: TemporaryDirectory, gracePeriod: Duration = .seconds(30))
    -> ClusterConfiguration.TrackerKind
  {
    .swarm(.init(socket: "\(directory.path)/\(Self.socket)", gracePeriod: gracePeriod))
  }

  @Test("docker: the message shows whether Docker responds, its socket is missing, or no process listens on it")
  func ping() async throws {
    let directory = try TemporaryDirectory()
    let path = "\(directory.path)/\(Self.socket)"
    #expect(try await firstReport(docker(directory)).detail == "dockerd is not running: \(path) does not exist")
    let server = try await engine(directory) { $0 == "/_ping" ? .answer(200, "OK") : .answer(404, "") }
    #expect(try await firstReport(docker(directory)).detail == "Docker responds")
    try await server.close()
    // A socket file without a listener, as SIGKILL leaves it behind.
    let left = Glibc.socket(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0)
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    unlink(path)
    let bound = withUnsafePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(left, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    try #require(bound == 0)
    Glibc.close(left)
    #expect(try await firstReport(docker(directory)).detail == "dockerd is not running: no process listens on \(path)")
  }

  @Test("docker: the check runs immediately when a container has ended, although Docker still lists it")
  func containerEnds() async throws {
    let directory = try TemporaryDirectory()
    let hasEnded = Atomic(false)
    let server = try await engine(directory) { target in
      guard target.hasPrefix("/events") else { return .answer(200, #"[{"Id":"1","State":"running","Status":"Up"}]"#) }
      if !target.contains("until") { hasEnded.store(true, ordering: .relaxed) }
      return .answer(200, hasEnded.load(ordering: .relaxed) ? #"{"Action":"die","Actor":{"ID":"1"}}"# : "")
    }
    let check = tracker(docker(directory, service: "proxy"), interval: .seconds(3600), timeout: .seconds(30))
    await withTracker(check) { log in await log.wait(for: "down") { $0.isUp == false && $0.checks == 2 } }
    try await server.close()
  }

  @Test("docker: a burst of events is read to its end, and neither fails the check nor closes the stream")
  func burstOfEvents() async throws {
    let directory = try TemporaryDirectory()
    let burst = String(repeating: #"{"Action":"start","Actor":{"ID":"2"}}"# + "\n", count: 50_000)
    let isSent = Atomic(false)
    let isClosed = Atomic(false)
    let server = try await engine(directory) { target in
      guard target.hasPrefix("/events") else { return .answer(200, #"[{"Id":"1","State":"running","Status":"Up"}]"#) }
      if target.contains("until") { return .answer(200, "") }
      return .raw(
        "HTTP/1.0 200 OK\r\n\r\n" + burst, whenSent: { isSent.store(true, ordering: .relaxed) },
        whenClosed: { isClosed.store(true, ordering: .relaxed) })
    }
    let check = tracker(docker(directory, service: "proxy"), interval: .seconds(3600), timeout: .seconds(30))
    await withTracker(check) { log in
      await eventually("the burst is read") { isSent.load(ordering: .relaxed) }
      await eventually("another check") { server.requests.count { $0.target.hasPrefix("/containers") } > 1 }
      let hasStreamEnded = isClosed.load(ordering: .relaxed)
      #expect(!log.wasEverDown && !hasStreamEnded)
    }
    try await server.close()
  }

  @Test("docker: if Docker hangs, the tracker fails at the timeout, sends only one request, and recovers later")
  func hangs() async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { _ in .silence }
    try await withTracker(tracker(docker(directory), interval: .milliseconds(20), timeout: .milliseconds(50))) { log in
      await log.wait(for: "five timeouts") { $0.timeouts >= 5 }
      #expect(server.requests.count == 1)
      #expect(log.last?.detail.hasPrefix("dockerd has not responded for ") ?? false)
      // Docker is killed, which ends the open request.
      try await server.close()
      await log.wait(for: "a failure") { $0.timeouts < $0.checks && !$0.detail.hasPrefix("dockerd has not responded") }
      let other = try await engine(directory) { _ in .answer(200, "OK") }
      await log.wait(for: "it is up") { $0.isUp == true }
      try await other.close()
    }
  }

  /// A /proc with systemd and processes named dockerd, of which the lowest pid is the oldest.
  private func processes(_ directory: TemporaryDirectory, dockerds: [Int] = [9_999_999]) throws -> ProcessTable {
    for (pid, name) in [(1, "systemd")] + dockerds.map({ ($0, "dockerd") }) {
      mkdir("\(directory.path)/\(pid)", 0o755)
      _ = try directory.file("\(pid)/comm", "\(name)\n")
      _ = try directory.file(
        "\(pid)/stat", "\(pid) (\(name)) S 1 1 1 0 -1 4194560 0 0 0 0 0 0 0 0 20 0 1 0 4711 0 0\n")
    }
    return ProcessTable(path: directory.path)
  }

  @Test("docker: a failed connection is tried again, but a closed one means that dockerd is stopping")
  func startingAndStopping() async throws {
    let directory = try TemporaryDirectory()
    // Connections to a regular file are refused, as before dockerd listens.
    let path = try directory.file(Self.socket)
    let engine = Engine(socket: path, table: try processes(directory))
    for _ in 0..<2 {
      await #expect(
        throws: ConnectionFailure(reason: "dockerd is not running: no process listens on \(path)", code: ECONNREFUSED)
      ) {
        try await engine.get("/_ping", timeout: .seconds(60))
      }
    }
    unlink(path)
    let server = try await self.engine(directory) { $0 == "/_ping" ? .answer(200, "OK") : .untilTheEnd("OK") }
    #expect(try await engine.get("/_ping", timeout: .seconds(60)) == Array("OK".utf8))
    // The server closes the connection after this response.
    #expect(try await engine.get("/info", timeout: .seconds(60)) == Array("OK".utf8))
    await #expect(throws: ConnectionFailure(reason: "dockerd is stopping", code: ECONNREFUSED)) {
      try await engine.get("/_ping", timeout: .seconds(60))
    }
    try await server.close()
  }

  @Test("docker: another dockerd neither hides a restart, nor passes for the stopped one")
  func otherDockerd() async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { _ in .untilTheEnd("OK") }
    let table = try processes(directory, dockerds: [9_000_001, 9_000_002])
    let engine = Engine(socket: "\(directory.path)/\(Self.socket)", table: table)
    let pidFile = try directory.file("docker.pid", "9000002")
    try await engine.ping()
    await #expect(throws: DockerSocketGuard.stopping) { try await engine.ping() }

    unlink(pidFile)
    await #expect(throws: DockerSocketGuard.stopping) { try await engine.ping() }
    unlink("\(directory.path)/9000002/stat")
    await #expect(throws: ConnectionFailure.self) { try await engine.ping() }
    #expect(server.requests.count == 1)

    _ = try processes(directory, dockerds: [9_000_003])
    _ = try directory.file("docker.pid", "9000003")
    try await engine.ping()
    try await server.close()
  }

  @Test("docker: while dockerd stops, a service that has worked may finish its connections", arguments: [true, false])
  func shutdown(hasWorked: Bool) async throws {
    let directory = try TemporaryDirectory()
    // The server closes the connection after the ping, so a check of a service never passes.
    let server = try await engine(directory) { _ in .untilTheEnd("OK") }
    let check = ClusterConfiguration.DockerCheck(
      socket: "\(directory.path)/\(Self.socket)", workload: hasWorked ? nil : .service("proxy"))
    var probe = DockerProbe(check, timeout: .seconds(60), table: try processes(directory))
    let first = await probe.check()
    #expect(first.verdict == (hasWorked ? .success : .failure))
    for _ in 0..<2 {
      let result = await probe.check()
      #expect(result.detail == "dockerd is stopping" && result.isStopping == hasWorked)
    }
    unlink("\(directory.path)/9999999/stat")
    let afterExit = await probe.check()
    #expect(!afterExit.isStopping)
    try await server.close()
  }

  @Test("docker: if dockerd ends between the decision to ask it and the request, nothing connects")
  func endsBeforeRequest() async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { _ in .untilTheEnd("OK") }
    let engine = Engine(socket: "\(directory.path)/\(Self.socket)", table: try processes(directory))
    let connection = try engine.socketGuard.connection()
    _ = try await engine.get("/_ping", timeout: .seconds(60))

    let request = HTTPRequest(endpoint: .unix(path: engine.socket), target: "/info")
    await #expect(throws: ConnectionFailure.endedEarly) {
      try await request.ask(within: .seconds(60), over: connection)
    }
    var events = EngineEvents(of: engine, about: nil)
    events.renew(isHealthy: true)
    #expect(events.watch == nil)
    #expect(server.requests.map(\.target) == ["/_ping"])
    try await server.close()
  }

  @Test("docker: a request that gets no answer ends at its timeout, and the next one does not wait for it")
  func lostRequest() async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { _ in .silence }
    let path = "\(directory.path)/\(Self.socket)"
    // The connection stays open after a request only if systemd could start dockerd.
    for engine in [Engine(socket: path), Engine(socket: path, table: try processes(directory))] {
      server.answer { _ in .silence }
      for _ in 1...3 {
        await #expect(throws: ConnectionFailure.self) { try await engine.get("/info", timeout: .milliseconds(50)) }
      }
      await eventually("at most one connection is left") { server.silenced <= 1 }
      server.answer { _ in .answer(200, "OK") }
      #expect(try await engine.get("/info", timeout: .seconds(60)) == Array("OK".utf8))
      await eventually("none is left") { server.silenced == 0 }
    }
    try await server.close()
  }

  struct Service: Sendable, CustomTestStringConvertible {
    let containers: String
    var events = ""
    var stopSignal = ""
    let isUp: Bool
    let detail: String
    var testDescription: String { detail }
  }

  @Test(
    "docker with a service: a healthy container of the service must run on this node",
    arguments: [
      Service(
        containers: #"[{"Id":"new-task","State":"running","Status":"Up 3 minutes"}]"#, isUp: true,
        detail: "proxy runs here: Up 3 minutes"),
      Service(containers: "[]", isUp: false, detail: "proxy has no container here"),
      Service(
        containers: #"[{"Id":"old-task","State":"exited","Status":"Exited (137) 4 seconds ago"}]"#, isUp: false,
        detail: "proxy is not running here: Exited (137) 4 seconds ago"),
      Service(
        containers: #"[{"Id":"new-task","State":"running","Status":"Up 1 minute (unhealthy)"}]"#, isUp: false,
        detail: "proxy is not healthy here: Up 1 minute (unhealthy)"),
      Service(
        containers: #"[{"Id":"new-task","State":"running","Status":"Up 2 seconds (health: starting)"}]"#, isUp: false,
        detail: "proxy is not healthy here: Up 2 seconds (health: starting)"),
      Service(
        containers:
          #"[{"Id":"old-task","State":"exited","Status":"Exited"},{"Id":"new-task","State":"running","Status":"Up 1 hour (healthy)"}]"#,
        isUp: true, detail: "proxy runs here: Up 1 hour (healthy)"),
      // Two lines: a reload of its configuration, and the end of another one.
      Service(
        containers: #"[{"Id":"a","State":"running","Status":"Up 1 hour"},{"Id":"b","State":"running","Status":"Up"}]"#,
        events: #"{"Actor":{"ID":"a","Attributes":{"signal":"1"}}}"# + "\n"
          + #"{"Actor":{"ID":"b","Attributes":{"signal":"15"}}}"#, isUp: true, detail: "proxy runs here: Up 1 hour"),
      Service(
        containers: #"[{"Id":"a","State":"running","Status":"Up 1 hour"}]"#,
        events: #"{"Actor":{"ID":"a","Attributes":{"signal":"3"}}}"#, isUp: false,
        detail: "proxy is being stopped here"),
      Service(
        containers: #"[{"Id":"a","State":"running","Status":"Up 1 second"}]"#,
        events: #"{"Action":"kill","Actor":{"ID":"a","Attributes":{"signal":"15"}}}"# + "\n"
          + #"{"Action":"start","Actor":{"ID":"a"}}"#, isUp: true, detail: "proxy runs here: Up 1 second"),
      // HAProxy is stopped, and nginx opens its logs again.
      Service(
        containers: #"[{"Id":"a","State":"running","Status":"Up 1 hour"}]"#,
        events: #"{"Actor":{"ID":"a","Attributes":{"signal":"10"}}}"#, stopSignal: "SIGUSR1", isUp: false,
        detail: "proxy is being stopped here"),
      Service(
        containers: #"[{"Id":"a","State":"running","Status":"Up 1 day"}]"#,
        events: #"{"Actor":{"ID":"a","Attributes":{"signal":"10"}}}"#, stopSignal: "SIGQUIT", isUp: true,
        detail: "proxy runs here: Up 1 day"),
      Service(containers: "surprise", isUp: false, detail: "unexpected response from Docker"),
    ])
  func service(_ example: Service) async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { target in
      switch target {
      case "/_ping": .answer(200, "OK")
      case "/containers/a/json": .answer(200, #"{"Config":{"StopSignal":"\#(example.stopSignal)"}}"#)
      default: .answer(200, target.hasPrefix("/events") ? example.events : example.containers)
      }
    }
    let report = try await firstReport(docker(directory, service: "proxy"))
    #expect(report.isUp == example.isUp)
    #expect(report.detail == example.detail)
    let listing =
      "/containers/json?all=true&filters=%7B%22is-task%22%3A%5B%22true%22%5D%2C%22label%22%3A%5B%22com.docker.swarm.service.name%3Dproxy%22%5D%7D"
    #expect(server.requests.contains { $0.target == listing })
    try await server.close()
  }

  @Test(
    "docker with a service: only a host outside a Swarm is pointed to `container`", arguments: ["inactive", "active"])
  func serviceWithoutSwarm(state: String) async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { _ in .answer(200, Self.info(state, control: false)) }
    let swarm = SwarmClient(Engine(socket: "\(directory.path)/\(Self.socket)"))
    var judge = ServiceJudge(of: .service("dns"))
    let health = judge.health(isInMesh: false, placement: try await swarm.placement(of: "dns"))
    #expect(health.state == .failed)
    #expect(health.detail.contains("not in a Swarm (for other containers, use `container`") == (state == "inactive"))
    try await server.close()
  }

  @Test(
    "docker with a container: only the exact name counts, and the Swarm is never asked",
    arguments: [
      ("web.1", "running", "Up", "web.1 runs here: Up"),
      ("web.1", "running", "Up (healthy)", "web.1 runs here: Up (healthy)"),
      ("web.1", "running", "Up (unhealthy)", "web.1 is not healthy here: Up (unhealthy)"),
      ("web.1", "running", "Up (health: starting)", "web.1 is not healthy here: Up (health: starting)"),
      ("web.1", "paused", "Up (Paused)", "web.1 is not running here: Up (Paused)"),
      ("web-1", "running", "Up", "no container here is named web.1"),
    ])
  func container(name: String, state: String, status: String, detail: String) async throws {
    let directory = try TemporaryDirectory()
    let list = #"[{"Id":"only-container","Names":["/\#(name)"],"State":"\#(state)","Status":"\#(status)"}]"#
    let server = try await engine(directory) { .answer(200, $0.hasPrefix("/containers/json") ? list : "") }
    let check = ClusterConfiguration.DockerCheck(
      socket: "\(directory.path)/\(Self.socket)", workload: .container("web.1"))
    let report = try await firstReport(.docker(check))
    #expect(report.detail == detail && report.isUp == detail.contains("runs here"))
    #expect(server.requests.allSatisfy { $0.target.contains(#/^/(_ping|containers|events)/#) })
    #expect(server.requests.allSatisfy { $0.method == "GET" })
    let listings = server.requests.map(\.target).filter { $0.hasPrefix("/containers/json") }
    #expect(listings.allSatisfy { $0.contains("web.1") }, "another container's huge label must not be in the response")
    try await server.close()
    #expect(try await firstReport(.docker(check)).isUp == false)
  }

  @Test(
    "docker with a container: if the list has no health, as Podman's, the container's details decide",
    arguments: [
      (200, #"{"State":{"Health":{"Status":"unhealthy"}}}"#, "web is not healthy here: Up (unhealthy)"),
      (200, #"{"State":{"Health":{"Status":"starting"}}}"#, "web is not healthy here: Up (health: starting)"),
      (200, #"{"State":{"Health":{"Status":"healthy"}}}"#, "web runs here: Up (healthy)"),
      (200, #"{"State":{"Health":{"Status":"stopped"}}}"#, "web is not healthy here: Up (health: stopped)"),
      (200, #"{"State":{"Health":{"Status":"reset"}}}"#, "web is not healthy here: Up (health: reset)"),
      (200, #"{"Config":{"Healthcheck":{"Test":["CMD","x"]}}}"#, "web is not healthy here: Up (health: starting)"),
      (200, #"{"Config":{"Healthcheck":{"Test":["NONE"]}}}"#, "web runs here: Up"),
      (200, #"{"State":{"Health":{"Status":""}}}"#, "web runs here: Up"),
      (200, #"{"State":{}}"#, "web runs here: Up"), (403, "", "web runs here: Up"),
    ])
  func podman(status: Int, details: String, detail: String) async throws {
    let directory = try TemporaryDirectory()
    let list = #"[{"Id":"only-container","Names":["/web"],"State":"running","Status":"Up"}]"#
    let server = try await engine(directory) { target in
      if target == "/containers/only-container/json" { return .answer(status, details) }
      return .answer(200, target.hasPrefix("/containers/json") ? list : "")
    }
    let check = ClusterConfiguration.DockerCheck(
      socket: "\(directory.path)/\(Self.socket)", workload: .container("web"))
    let report = try await firstReport(.docker(check))
    #expect(report.detail == detail && report.isUp == detail.contains("runs here"))
    try await server.close()
  }

  @Test("docker with a container: one that Podman 6 is stopping fails, although it is listed as running")
  func podmanStopping() async throws {
    let directory = try TemporaryDirectory()
    let list = #"[{"Id":"only-container","Names":["/web"],"State":"running","Status":"Stopping"}]"#
    let server = try await engine(directory) { .answer(200, $0.hasPrefix("/containers/json") ? list : "") }
    let check = ClusterConfiguration.DockerCheck(
      socket: "\(directory.path)/\(Self.socket)", workload: .container("web"))
    #expect(try await firstReport(.docker(check)).isUp == false)
    try await server.close()
  }

  @Test(
    "docker with a container: the last health stands while the request for details fails or hangs",
    arguments: [("unhealthy", false), ("healthy", true), ("", true)], [false, true])
  func failedDetails(last: (health: String, isHealthy: Bool), hangs: Bool) async throws {
    let directory = try TemporaryDirectory()
    let list = #"[{"Id":"only-container","Names":["/web"],"State":"running","Status":"Up"}]"#
    let details = #"{"State":{"Health":{"Status":"\#(last.health)"}}}"#
    let server = try await engine(directory) { .answer(200, $0.hasPrefix("/containers/json") ? list : details) }
    let engine = Engine(socket: "\(directory.path)/\(Self.socket)")
    #expect(try await engine.containers(of: .container("web")).map(\.isHealthy) == [last.isHealthy])
    server.answer { request in
      if request.target.hasPrefix("/containers/json") { return .answer(200, list) }
      return hangs ? .silence : .answer(500, "")
    }
    #expect(try await engine.containers(of: .container("web")).map(\.isHealthy) == [last.isHealthy])
    try await server.close()
  }

  @Test(
    "docker with a container: only one without a health check is no longer asked for its health",
    arguments: ["healthy", "starting", "stopped", "reset", ""])
  func laterHealth(first: String) async throws {
    let directory = try TemporaryDirectory()
    let list = #"[{"Id":"only-container","Names":["/web"],"State":"running","Status":"Up"}]"#
    let server = try await engine(directory) { _ in .silence }
    let engine = Engine(socket: "\(directory.path)/\(Self.socket)")
    var isHealthy: [Bool] = []
    for health in [first, "unhealthy"] {
      let details = #"{"State":{"Health":{"Status":"\#(health)"}}}"#
      server.answer { .answer(200, $0.target.hasPrefix("/containers/json") ? list : details) }
      isHealthy = try await engine.containers(of: .container("web")).map(\.isHealthy)
    }
    #expect(isHealthy == [first.isEmpty])
    try await server.close()
  }

  // MARK: Swarm

  private static func info(_ state: String = "active", control: Bool = true, error: String = "") -> String {
    #"{"Swarm":{"NodeID":"me","LocalNodeState":"\#(state)","ControlAvailable":\#(control),"Error":"\#(error)"}}"#
  }

  private static func node(
    _ id: String, _ availability: String = "active", _ reachability: String? = "reachable", leads: Bool = false
  ) -> String {
    let manager =
      reachability.map { #","ManagerStatus":{"Reachability":"\#($0)"\#(leads ? #","Leader":true"# : "")}"# } ?? ""
    return
      #"{"ID":"\#(id)","Spec":{"Availability":"\#(availability)"},"Description":{"Hostname":"host-\#(id)"}\#(manager)}"#
  }

  struct Sight: Sendable, CustomTestStringConvertible {
    let info: String
    var nodes: StandInServer.Reply = .answer(500, #"{"message":"unexpected"}"#)
    let meaning: SwarmSnapshot.Meaning
    let words: String
    var testDescription: String { words }
  }

  @Test(
    "swarm: the health that follows from each response of Docker",
    arguments: [
      Sight(
        info: info(), nodes: .answer(200, "[\(node("me")),\(node("b", leads: true)),\(node("w", "active", nil))]"),
        meaning: .healthy, words: "manager, host-b leads, 2 of 2 managers reachable"),
      Sight(
        info: info(),
        nodes: .answer(200, "[\(node("me", leads: true)),\(node("b", "active", "unreachable")),\(node("c"))]"),
        meaning: .healthy, words: "manager, this node leads, 2 of 3 managers reachable"),
      Sight(
        info: info(),
        nodes: .answer(
          200,
          "[\(node("me", leads: true)),\(node("b", "active", "unreachable")),\(node("c", "active", "unreachable"))]"),
        meaning: .doubtful, words: "no quorum: 1 of 3 managers reachable"),
      Sight(
        info: info(), nodes: .answer(200, "[\(node("me")),\(node("b"))]"), meaning: .doubtful,
        words: "no leader; 2 of 2 managers reachable"),
      Sight(
        info: info(), nodes: .answer(200, "[\(node("me", "drain")),\(node("b", leads: true))]"), meaning: .unhealthy,
        words: "this node's availability in the Swarm is drain"),
      Sight(
        info: info(), nodes: .answer(200, "[\(node("me", "pause")),\(node("b", leads: true))]"), meaning: .unhealthy,
        words: "this node's availability in the Swarm is pause"),
      Sight(
        info: info(), nodes: .answer(200, "[\(node("b", leads: true))]"), meaning: .unhealthy,
        words: "this node is not in the Swarm's list of nodes"),
      Sight(
        info: info(error: "rpc error: code = Unknown desc = The swarm does not have a leader."), meaning: .doubtful,
        words: "the Swarm has no leader: too few managers are online"),
      Sight(
        info: info(), nodes: .answer(500, #"{"message":"rpc error: no leader"}"#), meaning: .doubtful,
        words: "Docker responded with status 500: “rpc error: no leader”"),
      Sight(info: info(control: false), meaning: .unhealthy, words: "this node is a worker, not a manager"),
      Sight(info: info("inactive", control: false), meaning: .unhealthy, words: "this node is not in a Swarm"),
      Sight(info: info("locked"), meaning: .unhealthy, words: "the Swarm is locked (docker swarm unlock)"),
      Sight(info: info("pending"), meaning: .doubtful, words: "this node is still joining the Swarm"),
      Sight(
        info: info("error", error: "certificate expired"), meaning: .unhealthy,
        words: "this node's state in the Swarm is error: “certificate expired”"),
      Sight(info: info(error: "disk full"), meaning: .doubtful, words: "“disk full”"),
      Sight(info: "{}", meaning: .doubtful, words: "unexpected response from Docker"),
    ])
  func snapshot(_ example: Sight) async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { target in
      switch target {
      case "/_ping": .answer(200, "OK")
      case "/info": .answer(200, example.info)
      default: example.nodes
      }
    }
    let engine = Engine(socket: "\(directory.path)/\(Self.socket)")
    let client = SwarmClient(engine)
    // The second check knows this node's ID.
    for _ in 1...2 {
      let snapshot = await client.snapshot()
      #expect(snapshot == SwarmSnapshot(meaning: example.meaning, words: example.words))
    }
    try await server.close()
  }

  @Test("swarm: the tracker fails if Docker is not running")
  func gone() async throws {
    let directory = try TemporaryDirectory()
    let report = try await firstReport(swarm(directory))
    #expect(report.isUp == false && report.detail.hasPrefix("dockerd is not running"))
  }

  private static let good = "[\(node("me", leads: true)),\(node("b")),\(node("c"))]"
  private static let healthyManager: @Sendable (StandInServer.Request) -> StandInServer.Reply = {
    $0.target == "/info" ? .answer(200, info()) : .answer(200, good)
  }

  @Test("swarm: the check runs immediately when dockerd's stream of events ends")
  func managerEnds() async throws {
    let directory = try TemporaryDirectory()
    let server = try await StandInServer(socket: "\(directory.path)/\(Self.socket)") {
      $0.target.hasPrefix("/events") ? .silence : Self.healthyManager($0)
    }
    try await withTracker(tracker(swarm(directory), interval: .seconds(3600), timeout: .seconds(30))) { log in
      await eventually("the stream is open") { server.silenced == 1 }
      try await server.close()
      await log.wait(for: "down") { $0.isUp == false && $0.checks == 2 }
    }
  }

  @Test("swarm: a healthy manager is asked for /info only once, because dockerd starts programs for it")
  func information() async throws {
    let directory = try TemporaryDirectory()
    let server = try await StandInServer(socket: "\(directory.path)/\(Self.socket)", Self.healthyManager)
    await withTracker(tracker(swarm(directory), interval: .milliseconds(20), timeout: .seconds(60))) { log in
      await log.wait(for: "five checks") { $0.checks >= 5 }
      #expect(server.requests.count { $0.target == "/info" } == 1)
      server.answer { request in
        switch request.target {
        case "/_ping": .answer(200, "OK")
        case "/info": .answer(200, Self.info(control: false))
        default: .answer(503, "{}")
        }
      }
      await log.wait(for: "the node was demoted") { $0.detail == "this node is a worker, not a manager" }
    }
    try await server.close()
  }

  @Test("swarm: a node that leaves the Swarm and joins again has a new ID, and the list still has the old one")
  func newID() async throws {
    let directory = try TemporaryDirectory()
    let server = try await StandInServer(socket: "\(directory.path)/\(Self.socket)", Self.healthyManager)
    await withTracker(tracker(swarm(directory), interval: .milliseconds(20), timeout: .seconds(60))) { log in
      await log.wait(for: "it is healthy") { $0.isUp == true }
      let nodes = "[\(Self.node("me", "drain", "unreachable")),\(Self.node("new")),\(Self.node("b", leads: true))]"
      server.answer { request in
        request.target == "/info"
          ? .answer(200, Self.info().replacing(#""me""#, with: #""new""#)) : .answer(200, nodes)
      }
      await log.wait(for: "its new entry counts") { $0.detail == "manager, host-b leads, 2 of 3 managers reachable" }
      #expect(!log.wasEverDown)
    }
    try await server.close()
  }

  @Test("swarm: a leader election does not fail the tracker")
  func election() async throws {
    let directory = try TemporaryDirectory()
    let server = try await StandInServer(socket: "\(directory.path)/\(Self.socket)", Self.healthyManager)
    await withTracker(
      tracker(swarm(directory, gracePeriod: .seconds(3600)), interval: .milliseconds(20), timeout: .seconds(60))
    ) { log in
      await log.wait(for: "it is healthy") { $0.isUp == true }
      server.answer { _ in .answer(500, #"{"message":"no leader"}"#) }
      await log.wait(for: "no leader") { $0.detail.hasPrefix("unknown for ") }
      server.answer(Self.healthyManager)
      await log.wait(for: "it is healthy again") { $0.detail.hasPrefix("manager") }
      #expect(!log.wasEverDown)
    }
    try await server.close()
  }

  @Test("swarm: only one request at a time, even if it hangs; the tracker fails if the quorum stays lost")
  func lostQuorum() async throws {
    let directory = try TemporaryDirectory()
    let server = try await StandInServer(socket: "\(directory.path)/\(Self.socket)", Self.healthyManager)
    await withTracker(
      tracker(
        swarm(directory, gracePeriod: .milliseconds(500)), interval: .milliseconds(20), timeout: .milliseconds(50))
    ) { log in
      await log.wait(for: "it is healthy") { $0.isUp == true }
      // The request for the stream of events may still be on its way. It is not a check.
      server.answer { $0.target.hasPrefix("/events") ? .answer(200, "") : .silence }
      await eventually("a request hangs") { server.silenced == 1 }
      await log.wait(for: "it is down") { $0.isUp == false }
      #expect(server.silenced == 1, "only one request is open")
      #expect(log.reports.contains { $0.isUp == true && $0.detail.hasPrefix("unknown for ") })
    }
    try await server.close()
  }

  @Test("swarm: the message shows whether Docker or the Swarm does not respond", arguments: ["/_ping", "/info"])
  func whoIsSilent(target: String) async throws {
    let directory = try TemporaryDirectory()
    let server = try await engine(directory) { $0 == target ? .silence : .answer(200, "OK") }
    await withTracker(tracker(swarm(directory), interval: .milliseconds(20), timeout: .milliseconds(50))) { log in
      let words =
        target == "/info" ? "dockerd has waited for the Swarm's managers for " : "dockerd has not responded for "
      await log.wait(for: words) { $0.isUp == false && $0.detail.hasPrefix(words) }
      #expect(log.last?.isUp == false)
    }
    try await server.close()
  }

  @Test("The grace period begins with the first doubtful result, and ends with the first healthy or unhealthy one")
  func health() {
    func at(_ seconds: Int) -> Instant { Instant(sinceBoot: .seconds(seconds)) }
    let healthy = SwarmSnapshot(meaning: .healthy, words: "manager")
    let doubt = SwarmSnapshot(meaning: .doubtful, words: "no leader")
    let unknown = SwarmSnapshot(meaning: .unknown, words: "hangs")
    let unhealthy = SwarmSnapshot(meaning: .unhealthy, words: "drained")
    var health = SwarmHealth(gracePeriod: .seconds(30))
    #expect(
      health.judge(doubt, at: at(0)).verdict == .failure, "there is no grace period before the first healthy result")
    #expect(health.judge(healthy, at: at(5)).verdict == .success)
    for (snapshot, time, detail) in [
      (doubt, 10, "unknown for 0 ms: no leader"), (unknown, 39, "unknown for 29 s: hangs"),
    ] {
      let result = health.judge(snapshot, at: at(time))
      #expect(result.verdict == .success && result.detail == detail && result.benignCause == .noQuorum)
    }
    #expect(health.judge(unknown, at: at(40)).verdict == .timeout)
    #expect(health.judge(doubt, at: at(41)).verdict == .failure, "the grace period does not begin again")
    #expect(health.judge(healthy, at: at(45)).verdict == .success)
    #expect(health.judge(unhealthy, at: at(46)) == CheckResult(.failure, "drained"))
    #expect(health.judge(unknown, at: at(47)).verdict == .timeout, "the node was unhealthy before")
  }
}
