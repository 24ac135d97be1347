// Handovers with real daemons and helpers, and a unit that is slow, does not stop, or does not start.

import TestTraits
import Testbed
import Testing

@testable import Status

@Suite("The handover", .runsClusters, .printsDaemonLogs)
struct HandoverTests {
  /// Stands in for systemd. The unit runs while /run/unit exists.
  private static let systemctl = """
    #!/bin/sh
    case $1 in
      start) [ ! -e /run/broken ] && touch /run/unit ;;
      stop)
        [ -e /run/unit ] || exit 0
        touch /run/stopping
        while [ -e /run/slow ]; do sleep 0.05; done
        [ ! -e /run/busy ] && rm /run/unit ;;
      *) echo active ;;
    esac
    """

  /// Runs `body` when the unit runs on n1, and n2 is ready.
  private func withUnit(check: String = "weight: -100", _ body: (Cluster) async throws -> Void) async throws {
    let file = ClusterFile(trackers: ["disk": "file: /run/healthy, \(check)"], more: ["units: [db.service]"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.install(Self.systemctl, as: "sbin/systemctl")
        try node.install("#!/bin/sh", as: "sbin/journalctl")
        try node.perform("mount --bind /run/sbin /usr/local/sbin", "touch /run/healthy")
      }
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.unitRuns(on: "n1")
      try await body(cluster)
    }
  }

  @Test("After a failed check, the successor waits for the unit", arguments: ["weight: 0", "primary: true"])
  func slowStop(check: String) async throws {
    try await withUnit(check: check) { cluster in
      try cluster["n1"].perform("touch /run/slow", "rm /run/healthy")
      try await cluster.wait(until: "the unit is stopping") { try cluster["n1"].has("/run/stopping") }
      // Longer than Active_Down_Interval.
      try await Task.sleep(for: .seconds(5))
      #expect(try cluster.router(on: "n2").state == .backup)
      try cluster["n1"].perform("rm /run/slow")
      try await cluster.unitRuns(on: "n2")
    }
  }

  @Test("A unit that does not stop fails a drain and a move, and holds up a failed check until it stops")
  func failedStop() async throws {
    try await withUnit { cluster in
      try cluster["n1"].perform("touch /run/busy")
      let transitions = try cluster.router(on: "n2").transitions
      for (node, command) in [("n1", "drain"), ("n1", "drain?force=true"), ("n2", "move?to=n2")] {
        let answer = try cluster[node].ask("/v1/\(command)", method: "POST")
        #expect(answer.status == 422 && answer.text.contains("does not stop"), "\(command): \(answer.text)")
        try await cluster.allNodesAreHealthy()
      }
      try cluster["n1"].perform("rm /run/healthy")
      try await cluster.wait(until: "n2 shows a critical problem") {
        let problems = try cluster.status("n2").summary?.problems ?? []
        return problems.contains { $0.severity == .critical && $0.text.contains("does not stop") }
      }
      #expect(try cluster.router(on: "n2").transitions == transitions)
      try cluster["n1"].perform("rm /run/busy")
      try await cluster.unitRuns(on: "n2")
    }
  }

  @Test("A drain without a successor does not touch the unit")
  func noSuccessor() async throws {
    try await withUnit { cluster in
      try await cluster.stop("n2")
      #expect(try cluster["n1"].ask("/v1/drain", method: "POST").status == 422)
      #expect(try !cluster["n1"].has("/run/stopping"))
    }
  }

  @Test("A drain fails if the successor's unit does not start, and the address returns")
  func brokenSuccessor() async throws {
    try await withUnit { cluster in
      try cluster["n2"].perform("touch /run/broken")
      let answer = try cluster["n1"].ask("/v1/drain", method: "POST")
      #expect(answer.status == 422 && answer.text.contains("its units did not start on n2"), "\(answer.text)")
      try await cluster.unitRuns(on: "n1")
    }
  }

  @Test("If the unit does not start after a failback, the address moves back, until a resume")
  func failedStart() async throws {
    try await withUnit { cluster in
      try cluster.command("drain", on: "n1")
      try cluster["n1"].perform("touch /run/broken")
      try cluster.command("resume", on: "n1")
      try await cluster.wait(until: "the address has moved back") {
        try cluster.moves(on: "n2").contains { $0.cause == "a unit did not start on n1" }
      }
      try await cluster.unitRuns(on: "n2")
      try cluster["n1"].perform("rm /run/broken")
      try cluster.command("resume", on: "n1")
      try await cluster.unitRuns(on: "n1")
    }
  }

  @Test("A holder whose firewall drops all IP hands over")
  func firewall() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      let input = "chain input { type filter hook input priority 0; iifname eth0 drop; }"
      let output = "chain output { type filter hook output priority 0; oifname eth0 drop; }"
      try await cluster.expectMove { try cluster["n1"].require("nft", ["table inet wall { \(input); \(output); }"]) }
      try await cluster.holder(is: "n2")
      try cluster["n1"].require("nft", ["delete table inet wall"])
      try await cluster.holder(is: "n1")
    }
  }
}

extension Cluster {
  fileprivate func unitRuns(on node: String) async throws {
    try await holder(is: node)
    try await wait(until: "the unit runs only on \(node)") {
      try testbed.nodes.filter { try $0.has("/run/unit") }.map(\.name) == [node]
    }
  }
}

extension TestbedNode {
  fileprivate func has(_ path: String) throws -> Bool { try run("test", ["-e", path]).status.isSuccess }
}
