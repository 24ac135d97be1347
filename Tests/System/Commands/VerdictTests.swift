import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// What an admin reads first when woken at night: the same words in `vipctl status`, `vipctl probe`, and `vipctl
/// doctor`.
@Suite("The verdict", .runsClusters, .printsDaemonLogs)
struct VerdictTests {
  @Test("The first status after the start is no alarm, although the first check is not over")
  func start() async throws {
    let file = ClusterFile(trackers: [
      "proxy": "script: 'while [ ! -e /run/go ]; do sleep 0.1; done', shell: true, timeout: 60s"
    ])
    try await Cluster.with(file, on: .lan(nodes: 1), daemons: false) { cluster in
      try cluster.start("n1")
      try await cluster.wait(until: "vipd answers") { (try? cluster.status("n1")) != nil }
      #expect(try cluster.status("n1").summary.level == .starting)
      try await cluster.holder(is: "n1")
      let probe = try ShopFixture.vipctl("probe", on: "n1", cluster)
      #expect(probe.output.contains("UNKNOWN - system-test: 10.0.10.39 is not checked yet"), "\(probe)")
      #expect(try cluster.status("n1").summary.problems == [])
      try cluster["n1"].write("", toRun: "go")
      try await ShopFixture.read("started", on: "n1", ["OK, 10.0.10.39 passes its checks"], probe: 0, cluster)
    }
  }

  @Test("A firewall rule that two standbys lack is one line, one finding, and one alert, on every node")
  func firewall() async throws {
    try await Cluster.with(text: ShopFixture.file, on: ShopFixture.layout, daemons: false) { cluster in
      // The messages must not name the nodes in the order in which they were first heard.
      for node in ["web1", "web3", "web2"] {
        try cluster.start(node)
        try await cluster.holder(of: "ingress", is: "web1")
      }
      let rules = "table inet t { chain c { type filter hook input priority 0; meta l4proto 112 drop; }; }"
      for node in ["web2", "web3"] { try cluster[node].require("nft", ["-f", "-"], input: rules) }
      let expected = "web2 and web3 do not receive the advertisements of web1"
      for node in ["web1", "web2", "web3"] {
        var alerts: [Substring] = []
        try await cluster.wait(until: "\(node) reports one problem, not \(alerts)") {
          alerts = try cluster[node].ask("/metrics").text.split(separator: "\n").filter { $0.hasPrefix("vipd_problem") }
          return try cluster.status(node).summary.problems.map(\.text) == [expected] && alerts.count == 1
            && alerts[0].contains("advertisements do not reach web2 and web3")
        }
      }
      for (node, finding) in [("web1", "one_way, on web2 and web3"), ("web2", "firewall, on this host")] {
        var found: [Problem] = []
        try await cluster.wait(until: "the doctor on \(node) finds only \(finding), not \(found)") {
          found = try cluster.doctor.examine(node).findings.filter { $0.severity != .note }
          return found.map { "\($0.kind.rawValue), on \($0.fix.host ?? "this host")" } == [finding]
        }
      }
    }
  }

  @Test("A file with the example's addresses is named as the cause")
  func uneditedFile() async throws {
    try await Cluster.with(text: ShopFixture.file, on: ShopFixture.layout, daemons: false) { cluster in
      try cluster["web1"].write(ShopFixture.file.replacing("10.0.10.", with: "192.168.20."), toRun: "example.yaml")
      try cluster.doctor.makeConfigurationPrivate(on: "web1")
      try cluster["web1"].perform("mkdir -p /etc/vipd && cp /run/example.yaml /etc/vipd/vipd.yaml")
      #expect(
        try ShopFixture.vipctl("check", on: "web1", cluster).output.contains(
          "this host is not one of the cluster's nodes"))
      try cluster["web1"].spawn(Programs.beside("vipd"), ["--config", "/run/example.yaml", "--node", "web1"])
      try await ShopFixture.read(
        "unedited", on: "web1",
        ["web1: no interface has this node's address 192.168.20.31"],
        not: ["cut off", "no interface holds"], probe: 2, cluster)
    }
  }
}
