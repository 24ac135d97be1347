import FoundationEssentials
import Repository
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// The Prometheus rules and the dashboard, checked with promtool and with the metrics of real daemons.
@Suite("Monitoring", .secondTier, .runsClusters, .printsDaemonLogs)
struct MonitoringTests {
  private static let directory = Repository.root + "/Packaging/monitoring"

  /// Runs `body` with the metrics of two daemons: one is Active, and one is a Backup.
  private func metrics(_ body: ([String], Cluster) throws -> Void) async throws {
    let file = ClusterFile(trackers: ["docker": "process: dockerd", "proxy": "tcp: 80, interval: 100ms"])
    try await Cluster.with(file) { cluster in
      try cluster["n1"].startProcess(named: "dockerd")
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n2 has received advertisements, and n1 has run its checks") {
        try cluster["n2"].ask("/metrics").text.contains("vipd_peer_last_heard_seconds")
          && cluster["n1"].ask("/metrics").text.contains("vipd_tracker_check_duration_seconds{tracker=\"proxy\"")
      }
      try body(["n1", "n2"].map { try cluster[$0].ask("/metrics").text }, cluster)
    }
  }

  @Test("promtool accepts the metrics without a warning")
  func names() async throws {
    try await metrics { texts, cluster in
      for text in texts {
        let verdict = try cluster.testbed.client.run("promtool", ["check", "metrics"], input: text)
        #expect(verdict.status.isSuccess && verdict.output.isEmpty, "\(verdict.output)")
      }
    }
  }

  @Test(
    "The alerts fire when they should, and not before",
    arguments: ["check rules vipd.rules.yml", "test rules vipd.rules.test.yml"])
  func alerts(_ command: String) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let verdict = try testbed["n1"].run("sh", ["-c", "cd \(Self.directory) && promtool \(command)"])
      #expect(verdict.status.isSuccess && verdict.output.contains("SUCCESS"), "\(verdict.output)")
    }
  }

  @Test("The guide's probes fail while the status is CRITICAL, although the holder's /healthz passes")
  func probes() async throws {
    let guide = try String(
      contentsOfFile: "\(Repository.root)/Packaging/Documentation/guides/Monitoring.md", encoding: .utf8)
    let lines = guide.replacing("192.168.20", with: "10.0.10").split(separator: "\n")
    func line(_ start: String) throws -> String { String(try #require(lines.first { $0.hasPrefix(start) })) }
    let probes = [
      try line("vipctl probe").replacing("vipctl", with: Programs.beside("vipctl").shellWord),
      try "/usr/lib/nagios/plugins/" + line("check_http") + " -I 10.0.10.39",
      "curl -s '127.0.0.1:9115/probe?module=vipd&hostname=www.example.com"
        + "&target=http://10.0.10.39:9112/healthz/cluster' | grep '^probe_success 1'",
    ]
    let file = try ClusterFile(more: ["verify: {tcp: 80}"]).text(for: .lan()) + line("control:")
    try await Cluster.with(text: file) { cluster in
      let monitor = cluster.testbed.client
      let modules = try monitor.write("modules:\n" + line("  vipd: {prober"), toRun: "blackbox.yml")
      try monitor.spawn("prometheus-blackbox-exporter", ["--config.file", modules])
      func results() throws -> [Bool] { try probes.map { try monitor.run("sh", ["-c", $0]).status.isSuccess } }
      try await cluster.awaitStatus(on: "n1", saying: "reachable from n2 and n3")
      try await cluster.wait(until: "all probes pass") { try results() == [true, true, true] }
      try cluster["n1"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "CRITICAL")
      #expect(try results() == [false, false, false])
      #expect(try cluster["n1"].ask("/healthz").status == 200)
    }
  }

  @Test("No alert fires in a healthy cluster for a day")
  func healthyDay() async throws {
    let rules = try String(contentsOfFile: "\(Self.directory)/vipd.rules.yml", encoding: .utf8)
    let alerts = rules.matches(of: /alert: (\w+)/).map { String($0.output.1) }
    #expect(alerts.count >= 4)
    try await Cluster.with(ClusterFile(trackers: ["proxy": "tcp: 80, interval: 100ms"])) { cluster in
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "every node knows that n2 is next, and has heard the others") {
        try cluster.testbed.nodes.allSatisfy { node in
          let status = try cluster.status(node.name)
          return status.peers.allSatisfy(\.sendsHellos)
            && status.summary.addresses.allSatisfy(\.isReady)
        }
      }
      let series = try cluster.testbed.nodes.flatMap { node in
        try node.ask("/metrics").text.split(separator: "\n").compactMap { Self.day(of: $0, from: node.name) }
      }
      let checks = alerts.flatMap { alert in
        ["20m", "1h", "24h"].map { "      - {eval_time: \($0), alertname: \(alert), exp_alerts: []}" }
      }
      let test =
        ["rule_files: [\(Self.directory)/vipd.rules.yml]", "evaluation_interval: 1m", "tests:", "  - interval: 1m"]
        + ["    input_series:"] + series + ["    alert_rule_test:"] + checks
      try cluster["n1"].write(test.joined(separator: "\n") + "\n", toRun: "day.yml")
      let verdict = try cluster["n1"].run("promtool", ["test", "rules", "/run/day.yml"])
      #expect(verdict.status.isSuccess && verdict.output.contains("SUCCESS"), "\(verdict.output)")
    }
  }

  /// A metric that keeps its value for a day; only the uptime grows.
  private static func day(of line: Substring, from node: String) -> String? {
    guard !line.hasPrefix("#"), let space = line.lastIndex(of: " ") else { return nil }
    let (metric, value) = (line[..<space], line[space...].dropFirst())
    let labels = "job=\"vipd\",instance=\"\(node)\""
    let name = metric.prefix { $0 != "{" }
    let own = metric.dropFirst(name.count + 1)
    let all = own.isEmpty ? "{\(labels)}" : "{\(labels),\(own)"
    let step = name == "vipd_uptime_seconds" ? 60 : 0
    return "      - {series: '\(name)\(all)', values: \(value)+\(step)x1440}"
  }

  @Test("vipd provides every metric that the rules and the dashboard use")
  func expressions() async throws {
    let rules = try String(contentsOfFile: "\(Self.directory)/vipd.rules.yml", encoding: .utf8)
    let dashboard = try String(contentsOfFile: "\(Self.directory)/grafana-dashboard.json", encoding: .utf8)
    _ = try JSONDecoder().decode(Dashboard.self, from: Data(dashboard.utf8))
    let wanted = Set((rules + dashboard).matches(of: /\bvipd_[a-z_]+/).map { String($0.output) })
    #expect(wanted.count > 10)
    var offered: Set<String> = []
    try await metrics { texts, _ in
      offered = Set(texts.joined().matches(of: /# TYPE (vipd_[a-z_]+)/).map { String($0.output.1) })
    }
    // These metrics exist only after a problem, or after a command.
    let rare: Set = [
      "vipd_address_conflict_claims_total", "vipd_virtual_router_one_way_link", "vipd_virtual_router_conflicts_total",
      "vipd_stray_packets_discarded_total", "vipd_hooks_failing_seconds",
    ]
    let missing = wanted.filter { name in
      !offered.contains(name) && !offered.contains { name.hasPrefix($0 + "_") } && !rare.contains(name)
    }
    #expect(missing.isEmpty, "\(missing)")
  }

  private struct Dashboard: Decodable {
    var title: String
    var panels: [Panel]
    struct Panel: Decodable { var title: String }
  }
}
