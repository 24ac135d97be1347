import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Runs each command of the documentation's pages on the hosts that the page names, in the order of the page, and
/// compares the output.
@Suite("The documentation", .secondTier)
struct DocumentationTests {
  @Test(
    "Each command that a page shows does what the page says", .runsClusters,
    arguments: try DocumentationPage.all().filter { page in !page.commands.isEmpty && page.name != TraefikTests.tutorial
    })
  func commands(_ page: DocumentationPage) async throws {
    // Each part of a page that names another environment gets new hosts.
    let names = try page.commands.map { command in try #require(command.environment) }
    for name in Set(names).sorted() {
      let environment = try #require(PageReader.Environment(rawValue: name))
      try await Testbed.with(environment.layout) { testbed in
        let reader = try PageReader(testbed, environment)
        try await reader.prepare()
        for command in page.commands where command.environment == name { try await reader.type(command, of: page) }
      }
    }
  }

  @Test("The migration works as typed if only root can read keepalived.conf, and publishes nothing", .runsClusters)
  func privateKeepalivedFiles() async throws {
    let page = try #require(try DocumentationPage.all().first { $0.name == "FromKeepalived.md" })
    try await Testbed.with(PageReader.Environment.keepalived.layout) { testbed in
      let reader = try PageReader(testbed, .keepalived)
      try await reader.prepare()
      for node in testbed.nodes { try node.perform("chmod 600 /etc/keepalived/keepalived.conf") }
      for command in page.commands where command.environment == "keepalived" {
        try await reader.type(command, of: page)
        if command.text.hasPrefix("vipctl apply") {
          #expect(try testbed[command.host].shell("stat --format %U:%G:%a /etc/vipd/vipd.yaml") == "root:vipd:640\n")
        }
      }
    }
  }
}
