import Testing

@testable import Configuration

/// `nodes: swarm`: the managers of a Docker Swarm become the nodes of the file.
@Suite("Nodes from a Docker Swarm")
struct SwarmNodesTests {
  private static func manager(_ id: String, _ name: String, _ address: String, order: Int? = nil, day: Int)
    -> SwarmManager
  {
    SwarmManager(id: id, hostName: name, address: address, order: order, joined: "2026-03-0\(day)T12:00:00Z")
  }

  private func nodes(of managers: [SwarmManager]) throws -> [String] {
    let text = try #require(DaemonArguments(ranges: ["192.168.20.39/24"])?.fileText)
    let outcome = ClusterFile.parse(text: text, fileName: "test", managers: managers)
    #expect(outcome.followsSwarm)
    let cluster = try outcome.get()
    return cluster.nodes.map { "\($0.name) \($0.addresses[0]) \($0.priority)" }
  }

  @Test("The oldest manager comes first, whatever the order of Docker's list")
  func age() throws {
    let all = [
      Self.manager("b", "swarm2", "192.168.20.32", day: 2), Self.manager("c", "swarm3", "192.168.20.33", day: 3),
      Self.manager("a", "swarm1", "192.168.20.31", day: 1),
    ]
    let expected = ["swarm1 192.168.20.31 250", "swarm2 192.168.20.32 240", "swarm3 192.168.20.33 230"]
    #expect(try nodes(of: all) == expected)
    #expect(try nodes(of: all.reversed()) == expected)
  }

  @Test("The digest shows whether two nodes have the same managers")
  func digest() throws {
    let text = try #require(DaemonArguments(ranges: ["192.168.20.39/24"])?.fileText)
    let all = [
      Self.manager("a", "swarm1", "192.168.20.31", day: 1), Self.manager("b", "swarm2", "192.168.20.32", day: 2),
    ]
    func digest(_ managers: [SwarmManager]) -> String {
      ClusterFile.parse(text: text, fileName: "test", managers: managers).digest
    }
    #expect(digest(all) == digest(all.reversed()) && digest(all) != digest(all.dropLast()))
  }

  @Test("A host that left by force and joined again is one node")
  func again() throws {
    let all = [
      Self.manager("a", "swarm1", "192.168.20.31", day: 1), Self.manager("b", "swarm2", "192.168.20.32", day: 2),
      Self.manager("c", "swarm1", "192.168.20.31", day: 3),
    ]
    #expect(try nodes(of: all) == ["swarm2 192.168.20.32 250", "swarm1 192.168.20.31 240"])
  }

  @Test("Labels come first, and an ID replaces a host name that an older manager has")
  func labels() throws {
    let all = [
      Self.manager("id1", "host", "192.168.20.31", day: 1), Self.manager("id2", "host", "192.168.20.32", day: 2),
      Self.manager("id3", "best", "192.168.20.33", order: 1, day: 3),
    ]
    #expect(
      try nodes(of: all) == ["best 192.168.20.33 250", "host 192.168.20.31 240", "id2 192.168.20.32 230"])
  }

  @Test(
    "Without a Swarm, a file is checked with three managers on its network that have none of the virtual addresses",
    arguments: [
      "[{name: r, vrid: 1, addresses: [\"fd10::39/64\"]}]",
      "[{name: r, vrid: 1, addresses: [192.168.20.39/24]}, {name: s, vrid: 2, addresses: [192.168.20.2/24]}]",
      "\n  - name: r\n    vrid: 1\n    addresses:\n      - 192.168.20.39/24",
      "[{name: r, vrid: 1, addresses: [{address: 192.168.20.201/28}]}]",
    ])
  func examples(routers: String) throws {
    let text = "cluster: a\nnodes: swarm\nvirtual_routers: \(routers)\n"
    let outcome = ClusterFile.parse(text: text, fileName: "test")
    #expect(outcome.diagnostics.isEmpty, "\(outcome.diagnostics)")
    #expect(try outcome.get().nodes.count == 3)
  }

  @Test(
    "`nodes: swarm` is recognized in each spelling that YAML allows",
    arguments: [
      "nodes: swarm   # all managers", "nodes: \"swarm\"", "nodes: 'swarm'", "nodes:\n  swarm", "\"nodes\": swarm",
    ])
  func spellings(line: String) throws {
    let text = "cluster: a\n\(line)\nvirtual_routers: [{name: r, vrid: 1, addresses: [192.168.20.39/24]}]\n"
    let managers = (1...2).map { Self.manager("\($0)", "swarm\($0)", "192.168.20.3\($0)", day: $0) }
    #expect(
      try ClusterFile.parse(text: text, fileName: "t", managers: managers).get().nodes.map(\.name.rawValue) == [
        "swarm1", "swarm2",
      ])
    let flow = "{cluster: a, \(line.contains("#") || line.contains("\n") ? "nodes: swarm" : line), virtual_routers: []}"
    #expect(ClusterFile.parse(text: flow, fileName: "t").followsSwarm)
  }

  @Test("Only `nodes: swarm` at the top level follows the Swarm")
  func others() {
    for text in ["nodes: [swarm]\n", "control:\n  nodes: swarm\n", "nodes: Swarm\n"] {
      #expect(!ClusterFile.parse(text: text, fileName: "t").followsSwarm)
    }
  }

  @Test("Without managers, the error points at the word `swarm`")
  func withoutManagers() {
    let outcome = ClusterFile.parse(
      text: "cluster: a\nnodes: swarm\nvirtual_routers: []\n", fileName: "t", managers: [])
    #expect(
      outcome.diagnostics.contains {
        $0.message == "the Swarm's managers are not known here" && $0.line == 2 && $0.column == 8
      })
  }

  @Test("In a container, vipd names the trackers that do not see the host")
  func container() throws {
    let text = """
      cluster: a
      nodes: [{name: a, address: 192.168.20.31}, {name: b, address: 192.168.20.32}]
      trackers: {nginx: {process: nginx}, job: {unit: nginx.service}, page: {tcp: 80}, proxy: {docker: on}}
      virtual_routers: [{name: r, vrid: 1, addresses: [192.168.20.39/24], track: [nginx, job, page, proxy]}]

      """
    let warnings = try ClusterFile.parse(text: text, fileName: "test").get().containerWarnings
    #expect(warnings.map { $0.prefix { $0 != ":" } } == ["tracker nginx", "tracker job"])
  }
}
