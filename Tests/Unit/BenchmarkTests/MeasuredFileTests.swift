import Configuration
import Testing

@testable import benchmark

/// The cluster files of the benchmark, which runs too rarely to reveal a mistake in them.
struct MeasuredFileTests {
  @Test("The soak test's file is valid, and has alerts and `failover`")
  func soak() throws {
    let text = Soak.clusterFile(revision: 1)
    #expect(try ClusterFile.parse(text: text, fileName: "soak").get().alerts.count == 2)
    #expect(text.contains("failover: true"))
  }

  @Test("Only the set-up with a script has a health check", arguments: [Contender.Checks.none, .script])
  func script(checks: Contender.Checks) throws {
    let text = try Contender.clusterFile(Contender.Setup(checks: checks))
    #expect(try ClusterFile.parse(text: text, fileName: "script").get().trackers.count == (checks == .script ? 1 : 0))
  }

  @Test("The file for timing commands is valid", arguments: [2, 20])
  func commands(nodes: Int) throws {
    let text = CommandTimer.clusterFile(nodes: nodes, addresses: 2)
    #expect(try ClusterFile.parse(text: text, fileName: "commands").get().nodes.count == nodes)
  }

  @Test("swarm.yaml fits the test bed")
  func readme() throws {
    let setup = Contender.Setup.readme
    let text = try Contender.clusterFile(setup)
    let cluster = try ClusterFile.parse(text: text, fileName: "readme").get()
    #expect(cluster.nodes.map(\.name.rawValue) == ["n1", "n2", "n3"])
    #expect(text.contains(setup.interfaceAddress(0)) && text.contains("interval: \(setup.intervalMs)ms"))
  }
}
