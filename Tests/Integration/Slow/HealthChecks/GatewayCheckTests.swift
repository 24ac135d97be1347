import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The check that `vipctl init` and the nginx tutorial suggest for two nodes. The client stands in for the gateway.
@Suite("A check of the gateway", .secondTier, .runsClusters, .printsDaemonLogs)
struct GatewayCheckTests {
  @Test("The address moves if the holder loses its IP packets, but not if the standby does. A closed port is CRITICAL")
  func pair() async throws {
    let file = ClusterFile(trackers: ["gateway": "tcp: '10.0.10.250:80', fall: 3"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      let gateway = try await cluster.testbed.client.startHTTPService()
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")

      let client = try await cluster.client()
      let standbyFault = try await cluster.inject(.portDropsIP, on: "n2")
      try await cluster.awaitStatus(on: "n1", saying: "n2: gateway fails")
      try await standbyFault.repair()
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      cluster.expectUndisturbed(client)

      try await cluster.expectMove { try await cluster.inject(.portDropsIP, on: "n1") }

      gateway.kill()
      try await cluster.wait(until: "the probe blames the gateway") {
        let probe = try cluster.vipctl("probe", on: "n2")
        return probe.output.contains(/CRITICAL.*is unhealthy.*gateway fails/)
      }
    }
  }
}
