// The Ethernet frames that vipd sends to neighbors: announcements of an address's hardware address, and probes. They use ARP for IPv4,
// and Neighbor Discovery for IPv6.

import NetworkTypes

/// An ARP announcement: a broadcast request in which sender and target are the same address. Every neighbor that has an entry for
/// the address updates it. RFC 9568 §6.4.2, RFC 5227 §2.3
public struct GratuitousARP: Sendable, Hashable {
  public var address: IPv4Address
  public var hardwareAddress: MACAddress

  public init(address: IPv4Address, hardwareAddress: MACAddress) {
    self.address = address
    self.hardwareAddress = hardwareAddress
  }

  /// The whole frame. The target has the sender's hardware address too. RFC 9568 §6.4.1, §6.4.2
  public var frame: [UInt8] { arpRequest(from: (hardwareAddress, address), for: (hardwareAddress.bytes, address)) }
}

/// An unsolicited Neighbor Advertisement to all nodes, which replaces the entries in their neighbor tables. RFC 4861 §4.4, §7.2.6
public struct UnsolicitedNeighborAdvertisement: Sendable, Hashable {
  public var address: IPv6Address
  public var hardwareAddress: MACAddress
  /// The R flag. It must be the same as in the kernel's own answers on the interface: hosts drop a default route through a
  /// neighbor whose advertisements no longer have the flag.
  public var isRouter: Bool

  public init(address: IPv6Address, hardwareAddress: MACAddress, isRouter: Bool) {
    self.address = address
    self.hardwareAddress = hardwareAddress
    self.isRouter = isRouter
  }

  /// ff02::1
  static let allNodes = IPv6Address(rawValue: 0xff02 << 112 | 1)

  /// The whole frame.
  public var frame: [UInt8] {
    let override: UInt8 = 0b0010_0000
    let router: UInt8 = isRouter ? 0b1000_0000 : 0
    var message: [UInt8] = [
      136, 0,  // type: Neighbor Advertisement; code
      0, 0,  // checksum
      router | override, 0, 0, 0,  // not solicited
    ]
    message += bigEndianBytes(of: address.rawValue)
    message += [2, 1] + hardwareAddress.bytes  // option: target link-layer address, 8 bytes
    return icmpv6Frame(message, from: address, to: Self.allNodes, hardwareSource: hardwareAddress)
  }
}

/// Asks whether another host has an address, without claiming it. Only such a host answers, with a ``NeighborClaim``. Hosts send
/// probes before they use an address. RFC 5227 §2.1.1 (ARP probe), RFC 4862 §5.4.2 (duplicate address detection)
public struct AddressProbe: Sendable, Hashable {
  public var address: IPAddress
  /// The sending interface's hardware address.
  public var hardwareAddress: MACAddress

  public init(address: IPAddress, hardwareAddress: MACAddress) {
    self.address = address
    self.hardwareAddress = hardwareAddress
  }

  /// The whole frame.
  public var frame: [UInt8] {
    switch address {
    // Without a sender address, so that no neighbor table changes.
    case .v4(let address):
      arpRequest(from: (hardwareAddress, IPv4Address(rawValue: 0)), for: ([0, 0, 0, 0, 0, 0], address))
    case .v6(let address): neighborSolicitation(address)
    }
  }

  /// Sent from the unspecified address to the target's solicited-node group. RFC 4861 §4.3
  private func neighborSolicitation(_ target: IPv6Address) -> [UInt8] {
    // ff02::1:ff00:0/104 with the last 24 bits of the target. RFC 4291 §2.7.1
    let lastBits = target.rawValue & 0xff_ffff
    let group = IPv6Address(rawValue: 0xff02 << 112 | 0x1_ff00_0000 | lastBits)
    let message: [UInt8] = [135, 0, 0, 0, 0, 0, 0, 0] + bigEndianBytes(of: target.rawValue)
    return icmpv6Frame(message, from: IPv6Address(rawValue: 0), to: group, hardwareSource: hardwareAddress)
  }
}

/// The whole frame for a broadcast ARP request, padded to Ethernet's minimum length (60 bytes without the check sequence). RFC 826
private func arpRequest(
  from sender: (hardware: MACAddress, address: IPv4Address), for target: (hardware: [UInt8], address: IPv4Address)
) -> [UInt8] {
  var frame = MACAddress.broadcast.bytes + sender.hardware.bytes + [0x08, 0x06]
  frame += [0, 1, 0x08, 0, 6, 4, 0, 1]  // Ethernet and IPv4, the lengths of their addresses, request
  frame += sender.hardware.bytes + bigEndianBytes(of: sender.address.rawValue)
  frame += target.hardware + bigEndianBytes(of: target.address.rawValue)
  return frame + [UInt8](repeating: 0, count: 60 - frame.count)
}

/// The whole frame for an ICMPv6 message to a multicast group.
///
/// - Parameter message: with 0 in its checksum field, which is filled in here.
private func icmpv6Frame(
  _ message: [UInt8], from source: IPv6Address, to group: IPv6Address, hardwareSource: MACAddress
) -> [UInt8] {
  var message = message
  let checksum = InternetChecksum(of: message, protocolNumber: 58, from: .v6(source), to: .v6(group))
  checksum.write(to: &message, at: 2)
  let destination = bigEndianBytes(of: group.rawValue)
  // 33:33 and the group's last four bytes. RFC 2464 §7
  let ethernet = [0x33, 0x33] + destination.suffix(4) + hardwareSource.bytes + [0x86, 0xdd]
  let header: [UInt8] = [
    0x60, 0, 0, 0,  // version 6, no traffic class, no flow label
    0, UInt8(message.count),
    58,  // next header: ICMPv6
    255,  // hop limit: receivers require 255. RFC 4861 §7.1.2
  ]
  return ethernet + header + bigEndianBytes(of: source.rawValue) + destination + message
}
