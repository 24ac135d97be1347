import CLinux
import Glibc
import LinuxNetwork
import NetworkTypes
import TestTraits
import Testing

/// Two hosts with the same address, as their kernels show them to each other.
@Suite("Address conflicts", .needsNamespaces, .usesRealTime)
struct NeighborWatchTests {
  private func watched(_ address: IPAddress, on link: NetworkInterface) throws -> WatchedAddress {
    WatchedAddress(
      address: address, interfaceIndex: link.index, hardwareAddress: try #require(link.hardwareAddress))
  }

  /// Waits for the next claim.
  private func claim(heardBy host: LinuxHost) throws -> ReceivedFrame {
    while true {
      if let frame = host.nextFrame() { return frame }
      try #require(waitUntilReadable(host.frameDescriptors), "no claim was received")
    }
  }

  @Test("Only another host's claims to a watched address are received", arguments: [TestPair.right4, TestPair.right6])
  func heard(address: IPAddress) throws {
    let pair = try TestPair()
    let other = address == TestPair.right4 ? ip("192.0.2.77") : ip("2001:db8::77")
    let claim = claimFrame(of: address, from: hardware(9))
    try pair.deliver(claim)
    try pair.right.watchNeighbors(for: [try watched(address, on: pair.rightLink)])

    try pair.deliver(claimFrame(of: other, from: hardware(9)))
    let own = try #require(pair.rightLink.hardwareAddress)
    try pair.deliver(claimFrame(of: address, from: own))
    try pair.right.sendFrame(claim, interfaceIndex: pair.rightLink.index)
    let marked = claimFrame(of: address, from: hardware(10))
    try pair.deliver(marked)
    // The earlier frames are not reported: one was sent before the watch, one has another address, one has our hardware address,
    // and one was sent by this host.
    let frame = try self.claim(heardBy: pair.right)
    #expect(frame == ReceivedFrame(bytes: marked, interfaceIndex: pair.rightLink.index))
    #expect(pair.right.nextFrame() == nil)
  }

  @Test("Another host with our address is noticed by its first ARP request")
  func aRealRival() throws {
    let pair = try TestPair()
    try pair.right.watchNeighbors(for: [try watched(TestPair.right4, on: pair.rightLink)])
    try pair.leftNamespace.ip("address add 192.0.2.2/24 dev left")
    // The host sends an ARP request for 192.0.2.50, because its kernel needs the hardware address.
    try pair.leftNamespace.inside { try sendFromRight4() }
    let frame = try claim(heardBy: pair.right)
    let otherHost = try #require(pair.leftLink.hardwareAddress)
    #expect(Array(frame.bytes[22..<32]) == otherHost.bytes + TestPair.right4.bytes)
  }

  /// Sends one datagram from 192.0.2.2 to 192.0.2.50.
  private func sendFromRight4() throws {
    let descriptor = socket(AF_INET, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    try check(descriptor, "socket")
    defer { close(descriptor) }
    func address(_ last: UInt8) -> sockaddr_in {
      var address = sockaddr_in()
      address.sin_family = sa_family_t(AF_INET)
      address.sin_addr.s_addr = UInt32(0xc000_0200 + UInt32(last)).bigEndian
      address.sin_port = UInt16(9).bigEndian
      return address
    }
    func with(_ address: sockaddr_in, _ call: (UnsafePointer<sockaddr>, socklen_t) -> Int) -> CInt {
      withUnsafePointer(to: address) {
        $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
          CInt(call($0, socklen_t(MemoryLayout<sockaddr_in>.size)))
        }
      }
    }
    try check(with(address(2)) { Int(bind(descriptor, $0, $1)) }, "bind")
    try check(with(address(50)) { sendto(descriptor, "?", 1, 0, $0, $1) }, "sendto")
  }

  @Test("A flood of ARP for other addresses does not wake vipd, and a flood for our address is sampled")
  func flood() throws {
    let pair = try TestPair()
    try pair.right.watchNeighbors(for: [try watched(TestPair.right4, on: pair.rightLink)])
    let other = claimFrame(of: ip("192.0.2.77"), from: hardware(9))
    for _ in 0..<20_000 { try pair.deliver(other) }
    #expect(pair.right.nextFrame() == nil)

    let ours = claimFrame(of: TestPair.right4, from: hardware(9))
    for _ in 0..<20_000 { try pair.deliver(ours) }
    _ = try claim(heardBy: pair.right)
    var count = 1
    while pair.right.nextFrame() != nil { count += 1 }
    #expect((2..<1000).contains(count), "the kernel keeps some dozens: \(count)")

    try pair.right.watchNeighbors(for: [])
    try pair.deliver(ours)
    #expect(pair.right.nextFrame() == nil, "no address is watched any longer")
  }

  @Test("An IPv6 address that another host has too is reported as a duplicate")
  func failedDetection() async throws {
    let leftNamespace = try TestNamespace(addressDetection: true)
    let rightNamespace = try TestNamespace(addressDetection: true)
    try leftNamespace.connect("left", to: rightNamespace, "right")
    let right = try rightNamespace.inside { try LinuxHost() }
    try leftNamespace.ip("address add 2001:db8::1/64 dev left nodad")
    _ = try right.interfaces()
    try rightNamespace.ip("address add 2001:db8::1/64 dev right")
    let isReported = try await eventually(seconds: 30) {
      guard right.drainChanges() != nil else { return false }
      let addresses = try right.interfaces().first { $0.name == "right" }?.addresses ?? []
      return addresses.contains { $0.address == withPrefix("2001:db8::1/64") && $0.isDuplicate && !$0.isUsable }
    }
    #expect(isReported)
  }

  @Test("Claims are still received after the interface was down")
  func interfaceGoes() throws {
    let pair = try TestPair()
    try pair.right.watchNeighbors(for: [try watched(TestPair.right4, on: pair.rightLink)])
    try pair.rightNamespace.ip("link set right down")
    try pair.restoreLink()
    #expect(pair.right.nextFrame() == nil)
    try pair.deliver(claimFrame(of: TestPair.right4, from: hardware(9)))
    _ = try claim(heardBy: pair.right)
  }
}
