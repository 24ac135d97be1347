// The Ethernet frames that vipd sends to neighbors: announcements of an address's hardware address, and probes. They
// use ARP for IPv4, and Neighbor Discovery for IPv6.

import NetworkTypes

/// An ARP announcement: a broadcast request in which sender and target are the same address. Every neighbor that has an
/// entry for the address updates it. RFC 9568 §6.4.2, RFC 5227 §2.3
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

/// An unsolicited Neighbor Advertisement to all nodes, which replaces the entries in their neighbor tables.
/// RFC 4861 §4.4, §7.2.6
public struct UnsolicitedNeighborAdvertisement: Sendable, Hashable {
  public var address: IPv6Address
  public var hardwareAddress: MACAddress
  /// The R flag. It must be the same as in the kernel's own answers on the interface: hosts drop a default route
  /// through a neighbor whose advertisements no longer have the flag.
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

/// Asks which host has an address. That host answers with a ``NeighborClaim``.
public struct AddressProbe: Sendable, Hashable {
  public let address: IPAddress
  /// The sender's IP address; 0.0.0.0 or :: in an anonymous probe.
  public let source: IPAddress
  /// The sending interface's hardware address.
  public let hardwareAddress: MACAddress

  /// An ordinary request, as the kernel sends it before its first packet to a neighbor. RFC 826, RFC 4861 §7.2.2
  ///
  /// - Parameter sources: the usable addresses of the sending interface. One in the network of `address` is preferred.
  /// - Returns: Nil if none of them can be the source.
  public init?(for address: IPAddress, from sources: [InterfaceAddress], hardwareAddress: MACAddress) {
    let candidates = sources.filter { $0.family == address.family && $0.ip != address }
    guard let source = candidates.first(where: { $0.network(contains: address) }) ?? candidates.first else {
      return nil
    }
    self.address = address
    self.source = source.ip
    self.hardwareAddress = hardwareAddress
  }

  /// A request from 0.0.0.0 or ::. RFC 5227 §2.1.1, RFC 4862 §5.4.2
  ///
  /// A host that is checking this address for duplicates at the same moment gives it up. So this must never ask for an
  /// address that belongs to another host.
  public init(anonymouslyFor address: IPAddress, hardwareAddress: MACAddress) {
    self.address = address
    source = address.family == .ipv4 ? .v4(IPv4Address(rawValue: 0)) : .v6(IPv6Address(rawValue: 0))
    self.hardwareAddress = hardwareAddress
  }

  /// A request for an address that may be free. For IPv4 it is anonymous, because proxy ARP answers ordinary requests
  /// for an address that no host has.
  public init?(forOwnerOf address: IPAddress, from sources: [InterfaceAddress], hardwareAddress: MACAddress) {
    if address.family == .ipv4 {
      self.init(anonymouslyFor: address, hardwareAddress: hardwareAddress)
    } else {
      self.init(for: address, from: sources, hardwareAddress: hardwareAddress)
    }
  }

  /// The whole frame.
  public var frame: [UInt8] {
    switch (source, address) {
    case (.v4(let source), .v4(let target)):
      arpRequest(from: (hardwareAddress, source), for: ([0, 0, 0, 0, 0, 0], target))
    case (.v6(let source), .v6(let target)): neighborSolicitation(from: source, for: target)
    default: preconditionFailure("both initializers choose a source of the address's family")
    }
  }

  /// The frame of a Neighbor Solicitation to the target's solicited-node group. RFC 4861 §4.3
  private func neighborSolicitation(from source: IPv6Address, for target: IPv6Address) -> [UInt8] {
    // ff02::1:ff00:0/104 with the last 24 bits of the target. RFC 4291 §2.7.1
    let lastBits = target.rawValue & 0xff_ffff
    let group = IPv6Address(rawValue: 0xff02 << 112 | 0x1_ff00_0000 | lastBits)
    var message: [UInt8] = [
      135, 0,  // type: Neighbor Solicitation; code
      0, 0,  // checksum
      0, 0, 0, 0,  // reserved
    ]
    message += bigEndianBytes(of: target.rawValue)
    // The option for the source's link-layer address, 8 bytes. It is not allowed without a source.
    if source.rawValue != 0 { message += [1, 1] + hardwareAddress.bytes }
    return icmpv6Frame(message, from: source, to: group, hardwareSource: hardwareAddress)
  }
}

/// The whole frame for a broadcast ARP request, padded to Ethernet's minimum length (60 bytes without the check
/// sequence). RFC 826
private func arpRequest(
  from sender: (hardware: MACAddress, address: IPv4Address), for target: (hardware: [UInt8], address: IPv4Address)
) -> [UInt8] {
  var frame = MACAddress.broadcast.bytes + sender.hardware.bytes + [0x08, 0x06]  // EtherType: ARP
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
  let icmpv6: UInt8 = 58
  var message = message
  let checksum = InternetChecksum(of: message, protocolNumber: icmpv6, from: .v6(source), to: .v6(group))
  checksum.write(to: &message, at: 2)
  let destination = bigEndianBytes(of: group.rawValue)
  // 33:33 and the group's last four bytes. RFC 2464 §7
  let ethernet = [0x33, 0x33] + destination.suffix(4) + hardwareSource.bytes + [0x86, 0xdd]  // EtherType: IPv6
  let header: [UInt8] = [
    0x60, 0, 0, 0,  // version 6, no traffic class, no flow label
    0, UInt8(message.count),
    icmpv6,  // next header
    255,  // hop limit: receivers require 255. RFC 4861 §7.1.2
  ]
  return ethernet + header + bigEndianBytes(of: source.rawValue) + destination + message
}
