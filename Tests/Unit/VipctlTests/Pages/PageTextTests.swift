import FoundationEssentials
import Repository
import Testing

@testable import ClusterSupport

/// Compares the pages and the workflow with the files that they describe. It runs no program.
struct PageTextTests {
  private static func text(of path: String) throws -> String {
    try String(contentsOfFile: "\(Repository.root)/\(path)", encoding: .utf8)
  }

  @Test("The workflow runs all tests, and builds each kind of file with the README's version of Swift")
  func workflow() throws {
    let workflow = try Self.text(of: ".github/workflows/ci.yml")
    let programs = workflow.matches(of: /- run: (\S+)/).map(\.output.1)
    let artifacts: Substring = "Packaging/scripts/artifacts"
    let dependencies: Substring = "Packaging/scripts/dependencies"
    let jobs: [[Substring]] = [
      ["git", "echo", ".ci/run"], [dependencies, "Packaging/scripts/swift-build"],
      ["git", "Packaging/rehearse", "Tests/run"], [artifacts], [artifacts, "gh"],
    ]
    #expect(programs == Array(jobs.joined()))
    #expect(workflow.contains("needs: [test, build]"), "a release must not wait for the latest Swift")
    let dockerfile = try Self.text(of: "Packaging/docker/Dockerfile")
    #expect(workflow.contains("artifact: [deb, image, rpm]"))
    let swift = try #require(Self.text(of: "README.md").firstMatch(of: /Swift ([0-9]+\.[0-9]+)/)).output.1
    #expect(dockerfile.contains("FROM swift:\(swift)-") && workflow.contains("image: swift:\(swift)-"))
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
    #expect(named == Set(sources.filter { !$0.contains(".") }))
  }
}
