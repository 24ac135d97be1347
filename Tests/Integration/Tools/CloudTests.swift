import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// The recipes of Networks.md and Monitoring.md against stubs of the APIs, which are slow and limit the rate, on a
/// routed network that drops forged sources.
@Suite("Clouds and chat messages", .secondTier, .runsClusters, .printsDaemonLogs)
struct CloudTests {
  private static let address = "203.0.113.9"

  /// It runs on the router, which sends the floating IP's packets to the server that was assigned last. It finishes a
  /// request that it has begun, also if the client has gone. The first request of each host to a cloud's API gets 429,
  /// and so does one that comes too early.
  private static let api = #"""
    import http.server, json, os, subprocess, time
    allowed = {}
    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_): pass
        def answer(self, status, text="", **headers):
            self.send_response(status)
            for name, value in headers.items(): self.send_header(name.replace("_", "-"), value)
            self.send_header("Content-Length", len(text))
            self.end_headers()
            self.wfile.write(text.encode())
        def do_POST(self):
            body, key = self.rfile.read(int(self.headers["Content-Length"])), (self.client_address[0], self.path)
            if os.path.exists("/run/broken"): return self.answer(503, f"cannot serve {self.path} for {self.headers['Authorization']}")
            if key in allowed and time.monotonic() < allowed[key]: print("too early", flush=True)
            if self.path.startswith("/v") and time.monotonic() < allowed.setdefault(key, time.monotonic() + 2): return self.answer(429, Retry_After="2")
            if self.path == "/my-cluster":
                print("ntfy", self.headers["Title"], "-", body.decode(), flush=True)
                return self.answer(200)
            if self.headers["Content-Type"] != "application/json": return self.answer(415)
            request = json.loads(body)
            if self.path == "/services/T1/B2/s3cretToken":
                print("slack", request["text"], flush=True)
                return self.answer(200)
            if self.headers["Authorization"] != "Bearer s3cretToken": return self.answer(401)
            if self.path != "/v1/floating_ips/4711/actions/assign": return self.answer(404)
            server = request["server"] - 100
            print("asked", server, flush=True)
            time.sleep(0.5)
            while os.path.exists(f"/run/slow-{server}"): time.sleep(0.05)
            subprocess.run(["ip", "route", "replace", "203.0.113.9", "via", f"10.0.{server}.11"], check=True)
            print("assigned", server, flush=True)
            self.answer(201)
    class Server(http.server.ThreadingHTTPServer):
        def server_bind(self): http.server.socketserver.TCPServer.server_bind(self)
    Server(("", 8080), Handler).serve_forever()
    """#

  private static let chatMessages = [
    "ntfy.sh":
      #"url: "https://ntfy.sh/my-cluster", headers: {Title: "${cluster}: ${address} is on ${node}"}, body: "${reason}""#,
    "hooks.slack.com": #"url: "https://hooks.slack.com/services/${secret}", secret: {file: /etc/vipd/slack}, "#
      + #"body: '{"text": "${address} is on ${node}: ${reason}"}'"#,
  ]

  /// The cluster file of "Clouds" in Networks.md, with these entries under `notify`.
  private func file(with services: [String]) throws -> String {
    let whole = try DocumentationPage.block(of: "Networks.md", with: "cluster: web")
    let entries = try services.map { name in
      if let message = Self.chatMessages[name] { return "      - {http: {\(message)}, retry: false}\n" }
      return try DocumentationPage.block(of: "Networks.md", with: name)
    }
    return (whole.replacing(/(?s)notify:\n.*/, with: "timeout: 20s\n    notify:\n") + entries.joined())
      .replacing(#/https://[\w.]+/#, with: "http://10.0.3.1:8080").replacing("/etc/vipd", with: "/run")
  }

  private func withCloud(_ services: [String], _ body: (Cluster, _ api: NodeProcess) async throws -> Void) async throws
  {
    try await Cluster.with(text: file(with: services), on: RoutedTests.layout, daemons: false) { cluster in
      try cluster["router"].perform(
        "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1", "touch /run/broken")
      try cluster.testbed.client.perform("ip route add default via 10.0.3.1")
      let api = try cluster["router"].spawn("/usr/bin/python3", ["-c", Self.api])
      for number in 1...2 {
        let node = cluster["web\(number)"]
        try node.perform("ip route add default via 10.0.\(number).1")
        try node.write("s3cretToken\n", toRun: "token")
        try node.write("T1/B2/s3cretToken\n", toRun: "slack")
        try cluster.start(node.name)
        try await cluster.holder(of: "public", is: "web1")
      }
      try await body(cluster, api)
      #expect(!api.log.contains("too early"), "\(api.log)")
    }
  }

  private func waitForAnswers(from node: String, in cluster: Cluster) async throws {
    try await cluster.wait(until: "the client reaches \(node)") {
      try cluster.testbed.client.run("curl", ["--silent", "--max-time", "0.5", "http://\(Self.address)/"]).output
        .contains(node)
    }
  }

  @Test("A request and Slack: a failure shows no secrets, and a slow call that ends after a move is corrected")
  func hetzner() async throws {
    try await withCloud(["- http:", "hooks.slack.com"]) { cluster, api in
      try await cluster.wait(until: "the other node knows of the failure") {
        try cluster.status("web2").summary.problems.contains { problem in
          problem.kind == .failedHook && problem.severity == .critical
            && problem.text.contains("POST “10.0.3.1:8080”: HTTP status 503: “cannot serve")
        }
      }
      let pages = try ["/v1/status", "/metrics", "/healthz", "/v1/history"].map { try cluster["web1"].ask($0).text }
      #expect(pages[1].contains(/vipd_hooks_failing_seconds\{.*HTTP status 503/))
      #expect(try !(pages.joined() + cluster.daemon("web1").log).contains("s3cretToken"))

      try cluster["router"].perform("touch /run/slow-1", "rm /run/broken")
      try await cluster.wait(until: "web1 asks again") { api.log.contains("asked 1") }
      try cluster.command("drain", on: "web1")
      try await waitForAnswers(from: "web2", in: cluster)
      try cluster["router"].perform("rm /run/slow-1")
      try await cluster.wait(until: "web2 has corrected web1's late call") {
        api.log.contains(/(?s)assigned 1.*assigned 2/)
      }
      try await cluster.wait(until: "the message has arrived") { api.log.contains("slack 203.0.113.9 is on web2: ") }
    }
  }

  @Test("A chat message that fails is a warning, and is not sent again in the same role")
  func failedMessage() async throws {
    try await withCloud(["ntfy.sh"]) { cluster, api in
      try await cluster.awaitStatus(on: "web2", saying: "WARNING", "a hook failed in the active role")
      try cluster["router"].perform("rm /run/broken")
      try await cluster.restart("web1")
      try await cluster.awaitStatus(on: "web1", saying: "web2, ready")
      try cluster.command("drain", on: "web1")
      try await cluster.wait(until: "the next message arrives") {
        api.log.contains("is on web2 - an admin drained web1")
      }
      #expect(api.log.ranges(of: "ntfy web:").count == 1, "\(api.log)")
    }
  }

  /// Accepts any mail, and prints the conversation.
  private static let relay = #"""
    import socketserver
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            self.wfile.write(b"220 relay\r\n")
            in_body = False
            for line in self.rfile:
                print(line.decode().rstrip(), flush=True)
                if in_body and line != b".\r\n": continue
                in_body = line == b"DATA\r\n"
                self.wfile.write(b"354 go on\r\n" if in_body else b"250 ok\r\n")
    socketserver.TCPServer(("", 25), Handler).serve_forever()
    """#

  @Test("The mail example delivers the status")
  func mail() async throws {
    let script = try DocumentationPage.block(of: "Monitoring.md", with: "smtp://")
    let hook = try DocumentationPage.block(of: "Monitoring.md", with: "vipd-mail]")
    let file = ClusterFile().text(for: .lan(nodes: 2)) + "\n" + hook.replacing("/usr/local/bin", with: "/run")
    try await Cluster.with(text: file, on: .lan(nodes: 2), daemons: false) { cluster in
      let relay = try cluster["n1"].spawn("/usr/bin/python3", ["-c", Self.relay])
      try await cluster.wait(until: "the relay listens") { try cluster["n1"].listens(on: 25) }
      for node in cluster.testbed.nodes {
        try node.install(script.replacing("mail.example.com", with: "10.0.10.31"), as: "vipd-mail")
      }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try cluster.command("drain", on: "n1")
      try await cluster.wait(until: "the mail has arrived, not \(relay.log)") {
        relay.log.contains(
          /Subject: system-test: WARNING\n(.+\n)+\nsystem-test: WARNING: n1 is drained. 10.0.10.39 is on n2/)
      }
      #expect(relay.log.contains(/\nMessage-ID: <[0-9a-f-]{36}@example\.com>\n/), "\(relay.log)")
      #expect(relay.log.contains("\nMIME-Version: 1.0\n"), "\(relay.log)")
    }
  }

  @Test("A request and ntfy: after a death, clients reach the other node")
  func death() async throws {
    try await withCloud(["- http:", "ntfy.sh"]) { cluster, api in
      try cluster["router"].perform("rm /run/broken")
      try await waitForAnswers(from: "web1", in: cluster)
      try cluster.testbed.killHost(cluster["web1"])
      try await waitForAnswers(from: "web2", in: cluster)
      try await cluster.wait(until: "the message has arrived") {
        api.log.contains("ntfy web: 203.0.113.9 is on web2 - web1 stopped answering")
      }
    }
  }
}
