// `Packaging/rehearse` as a user runs it, with the real vipd. Each run is a process of a node. The node's private /run shows whether
// the run left anything behind.

import FoundationEssentials
import Glibc
import HostTools
import TestTraits
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Testbed

/// A rehearsal sends a thousand requests a second, so only one runs at a time.
@Suite("The program rehearse", .secondTier, .runsClustersFirst, .serialized)
struct RehearseCommandTests {
  static let cluster = """
    cluster: rehearsed
    nodes:
      - {name: one, address: 10.0.10.31}
      - {name: two, address: 10.0.10.32}
    trackers:
      docker: {process: dockerd}
      proxy: {script: [/usr/lib/vipd-test/check-proxy, --port, "443"], interval: 200ms, timeout: 5s}
    virtual_routers:
      - {name: ingress, vrid: 12, addresses: [10.0.10.39/24], interval: 100ms, track: [docker, proxy]}

    """

  private struct Report: Decodable {
    struct Router: Decodable {
      var rows: [Row]
    }
    struct Row: Decodable {
      var what: String
      var is_repair: Bool
      var after: [String]
      var expected: String?
      var open_connection: String?
      var predicted_outage_seconds: [Double]?
      var complaints: [String]
    }
    var as_predicted: Bool
    var virtual_routers: [Router]
  }

  /// A rehearsal waits for real failback delays, and takes as long as its steps add up to. It hangs only if it reports no further step.
  private func waitWhileItProceeds(_ command: NodeProcess) async throws -> ProgramExit {
    while command.isRunning {
      let reported = command.log
      try await eventually(within: .seconds(60), "the rehearsal proceeds after: \(reported)") {
        !command.isRunning || command.log != reported
      }
    }
    return try await command.wait()
  }

  @Test("The Swarm example runs completely with checks that ask Docker, and writes a JSON report and an SVG picture")
  func whole() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let text = try DocumentationPage.swarmExample()
      let file = try outer.client.write(text, toRun: "cluster.yaml")
      let command = try outer.client.spawn(
        "sh",
        [
          "-c", "umask 077; exec \"$0\" \"$1\" --json --svg /run/out.svg > /run/out.json",
          try Programs.beside("rehearse"), file,
        ])
      let status = try await waitWhileItProceeds(command)
      let json = SmallFile.text("\(outer.client.runDirectory)/out.json") ?? ""
      try #require(!json.isEmpty, "\(command.log)")
      let report = try JSONDecoder().decode(Report.self, from: Data(json.utf8))
      #expect(status == .exited(report.as_predicted ? 0 : 1), "\(command.log)")
      let rows = try #require(report.virtual_routers.first?.rows)
      #expect(rows.count == 10 && !json.contains("tracker dockerd fails"))
      for row in rows { #expect(row.after == [row.expected].compactMap { $0 }, "\(row)") }
      #expect(rows.allSatisfy { $0.predicted_outage_seconds?.count == 2 }, "\(rows)")
      #expect(
        rows.contains { $0.open_connection == "continued" } && rows.contains { $0.open_connection == "ended" },
        "\(rows)")
      #expect(rows.first?.what == "container killed", "\(rows)")
      #expect(rows.contains { $0.what == "Docker killed" }, "\(rows)")
      #expect(command.log.contains(" link restored on swarm1"))
      #expect((SmallFile.text("\(outer.client.runDirectory)/out.svg") ?? "").contains("</svg>"))
      try expectNothingLeft(outer.client)
    }
  }

  @Test("Without root, the example prints one line for each step, with the event first")
  func withoutRoot() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      try outer.client.shareScripts()
      try outer.client.require("mount", ["--bind", Programs.directory(), "/mnt"])
      // The user's namespaces get an empty /run.
      try outer.client.perform("mount --bind /run/clone/Packaging/examples /srv")
      let line = """
        exec setpriv --reuid 2001 --regid 2001 --clear-groups /run/clone/Packaging/scripts/namespaces enter \
        /mnt/rehearse /srv/swarm.yaml --only service --only host --svg /dev/null
        """
      let command = try outer.client.spawn("sh", ["-c", line])
      _ = try await waitWhileItProceeds(command)
      let steps = command.log.matches(of: /\n[✓✗] (.+?)\s{2,}(.+?)\s{2}/).map { "\($0.output.1): \($0.output.2)" }
      let expected = [
        "container killed on swarm1: moves to swarm2", "container started on swarm1: moves to swarm1",
        "power cut on swarm1: moves to swarm2", "power restored on swarm1: moves to swarm1",
      ]
      #expect(steps == expected, "\(command.log)")
      // A busy machine can miss a predicted time.
      #expect(command.log.ranges(of: "predicted: ").count == command.log.ranges(of: "✗").count, "\(command.log)")
      try expectNothingLeft(outer.client)
    }
  }

  @Test("The example's rehearsal fails if a check does not pass before the first fault")
  func failingCheck() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let vipd = "#!/bin/sh\nrm /run/docker.sock; exec \(try Programs.beside("vipd").shellWord) \"$@\""
      try outer.client.install(vipd, as: "bin/vipd")
      try outer.client.perform("mount --bind /run/bin /usr/local/sbin")
      let result = try outer.client.run(
        Programs.beside("rehearse"), ["--vipd", "/usr/local/sbin/vipd", "--svg", "/dev/null"])
      #expect(result.status == .exited(1) && result.output.contains("all checks pass (dockerd:"), "\(result)")
    }
  }

  @Test("Repeated failures of one node are not damped")
  func repeated() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let file = try outer.client.write(Self.cluster, toRun: "cluster.yaml")
      let script = "exec \"$0\" \"$1\" --only process --runs 4 --json --svg /run/out.svg > /run/out.json"
      let command = try outer.client.spawn("sh", ["-c", script, try Programs.beside("rehearse"), file])
      _ = try await waitWhileItProceeds(command)
      let json = SmallFile.text("\(outer.client.runDirectory)/out.json") ?? ""
      let rows = try JSONDecoder().decode(Report.self, from: Data(json.utf8)).virtual_routers.flatMap(\.rows)
      #expect(rows.map(\.after) == (0..<8).map { [$0 % 2 == 0 ? "two" : "one"] }, "\(command.log)")
    }
  }

  @Test("Ctrl-C ends the rehearsal early, and nothing is left behind")
  func interrupted() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let file = try outer.client.write(Self.cluster, toRun: "cluster.yaml")
      let command = try outer.client.spawn(Programs.beside("rehearse"), [file, "--svg", "/run/out.svg"])
      try await eventually(within: .seconds(60), "the rehearsal has begun: \(command.log)") {
        command.log.contains("EVENT") || !command.isRunning
      }
      command.send(SIGINT)
      #expect(try await command.wait(within: .seconds(20)) == .exited(130), "\(command.log)")
      #expect(command.log.contains("interrupted"))
      try expectNothingLeft(outer.client)
      #expect(!Files.exists("\(outer.client.runDirectory)/out.svg"))
    }
  }

  @Test("Invalid files and unknown virtual routers are errors")
  func refused() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let rehearse = try Programs.beside("rehearse")
      let broken = try outer.client.write("cluster: x\nnods: []\n", toRun: "broken.yaml")
      let refusal = try outer.client.run(rehearse, [broken])
      #expect(refusal.status == .exited(1) && refusal.output.contains("broken.yaml:2:1: error:"), "\(refusal.output)")
      let absent = try outer.client.run(rehearse, ["/run/absent.yaml"])
      #expect(absent.status == .exited(1) && absent.output.contains("/run/absent.yaml: "), "\(absent.output)")
      let file = try outer.client.write(Self.cluster, toRun: "cluster.yaml")
      let unknown = try outer.client.run(rehearse, [file, "--virtual-router", "egress"])
      #expect(unknown.status == .exited(1) && unknown.output.contains("no virtual router egress"), "\(unknown.output)")
    }
  }

  private func expectNothingLeft(_ node: TestbedNode) throws {
    let names = SmallFile.names(in: "\(node.runDirectory)/vipd-testbeds")
    #expect(names.isEmpty)
    let processes = try node.run("pgrep", ["-l", "."]).output.split(separator: "\n")
    #expect(processes.allSatisfy { $0.hasSuffix(" pgrep") || $0.hasPrefix("1 ") }, "\(processes)")
  }
}
