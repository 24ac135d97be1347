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
        try node.perform(
          "openssl req -x509 -newkey ed25519 -nodes -subj /CN=example.org -keyout /run/private-key -out /run/certificate"
        )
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

  private func doctor(on node: String, of cluster: Cluster) throws -> String {
    try cluster.vipctl("doctor", "--listen", "0", "--json", "--config", "/run/rehearsal/vipd.yaml", on: node).output
  }
}
