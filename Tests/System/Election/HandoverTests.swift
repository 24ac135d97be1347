import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Handovers with real daemons and helpers, and a service that follows the address.
@Suite("The handover", .runsClusters, .printsDaemonLogs)
struct HandoverTests {
  /// The service runs while /run/service exists.
  private static let script = """
    #!/bin/sh
    [ $VIPD_ROLE != active ] || exec touch /run/service
    [ -e /run/service ] || exit 0
    touch /run/stopping
    while [ -e /run/slow ]; do sleep 0.05; done
    rm /run/service
    """

  /// Runs `body` when the service runs on n1, and n2 is ready.
  private func withService(check: String = "weight: -100", _ body: (Cluster) async throws -> Void) async throws {
    let file = ClusterFile(
      trackers: ["disk": "file: /run/healthy, \(check)"],
      more: ["notify: {run: [/run/notify], root: true}", "timeout: 5m"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.install(Self.script, as: "notify")
        try node.perform("touch /run/healthy")
      }
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.serviceRuns(on: ["n1"])
      try await body(cluster)
    }
  }

  @Test("After a failed check, the successor does not wait for a script", arguments: ["weight: 0", "primary: true"])
  func slowStop(check: String) async throws {
    try await withService(check: check) { cluster in
      try cluster["n1"].perform("touch /run/slow", "rm /run/healthy")
      try await cluster.holder(is: "n2")
      try await cluster.serviceRuns(on: ["n1", "n2"])
      try cluster["n1"].perform("rm /run/slow")
      try await cluster.serviceRuns(on: ["n2"])
    }
  }

  @Test("A drain without a successor does not touch the service")
  func noSuccessor() async throws {
    try await withService { cluster in
      try await cluster.stop("n2")
      #expect(try cluster["n1"].ask("/v1/drain", method: "POST").status == 422)
      #expect(try !cluster["n1"].has("/run/stopping"))
    }
  }

  @Test("A drain hands over to a node that has gone back to keepalived", .needs(.keepalived))
  func replacedVipd() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.stop("n2")
      try cluster.startKeepalived(on: "n2", priority: 150)
      // n2's last hello must have expired.
      try await Task.sleep(for: .seconds(6))
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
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
  fileprivate func serviceRuns(on nodes: [String]) async throws {
    try await wait(until: "the service runs on \(nodes)") {
      try testbed.nodes.filter { try $0.has("/run/service") }.map(\.name) == nodes
    }
  }
}

extension TestbedNode {
  fileprivate func has(_ path: String) throws -> Bool { try run("test", ["-e", path]).status.isSuccess }
}
