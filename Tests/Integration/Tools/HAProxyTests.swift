import Glibc
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Follows the nginx tutorial's section about HAProxy, with the page's own frontend and commands.
@Suite("HAProxy through the virtual address", .secondTier, .runsClusters)
struct HAProxyTests {
  private static let page = "Nginx.md"
  private static let address = "192.168.20.10"

  /// Two hosts, each with vipd, HAProxy, and a backend that responds with the host's name.
  private struct Pair {
    let testbed: Testbed
    let reader: PageReader
    var proxies: [String: NodeProcess] = [:]

    /// Writes a host's configuration of HAProxy around a frontend, and returns its path.
    @discardableResult
    func configure(_ host: String, frontend: String, hasBackend: Bool = true) throws -> String {
      let text = """
        defaults
            mode http
            timeout connect 5s
            timeout client 50s
            timeout server 50s
        \(frontend)
        backend app
            server local 127.0.0.1:\(hasBackend ? 8080 : 8081) check

        """
      return try testbed[host].write(text, toRun: "haproxy.cfg")
    }

    /// Reloads web1's HAProxy as its systemd unit does, and waits until the old worker has exited. Until then, the
    /// master may ignore another signal.
    func reload() async throws {
      let proxy = try #require(proxies["web1"])
      func exits() -> Int { proxy.log.ranges(of: "Former worker").count }
      let before = exits()
      proxy.send(SIGUSR2)
      try await eventually(within: .seconds(30), "HAProxy has reloaded: \(proxy.log)") { exits() > before }
    }

    func wait(for command: String, on host: String, toSay text: String) async throws {
      var output = ""
      try await eventually(within: .seconds(30), "\(command) says \(text), not \(output)") {
        output = try reader.require("\(command) | cat", on: host)
        return output.contains(text)
      }
    }

    func waitForResponse(_ text: String) async throws {
      try await wait(for: "curl --silent --max-time 5 http://\(address)/", on: "laptop", toSay: text)
    }
  }

  private let frontend: String

  init() throws { frontend = try DocumentationPage.block(of: Self.page, with: "frontend clients") }

  private func withPair(frontend: String, _ body: (Pair) async throws -> Void) async throws {
    try await Testbed.with(PageReader.Environment.nginx.layout) { testbed in
      var pair = Pair(testbed: testbed, reader: try PageReader(testbed, .nginx))
      try await pair.reader.prepare()
      for node in testbed.nodes {
        try pair.reader.require("systemctl stop nginx && apt-get install vipd", on: node.name)
        try await node.startHTTPService(port: 8080)
        let file = try pair.configure(node.name, frontend: frontend)
        pair.proxies[node.name] = try node.spawn("haproxy", ["-W", "-f", file])
      }
      let tutorial = try #require(try DocumentationPage.all().first { $0.name == Self.page })
      try pair.reader.require(DocumentationPage.block(of: Self.page, with: "127.0.0.1/healthz"), on: "web1")
      for start in ["tar ", "systemctl enable"] {
        try await pair.reader.type(#require(tutorial.commands.first { $0.text.hasPrefix(start) }), of: tutorial)
      }
      try await body(pair)
    }
  }

  private func withHealthyPair(_ body: (Pair) async throws -> Void) async throws {
    try await withPair(frontend: frontend) { pair in
      try await pair.wait(for: "vipctl status", on: "web1", toSay: "OK, \(Self.address) is reachable from web2")
      try await pair.waitForResponse("web1")
      try await body(pair)
    }
  }

  @Test("Reloads move nothing, and a stop moves the address")
  func reloadsAndStop() async throws {
    try await withHealthyPair { pair in
      func moves() throws -> Int { try pair.reader.require("vipctl history", on: "web1").ranges(of: "→").count }
      let before = try moves()
      try #require(before > 0, "the history has the first election")
      for _ in 1...12 {
        try await pair.reload()
        try await pair.waitForResponse("web1")
      }
      #expect(try moves() == before)
      pair.proxies["web1"]?.send(SIGTERM)
      try await pair.waitForResponse("web2")
    }
  }

  @Test("A dead backend moves the address only with `monitor fail`")
  func deadBackend() async throws {
    let tutorial = try #require(try DocumentationPage.all().first { $0.name == Self.page })
    let rule = try #require(tutorial.text.firstMatch(of: /`(monitor fail .*?)`/)).output.1
    try await withHealthyPair { pair in
      try pair.configure("web1", frontend: frontend, hasBackend: false)
      try await pair.reload()
      try await pair.waitForResponse("503 Service Unavailable")
      try pair.reader.require("curl --silent --fail http://127.0.0.1/healthz", on: "web1")
      #expect(pair.testbed.holders(of: Self.address).map(\.name) == ["web1"])

      try pair.configure("web1", frontend: frontend + "    \(rule)", hasBackend: false)
      try await pair.reload()
      try await pair.waitForResponse("web2")
    }
  }

  @Test("A frontend that binds only the virtual address fails the check on both hosts")
  func virtualAddressOnly() async throws {
    try await withPair(frontend: frontend.replacing(":80", with: "\(Self.address):80")) { pair in
      try await pair.waitForResponse("web")
      for host in ["web1", "web2"] {
        try await pair.wait(for: "vipctl status", on: host, toSay: "http fails: 127.0.0.1:80: connection refused")
      }
    }
  }
}
