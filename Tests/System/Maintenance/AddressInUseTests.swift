import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A new virtual address that a host already has.
@Suite("A new address that is in use", .runsClusters, .printsDaemonLogs)
struct AddressInUseTests {
  private static let addresses = ["10.0.10.39/24", "fd10::39/64"]

  @Test("A reload and the doctor name each address of another host, and accept free ones")
  func unknownHost() async throws {
    try await Cluster.with(ClusterFile(addresses: Self.addresses), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let free = Self.addresses + ["10.0.10.40/24", "fd10::40/64"]
      try cluster.write(ClusterFile(addresses: free + ["10.0.10.250/24", "fd10::250/64"]))
      let refusal = try cluster.vipctl("reload", on: "n1")
      #expect(refusal.status == .exited(1), "\(refusal)")
      for taken in ["10.0.10.250", "fd10::250"] {
        #expect(refusal.output.contains("already has \(taken) (correct the address"), "\(refusal)")
        #expect(!cluster["n1"].holds(taken))
      }
      let findings = try cluster.doctor.examine("n2", ["--listen", "0s"])["address_in_use"]
      #expect(findings.compactMap(\.subject).sorted() == ["10.0.10.250/24", "fd10::250/64"])

      try cluster.write(ClusterFile(addresses: free))
      try cluster.command("reload", on: "n1")
      try await cluster.holder(is: "n1")
      #expect(try cluster.doctor.examine("n2", ["--listen", "0s"])["address_in_use"] == [])
      try cluster.command("reload", on: "n2")
    }
  }

  @Test("The holder has reloaded first, and answers only for the new address on a second network")
  func secondNetwork() async throws {
    try await Cluster.with(ClusterFile(), on: .lanAndSwarmNetwork(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "192.0.2.39/24"]))
      try cluster.command("reload", on: "n1")
      try await cluster.holder(is: "n1")
      try cluster.command("reload", on: "n2")

      try cluster["n2"].perform("ip address add 192.0.2.77/24 dev eth1")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "192.0.2.39/24", "192.0.2.77/24"]))
      try cluster["n2"].perform("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
      #expect(try cluster.vipctl("reload", on: "n1").output.contains("on eth1) already has 192.0.2.77"))
    }
  }

  @Test("A peer that runs keepalived already holds the new address", .needs(.keepalived))
  func keepalived() async throws {
    let file = ClusterFile(addresses: ["10.0.10.40/24"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      try cluster.startKeepalived(on: "n1", priority: 200)
      try await cluster.wait(until: "keepalived holds the address") { cluster["n1"].holds(Cluster.address) }
      try cluster.start("n2")
      try await cluster.wait(until: "vipd responds") { try cluster.status("n2").node == "n2" }
      try cluster.write(ClusterFile())
      try cluster.command("reload", on: "n2")
    }
  }
}
