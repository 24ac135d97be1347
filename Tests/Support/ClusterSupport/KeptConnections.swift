import Status
import Testbed
import Testing

/// A cluster with `connections: keep`, in both address families.
enum KeptConnections {
  static let addresses = [Cluster.address, "fd10::39"]
  static let file = ClusterFile(interval: "300ms", addresses: ["10.0.10.39/24", "fd10::39/64"]).keepingConnections
  /// After this time, the holder forwards only what is in a list.
  static let forwardingOfUnknownSegments = Duration.seconds(4)

  /// Three nodes, each with a container behind NAT as Docker makes it: c1, c2, and c3.
  ///
  /// - Parameter isBehindNAT: whether the containers have the service.
  static func withCluster(
    _ file: ClusterFile = file, isBehindNAT: Bool = false, _ body: (Cluster) async throws -> Void
  ) async throws {
    var layout = TestbedLayout.lan()
    for number in 1...3 {
      layout.nodes[number - 1].interfaces.append(
        .init("docker0", network: "\(number)", addresses: ["172.17.0.1/16", "fd17::1/64"]))
      layout.nodes.append(
        .init("c\(number)", [.init(network: "\(number)", addresses: ["172.17.0.2/16", "fd17::2/64"])]))
    }
    let rules = [("ip", "172.17.0.2"), ("ip6", "fd17::2")].map { family, container in
      let publication =
        isBehindNAT ? "fib daddr type local meta l4proto { tcp, udp } th dport 7 dnat to \(container);" : ""
      return """
        table \(family) docker {
          chain a { type nat hook prerouting priority -100; \(publication) }
          chain b { type nat hook output priority -100; \(publication) }
          chain c { type nat hook postrouting priority 100; \(family) saddr \(container) oifname "eth0" masquerade; }
        }

        """
    }.joined()
    let settings = "net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1 net.ipv6.conf.all.forwarding=1"
    try await Cluster.with(text: file.text(for: .lan()), on: layout, services: false, daemons: false) { cluster in
      for (node, container) in (1...3).map({ (cluster["n\($0)"], cluster["c\($0)"]) }) {
        try node.require("sh", ["-c", "sysctl -qw \(settings); nft -f -"], input: rules)
        for gateway in ["172.17.0.1", "fd17::1"] {
          try container.require("ip", ["route", "add", "default", "via", gateway])
        }
        try (isBehindNAT ? container : node).startEchoService()
        try cluster.start(node.name)
      }
      // Without preemption, the node whose daemon happens to start first keeps the address.
      try await cluster.holder(is: cluster.fileText.contains("preempt: false") ? nil : "n1")
      try await body(cluster)
    }
  }
}
