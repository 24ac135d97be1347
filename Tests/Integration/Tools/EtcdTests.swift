import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Runs the cluster file of Limits.md with a real etcd member on each node.
@Suite("etcd", .secondTier, .runsClusters, .printsDaemonLogs)
struct EtcdTests {
  private static let virtualAddress = "192.168.20.41"
  private static let members: [(name: String, address: String)] = [
    ("app1", "192.168.20.31"), ("app2", "192.168.20.32"), ("app3", "192.168.20.33"),
  ]

  @Test("With a health check of etcd, an isolated holder releases the address, and one other node takes it")
  func isolatedHolder() async throws {
    let hosts = TestbedLayout(
      nodes: Self.members.map { .init($0.name, [.init(addresses: ["\($0.address)/24"])]) },
      client: .init("client", [.init(addresses: ["192.168.20.250/24"])]))
    let file = try DocumentationPage.block(of: "Limits.md", with: "2379/health")
    try await Cluster.with(text: file, on: hosts, services: false) { cluster in
      try startEtcd(in: cluster)
      var holders: [String] = []
      try await cluster.wait(within: .seconds(120), until: "all checks pass, and one node has the address") {
        let checksPass = try Self.members.allSatisfy { try cluster.tracker("etcd", on: $0.name).up == true }
        holders = cluster.testbed.holders(of: Self.virtualAddress).map(\.name)
        return checksPass && holders.count == 1
      }
      let isolated = try #require(holders.first)

      // The link keeps its carrier, so only the health check can make the holder release the address.
      try cluster.testbed.partition(cluster[isolated])
      try await cluster.wait(within: .seconds(120), until: "exactly one node has the address, and not \(isolated)") {
        holders = cluster.testbed.holders(of: Self.virtualAddress).map(\.name)
        return holders.count == 1 && !holders.contains(isolated)
      }
    }
  }

  private func startEtcd(in cluster: Cluster) throws {
    let initialCluster = Self.members.map { "\($0.name)=http://\($0.address):2380" }.joined(separator: ",")
    let clientURL = "http://127.0.0.1:2379"
    for member in Self.members {
      let peerURL = "http://\(member.address):2380"
      let arguments = [
        "--name", member.name, "--data-dir", "/run/etcd", "--initial-cluster", initialCluster,
        "--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL,
        "--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
      ]
      try cluster[member.name].spawn("etcd", arguments)
    }
  }
}
