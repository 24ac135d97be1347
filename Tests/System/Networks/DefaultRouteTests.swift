import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A host that loses its default route.
@Suite("Default routes", .runsClusters, .printsDaemonLogs)
struct DefaultRouteTests {
  private let route = "default via 10.0.10.1"

  private func addRoute(in cluster: Cluster) async throws {
    try await cluster.holder(is: "n1")
    try cluster["n1"].perform("ip route add \(route)")
    try await cluster.wait(until: "n1 has saved its route") {
      try cluster["n1"].shell("cat /run/vipd/state.json").contains("uplinks")
    }
  }

  @Test("A node whose link returns without its route warns, does not fail back, and is refused, also after a restart")
  func linkFlap() async throws {
    try await Cluster.with(ClusterFile(more: ["preempt: true"]), on: .lan(nodes: 2)) { cluster in
      try await addRoute(in: cluster)
      try cluster["n1"].perform("ip link set eth0 down")
      try await cluster.holder(is: "n2")
      try cluster["n1"].perform("ip link set eth0 up")
      try await cluster.restart("n1")
      try await cluster.awaitStatus(on: "n2", saying: "WARNING: n1 has lost the default route")

      #expect(try cluster.vipctl("resume", on: "n1").output.contains("--force"))
      for command in [["drain", "--for=1h"], ["move", "n1"], ["wait", "--timeout=2s"]] {
        let run = try cluster.vipctl(command[0], command[1], on: "n2")
        #expect(run.status == .exited(1) && run.output.contains("has lost its default route"), "\(run)")
      }
      #expect(cluster["n2"].holds(Cluster.address))
      try cluster["n1"].perform("ip route add \(route)")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A route that has gone with the host's address is not taken for one that a hook has deleted")
  func flushedAddress() async throws {
    try await Cluster.with(ClusterFile(more: ["notify: {run: [/bin/true]}"]), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n2"].perform("ip route add \(route)")
      try await cluster.wait(until: "n2 has saved its route") {
        try cluster["n2"].shell("cat /run/vipd/state.json").contains("uplinks")
      }
      try cluster.command("move", "n2", on: "n1")
      try cluster["n2"].perform("ip -4 address flush dev eth0")
      try await cluster.holder(is: "n1")
      try cluster["n2"].perform("ip address add 10.0.10.32/24 dev eth0")
      try await cluster.awaitStatus(on: "n1", saying: "n2 has lost the default route")
    }
  }

  @Test("A holder keeps the address without its route, and `resume --force` ends the warning")
  func onPurpose() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await addRoute(in: cluster)
      try cluster["n1"].perform("ip route del default")
      try await cluster.awaitStatus(on: "n2", saying: "WARNING: n1 has lost the default route")
      #expect(cluster["n1"].holds(Cluster.address))
      try cluster.command("resume", "--force", on: "n1")
      try await cluster.awaitStatus(on: "n2", saying: "OK")
    }
  }
}
