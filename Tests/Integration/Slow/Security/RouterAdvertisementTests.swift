import NetworkTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A stranger on the outer network advertises the prefix of a virtual address that is routed to the inner one.
@Suite("Router advertisements", .secondTier, .runsClusters, .printsDaemonLogs)
struct RouterAdvertisementTests {
  private static let layout = TestbedLayout("n", count: 2, client: .init(network: "outer", addresses: ["fd01::9/64"])) {
    number in
    [
      .init("eth0", network: "inner", addresses: ["fd20::\(number)/64"]),
      .init("eth1", network: "outer", addresses: ["fd01::\(number)/64"]),
    ]
  }

  /// The address is not a /128, because vipd would not look for the network of one.
  private static let file = """
    cluster: edge
    nodes: [{name: n1, address: "fd20::1"}, {name: n2, address: "fd20::2"}]
    virtual_routers: [{name: ingress, vrid: 12, addresses: ["2001:db8::39/64"]}]

    """

  @Test("A stranger's prefix does not move the virtual address to another interface", arguments: [600, UInt32.max])
  func strangersPrefix(lifetime: UInt32) async throws {
    try await Cluster.with(text: Self.file, on: Self.layout, services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("sysctl -qw net.ipv6.conf.eth1.accept_ra=2")
      try cluster.testbed.client.send(frame: advertisement(lifetime: lifetime))
      try await cluster.wait(until: "n1 has made an address from the prefix") {
        cluster["n1"].addresses.contains { $0.interface == "eth1" && $0.address.hasPrefix("2001:db8:") }
      }
      try await Task.sleep(for: .seconds(3))
      #expect(cluster["n1"].addresses.filter { $0.address == "2001:db8::39" }.map(\.interface) == ["eth0"])
      #expect(try cluster.router(on: "n2").problem == nil)
    }
  }

  /// A frame with one prefix, for autoconfiguration. RFC 4861 §4.2 and §4.6.2
  private func advertisement(lifetime: UInt32) throws -> [UInt8] {
    let addresses = try #require(IPAddress("fe80::66")).bytes + #require(IPAddress("ff02::1")).bytes
    var message: [UInt8] = [134] + Array(repeating: 0, count: 15)
    message += [3, 4, 64, 0xc0]
    message += [lifetime, lifetime, 0].flatMap { bigEndianBytes(of: $0) }
    message += try #require(IPAddress("2001:db8::")).bytes

    let summed: [UInt8] = addresses + [0, UInt8(message.count), 0, 58] + message
    let sum = stride(from: 0, to: summed.count, by: 2).reduce(0) { $0 + Int(summed[$1]) * 256 + Int(summed[$1 + 1]) }
    message.replaceSubrange(2..<4, with: bigEndianBytes(of: ~UInt16(sum % 0xffff)))

    let ethernet: [UInt8] = [0x33, 0x33, 0, 0, 0, 1, 2, 0, 0, 0, 0x66, 6, 0x86, 0xdd]
    let header: [UInt8] = [0x60, 0, 0, 0, 0, UInt8(message.count), 58, 255]
    return ethernet + header + addresses + message
  }
}
