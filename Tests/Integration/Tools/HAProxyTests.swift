import Glibc
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Follows the nginx tutorial's section about HAProxy, with the page's own frontend and commands. The clients'
/// frontend is the reader's.
@Suite("HAProxy through the virtual address", .secondTier, .runsClusters)
struct HAProxyTests {
  private static let page = "Nginx.md"
  private static let address = "192.168.20.10"
  /// The `maxconn` of the clients' frontend.
  private static let maxClients = 40

  /// What the reader adds to HAProxy's file, and types to create the cluster file.
  private struct Recipe {
    var clientsFrontend = "bind :80"
    var healthFrontend: String
    var commands: String
  }

  /// Two hosts, each with vipd, HAProxy, and a backend that responds with the host's name.
  private struct Pair {
    let testbed: Testbed
    let reader: PageReader
    var proxies: [String: NodeProcess] = [:]

    /// Writes a host's configuration of HAProxy with a recipe's frontends, and returns its path.
    @discardableResult
    func configure(_ host: String, with recipe: Recipe, hasBackend: Bool = true) throws -> String {
      let text = """
        global
            maxconn \(2 * maxClients)
        defaults
            mode http
            timeout connect 5s
            timeout client 50s
            timeout server 50s
        frontend clients
            \(recipe.clientsFrontend)
            maxconn \(maxClients)
            default_backend app
        \(recipe.healthFrontend)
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

    func waitForResponse(_ text: String) async throws {
      try await reader.wait(for: "curl --silent --max-time 5 http://\(address)/", on: "laptop", toSay: text)
    }

    /// The number of moves in the history, including the first election.
    func moves() throws -> Int { try reader.require("vipctl history", on: "web1").ranges(of: "→").count }

    /// Opens more connections than fit into HAProxy and its default backlog.
    func connectCrowd() throws -> [OpenConnection] {
      try testbed.client.living().inNetwork {
        Result { try (0..<3 * maxClients).map { _ in try OpenConnection(to: address, port: 80, timeout: 15) } }
      }.get()
    }
  }

  private let tutorial: DocumentationPage
  private let recipe: Recipe

  init() throws {
    tutorial = try #require(try DocumentationPage.all().first { $0.name == Self.page })
    recipe = Recipe(
      healthFrontend: try DocumentationPage.block(of: Self.page, with: "frontend health"),
      commands: try DocumentationPage.block(of: Self.page, with: ":8404/healthz"))
  }

  /// The first code in the page's sentences that matches a pattern.
  private func inlineCode(_ pattern: Regex<Substring>) throws -> String {
    String(try #require(tutorial.text.split(separator: "`").first { $0.wholeMatch(of: pattern) != nil }))
  }

  /// Runs `body` when web1 serves the address, and web2 has confirmed that.
  private func withPair(following recipe: Recipe, _ body: (Pair) async throws -> Void) async throws {
    try await Testbed.with(PageReader.Environment.nginx.layout) { testbed in
      var pair = Pair(testbed: testbed, reader: try PageReader(testbed, .nginx))
      try await pair.reader.prepare()
      for node in testbed.nodes {
        try pair.reader.require("systemctl stop nginx && apt-get install vipd", on: node.name)
        try await node.startHTTPService(port: 8080)
        let file = try pair.configure(node.name, with: recipe)
        pair.proxies[node.name] = try node.spawn("haproxy", ["-W", "-f", file])
      }
      try pair.reader.require(recipe.commands, on: "web1")
      for start in ["vipctl apply", "systemctl enable"] {
        try await pair.reader.type(#require(tutorial.commands.first { $0.text.hasPrefix(start) }), of: tutorial)
      }
      try await pair.reader.wait(for: "vipctl status", on: "web1", toSay: "OK, \(Self.address) is reachable from web2")
      try await pair.waitForResponse("web1")
      try await body(pair)
    }
  }

  @Test("Reloads move nothing, and a stop moves the address")
  func reloadsAndStop() async throws {
    try await withPair(following: recipe) { pair in
      try await pair.reader.wait(for: "vipctl check", on: "web2", toSay: "if no standby can connect to port 80, but")
      let before = try pair.moves()
      try #require(before > 0, "the history has the first election")
      for _ in 1...12 {
        try await pair.reload()
        try await pair.waitForResponse("web1")
      }
      #expect(try pair.moves() == before)
      pair.proxies["web1"]?.send(SIGTERM)
      try await pair.waitForResponse("web2")
    }
  }

  @Test("A crowd beyond maxconn moves nothing, and breaks no connection")
  func crowd() async throws {
    var recipe = recipe
    recipe.clientsFrontend += "\n" + (try inlineCode(/backlog \d+/))
    try await withPair(following: recipe) { pair in
      let before = try pair.moves()
      let crowd = try pair.connectCrowd()
      // Twice as long as a check needs to fail by timeouts.
      try await Task.sleep(for: .seconds(10))
      try #require(try pair.moves() == before)
      let request = Array("GET / HTTP/1.0\r\n\r\n".utf8)
      let responses = crowd.map { String(decoding: $0.exchange(request, expecting: 4096), as: UTF8.self) }
      #expect(responses.allSatisfy { $0.contains("web1") })
    }
  }

  @Test("The same crowd moves the address if the check uses the clients' frontend, as the page warns")
  func crowdBeforeTheCheck() async throws {
    let shared = Recipe(
      clientsFrontend: "bind :80\nbacklog 4096\nmonitor-uri /healthz", healthFrontend: "",
      commands: recipe.commands.replacing(":8404", with: ""))
    try await withPair(following: shared) { pair in
      let crowd = try pair.connectCrowd()
      try await pair.reader.wait(for: "vipctl history", on: "web1", toSay: "http failed on web1")
      withExtendedLifetime(crowd) {}
    }
  }

  @Test("A dead backend moves the address only with `monitor fail`")
  func deadBackend() async throws {
    var recipe = recipe
    recipe.commands += #"sed -i 's/^  http: {/&\#(try inlineCode(/fall: \d+, rise: \d+/)), /' /etc/vipd/vipd.yaml"#
    try await withPair(following: recipe) { pair in
      try pair.reader.require("grep 'fall.*rise' /etc/vipd/vipd.yaml", on: "web2")
      try pair.configure("web1", with: recipe, hasBackend: false)
      try await pair.reload()
      try await pair.waitForResponse("503 Service Unavailable")
      try pair.reader.require("curl --silent --fail http://127.0.0.1:8404/healthz", on: "web1")
      #expect(pair.testbed.holders(of: Self.address).map(\.name) == ["web1"])

      recipe.healthFrontend += try inlineCode(/monitor fail .*/)
      try pair.configure("web1", with: recipe, hasBackend: false)
      try await pair.reload()
      try await pair.waitForResponse("web2")
    }
  }

  @Test("Without `failover`, a frontend that binds only the virtual address works, also for a drain and a stop")
  func virtualAddressOnly() async throws {
    var recipe = recipe
    recipe.clientsFrontend = "bind \(Self.address):80"
    recipe.commands.replace(/verify: \{.*\}/, with: try inlineCode(/verify: \{tcp: \d+\}/))
    try await withPair(following: recipe) { pair in
      try pair.reader.require("vipctl drain", on: "web1")
      try await pair.waitForResponse("web2")
      try pair.reader.require("vipctl resume", on: "web1")
      try await pair.waitForResponse("web1")
      pair.proxies["web1"]?.send(SIGTERM)
      try await pair.waitForResponse("web2")
    }
  }
}
