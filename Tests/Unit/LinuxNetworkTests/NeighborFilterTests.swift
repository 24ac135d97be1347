import CLinux
import NetworkTypes
import Testing

@testable import LinuxNetwork

/// The verdicts of the filter that watches for other hosts' claims, without a kernel.
@Suite("Neighbor filter")
struct NeighborFilterTests {
  private static let own = hardware(1)
  private static let otherHost = hardware(9)

  /// Each case differs from an accepted frame in one property.
  @Test(
    "Only another host's claim to a watched address passes, and only on its interface",
    arguments: ["10.0.10.31", "fd00::31"])
  func verdicts(text: String) throws {
    let address = ip(text)
    let watched = WatchedAddress(address: address, interfaceIndex: 2, hardwareAddress: Self.own)
    let elsewhere = WatchedAddress(address: address, interfaceIndex: 3, hardwareAddress: Self.otherHost)
    let program = FilterProgram(watching: [watched, elsewhere], family: address.family)
    func passes(
      _ frame: [UInt8], on interface: Int = 2, _ type: CInt = CInt(PACKET_BROADCAST), isTagged: Bool = false
    ) throws -> Bool {
      try FilterMachine(frame: frame, interfaceIndex: interface, packetType: type, isTagged: isTagged)
        .run(program.instructions) > 0
    }
    let claim = claimFrame(of: address, from: Self.otherHost)
    #expect(try passes(claim))
    #expect(try passes(claim, CInt(PACKET_HOST)))
    #expect(try passes(claim, CInt(PACKET_MULTICAST)))
    #expect(try !passes(claim, CInt(PACKET_OUTGOING)))
    #expect(try !passes(claim, isTagged: true))
    #expect(try !passes(claim, on: 1))
    // On interface 3, the two hardware addresses have opposite roles.
    #expect(try !passes(claim, on: 3))
    #expect(try passes(claimFrame(of: address, from: Self.own), on: 3))
    #expect(try !passes(claimFrame(of: address, from: Self.own)))
    // The hardware address differs from ours in only one half.
    #expect(try passes(claimFrame(of: address, from: MACAddress(bytes: [3, 0, 0, 0, 0, 1])!)))
    #expect(try passes(claimFrame(of: address, from: MACAddress(bytes: [2, 0, 1, 0, 0, 1])!)))
    for bit in 0..<address.family.addressBits {
      var bytes = address.bytes
      bytes[bit / 8] ^= 1 << UInt8(bit % 8)
      #expect(try !passes(claimFrame(of: IPAddress(bytes: bytes)!, from: Self.otherHost)))
    }
    for length in 0..<claim.count where length < (address.family == .ipv4 ? 32 : 78) {
      #expect(try !passes(Array(claim[..<length])), "\(length) bytes")
    }
  }

  @Test("Of IPv6, only Neighbor Advertisements pass")
  func onlyAdvertisements() throws {
    let watched = WatchedAddress(address: ip("fd00::31"), interfaceIndex: 2, hardwareAddress: Self.own)
    let program = FilterProgram(watching: [watched], family: .ipv6)
    for (offset, value) in [(20, UInt8(17)), (20, 0), (54, 135), (54, 134)] {
      var frame = claimFrame(of: watched.address, from: Self.otherHost)
      frame[offset] = value
      #expect(try FilterMachine(frame: frame, interfaceIndex: 2).run(program.instructions) == 0)
    }
  }

  @Test("If no address of a family is watched, all its frames are dropped")
  func nothing() {
    let watched = WatchedAddress(address: ip("10.0.10.31"), interfaceIndex: 2, hardwareAddress: Self.own)
    #expect(FilterProgram(watching: [], family: .ipv4) == .dropAll)
    #expect(FilterProgram(watching: [watched], family: .ipv6) == .dropAll)
  }

  @Test("Programs for hundreds of addresses on several interfaces stay within the limits of jumps and of the kernel")
  func manyAddresses() throws {
    let watched = (0..<400).map { index in
      WatchedAddress(
        address: .v6(IPv6Address(rawValue: 0xfd00 << 112 | UInt128(index % 200) << 40)),
        interfaceIndex: 2 + index / 200,
        hardwareAddress: Self.own)
    }
    let program = FilterProgram(watching: watched, family: .ipv6)
    #expect(program.instructions.count <= Int(BPF_MAXINSNS))
    for one in [watched[0], watched[99], watched[199], watched[200], watched[399]] {
      let frame = claimFrame(of: one.address, from: Self.otherHost)
      #expect(try FilterMachine(frame: frame, interfaceIndex: one.interfaceIndex).run(program.instructions) > 0)
      #expect(try FilterMachine(frame: frame, interfaceIndex: 9).run(program.instructions) == 0)
    }
  }
}

func hardware(_ last: UInt8) -> MACAddress { MACAddress(bytes: [2, 0, 0, 0, 0, last])! }

/// A gratuitous ARP, or an unsolicited Neighbor Advertisement. The filter ignores the checksum, which is not set.
func claimFrame(of address: IPAddress, from otherHost: MACAddress) -> [UInt8] {
  switch address {
  case .v4:
    return MACAddress.broadcast.bytes + otherHost.bytes + [0x08, 0x06] + [0, 1, 8, 0, 6, 4, 0, 1]
      + otherHost.bytes + address.bytes + otherHost.bytes + address.bytes
  case .v6:
    let header: [UInt8] = [0x60, 0, 0, 0, 0, 32, 58, 255]
    return [0x33, 0x33, 0, 0, 0, 1] + otherHost.bytes + [0x86, 0xdd] + header + address.bytes + ip("ff02::1").bytes
      + [136, 0, 0, 0, 0x20, 0, 0, 0] + address.bytes + [2, 1] + otherHost.bytes
  }
}
