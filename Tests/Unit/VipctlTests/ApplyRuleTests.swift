import Configuration
import Status
import Testing
import TextOutput

@testable import ControlTool

/// The decisions of `vipctl apply`: the order, the right host, when a change has settled, and what it reports.
struct ApplyRuleTests {
  private static func file(nodes: [Int]) -> String {
    let entries = nodes.map { "{name: swarm\($0), address: 10.0.10.3\($0)}" }.joined(separator: ", ")
    return "cluster: c\nnodes: [\(entries)]\nvirtual_routers: [{name: ingress, vrid: 12, addresses: [10.0.10.39/24]}]\n"
  }

  private static func summary(_ state: String, on holder: String = "swarm1") throws -> ClusterSummary {
    let address = """
      {"virtual_router": "ingress", "addresses": ["10.0.10.39"], "holders": ["\(holder)"], "since_seconds": 9,
       "next": null, "ready": false, "state": "\(state)", "pinned": false, "moves_last_hour": 0}
      """
    return ClusterSummary(problems: [], addresses: [try JSON.decode(AddressSummary.self, from: address.utf8)])
  }

  @Test(
    "Removed nodes change first, then standbys, holders, and added nodes",
    arguments: [
      ([1, 2, 3], 1, [3, 2, 1]), ([1, 2, 3], 3, [2, 1, 3]), ([2, 3], 1, [1, 3, 2]), ([4, 1, 2], 2, [3, 1, 2, 4]),
    ])
  func order(nodes: [Int], holder: Int, expected: [Int]) throws {
    var status = NodeStatus.fine
    status.addresses = ["10.0.10.31"]
    status.summary = try Self.summary("healthy", on: "swarm\(holder)")
    status.nodes = try (1...3).map { number in
      let entry = #"{"node": "swarm\#(number)", "alive": true, "last_report_seconds": 1}"#
      return try JSON.decode(ClusterNodeStatus.self, from: entry.utf8)
    }
    let new = try ClusterFile.parse(text: Self.file(nodes: nodes), fileName: "new").get()
    let all = ApplyNode.all(running: status, onDisk: nil, new: new)
    #expect(all.map(\.name) == expected.map { "swarm\($0)" })
    #expect(all.map(\.addresses) == expected.map { ["10.0.10.3\($0)"] })
  }

  @Test(
    "Only the right host with a recent vipd is used",
    arguments: [
      ("swarm1", "10.0.10.31", "0.12.0", nil), ("swarm1", "10.0.10.31", "1.0.0", nil),
      ("swarm2", "10.0.10.32", "0.12.0", "this host is swarm1, not swarm2"),
      ("swarm1", "10.0.20.31", "0.12.0", "this host does not have 10.0.20.31"),
      ("swarm1", "10.0.10.31", "0.11.6", "vipd 0.11.6 cannot try a file (upgrade it to 0.12 or later first)"),
    ] as [(String, String, String, String?)])
  func identity(name: String, address: String, version: String, expected: String?) {
    var host = HostState(addresses: ["10.0.10.31"], status: .fine)
    host.status?.version = version
    let node = ApplyNode(name: name, addresses: [address], role: .standby)
    #expect(host.obstacle(toBeing: node, path: ClusterFile.standardPath) == expected)
  }

  @Test(
    "Only an address that worked before must work afterwards, on whichever node",
    arguments: [
      ("healthy", "healthy", true), ("reachable", "held", true), ("healthy", "not_held", false),
      ("healthy", "starting", false), ("reachable", "unreachable", false), ("unhealthy", "unhealthy", true),
    ])
  func settling(before: String, after: String, isSettled: Bool) throws {
    let now = try Self.summary(after, on: "swarm2")
    #expect(try (Settling.obstacle(inCluster: now, before: Self.summary(before)) == nil) == isSettled)
    #expect(Settling.obstacle(inCluster: now, before: now, removed: "swarm2") == "swarm2 still holds 10.0.10.39")
  }

  @Test(
    "The report tells the running file from the one on disk",
    arguments: [
      ("old", "old", "has the old file"), ("new", "new", "has the new file"), ("third", "third", "has another file"),
      ("old", "new", "runs the old file, but has the new file on disk, which a restart would apply"),
      (nil, "new", "has the new file, and vipd is not running"), (nil, nil, "has no file, and vipd is not running"),
    ] as [(String?, String?, String)])
  func report(running: String?, onDisk: String?, expected: String) {
    func digest(_ text: String) -> String { ClusterFile.parse(text: text, fileName: "").digest }
    func host(running: String?, onDisk: String?) -> HostState {
      var host = HostState(file: onDisk.map { Array($0.utf8) })
      if let running {
        host.status = .fine
        host.status?.configuration.digest = digest(running)
      }
      return host
    }
    let before = host(running: "old", onDisk: "old")
    #expect(host(running: running, onDisk: onDisk).description(since: before, newDigest: digest("new")) == expected)
  }
}
