// `when_cut_off: release` and `witness` in the cluster file.

import Configuration
import Testing
import VRRP

struct QuorumFileTests {
  private func file(_ key: String = "preempt: true", witness: String = "{name: w, address: 10.0.0.3, witness: true}, ")
    -> String
  {
    clusterFile(
      nodes: "nodes: [\(witness){name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}]",
      more: "    when_cut_off: release\n    \(key)\n  - {name: other, vrid: 13, addresses: [10.0.0.10/24]}")
  }

  @Test("A witness votes, and has no part in anything else")
  func witness() throws {
    let cluster = try configuration(file())
    let own = cluster.virtualRouters(for: node("w"))
    #expect(own.map(\.quorumRule?.isWitness) == [true] && own[0].trackers.isEmpty)
    let others = cluster.virtualRouters(for: node("a"))
    #expect(others.map { $0.families[0].peers.map(\.node) } == [["w", "b"], ["b"]])
    #expect(others.map(\.keepsConnections) == [false, false] && others[0].priority.rawValue == 250)
    let text = CheckReport(ClusterFile.parse(text: file(), fileName: "f")).text()
    #expect(
      text.contains("2 of 3 nodes agree") && text.contains("connections are not kept") && text.hasSuffix("f: good\n"))
  }

  @Test("Two nodes without a witness are rejected")
  func pair() {
    #expect(diagnostics(of: file(witness: "")).joined().contains("error: 'when_cut_off: release' needs three nodes"))
  }

  @Test("A witness with a priority is rejected")
  func witnesses() {
    let found = diagnostics(of: file().replacing("witness: true", with: "witness: true, priority: 200"))
    #expect(found.count == 1 && found[0].hasSuffix("a witness has no priority"))
  }

  @Test("A cluster in which all nodes but one are witnesses is reported")
  func tooManyWitnesses() {
    let alone = file().replacing("10.0.0.2}", with: "10.0.0.2, witness: true}")
    #expect(diagnostics(of: alone).joined().contains("no other can take over"))
  }

  @Test(
    "Settings that do not suit quorum mode are reported",
    arguments: [
      ("lease: off", "needs the lease"), ("interval: 2s", "at most 1s"),
      ("connections: keep", "cannot keep connections"),
      ("nodes: [a, w]", "'w' is a witness"), ("notify: [/demote]", "warning: a failover takes 41"),
      ("routes: [{to: default, via: 192.0.2.1}]", "warning: this route stays on a host whose vipd is killed"),
    ])
  func mistakes(_ key: String, _ message: String) {
    #expect(diagnostics(of: file(key)).joined().contains(message))
  }
}
