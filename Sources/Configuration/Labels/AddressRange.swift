// The addresses that an admin sets aside for the labels of services.

import NetworkTypes

/// `192.168.20.50-192.168.20.99/24`: consecutive addresses of one network.
public struct AddressRange: Sendable, Hashable, CustomStringConvertible {
  /// In ascending order: at least one, and one for each VRID at most.
  public let addresses: [InterfaceAddress]

  /// Nil unless both ends are addresses for hosts, and differ only in their last byte.
  public init?(_ text: String) {
    let ends = text.split(separator: "-", omittingEmptySubsequences: false)
    guard ends.count == 2, let first = IPAddress(ends[0]), let last = InterfaceAddress(ends[1]),
      first.bytes.dropLast() == last.address.bytes.dropLast(), first <= last.address, last.network(contains: first),
      first.isUnicast, !first.isLoopback, !first.isLinkLocal, last.prefixLength > 0, first != last.network
    else { return nil }
    addresses = (first.lastByte...last.address.lastByte).map { byte in
      valid(
        InterfaceAddress(
          address: valid(IPAddress(bytes: first.bytes.dropLast() + [byte])), prefixLength: last.prefixLength))
    }
    if last.isBroadcast { return nil }
  }

  public var description: String { "\(addresses[0].address)-\(addresses[addresses.count - 1])" }
}

extension IPAddress {
  var lastByte: UInt8 { bytes[bytes.count - 1] }
}

extension InterfaceAddress {
  fileprivate var isBroadcast: Bool {
    guard case .v4(let address) = address, prefixLength < 31 else { return false }
    return (~address.rawValue).trailingZeroBitCount >= 32 - prefixLength
  }
}
