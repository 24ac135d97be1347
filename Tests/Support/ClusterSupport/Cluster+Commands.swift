// Commands and waits that several suites share.

import ProblemTypes
import Status
import Testbed
import Testing

extension Cluster {
  func command(_ words: String..., on node: String) throws {
    try self[node].require(Programs.beside("vipctl"), words)
  }

  /// Runs vipctl, which may fail.
  func vipctl(_ words: String..., on node: String) throws -> CommandResult {
    try self[node].run(Programs.beside("vipctl"), words)
  }

  /// Waits until the log of a node's vipd has all these texts.
  func awaitLog(of node: String, saying texts: String...) async throws {
    try await wait(until: "\(node) logs \(texts)") { try texts.allSatisfy(daemon(node).log.contains) }
  }

  /// Starts keepalived in place of vipd, with the virtual router of the default ``ClusterFile``.
  @discardableResult
  func startKeepalived(on node: String, priority: Int) throws -> NodeProcess {
    var instance = KeepalivedInstance(priorities: [node: priority], addresses: ["\(Self.address)/24"])
    instance.vrid = 12
    instance.unicastTTL = 255
    let text = KeepalivedFile([instance]).text(for: node, among: testbed.layout.nodes)
    return try start(node, running: .keepalived { _ in text })
  }

  func filter(_ hook: String, _ rule: String, on node: String) throws {
    try self[node].require(
      "nft", ["table inet firewall { chain a { type filter hook \(hook) priority 0; \(rule); }; }"])
  }

  /// A node sends its list before it updates its status.
  func waitForList(of count: Int, on node: String = "n1") async throws {
    try await wait(until: "\(node) lists \(count) connections") { try status(node).connections.open == count }
  }

  func waitForNoRules(on node: String) async throws {
    let script = "nft list tables; ip address show lo; for v in 4 6; do ip -$v rule; ip -$v route show table 9112; done"
    try await wait(until: "\(node) has removed its rules") {
      try !self[node].run("sh", ["-c", script]).output.contains(/vipd-system-test|10\.39|::39/)
    }
  }

  /// Starts vipd on n1, whose own address must be on an interface that reaches no other host.
  func expectRefusalOfOwnAddress(on interface: String) async throws {
    let daemon = try start("n1")
    let reason = "on \(interface), where VRRP reaches no other node"
    try await wait(until: "vipd says why") {
      daemon.log.contains("ingress: cannot hold its addresses: this node's address 10.0.10.31 is \(reason)")
    }
    let check = try self["n1"].run(Programs.beside("vipctl"), ["check", "/run/rehearsal/vipd.yaml"])
    #expect(
      check.status == .exited(1) && check.output.contains("error: this host has 10.0.10.31 \(reason)"), "\(check)")
    #expect(try router(on: "n1").state == .initialize)
  }

  /// Waits until the summary of a node has exactly these problems.
  func waitForProblems(_ kinds: [Problem.Kind], on node: String) async throws {
    var problems: [Problem]?
    try await wait(until: "\(node) reports \(kinds.map(\.rawValue)), not \(problems ?? [])") {
      problems = try status(node).summary.problems
      return problems?.map(\.kind) == kinds
    }
  }
}
