import Glibc
import NIOCore
import NetworkTypes
import Synchronization
import TestTraits
import Testing
import TextOutput
import Watches

@testable import Configuration
@testable import HTTPClient
@testable import HealthChecks

/// The tracker kinds `http` and `tcp`, with a stub server.
@Suite("HTTP and TCP trackers", .usesRealTime)
struct ServiceTrackerTests {
  @Test("The request has the method, path, and host name of the check")
  func request() async throws {
    let server = try await StandInServer { _ in .answer(200, "") }
    var check = ClusterConfiguration.HTTPCheck(server.service, target: "/ping?x=1")
    check.method = "HEAD"
    check.host = "www.example.com"
    #expect(try await firstReport(.http(check)).isUp == true)
    #expect(server.requests == [.init(method: "HEAD", target: "/ping?x=1", host: "www.example.com")])
    try await server.close()
  }

  @Test(
    "A port in Swarm's routing mesh is up if any of its tasks answers well",
    arguments: [
      ([503, 503, 200], true, "HTTP status 200, but not from every task of proxy: HTTP status 503"),
      ([200, 503], true, "HTTP status 200"),
      ([503], false, "no task of proxy answers through this node: HTTP status 503"),
    ])
  func mesh(tasks: [Int], isUp: Bool, detail: String) async throws {
    let turn = Atomic(0)
    let server = try await StandInServer { _ in
      .answer(tasks[turn.add(1, ordering: .relaxed).oldValue % tasks.count], "")
    }
    let mesh = MeshService(name: "proxy", ports: [], hasHostPorts: false, isRunning: true)
    let check = tracker(.http(.init(server.service)), interval: .seconds(60), timeout: .seconds(60))
    await withTracker(check, mesh: mesh) { log in
      await eventually("a report") { log.last != nil }
      #expect(log.last?.isUp == isUp && log.last?.detail == detail, "\(log.reports)")
    }
    try await server.close()
  }

  struct Answer: Sendable, CustomTestStringConvertible {
    let status: Int
    let body: String
    var statuses = ClusterConfiguration.HTTPCheck.standardStatuses
    var wanted: String?
    let isUp: Bool
    let detail: String
    var testDescription: String { "\(status) \(body) \(statuses) \(wanted ?? "")" }
  }

  @Test(
    "The status and the body decide whether a response is good",
    arguments: [
      Answer(status: 200, body: "OK", isUp: true, detail: "HTTP status 200"),
      Answer(status: 302, body: "", isUp: true, detail: "HTTP status 302"),
      Answer(status: 404, body: "", isUp: false, detail: "HTTP status 404"),
      Answer(status: 500, body: "[+]ping ok\n[-]etcd failed\n[+]log ok\n", isUp: false, detail: "HTTP status 500"),
      Answer(status: 502, body: "Bad\u{1b}[31m Gateway\n\n", isUp: false, detail: "HTTP status 502: “Bad Gateway”"),
      Answer(status: 403, body: "<html>\n<h1>403 Forbidden</h1>\n</html>\n", isUp: false, detail: "HTTP status 403"),
      Answer(status: 401, body: "", statuses: [200...200, 401...401], isUp: true, detail: "HTTP status 401"),
      Answer(status: 200, body: "all is well", wanted: "well", isUp: true, detail: "HTTP status 200"),
      Answer(
        status: 200, body: "maintenance", wanted: "well", isUp: false,
        detail: "HTTP status 200, but the response does not contain “well”"),
    ])
  func answers(_ example: Answer) async throws {
    let server = try await StandInServer { _ in .answer(example.status, example.body) }
    var check = ClusterConfiguration.HTTPCheck(server.service)
    check.statuses = example.statuses
    check.body = example.wanted
    let report = try await firstReport(.http(check))
    #expect(report.isUp == example.isUp)
    #expect(report.detail == example.detail)
    try await server.close()
  }

  @Test(
    "A check that passes on a redirect to HTTPS says so, but not one to a login",
    arguments: ["https://127.0.0.1/", "/login"])
  func redirect(location: String) async throws {
    let server = try await StandInServer { _ in
      .rawAndClose("HTTP/1.1 301 Moved\r\nLocation: \(location)\r\nContent-Length: 0\r\n\r\n")
    }
    let report = try await firstReport(.http(ClusterConfiguration.HTTPCheck(server.service)))
    try await server.close()
    #expect(report.isUp == true && (report.redirect == nil) == (location == "/login"))
  }

  @Test(
    "The advice for a rejected check begins with a cure that keeps the check meaningful, and fits into a report",
    arguments: [(401, "see \"Check past a login\""), (403, "allow loopback"), (404, "correct its `url`"), (502, nil)]
      as [(Int, String?)])
  func advice(status: Int, cure: String?) async throws {
    let server = try await StandInServer { _ in .answer(status, "") }
    let advice = try await firstReport(.http(ClusterConfiguration.HTTPCheck(server.service))).advice
    try await server.close()
    guard let cure else { return #expect(advice == nil) }
    let text = try #require(advice)
    #expect(text.contains("although clients are served, \(cure)") && text.count <= 200, "\(text)")
    #expect(text.hasSuffix("`status` only if your application itself sends it"))
  }

  @Test("The text is found anywhere in a long response, also if it arrives in several parts")
  func longResponse() async throws {
    let filler = String(repeating: "0123456789abcdef", count: 20_000)
    let text = String(repeating: "well", count: 50_000)
    let server = try await StandInServer {
      $0.target == "/long" ? .answer(200, filler + text + "\n") : .answer(200, filler)
    }
    for (target, wanted, isUp) in [("/long", "well\n", true), ("/long", text, true), ("/", "well", false)] {
      var check = ClusterConfiguration.HTTPCheck(server.service, target: target)
      check.body = wanted
      #expect(try await firstReport(.http(check)).isUp == isUp)
    }
    try await server.close()
  }

  @Test("An HTTP check works over a Unix socket")
  func unixSocket() async throws {
    let directory = try TemporaryDirectory()
    let path = "\(directory.path)/proxy.sock"
    var check = ClusterConfiguration.HTTPCheck(.init(host: "proxy", port: 80))
    check.socket = path
    #expect(try await firstReport(.http(check)).detail == "\(path): no such file or directory")
    let server = try await StandInServer(socket: path) { _ in .answer(200, "") }
    #expect(try await firstReport(.http(check)).isUp == true)
    try await server.close()
  }

  @Test(
    "A check runs immediately when its service stops listening", .needs(.curl), arguments: ["http", "tcp", "script"])
  func serviceEnds(kind: String) async throws {
    let server = try await StandInServer { _ in .answer(200, "") }
    let kinds: [String: ClusterConfiguration.TrackerKind] = [
      "http": .http(.init(server.service)), "tcp": .tcp(server.service),
      "script": .script(.shell("curl --silent http://127.0.0.1:\(server.port)/")),
    ]
    try await withTracker(tracker(kinds[kind]!, interval: .seconds(3600), timeout: .seconds(30))) { log in
      await log.wait(for: "up") { $0.isUp == true }
      try await server.close()
      await log.wait(for: "down") { $0.isUp == false }
    }
  }

  @Test("All checks of one port learn that its service has stopped listening")
  func sharedPort() async throws {
    let server = try await StandInServer { _ in .answer(200, "") }
    let watches = try (1...3).map { _ in try #require(ChangeWatch.listeners(on: server.service.port)) }
    try await server.close()
    for watch in watches {
      await eventually("the watch is readable") {
        var request = pollfd(fd: watch.descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&request, 1, 0) == 1
      }
    }
  }

  @Test("An incomplete response and a refused connection each have their own reason")
  func broken() async throws {
    let server = try await StandInServer { _ in .rupture }
    let port = server.port
    let half = try await firstReport(.http(.init(server.service)))
    #expect(half.detail == "127.0.0.1:\(port): the connection was closed before the response was complete")
    #expect(try await firstReport(.tcp(server.service)).detail == "127.0.0.1:\(port) accepts connections")
    try await server.close()
    // A socket that is bound but does not listen, so that no other process can use the port.
    let holder = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
    defer { close(holder) }
    let refusing = HostAndPort(host: "127.0.0.1", port: try boundPort(of: holder))
    for kind in [ClusterConfiguration.TrackerKind.http(.init(refusing)), .tcp(refusing)] {
      let report = try await firstReport(kind)
      #expect(report.isUp == false && report.detail == "\(refusing): connection refused")
    }
  }

  private func boundPort(of descriptor: CInt) throws -> UInt16 {
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
    var size = socklen_t(MemoryLayout<sockaddr_in>.size)
    let code = withUnsafeMutablePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
        bind(descriptor, address, size) == 0 ? getsockname(descriptor, address, &size) : -1
      }
    }
    try #require(code == 0)
    return UInt16(bigEndian: address.sin_port)
  }

  @Test(
    "If the server hangs, the tracker fails at the timeout, requests do not pile up, and the tracker recovers later")
  func hangs() async throws {
    let server = try await StandInServer { _ in .silence }
    await withTracker(tracker(.http(.init(server.service)), interval: .milliseconds(20), timeout: .milliseconds(100))) {
      log in
      await log.wait(for: "five timeouts") { $0.timeouts >= 5 }
      #expect(log.last?.isUp == false)
      #expect(log.reports.contains { $0.detail.hasPrefix("no response within ") })
      await expectFewOpenRequests(server)
      server.answer { _ in .answer(200, "") }
      await log.wait(for: "it is up") { $0.isUp == true }
    }
    try await server.close()
  }

  private func expectFewOpenRequests(_ server: StandInServer) async {
    await eventually("at most two requests are open") { server.silenced <= 2 }
  }

  @Test("The timeout includes the lookup of the host name, and other names do not wait for it")
  func slowNameServer() async throws {
    let lookup = ServiceEndpoint.group.next().makePromise(of: [SocketAddress].self)
    HostLookup.open.withLock { $0["slow.example"] = lookup.futureResult }
    let slow = HostAndPort(host: "slow.example", port: 80)
    for kind in [ClusterConfiguration.TrackerKind.http(.init(slow)), .tcp(slow)] {
      let report = try await firstReport(kind, timeout: .milliseconds(100))
      #expect(report.timeouts == 1 && report.detail == "no response within 100 ms")
    }
    let server = try await StandInServer { _ in .answer(200, "") }
    let local = HostAndPort(host: "localhost", port: server.port)
    #expect(try await firstReport(.tcp(local)).isUp == true)
    HostLookup.open.withLock { $0["slow.example"] = nil }
    lookup.succeed([])
    try await server.close()
  }

  @Test("After a timeout, the next check sends a new request: one slow response is one failure")
  func slowOnce() async throws {
    let server = try await StandInServer { _ in .answer(200, "") }
    await withTracker(
      tracker(.http(.init(server.service)), interval: .milliseconds(20), timeout: .seconds(3), fall: 2)
    ) { log in
      await log.wait(for: "it is up") { $0.isUp == true }
      let hasHung = Atomic(false)
      server.answer { _ in hasHung.exchange(true, ordering: .relaxed) ? .answer(200, "") : .silence }
      await log.wait(for: "a success after the timeout") { $0.timeouts > 0 && $0.successes > 0 }
      #expect(!log.wasEverDown)
    }
    try await server.close()
  }

  @Test("The death of a proxy is reported within the interval plus the timeout")
  func death() async throws {
    let server = try await StandInServer { _ in .answer(200, "") }
    try await withTracker(
      tracker(.http(.init(server.service)), interval: .milliseconds(100), timeout: .milliseconds(100))
    ) { log in
      await log.wait(for: "it is up") { $0.isUp == true }
      try await server.close()
      let before = log.reports.count
      await log.wait(for: "it is down") { $0.isUp == false }
      // A check that is already running may still report success. The next one cannot.
      let first = log.reports.firstIndex { $0.isUp == false } ?? .max
      #expect(first <= before + 1)
    }
  }
}
