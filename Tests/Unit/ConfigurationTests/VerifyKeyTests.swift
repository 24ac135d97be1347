import Configuration
import Testing

/// What `vipctl check` says about `verify: {failover: true}`.
struct VerifyKeyTests {
  @Test(
    "The report describes the rule, or warns that it can never act",
    arguments: [
      (3, false, "n1: 250 → 229, so it still replaces a node with a failed check"),
      (3, false, "weight -42, computed"), (2, false, "n2: 240 → 229"),
      (1, false, "'failover' has no effect: there is no standby"),
      (3, true, "'failover' has no effect: only the primary"),
    ])
  func report(nodeCount: Int, isPrimary: Bool, expected: String) {
    let nodes = (1...nodeCount).map { "{name: n\($0), address: 10.0.0.\($0)}" }.joined(separator: ", ")
    let file = clusterFile(
      nodes: "nodes: [\(nodes)]", trackers: "trackers: {docker: {tcp: 80, primary: \(isPrimary)}}",
      more: "    verify: {tcp: 443, failover: true}")
    let text = CheckReport(ClusterFile.parse(text: file, fileName: "f")).text()
    #expect(text.contains(expected))
    #expect(text.contains("has no effect") != text.contains("is demoted"))
  }

  @Test(
    "Only MySQL's port gets a note",
    arguments: [("{tcp: 3306}", true), ("{tcp: 3306, failover: true}", true), ("{tcp: 5432}", false)])
  func mysql(verify: String, hasNote: Bool) {
    let text = checkOutput(trackers: "db: {tcp: 3306}", "track: [db], verify: \(verify)")
    #expect(text.contains("note: MySQL and MariaDB block") == hasNote)
    #expect(text.hasSuffix("f: good\n"))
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

  @Test(
    "Explicit weights stay, a demotion stops at priority 2, and the report shows the order",
    arguments: [
      (250, 240, "n2: 240 → 229, so it does not replace n1 if only docker fails (235)"), (200, 50, "n2: 50 → 2,"),
    ])
  func order(first: Int, second: Int, expected: String) {
    let file = clusterFile(
      nodes:
        "nodes: [{name: n1, address: 10.0.0.1, priority: \(first)}, {name: n2, address: 10.0.0.2, priority: \(second)}]",
      trackers: "trackers: {docker: {tcp: 80, weight: -15}}", more: "    verify: {tcp: 443, failover: true}")
    #expect(CheckReport(ClusterFile.parse(text: file, fileName: "f")).text().contains(expected))
  }

  @Test("Weights below two steps get one warning for each virtual router")
  func smallWeights() {
    let file = """
      cluster: web
      nodes: [{name: n1, address: 10.0.10.1}, {name: n2, address: 10.0.10.2}, {name: n3, address: 10.0.10.3}]
      trackers: {a: {tcp: 80, weight: -30}, b: {tcp: 81, weight: -41}, c: {tcp: 82, weight: -42}}
      virtual_routers:
        - {name: web, vrid: 1, addresses: [10.0.10.8/24], track: [a, b, c], verify: {tcp: 443, failover: true}}
        - {name: api, vrid: 2, addresses: [10.0.10.9/24], track: [b], verify: {tcp: 443, failover: true}}
      """
    let suggestions = hints(about: file).map { hint in String(hint.prefix { $0 != ";" }) }
    #expect(suggestions == ["weights that would work: a -42, b -42", "a weight that would work: b -42"])
  }

  @Test(
    "A small weight gets that warning only if it can rank a node before a demoted one",
    arguments: [
      (-21, true, "keep", true), (21, true, "keep", true), (-22, true, "keep", false), (22, true, "keep", false),
      (0, true, "keep", false), (-21, false, "keep", false), (-21, true, "release", false),
    ])
  func smallWeight(weight: Int, failsOver: Bool, whenAllFail: String, warns: Bool) {
    let file = clusterFile(
      nodes: "nodes: [{name: n1, address: 10.0.0.1, priority: 200}, {name: n2, address: 10.0.0.2, priority: 190}]",
      trackers: "trackers: {docker: {tcp: 80, weight: \(weight)}}",
      more: "    verify: {tcp: 443, failover: \(failsOver)}\n    when_all_fail: \(whenAllFail)")
    let found = diagnostics(of: file)
    #expect(found.count == (warns ? 1 : 0), "\(found)")
    #expect(found.allSatisfy { $0.contains("warning: virtual router 'web': a demoted node") })
  }
}
