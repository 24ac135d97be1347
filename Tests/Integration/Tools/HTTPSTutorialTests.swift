import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Follows the nginx tutorial as a reader whose nginx redirects port 80, and passes HTTPS to an application on its host.
@Suite("The nginx tutorial with an HTTPS site", .secondTier, .runsClusters)
struct HTTPSTutorialTests {
  enum Fault: CaseIterable {
    case deadApplication, blockedPort
  }

  private static let site = """
    listen 443 ssl;
    ssl_certificate /run/certificate;
    ssl_certificate_key /run/private-key;
    if ($scheme = http) { return 301 https://$host$request_uri; }
    location = / { proxy_pass http://127.0.0.1:8080; }
    """

  @Test("With the check that step 3 names, a fault behind the redirect moves the address", arguments: Fault.allCases)
  func failover(after fault: Fault) async throws {
    let tutorial = try #require(try DocumentationPage.all().first { $0.name == "Nginx.md" })
    func command(_ start: String) throws -> DocumentationPage.Command {
      try #require(tutorial.commands.first { $0.text.hasPrefix(start) })
    }
    let initCommand = try command("vipctl init").text
    let introduction = tutorial.text.split(separator: initCommand)[0]
    let check = try #require(introduction.firstMatch(of: /`(--check https:\S+)`/)).1

    try await Testbed.with(PageReader.Environment.nginx.layout) { testbed in
      let reader = try PageReader(testbed, .nginx)
      func wait(for command: String, on host: String, toSay text: String) async throws {
        var output = ""
        try await eventually(within: .seconds(30), "\(command) says \(text), not \(output)") {
          output = try reader.require("\(command) | cat", on: host)
          return output.contains(text)
        }
      }
      let request = "curl --silent --insecure --location --max-time 2 http://192.168.20.10/"

      try await reader.prepare()
      var applications: [NodeProcess] = []
      for node in testbed.nodes {
        try reader.require("systemctl stop nginx && apt-get install vipd", on: node.name)
        applications.append(try await node.startHTTPService(port: 8080))
        try node.makeCertificate()
        try node.startNginx(adding: Self.site)
      }
      try reader.require(initCommand.replacing(/--check \S+/, with: check), on: "web1")
      for start in ["tar ", "systemctl enable"] { try await reader.type(command(start), of: tutorial) }
      try await wait(for: "vipctl status", on: "web1", toSay: "OK, 192.168.20.10 is reachable from web2")
      try await wait(for: request, on: "laptop", toSay: "web1")
      #expect(try !reader.require("vipctl doctor --listen 0 | cat", on: "web1").contains("redirect"))

      switch fault {
      case .deadApplication: applications[0].kill()
      case .blockedPort:
        let rule = "iifname eth0 tcp dport 443 drop"
        try testbed["web1"].require(
          "nft", ["table inet f { chain a { type filter hook input priority 0; \(rule); }; }"])
      }
      try await wait(for: request, on: "laptop", toSay: "web2")
    }
  }
}
