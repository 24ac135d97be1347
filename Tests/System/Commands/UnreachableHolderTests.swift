import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The main case of `verify`. `VerifyTests` in the second tier has the others.
@Suite("An unreachable holder", .runsClusters, .printsDaemonLogs)
struct UnreachableHolderTests {
  @Test(
    "The holder's firewall drops incoming packets: all outputs agree, the history has the outage, and nothing moves")
  func firewall() async throws {
    try await Cluster.withReachableAddress { cluster in
      let transitions = try cluster.router(on: "n1").transitions
      try cluster["n1"].filterInput("drop")
      for node in cluster.testbed.nodes {
        try await cluster.awaitStatus(
          on: node.name, saying: "CRITICAL", "n1 holds it and its checks pass, but port 80 times out from n2 and n3")
        #expect(try cluster.vipctl("probe", "--timeout", "60s", on: node.name).status == .exited(2))
        #expect(try cluster.status(node.name).summary.addresses.map(\.state) == [.unreachable])
        let metrics = try node.ask("/metrics").text
        #expect(metrics.contains(#"state="unreachable"} 1"#) && metrics.contains(#"from="n2"} 0"#))
        #expect(metrics.contains(#"kind="unreachable",severity="critical""#))
      }
      try await cluster.awaitLog(of: "n1", saying: "ingress: 10.0.10.39 is unreachable: port 80 times out")
      try cluster["n1"].openInput()
      try await cluster.awaitLog(of: "n1", saying: "ingress: 10.0.10.39 is reachable again, on n1")
      try await cluster.wait(until: "the holder's history has the outage") {
        try cluster.vipctl("history", on: "n1").output.contains(/unreachable for \d.*\s+port 80 times out from n/)
      }
      #expect(try cluster.router(on: "n1").transitions == transitions)
    }
  }
}
