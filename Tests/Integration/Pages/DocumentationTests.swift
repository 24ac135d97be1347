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
}
