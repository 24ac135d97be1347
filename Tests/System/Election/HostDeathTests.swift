import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The holder's host dies. The next node takes over after Active_Down_Interval. RFC 9568 §6.1
@Suite("The holder's death", .runsClusters, .printsDaemonLogs)
struct HostDeathTests {
  struct Case: CustomTestStringConvertible {
    var fault: Fault
    var addresses = ["10.0.10.39/24"]

    var testDescription: String { "\(fault.rawValue), \(addresses[0])" }
  }

  @Test(
    "The next node takes over because it receives no advertisements",
    arguments: [
      Case(fault: .hostCrash), Case(fault: .linkDown), Case(fault: .hostCrash, addresses: ["fd10::39/64"]),
    ])
  func nextNode(_ test: Case) async throws {
    try await Cluster.with(ClusterFile(addresses: test.addresses)) { cluster in
      try await cluster.holder(is: "n1")
      let address = String(test.addresses[0].prefix { $0 != "/" })
      try await cluster.expectMove(of: address) { try await cluster.inject(test.fault, on: "n1") }
      let reason = try cluster.router(on: "n2").reason
      #expect(reason.contains("no advertisement from"), "\(reason)")
    }
  }

  @Test("A host that returns becomes the holder again")
  func comeBack() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      try await cluster.boot("n1")
      try await cluster.holder(is: "n1")
      _ = try await cluster.client()
    }
  }

  @Test("If the second host dies too, the third node takes over")
  func lastNode() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      try await cluster.expectMove(from: "n2", to: "n3") { try cluster.testbed.killHost(cluster["n2"]) }
    }
  }
}
