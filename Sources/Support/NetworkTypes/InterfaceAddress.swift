/// An interface's address with its prefix length: `10.0.10.39/24`.
public struct InterfaceAddress: Sendable, Hashable, Comparable {
  public let ip: IPAddress
  public let prefixLength: Int

  /// An address in a network; nil if the prefix is longer than the family's addresses.
  public init?(address: IPAddress, prefixLength: Int) {
    guard (0...address.family.addressBits).contains(prefixLength) else { return nil }
    ip = address
    self.prefixLength = prefixLength
  }

  /// An address without a network: /32 or /128.
  public init(host: IPAddress) {
    ip = host
    prefixLength = host.family.addressBits
  }

  /// Reads `address/length`, or an IPv4 `address/netmask`; nil for anything else, including an address without a length.
  public init?(_ text: some StringProtocol) {
    let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, let address = IPAddress(parts[0]) else { return nil }
    if address.family == .ipv4, let mask = IPv4Address(parts[1])?.rawValue {
      guard mask.nonzeroBitCount + mask.trailingZeroBitCount == 32 else { return nil }
      self.init(address: address, prefixLength: mask.nonzeroBitCount)
      return
    }
    guard let length = Int(parts[1]), String(length) == parts[1] else { return nil }  // no sign, no leading zero
    self.init(address: address, prefixLength: length)
  }

  public var family: IPFamily { ip.family }

  /// Whether the address identifies a network: it is neither a single address nor link-local.
  public var showsNetwork: Bool { prefixLength < family.addressBits && !ip.isLinkLocal }

  /// The address with all host bits zero.
  public var network: IPAddress {
    let hostBits = family.addressBits - prefixLength
    switch ip {
    case .v4(let address): return .v4(IPv4Address(rawValue: (address.rawValue >> hostBits) << hostBits))
    case .v6(let address): return .v6(IPv6Address(rawValue: (address.rawValue >> hostBits) << hostBits))
    }
  }

  /// Whether an interface with these addresses belongs to this address's network.
  public func sharesNetwork(with own: some Sequence<InterfaceAddress>) -> Bool {
    guard prefixLength < family.addressBits else { return false }
    return own.contains { other in other.ip != ip && network(contains: other.ip) }
  }

  /// Whether `other` is in this address's network.
  public func network(contains other: IPAddress) -> Bool {
    let hostBits = family.addressBits - prefixLength
    return switch (ip, other) {
    case (.v4(let mine), .v4(let theirs)): (mine.rawValue ^ theirs.rawValue) >> hostBits == 0
    case (.v6(let mine), .v6(let theirs)): (mine.rawValue ^ theirs.rawValue) >> hostBits == 0
    default: false
    }
  }

  public static func < (lhs: InterfaceAddress, rhs: InterfaceAddress) -> Bool {
    (lhs.ip, lhs.prefixLength) < (rhs.ip, rhs.prefixLength)
  }
}

extension InterfaceAddress: CustomStringConvertible {
  public var description: String { "\(ip)/\(prefixLength)" }
}
