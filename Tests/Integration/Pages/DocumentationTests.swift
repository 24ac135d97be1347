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
    let note = """
      vipctl: note: vipd.yaml has mode 600, because not everyone can read lb1/keepalived.conf (after you copy it to a
      node, let vipd read it: `chown root:vipd /etc/vipd/vipd.yaml && chmod 640 /etc/vipd/vipd.yaml`)
      """
    try await Testbed.with(PageReader.Environment.keepalived.layout) { testbed in
      let reader = try PageReader(testbed, .keepalived)
      try await reader.prepare()
      for node in testbed.nodes { try node.perform("chmod 600 /etc/keepalived/keepalived.conf") }
      for var command in page.commands {
        if command.text.contains("--output vipd.yaml") { command.output.insert(note, at: command.output.count - 1) }
        try await reader.type(command, of: page)
        if command.text == "vipctl reload" {
          #expect(try testbed[command.host].shell("stat --format %U:%G:%a /etc/vipd/vipd.yaml") == "root:vipd:640\n")
        }
      }
    }
  }
}
