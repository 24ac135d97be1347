import Configuration
import ConfigurationFiles
import FoundationEssentials
import NetworkTypes
import Repository
import Testing
import VRRP

/// The example files of the package, and errors when a file is read from disk.
@Suite struct ExampleTests {
  @Test(arguments: exampleNames) func passesTheCheckWithoutAWarning(name: String) throws {
    let report = CheckReport(try load(example: name))
    #expect(report.outcome.diagnostics.map(\.description) == [])
    #expect(report.exitCode(strict: true) == 0)
    #expect(report.text().hasSuffix("\(name).yaml: good\n"))
  }

  /// In each example, any single failed tracker moves the address to the next node.
  @Test(arguments: exampleNames) func everyFailureMovesTheAddress(name: String) throws {
    let cluster = try load(example: name).get()
    for router in cluster.virtualRouters {
      #expect(!router.trackers.isEmpty)
      for failover in cluster.failoverCases(of: router) where failover.next != nil {
        #expect(router.trackers.allSatisfy { failover.moves(failed: [$0.tracker]) })
      }
    }
  }

  /// `Packaging/rehearse` and the tutorial's screenshot use that example too.
  @Test(
    "The Swarm example is the file of the README and of the tutorials, plus the two optional lines",
    arguments: ["README.md"] + ["SwarmManagers", "FromKeepalived"].map { "Packaging/Documentation/tutorials/\($0).md" })
  func isTheSame(page: String) throws {
    let text = try String(contentsOfFile: "\(Repository.root)/\(page)", encoding: .utf8)
    let lines = text.split(separator: "\n")
    let start = try #require(lines.lastIndex { $0.hasPrefix("cluster: ") })
    let file = lines[start...].prefix { $0 != "```" }
    #expect(file.allSatisfy { !$0.contains("connections: keep") }, "the first file must be safe on every network")
    let tutorialPath = "\(Repository.root)/Packaging/Documentation/tutorials/SwarmManagers.md"
    let tutorial = try String(contentsOfFile: tutorialPath, encoding: .utf8).split(separator: "\n")
    let optionalStart = try #require(tutorial.firstIndex { $0.hasPrefix("    connections: keep") })
    let example = Array(file) + tutorial[optionalStart...].prefix(2)
    let cluster = try ClusterFile.parse(text: example.joined(separator: "\n") + "\n", fileName: page).get()
    #expect(try cluster == load(example: "swarm").get())
  }

  @Test("The container tutorial cuts the optional lines off the Swarm example")
  func containerFile() throws {
    let page = try String(
      contentsOfFile: "\(Repository.root)/Packaging/Documentation/tutorials/Container.md", encoding: .utf8)
    let marker = try #require(page.firstMatch(of: #/sed '/(.+)/,\$d'/#)).1
    let example = try String(contentsOfFile: "\(Repository.root)/Packaging/examples/swarm.yaml", encoding: .utf8)
    let removed = example.split(separator: "\n").drop { !$0.contains(marker) }
    #expect(removed.compactMap { $0.prefixMatch(of: /\s*(\w+):/)?.1 } == ["connections", "interval"])
  }

  @Test("The README's track script fits into its cluster without a warning")
  func trackScript() throws {
    let readme = try String(contentsOfFile: "\(Repository.root)/README.md", encoding: .utf8)
    let tracker = try #require(readme.split(separator: "\n").first { $0.hasPrefix("  app: ") })
    let text = try String(contentsOfFile: "\(Repository.root)/Packaging/examples/swarm.yaml", encoding: .utf8)
      .replacing("trackers:\n", with: "trackers:\n\(tracker)\n").replacing("track: [", with: "track: [app, ")
    #expect(ClusterFile.parse(text: text, fileName: "README.md").diagnostics.map(\.description) == [])
  }

  @Test("In the example with two interfaces, an address keeps its own interface")
  func twoInterfaces() throws {
    let cluster = try load(example: "two-interfaces").get()
    let view = try #require(cluster.virtualRouters(for: node("edge2")).first)
    #expect(view.families.map(\.localAddress) == [ip("10.20.0.2")])
    #expect(view.families[0].addresses.map(\.interface) == ["eth1", nil])
  }

  @Test func filesThatCanNotBeRead() {
    #expect(throws: UnreadableFile.self) { try ClusterFile.load(path: "/nonexistent/vipd.yaml") }
    #expect {
      try ClusterFile.load(path: "/nonexistent/vipd.yaml")
    } throws: {
      "\($0)" == "/nonexistent/vipd.yaml: cannot open: no such file or directory"
    }
    #expect {
      try ClusterFile.load(path: Repository.root)
    } throws: {
      "\($0)" == "\(Repository.root): is a directory (add the name of the cluster file)"
    }
    #expect {
      try ClusterFile.load(path: "/dev/zero")
    } throws: {
      "\($0)" == "/dev/zero: is not a file"
    }
  }
}
