import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The cloud scripts of Networks.md against a stub of both APIs, whose accepted actions take time and can fail.
@Suite("Cloud scripts", .secondTier, .runsClusters, .printsDaemonLogs)
struct CloudScriptTests {
  private static let providers: [String] = ["api.hetzner.cloud", "api.digitalocean.com"]

  /// An action runs while /run/slow exists, and fails if /run/failing exists. An assignment is refused during another
  /// action, and if the server already has the address. With /run/revoked, the token is invalid.
  private static let api: String = #"""
    import http.server, json, os, socketserver, threading, time
    HETZNER, OCEAN = "/v1/floating_ips/4711", "/v2/reserved_ips/203.0.113.9"
    owner, running = None, []
    def perform(server):
        global owner
        time.sleep(0.5)
        while os.path.exists("/run/slow"): time.sleep(0.05)
        if not os.path.exists("/run/failing"): owner = server
        running.clear()
        print("owner", owner, flush=True)
    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_): pass
        def answer(self, status, **body):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(body, indent=2).encode())
        def do_GET(self):
            print("read by", self.client_address[0], "while", "busy" if running else "idle", flush=True)
            if os.path.exists("/run/revoked") or self.headers["Authorization"] != "Bearer s3cretToken":
                return self.answer(401, message="bad token")
            if self.path == HETZNER: return self.answer(200, floating_ip={"server": owner})
            if self.path == HETZNER + "/actions?status=running": return self.answer(200, actions=running)
            if self.path != OCEAN: return self.answer(404)
            self.answer(200, reserved_ip={"droplet": owner and {"id": owner}, "locked": bool(running)})
        def do_POST(self):
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if self.headers["Authorization"] != "Bearer s3cretToken": return self.answer(401)
            if self.headers["Content-Type"] != "application/json": return self.answer(415)
            if self.path == HETZNER + "/actions/assign": server = request["server"]
            elif self.path == OCEAN + "/actions" and request["type"] == "assign": server = request["droplet_id"]
            else: return self.answer(404)
            if running or server == owner:
                print("refused", server, flush=True)
                return self.answer(422)
            running.append({"id": 7})
            print("accepted", server, flush=True)
            threading.Thread(target=perform, args=[server]).start()
            self.answer(201, action={"id": 7})
    socketserver.TCPServer(("", 8080), Handler).serve_forever()
    """#

  /// Runs `body` with the guide's cluster file and the provider's script, once web1 is the holder.
  ///
  /// - Parameter setUp: a command for the API's host, which runs before vipd starts.
  private func withCloud(
    _ provider: String, setUp: String = "true", _ body: (Cluster, _ api: NodeProcess) async throws -> Void
  ) async throws {
    let file = try DocumentationPage.block(of: "Networks.md", with: "cluster: web")
      .replacing("/usr/local/sbin", with: "/run")
    let script = try DocumentationPage.block(of: "Networks.md", with: "url=https://\(provider)")
      .replacing("https://\(provider)", with: "http://10.0.3.1:8080").replacing("/etc/vipd", with: "/run")
    try await Cluster.with(text: file, on: RoutedTests.layout, daemons: false) { cluster in
      try cluster["router"].perform("sysctl -qw net.ipv4.ip_forward=1", setUp)
      let api = try cluster["router"].spawn("/usr/bin/python3", ["-c", Self.api])
      try await cluster.wait(until: "the API listens") { try cluster["router"].listens(on: 8080) }
      for number in 1...2 {
        let node = cluster["web\(number)"]
        try node.perform("ip route add default via 10.0.\(number).1")
        try node.write("s3cretToken\n", toRun: "token")
        try node.install(script, as: "assign-address")
        try cluster.start(node.name)
        try await cluster.holder(of: "public", is: "web1")
      }
      try await body(cluster, api)
      #expect(!api.log.contains("refused"), "\(api.log)")
    }
  }

  private func waitUntilAllIsWell(in cluster: Cluster) async throws {
    try await cluster.wait(until: "the status is OK") { try cluster.status("web1").summary.level == .ok }
  }

  @Test("A refusal and an action that fails later are critical, and are retried", arguments: providers)
  func failures(provider: String) async throws {
    try await withCloud(provider, setUp: "touch /run/revoked /run/failing") { cluster, api in
      try await cluster.awaitStatus(on: "web1", saying: "CRITICAL", "bad token")
      try cluster["router"].perform("rm /run/revoked")
      try await cluster.awaitStatus(on: "web1", saying: "CRITICAL", "action 7 did not assign the address")
      try cluster["router"].perform("rm /run/failing")
      try await cluster.wait(until: "web1 has the address") { api.log.contains("owner 101") }
      try await waitUntilAllIsWell(in: cluster)
    }
  }

  @Test("A restart repeats no assignment, and a death moves the address", arguments: providers)
  func restart(provider: String) async throws {
    try await withCloud(provider) { cluster, api in
      try await cluster.wait(until: "web1 has read the result") { api.log.contains(/(?s)owner 101.*idle/) }
      try await waitUntilAllIsWell(in: cluster)
      // This waits for the script's end, so any later request is from a run after the restart.
      try cluster.command("wait", on: "web1")
      let earlierLog = api.log
      try await cluster.restart("web1")
      try await cluster.wait(until: "the script has run again") { api.log != earlierLog }
      try await waitUntilAllIsWell(in: cluster)
      #expect(api.log.ranges(of: "accepted").count == 1, "\(api.log)")
      try cluster.testbed.killHost(cluster["web1"])
      try await cluster.wait(until: "web2 has the address") { api.log.contains("owner 102") }
    }
  }

  @Test("A holder that returns while the other node's action still runs takes the address back", arguments: providers)
  func lateAction(provider: String) async throws {
    try await withCloud(provider) { cluster, api in
      try await cluster.wait(until: "web1 has the address") { api.log.contains("owner 101") }
      try await waitUntilAllIsWell(in: cluster)
      try cluster["router"].perform("touch /run/slow")
      try cluster.command("move", "web2", on: "web1")
      try await cluster.wait(until: "web2's action runs") { api.log.contains("accepted 102") }
      try cluster.command("move", "web1", on: "web1")
      try await cluster.wait(until: "web1 sees that action") {
        api.log.contains(/(?s)accepted 102.*read by 10\.0\.1\.11 while busy/)
      }
      try cluster["router"].perform("rm /run/slow")
      try await cluster.wait(until: "web1 has the address again") { api.log.contains(/(?s)owner 102.*owner 101/) }
    }
  }
}
