import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// After a move, neighbors learn the new hardware address at once.
@Suite("Announcements", .secondTier, .runsClusters, .printsDaemonLogs)
struct AnnouncementTests {
  private static let second = "02:00:00:00:01:00"

  @Test(
    "Gratuitous ARP and Neighbor Advertisements update the cache of a neighbor that sends nothing"
  )
  func neighbours() async throws {
    let file = ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"])
    try await Cluster.with(file) { cluster in
      try await cluster.holder(is: "n1")
      let neighbor = cluster.testbed.client
      let addresses = ["10.0.10.39", "fd10::39"]
      for address in addresses {
        let host = address.contains(":") ? "[\(address)]" : address
        try #require(try neighbor.run("curl", ["--silent", "http://\(host)/"]).status.isSuccess)
        #expect(try cached(address, by: neighbor) == "02:00:00:00:00:00")
      }
      let wire = try await Capture(on: neighbor, "arp or icmp6")
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      for address in addresses {
        try await cluster.wait(until: "the neighbor's cache has the new holder of \(address)") {
          try cached(address, by: neighbor) == Self.second
        }
      }
      // The announcement must come immediately, and must be repeated.
      let arp = "arp && eth.src == \(Self.second) && arp.src.proto_ipv4 == 10.0.10.39"
      let advertised = "icmpv6.type == 136 && eth.src == \(Self.second) && ipv6.dst == ff02::1"
      try await wire.wait(for: 2, of: arp)
      try await wire.wait(for: 2, of: "\(advertised) && icmpv6.nd.na.target_address == fd10::39")
      try await wire.stop()

      let requests = try wire.fields(
        ["eth.dst", "arp.src.hw_mac", "arp.src.proto_ipv4", "arp.dst.proto_ipv4"],
        of: arp)
      for request in requests {
        #expect(request["eth.dst"] == "ff:ff:ff:ff:ff:ff" && request["arp.src.hw_mac"] == Self.second)
        #expect(request["arp.dst.proto_ipv4"] == "10.0.10.39")
      }
      let advertisements = try wire.fields(
        [
          "ipv6.hlim", "icmpv6.nd.na.flag.s", "icmpv6.nd.na.flag.o", "icmpv6.opt.linkaddr",
          "icmpv6.checksum.status",
        ], of: advertised)
      for advertisement in advertisements {
        #expect(advertisement["ipv6.hlim"] == "255")
        #expect(["0", "False"].contains(advertisement["icmpv6.nd.na.flag.s"]))
        #expect(["1", "True"].contains(advertisement["icmpv6.nd.na.flag.o"]))
        #expect(advertisement["icmpv6.opt.linkaddr"] == Self.second)
        #expect(["1", "Good"].contains(advertisement["icmpv6.checksum.status"]))
      }
      #expect(try wire.fields(["frame.number"], of: "_ws.malformed").isEmpty)
    }
  }

  @Test("The hook in Troubleshooting.md updates the cache of a gateway that ignores gratuitous ARP")
  func gatewayIgnoresAnnouncements() async throws {
    let block = try DocumentationPage.block(of: "Troubleshooting.md", with: "/usr/bin/arping")
      .replacing("192.168.20.39", with: "10.0.10.39").replacing("192.168.20.1", with: "10.0.10.250")
    let hook = try #require(block.firstMatch(of: /notify: .+/)).output
    try await Cluster.with(ClusterFile(more: [String(hook)])) { cluster in
      let gateway = cluster.testbed.client
      try gateway.perform("sysctl -qw net.ipv4.conf.all.drop_gratuitous_arp=1")
      try await cluster.holder(is: "n1")
      // The gateway sends no traffic, so only the hook can fill its cache.
      try await cluster.wait(until: "the gateway's cache has the first holder") {
        try cached("10.0.10.39", by: gateway) == "02:00:00:00:00:00"
      }
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "the gateway's cache has the new holder") {
        try cached("10.0.10.39", by: gateway) == Self.second
      }
    }
  }

  /// The hardware address that a node's neighbor table has for an address.
  private func cached(_ address: String, by node: TestbedNode) throws -> String? {
    let words = try node.run("ip", ["neigh", "show", address, "dev", "eth0"]).output.split(separator: " ")
    return words.firstIndex(of: "lladdr").map { String(words[$0 + 1]) }
  }
}
