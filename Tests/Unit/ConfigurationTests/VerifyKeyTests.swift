// What `vipctl check` says about `verify: {failover: true}`.

import Configuration
import Testing

struct VerifyKeyTests {
  @Test(
    "The report describes the rule, or warns that it can never act",
    arguments: [
      (3, false, "the holder drains itself until `vipctl resume`; its other addresses move too"),
      (2, false, "'failover' has no effect: it takes three nodes"),
      (3, true, "'failover' has no effect: only the primary"),
    ])
  func report(nodeCount: Int, isPrimary: Bool, expected: String) {
    let nodes = (1...nodeCount).map { "{name: n\($0), address: 10.0.0.\($0)}" }.joined(separator: ", ")
    let file = clusterFile(
      nodes: "nodes: [\(nodes)]", trackers: "trackers: {docker: {tcp: 80, primary: \(isPrimary)}}",
      more: "    verify: {tcp: 443, failover: true}")
    let text = CheckReport(ClusterFile.parse(text: file, fileName: "f")).text()
    #expect(text.contains(expected))
    #expect(text.contains("has no effect") != text.contains("drains itself"))
  }

  @Test("Nodes without IPv6 addresses cannot show that a dual-stack address would work on a successor")
  func dualStack() {
    let file = """
      cluster: web
      nodes: [{name: n1, address: 10.0.0.1}, {name: n2, address: 10.0.0.2}, {name: n3, address: 10.0.0.3}]
      virtual_routers:
        - {name: web, vrid: 1, addresses: [10.0.0.9/24, "fd00::9/64"], verify: {tcp: 443, failover: true}}
      """
    let text = CheckReport(ClusterFile.parse(text: file, fileName: "f")).text()
    #expect(text.contains("'failover' has no effect: no successor has an address of its own in each family"))
  }
}
