import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Text that vipd has not written itself can contain a secret. An admin reads it on the Unix socket, and nowhere else.
@Suite("Foreign text", .secondTier, .runsClusters, .printsDaemonLogs)
struct ForeignTextTests {
  /// `s3cret` marks foreign text. `n3ver` marks the parts of the file that the TCP port must never show.
  /// A node sends at most 16 problems to its peers, and each of these has nearly that many.
  private static let file = """
    cluster: marked
    nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
    trackers:
      api: {docker: on, weight: 0, timeout: 10s, nodes: [n2]}
      start: {docker: {service: proxy}, weight: 0, nodes: [n1]}
      task: {docker: {service: proxy}, nodes: [n2]}
      script: {script: 'echo s3cret-script; false', shell: true, timeout: 10s, nodes: [n1]}
      file: {file: {path: /run/weight, holds: weight}, nodes: [n2]}
      http: {http: 'http://10.0.10.250:82/', timeout: 10s, nodes: [n2]}
      process: {process: {command_line: "mysqld\\n”-pn3ver-process"}}
      argument: {script: [/bin/false, -pn3ver, /n3ver], root: true, timeout: 10s, nodes: [n1]}
      line: {script: 'false n3ver', shell: true, timeout: 10s, nodes: [n2]}
      refused: {http: 'http://10.0.10.250:83/n3ver?n3ver'}
      body: {http: {url: 'http://10.0.10.250:82/n3ver?n3ver', body: n3ver-body}, timeout: 10s}
    virtual_routers:
      - name: ingress
        vrid: 12
        addresses: [10.0.10.39/24]
        track: [api, start, task, script, file, http]
        notify:
          - run: [/bin/sh, -c, '{ env; cat; } >>/run/outlet; echo s3cret-hook; false']
      - name: failing
        vrid: 13
        addresses: [10.0.10.40/24]
        track: [process, argument, line, refused, body]
        notify:
          - run: [/bin/false, -pn3ver]
          - run: [/bin/sh, -c, 'exit 3 # n3ver']
          - http: {url: 'http://10.0.10.250:82/n3ver?n3ver', method: PUT, headers: {n3ver: n3ver}, body: n3ver}
      - name: verified
        vrid: 14
        addresses: [10.0.10.41/24]
        verify: {http: {url: 'http://www.example.com:82/n3ver?n3ver', body: n3ver-verify}}
    alerts:
      - run: [/bin/false, -pn3ver]
      - run: [/bin/sh, -c, 'exit 4 # n3ver']
      - http: {url: 'http://10.0.10.250:83/n3ver?n3ver', headers: {n3ver: n3ver}, body: n3ver}
      - run: [/bin/sh, -c, 'env >>/run/outlet; echo s3cret-alert; false']
      - http: {url: 'http://10.0.10.250:82/', body: '${status}'}
    """

  /// What the Unix socket says when each entry with `n3ver` has failed.
  private static let failures = [
    "n3ver-process", "argument fails", "line fails", "refused fails", "n3ver-body", "n3ver-verify",
    "notify /bin/false: exit status 1", "exit status 3", "PUT “10.0.10.250:82”: HTTP status 500",
    "retried: /bin/false", "exit status 4", "POST “10.0.10.250:83”",
  ]

  /// Gives each request a wrong response, with a marker in the body.
  private static let server = #"""
    import http.server, socketserver
    class Handler(http.server.BaseHTTPRequestHandler):
        def fail(self, text, status=500):
            self.send_response(status)
            self.send_header("Content-Length", len(text))
            self.end_headers()
            self.wfile.write(text)
        def log_message(self, *_): pass
        def do_GET(self): self.fail(b"s3cret-body", 500 if self.path == "/" else 200)
        def do_PUT(self): self.fail(self.path.encode() + self.rfile.read(int(self.headers["Content-Length"])))
        def do_POST(self):
            print(self.path, self.rfile.read(int(self.headers["Content-Length"])), flush=True)
            self.fail(b"s3cret-response")
    socketserver.ThreadingTCPServer(("", 82), Handler).serve_forever()
    """#

  /// Docker's errors are long, and end with their cause.
  private static let preamble = String(repeating: "failed to create task: ", count: 12)

  private var engineWithStartError: EngineState {
    var state = EngineState(container: "created")
    state.answers["/containers/only-container/json"] =
      #"200 {"State":{"Pid":0,"Error":"\#(Self.preamble)s3cret-start"}}"#
    return state
  }

  private var engineWithTaskError: EngineState {
    var state = EngineState(container: nil)
    state.answers["/services"] = #"200 [{"ID":"proxy","CreatedAt":"2026-01-01T00:00:00Z","Spec":{"Name":"proxy"}}]"#
    state.answers["/tasks"] = """
      200 [{"ID":"1","ServiceID":"proxy","NodeID":"me","CreatedAt":"2026-01-01T00:00:00Z","DesiredState":"running",\
      "Status":{"State":"failed","Err":"\(Self.preamble)s3cret-task"}}]
      """
    return state
  }

  @Test("No marker reaches the TCP port, a hook, an alert, or the dead man's switch")
  func markers() async throws {
    try await Cluster.with(text: Self.file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let nodes = cluster.testbed.nodes
      let server = try cluster["client"].spawn("/usr/bin/python3", ["-c", Self.server])
      for node in nodes {
        try node.perform("install -m 666 /dev/null /run/outlet", "echo s3cret-file >/run/weight")
        try await node.startEngine()
        try node.spawn("/usr/bin/python3", ["-c", Self.server])
      }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      let events = try nodes.map { try $0.spawn("curl", ["--silent", "--no-buffer", "127.0.0.1:9112/v1/events"]) }
      // With a weight of 0, Docker's error becomes the cause of a move.
      try cluster["n1"].setEngine(engineWithStartError)
      try cluster["n2"].setEngine(engineWithTaskError)
      try await cluster.holder(is: "n2")
      try cluster.write(text: Self.file + "\n  - http: {url: 'htps://ntfy.sh/s3cret-url'}\ns3cret-reload: 1")
      _ = try cluster.vipctl("reload", on: "n1")

      for kind in ["start", "task", "script", "file", "body", "hook", "alert", "response", "reload"] {
        try await cluster.awaitStatus(on: "n1", saying: "s3cret-\(kind)")
      }
      for failure in Self.failures { try await cluster.awaitStatus(on: "n1", saying: failure) }
      try runDeadMansSwitch(on: cluster["n1"])
      #expect(server.log.contains("/YOUR-UUID/"))
      try await failDockerAPI(in: cluster)
      var outlets = [server.log] + events.map(\.log)
      for node in nodes {
        outlets.append(try node.shell("cat /run/outlet"))
        for path in ["", "v1/status", "v1/history", "metrics", "healthz"] {
          outlets.append(try node.shell("curl --silent 127.0.0.1:9112/\(path)"))
        }
      }
      for outlet in outlets { #expect(!outlet.isEmpty && !outlet.contains(/s3cret|n3ver/)) }
      #expect(try cluster["n2"].shell("cat /run/outlet").contains("proxy is not running here: “…”"))
      let log = cluster.logs()
      #expect(log.contains("'url' must be a URL") && !log.contains("s3cret-url"))
    }
  }

  @Test("Arguments that a missing comma has joined to a program's path reach neither the TCP port nor the log")
  func missingComma() async throws {
    let file = ClusterFile(
      trackers: ["db": "script: [/bin/check -ps3cret], weight: -10"], more: ["notify: [/bin/hook -ps3cret http://a/b]"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try cluster.write(text: cluster.fileText + "\nalerts: [{run: [/bin/alert -ps3cret]}]\n")
      try cluster.start("n1")
      try await cluster.awaitStatus(on: "n1", saying: "/bin/check…", "/bin/hook…", "/bin/alert…", "comma")
      try cluster.write(text: cluster.fileText.replacing("/bin/check", with: "check"))
      #expect(try cluster.vipctl("reload", on: "n1").output.contains("not 'check…' (is a comma missing"))
      let pages = try cluster["n1"].shell("curl --silent '127.0.0.1:9112/{v1/status,v1/history,metrics,healthz}'")
      for outlet in [pages, cluster.logs()] { #expect(outlet.contains("/bin/check…") && !outlet.contains("s3cret")) }
    }
  }

  /// Makes an error of Docker's API the reason for n2's hook.
  private func failDockerAPI(in cluster: Cluster) async throws {
    var state = EngineState()
    state.answers["/_ping"] = #"500 {"message":"s3cret-api"}"#
    try cluster["n2"].setEngine(state)
    try await cluster.awaitStatus(on: "n2", saying: "s3cret-api")
    try await cluster.wait(until: "n2's hook has run") {
      try cluster["n2"].shell("grep VIPD_ROLE= /run/outlet").hasSuffix("=fault\n")
    }
  }

  private func runDeadMansSwitch(on node: TestbedNode) throws {
    let command = try DocumentationPage.block(of: "Monitoring.md", with: "hc-ping.com")
      .replacing("* * * * * root ", with: "")
      .replacing("https://hc-ping.com", with: "http://10.0.10.250:82")
      .replacing("vipctl", with: Programs.beside("vipctl").shellWord)
    _ = try node.shell(command)
  }
}
