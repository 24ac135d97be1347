// Runs each command of the documentation's pages on the hosts that the page names, in the order of the page, and compares the
// output.

import FoundationEssentials
import Repository
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

@Suite("The documentation")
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

  @Test("No page shows dots in place of output")
  func realOutput() throws {
    for page in try DocumentationPage.all() {
      #expect(!page.commands.flatMap(\.output).contains { line in line.contains("…") }, "\(page.name)")
    }
  }

  @Test("Each alert has a section in the monitoring guide, and each section has an alert")
  func alerts() throws {
    let page = try #require(try DocumentationPage.all().first { $0.name == "Monitoring.md" })
    let chapters = Set(page.text.matches(of: /## (Vipd\w+)\n/).map { String($0.output.1) })
    let rules = "\(Repository.root)/Packaging/monitoring/vipd.rules.yml"
    let alerts = try String(contentsOfFile: rules, encoding: .utf8).matches(of: /- alert: (\w+)\n/)
    #expect(chapters == Set(alerts.map { String($0.output.1) }))
  }

  @Test("The architecture page lists exactly the folders of Sources")
  func modules() throws {
    let page = try #require(try DocumentationPage.all().first { $0.name == "Architecture.md" })
    let named = Set(page.text.matches(of: /\n\| `(\w+)` \|/).map { String($0.output.1) })
    let sources = try FileManager.default.contentsOfDirectory(atPath: "\(Repository.root)/Sources")
    #expect(named == Set(sources))
  }
}
