import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The file of `vipctl init` with an nginx that serves clients, but gives another answer to a check of its front page.
@Suite("Checks of nginx's front page", .secondTier, .runsClusters, .printsDaemonLogs)
struct FrontPageTests {
  private static let condition = "if the check fails on every node although clients are served"
  private static let statusAdvice = "\(condition), correct its `url` or `host`; add the code to `status` only if"
  private static let loopbackAdvice: String = "\(condition), allow loopback"
  private static let tlsAdvice = "\(condition), set its `host` or `verify: false`"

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
      #expect(try doctor(on: "n1", of: cluster).contains("Check past a login") == (answer == "401"))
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
      #expect(try doctor(on: "n2", of: cluster).contains(Self.loopbackAdvice) == (status == 403))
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

  @Test("If the check gets a 4xx status on every node, the advised `host` repairs it")
  func wrongSite() async throws {
    try await withPair(answering: "403") { cluster in
      try await cluster.awaitStatus(on: "n1", saying: Self.loopbackAdvice)
      try cluster.write(text: cluster.fileText.replacing(", status:", with: ", host: example.org, status:"))
      try await cluster.reloadAll()
      try await cluster.awaitStatus(on: "n1", saying: "OK, 10.0.10.39 is reachable from n2")
    }
  }

  private static let unnamedSite = "check https://127.0.0.1/ instead, with your site's name in `host`"

  /// The options of each tracker, and a part of the doctor's advice; nil if the doctor must not warn.
  private static let redirects: KeyValuePairs<String, (options: String, advice: String?)> = [
    "front": ("url: 'http://127.0.0.1/'", unnamedSite),
    "mixed": ("url: 'http://127.0.0.1/', status: [200, 301]", unnamedSite),
    "query": (
      "url: 'http://[::1]/health?full=1', host: a.example", "https://[::1]/health?full=1 instead, with `host: a"
    ),
    "fixed": ("url: 'http://127.0.0.1/fixed'", "with `host: example.org` beside `url`, and `verify: false` if"),
    "port": ("url: 'http://127.0.0.1/port'", "check https://127.0.0.1:8443/port instead, with `host: example.org`"),
    "ping": ("url: 'http://127.0.0.1/ping'", "under \"If you already run Traefik\" in the tutorial"),
    "long": ("url: 'http://127.0.0.1/long'", nil),
    "with-www": ("url: 'http://127.0.0.1/www', host: Example.org", "http://127.0.0.1/www instead, with `host: www."),
    "without-www": ("url: 'http://127.0.0.1/fixed', host: 'www.example.org:80'", "with `host: example.org`"),
    "alias": ("url: 'http://127.0.0.1/fixed', host: example.net", "with `host: example.org`"),
    "lenient": ("url: 'http://127.0.0.1/', status: [301, 404]", "remove 404 from `status`"),
    "sign-on": ("url: 'https://127.0.0.1/fixed', host: app.example.org, verify: false", nil),
    "downgrade": ("url: 'https://127.0.0.1/www', host: example.org, verify: false", nil),
    "fragment": ("url: 'http://127.0.0.1/fragment'", nil),
    "other-site": ("url: 'http://127.0.0.1/www'", nil),
    "gateway": ("url: 'http://10.0.10.1/'", nil),
    "expected": ("url: 'http://127.0.0.1/', status: [301, 302]", nil),
    "login": ("url: 'http://127.0.0.1/app'", nil),
    "relative": ("url: 'http://127.0.0.1/admin'", nil),
    "failing": ("url: 'http://127.0.0.1/', status: 200", nil),
  ]

  @Test("The doctor warns about a check that is redirected within its site, before vipd starts and while it runs")
  func redirectWithinSite() async throws {
    // A regular expression once needed minutes for the `Location` of /long.
    let directives = """
      listen 443 ssl;
      ssl_certificate /run/certificate;
      ssl_certificate_key /run/private-key;
      set $letters \(String(repeating: "a", count: 4000));
      if ($uri = /long) { return 301 "https://\(String(repeating: "${letters}", count: 15))/\u{85}"; }
      if ($uri = /app) { return 302 https://example.org/login?next=/app; }
      if ($uri = /fragment) { return 302 "https://example.org/#/login"; }
      if ($uri = /admin) { return 302 /login; }
      if ($uri = /fixed) { return 301 https://example.org; }
      if ($uri = /port) { return 301 https://example.org:8443/port; }
      if ($uri = /www) { return 301 http://www.example.org/www; }
      return 301 https://$host$request_uri;
      """
    var file = ClusterFile()
    file.priorities = nil
    file.trackers = Self.redirects.map { "\($0.key): {http: {\($0.value.options)}}" }
    file.routers[0].track = Self.redirects.map(\.key)
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      func expectWarnings() throws {
        let arguments = ["--listen", "0", "--config", "/run/rehearsal/vipd.yaml"]
        let findings = try cluster.doctor.examine("n1", arguments, as: ["prlimit", "--cpu=20"]).findings
        let warnings = findings.filter { $0.text.contains("redirect") }
        let expected = Self.redirects.filter { $0.value.advice != nil }
        #expect(warnings.map(\.subject) == expected.map(\.key))
        for (warning, advice) in zip(warnings, expected.compactMap(\.value.advice)) {
          #expect(warning.severity == .warning && warning.sentence.contains(advice))
        }
      }
      try cluster.write(file)
      try cluster.n1.perform("ip address add 10.0.10.1/32 dev lo")
      try cluster.n1.makeCertificate()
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

  @Test("`init` accepts a redirect to a login page or to another host")
  func acceptedRedirects() async throws {
    let directives = """
      if ($host = a.example) { return 302 https://a.example/login; }
      if ($host = b.example) { return 301 https://shop.example/; }
      return 301 https://$host$request_uri;
      """
    try await Cluster.with(text: "", on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try cluster.n1.startNginx(adding: directives)
      try await cluster.wait(until: "nginx answers") {
        try cluster.n1.run("curl", ["http://127.0.0.1/"]).status.isSuccess
      }
      for (site, isAccepted) in ["a.example": true, "b.example": true, "c.example": false, "127.0.0.1": false] {
        let options = ["--directory", "/run/\(site)", "--nodes", "10.0.10.31", "--check", "http://\(site)/"]
        let result = try cluster.n1.run(Programs.beside("vipctl"), ["init", "10.0.10.39/24"] + options)
        #expect(result.status.isSuccess == isAccepted, "\(result)")
      }
    }
  }

  private func doctor(on node: String, of cluster: Cluster) throws -> String {
    try cluster.vipctl("doctor", "--listen", "0", "--json", "--config", "/run/rehearsal/vipd.yaml", on: node).output
  }
}
