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
    let environment = try #require(page.environment.flatMap(PageReader.Environment.init))
    try await Testbed.with(environment.layout) { testbed in
      let reader = try PageReader(testbed, environment)
      try await reader.prepare()
      for command in page.commands { try await reader.type(command, of: page) }
    }
  }

}
