import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// The other forms of VRRP: multicast, and version 2 with and without a password.
@Suite("Multicast and version 2", .secondTier, .runsClusters, .printsDaemonLogs)
struct GroupTests {
  struct Dialect: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var addresses = ["10.0.10.39/24"]
    var interval = "200ms"
    var keys: [String]
  }

  private static let both = ["10.0.10.39/24", "fd10::39/64"]
  private static let dialects = [
    Dialect(testDescription: "multicast, both families", addresses: both, keys: ["transport: multicast"]),
    Dialect(testDescription: "multicast, IPv6 only", addresses: ["fd10::39/64"], keys: ["transport: multicast"]),
    Dialect(testDescription: "version 2, unicast", interval: "1s", keys: ["version: 2"]),
    Dialect(
      testDescription: "version 2, multicast, with a password", interval: "1s",
      keys: ["version: 2", "transport: multicast", "password: s3cret"]),
  ]

  @Test("Nodes elect a holder, fail over if it dies, and move the address back when it returns", arguments: dialects)
  func failover(_ dialect: Dialect) async throws {
    let file = ClusterFile(interval: dialect.interval, addresses: dialect.addresses, more: dialect.keys)
    try await Cluster.with(file) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n2 knows the holder's name") {
        try cluster.router(on: "n2").activeRouter?.node == "n1"
      }
      let client = try await cluster.client(to: dialect.addresses.last.map { String($0.prefix { $0 != "/" }) } ?? "")
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      try await client.waitForAnswer(from: "n2", for: .milliseconds(100))
      try cluster.testbed.bootHost(cluster["n1"])
      try await cluster["n1"].startHTTPService()
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      for node in ["n2", "n3"] {
        #expect(try cluster.status(node).health.problems == [], "\(node)")
        #expect(try cluster.status(node).unknownSenders.map(\.vrids).contains { $0 != [12] } == false)
      }
    }
  }

  @Test("vipd joins both multicast groups on the interface that VRRP uses, and leaves them on exit")
  func leaving() async throws {
    let file = ClusterFile(addresses: Self.both, more: ["transport: multicast"])
    try await Cluster.with(file) { cluster in
      try await cluster.holder(is: "n1")
      #expect(try groups(cluster["n3"]) == ["224.0.0.18", "ff02::12"])
      try await cluster.stop("n3")
      #expect(try groups(cluster["n3"]).isEmpty)
    }
  }

  @Test("Nodes with different passwords discard each other's advertisements, and the status names the other node")
  func passwords() async throws {
    func file(_ password: String) -> ClusterFile {
      ClusterFile(interval: "1s", more: ["version: 2", "password: \(password)"])
    }
    try await Cluster.with(file("alpha"), services: false, daemons: false) { cluster in
      try cluster.start("n1")
      try await cluster.wait(until: "n1 has read its file") { try cluster.router(on: "n1").vrid == 12 }
      try cluster.write(file("beta"))
      try cluster.start("n2")
      try await cluster.wait(until: "n2 reports the different password") {
        try cluster.status("n2").health.problems.map(\.sentence).contains(
          "ingress: advertisements of n1 (10.0.10.31) are discarded: a different password "
            + "(only the first 8 bytes count)") == true
      }
      #expect(try cluster.router(on: "n2").discarded["authentication"] ?? 0 > 0)
      #expect(try cluster.router(on: "n2").state == .backup, "hellos do not need the password")
    }
  }

  private func groups(_ node: TestbedNode) throws -> [String] {
    let shown = try node.run("ip", ["maddress", "show", "dev", "eth0"]).output
    return ["224.0.0.18", "ff02::12"].filter { group in
      shown.split(separator: "\n").contains { $0.split(separator: " ").contains(Substring(group)) }
    }
  }
}
