import ProblemTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Follows the nginx tutorial with the servers of ``NginxSites``, and then breaks the reader's site.
@Suite("The nginx tutorial with several sites", .secondTier, .runsClusters)
struct HTTPSTutorialTests {
  enum Fault: CaseIterable {
    case deadApplication, missingDocumentRoot, expiredCertificate, blockedPort
  }

  private static let condition = "if the check fails on every node although clients are served"

  @Test("A fault of the holder's site moves the address", arguments: Fault.allCases)
  func failover(after fault: Fault) async throws {
    try await Pair.with { pair in
      try await pair.start()
      try await pair.awaitOK()
      #expect(try pair.findings(on: "web1").allSatisfy { ![.tracker, .clusterFile].contains($0.kind) })
      try pair.inject(fault, on: "web1")
      try await pair.awaitResponse(from: "web2")
    }
  }

  @Test("Neither a failback nor a drain moves the address to a host with a broken site")
  func brokenStandby() async throws {
    try await Pair.with { pair in
      try pair.inject(.missingDocumentRoot, on: "web1")
      try await pair.start()
      try await pair.awaitResponse(from: "web2")
      try await pair.reader.wait(
        for: "vipctl status", on: "web2", toSay: "web1: www.example.com fails: HTTP status 404")

      try pair.inject(.expiredCertificate, on: "web1")
      try pair.run("mv /var/www/gone \(NginxSites.documentRoot)", on: "web1")
      try await pair.reader.wait(for: "vipctl status", on: "web2", toSay: "certificate has expired")
      #expect(try pair.run("vipctl drain || true", on: "web2").contains("web2 was not drained"))

      // Clients are served, and `verify: false` would let the address return to the expired certificate.
      let finding = try #require(try pair.findings(on: "web1").first { $0.kind == .tracker })
      #expect(finding.fix.advice?.hasPrefix("repair what it checks") == true)
      #expect(try pair.run("\(finding.fix.commands[0]) || true", on: "web1").contains("certificate has expired"))
      try NginxSites.use(.valid, on: pair.testbed["web1"])
      try await pair.reader.wait(for: finding.fix.commands[0], on: "web1", toSay: "< HTTP/1.1 200")
    }
  }

  @Test("If the certificate fails on both hosts, a stopped nginx moves the address, and the advice repairs the check")
  func untrustedCertificate() async throws {
    try await Pair.with { pair in
      for node in pair.testbed.nodes { try NginxSites.use(.selfSigned, on: node) }
      try await pair.start()
      let advice = "\(Self.condition), set its `host` or `verify: false`"
      try await pair.reader.wait(for: "vipctl status", on: "web1", toSay: advice)
      try await pair.awaitResponse(from: "web1", options: "--insecure")
      try pair.run("systemctl stop nginx", on: "web1")
      try await pair.awaitResponse(from: "web2", options: "--insecure")
      // `verify` alone would move it too, but seconds later.
      try await pair.reader.wait(for: "vipctl history", on: "web2", toSay: "tcp failed on web1")

      try pair.edit("s/host: www.example.com,/& verify: false,/")
      try await pair.reader.wait(for: "vipctl status", on: "web2", toSay: "has no ready standby")
    }
  }

  @Test(
    "`init` refuses a redirect that it sees. After the doctor's cure for another, a dead application moves the address",
    arguments: ["http://www.example.com/", "https://example.com/"])
  func redirect(from url: String) async throws {
    try await Pair.with { pair in
      try await pair.start(url: url, isRefusedWhileNginxRuns: true)
      let warning = try #require(try pair.findings(on: "web1").first { $0.text.contains("redirect") })
      let cure = try #require(warning.fix.advice?.firstMatch(of: /check (\S+) instead, with `(.*?)`/))
      try pair.edit(#"/{http:/s|url: .*, status|url: "\#(cure.1)", \#(cure.2), status|"#)
      try await pair.awaitOK()
      #expect(try !pair.findings(on: "web1").contains { $0.text.contains("redirect") })
      try pair.inject(.deadApplication, on: "web1")
      try await pair.awaitResponse(from: "web2")
    }
  }

  @Test(
    "If nginx answers 200 by itself, another path or a `body` moves the address",
    arguments: [("/static", "s|/static|/|"), ("/fallback", "s/host: www.example.com/&, body: web/")])
  func wrongPage(path: String, cure: String) async throws {
    try await Pair.with { pair in
      try await pair.start(url: "https://www.example.com" + path)
      try pair.inject(.deadApplication, on: "web1")
      try await pair.awaitOK()
      // The corrected check fails on web1, which a plain reload would refuse.
      try pair.edit(cure, options: "--force")
      try await pair.awaitResponse(from: "web2")
    }
  }
}

/// The tutorial's hosts, and their reader.
private struct Pair {
  let testbed: Testbed
  let reader: PageReader

  static func with(_ body: (Pair) async throws -> Void) async throws {
    try await Testbed.with(PageReader.Environment.nginx.layout) { testbed in
      let reader = try PageReader(testbed, .nginx)
      try await reader.prepare()
      try await body(Pair(testbed: testbed, reader: reader))
    }
  }

  /// Types the commands of steps 2 to 4, with this URL as the site's.
  func start(url: String = "https://www.example.com/", isRefusedWhileNginxRuns: Bool = false) async throws {
    let tutorial = try #require(try DocumentationPage.all().first { $0.name == "Nginx.md" })
    for start in ["apt-get install", "vipctl init", "vipctl apply", "systemctl enable"] {
      var command = try #require(tutorial.commands.first { $0.text.hasPrefix(start) })
      command.text.replace("https://www.example.com/", with: url)
      command.output = []
      let stopsNginx = isRefusedWhileNginxRuns && start == "vipctl init"
      if stopsNginx {
        let refusal = try run("! \(command.text) && ! test -e /etc/vipd/vipd.yaml", on: "web1")
        #expect(refusal.contains("use --check https://www.example.com/"), "\(refusal)")
        try run("systemctl stop nginx", on: "web1")
      }
      try await reader.type(command, of: tutorial)
      if stopsNginx { try run("systemctl start nginx", on: "web1") }
    }
  }

  /// Changes the cluster file with a script for sed, and reloads it, on the standby first.
  func edit(_ script: String, options: String = "") throws {
    for host in ["web2", "web1"] {
      try run("sed -i '\(script)' /etc/vipd/vipd.yaml && vipctl reload \(options)", on: host)
    }
  }

  func inject(_ fault: HTTPSTutorialTests.Fault, on host: String) throws {
    switch fault {
    case .deadApplication: try run("systemctl stop app", on: host)
    case .missingDocumentRoot: try run("mv \(NginxSites.documentRoot) /var/www/gone", on: host)
    case .expiredCertificate: try NginxSites.use(.expired, on: testbed[host])
    case .blockedPort:
      let rule = "iifname eth0 tcp dport 443 drop"
      try testbed[host].require("nft", ["table inet f { chain a { type filter hook input priority 0; \(rule); }; }"])
    }
  }

  @discardableResult
  func run(_ command: String, on host: String) throws -> String { try reader.require(command, on: host) }

  func findings(on host: String) throws -> [Problem] {
    try DoctorTestbed(testbed: testbed).examine(host, ["--listen", "0"]).findings
  }

  func awaitOK() async throws {
    try await reader.wait(for: "vipctl status", on: "web1", toSay: "OK, 192.168.20.10 is reachable from web2")
  }

  /// Waits until a client gets the site from this host's application.
  func awaitResponse(from host: String, options: String = "") async throws {
    let request = "curl --silent --max-time 2 --connect-to ::192.168.20.10 \(options) https://www.example.com/"
    try await reader.wait(for: request, on: "laptop", toSay: host)
  }
}
