import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The file of `vipctl init` with an nginx that serves clients, but gives another answer to a check of its front page.
@Suite("Checks of nginx's front page", .secondTier, .runsClusters, .printsDaemonLogs)
struct FrontPageTests {
  private static let statusAdvice = "if clients are served, set the check's `status` or `host`"
  private static let tlsAdvice = "if clients are served, set the check's `host` or `verify: false`"

  /// A pair whose nginx gives this answer to the check. The files /run/403 and /run/502 change it.
  private func withPair(
    answering answer: String = "200", scheme: String = "http", edit: (String) -> String = { $0 },
    _ body: (Cluster) async throws -> Void
  ) async throws {
    let directives = """
      listen 443 ssl;
      ssl_certificate /run/certificate;
      ssl_certificate_key /run/private-key;
      if (-e /run/403) { return 403; }
      if (-e /run/502) { return 502; }
      if ($host = 127.0.0.1) { return \(answer); }
      """
    try await Cluster.with(text: "", on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.makeCertificate()
        try node.startNginx(adding: directives)
      }
      try cluster.command(
        "init", "10.0.10.39/24", "--directory", "/run/new", "--nodes", "n1=10.0.10.31,n2=10.0.10.32", "--check",
        "\(scheme)://127.0.0.1/", on: "n1")
      try cluster.write(text: edit(cluster.n1.shell("cat /run/new/vipd.yaml")))
      try cluster.startAll()
      try await cluster.holder(of: "main", is: "n1")
      try await body(cluster)
    }
  }

  @Test(
    "The cluster is OK, and fails over after a crash",
    arguments: [("404", "http"), ("401", "http"), ("301 https://example.org/", "http"), ("200", "https")])
  func crash(answer: String, scheme: String) async throws {
    try await withPair(answering: answer, scheme: scheme) { cluster in
      try await cluster.awaitStatus(on: "n1", saying: "OK, 10.0.10.39 is reachable from n2")
      try await cluster.expectMove { try cluster.n1.perform("pkill -KILL -x nginx") }
    }
  }

  @Test("An error on only the holder moves the address, and only the doctor suspects the check", arguments: [403, 502])
  func errorOnHolder(status: Int) async throws {
    try await withPair { cluster in
      try await cluster.awaitStatus(on: "n1", saying: "OK, ")
      try await cluster.expectMove { try cluster.n1.perform("touch /run/\(status)") }
      try await cluster.awaitStatus(on: "n2", saying: "n1: http fails: HTTP status \(status)")
      #expect(try !cluster.vipctl("status", on: "n2").output.contains("`host`"))
      #expect(try doctor(on: "n2", of: cluster).contains(Self.statusAdvice) == (status == 403))
    }
  }

  @Test("With the default `status`, the advice names that key, and the holder's crash sends an alert")
  func wrongStatus() async throws {
    let alerts = "\nalerts: [{http: {url: 'http://127.0.0.1:81/', body: '${status}'}}]\n"
    try await withPair(answering: "404", edit: { $0.replacing(/, status: \[.*\]/, with: "") + alerts }) { cluster in
      let receiver = try AlertReceiver(on: cluster.n1)
      try await cluster.awaitStatus(on: "n1", saying: "CRITICAL: 10.0.10.39 is unhealthy", Self.statusAdvice)
      try await cluster.wait(until: "the first alert arrives") { !receiver.messages.isEmpty }
      #expect(!receiver.messages.contains { $0.contains("unreachable") })
      try cluster.n1.perform("pkill -KILL -x nginx")
      try await cluster.awaitStatus(on: "n1", saying: "CRITICAL: 10.0.10.39 is unreachable from the standbys")
      try await cluster.wait(until: "an alert names the outage") {
        receiver.messages.contains { $0.contains("unreachable") }
      }
    }
  }

  @Test("If the certificate is rejected, the status and the doctor name the keys, also before vipd runs")
  func wrongCertificate() async throws {
    try await withPair(scheme: "https", edit: { $0.replacing(", verify: false", with: "") }) { cluster in
      try await cluster.awaitStatus(on: "n1", saying: Self.tlsAdvice)
      try await cluster.stop("n2")
      for node in ["n1", "n2"] { #expect(try doctor(on: node, of: cluster).contains(Self.tlsAdvice)) }
    }
  }

  /// The options of each tracker, and whether the doctor must warn about it.
  private static let redirects: KeyValuePairs<String, (options: String, isReported: Bool)> = [
    "front": ("url: 'http://127.0.0.1/'", true), "query": ("url: 'http://127.0.0.1/health?full=1'", true),
    "fixed": ("url: 'http://127.0.0.1/fixed'", true), "mixed": ("url: 'http://127.0.0.1/', status: [200, 301]", true),
    "expected": ("url: 'http://127.0.0.1/', status: [301, 302]", false),
    "login": ("url: 'http://127.0.0.1/app'", false),
    "relative": ("url: 'http://127.0.0.1/admin'", false), "failing": ("url: 'http://127.0.0.1/', status: 200", false),
  ]

  @Test("The doctor warns about a passing check that is redirected to HTTPS, before vipd starts and while it runs")
  func redirectToHTTPS() async throws {
    let directives = """
      if ($uri = /app) { return 302 https://example.org/login?next=/app; }
      if ($uri = /admin) { return 302 /login; }
      if ($uri = /fixed) { return 301 https://example.org; }
      return 301 https://$host$request_uri;
      """
    var file = ClusterFile()
    file.priorities = nil
    file.trackers = Self.redirects.map { "\($0.key): {http: {\($0.value.options)}}" }
    file.routers[0].track = Self.redirects.map(\.key)
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      func expectWarnings() throws {
        let arguments = ["--listen", "0", "--config", "/run/rehearsal/vipd.yaml"]
        let warnings = try cluster.doctor.examine("n1", arguments).findings.filter { $0.text.contains("redirect") }
        #expect(warnings.map(\.subject) == Self.redirects.filter(\.value.isReported).map(\.key))
        #expect(warnings.allSatisfy { $0.severity == .warning && $0.sentence.contains("check https://127.0.0.1/") })
      }
      try cluster.write(file)
      try cluster.n1.startNginx(adding: directives)
      try await cluster.wait(until: "nginx answers") {
        try cluster.n1.run("curl", ["http://127.0.0.1/"]).status.isSuccess
      }
      try expectWarnings()
      try cluster.startAll()
      try await cluster.wait(until: "all checks but one pass") {
        try cluster.status("n1").trackers.filter { !$0.up }.map(\.name) == ["failing"]
      }
      try expectWarnings()
    }
  }

  private func doctor(on node: String, of cluster: Cluster) throws -> String {
    try cluster.vipctl("doctor", "--listen", "0", "--json", "--config", "/run/rehearsal/vipd.yaml", on: node).output
  }
}
