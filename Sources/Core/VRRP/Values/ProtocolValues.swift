// VRRP's numbers, as types that can only have valid values. They are checked once, when text or bytes are read.

import NetworkTypes

/// The identifier of a Virtual Router on its network: 1–255. RFC 9568 §5.2.3
public struct VRID: RawRepresentable, Sendable, Hashable, Codable, Comparable, CustomStringConvertible {
  public let rawValue: UInt8

  public init?(rawValue: UInt8) {
    guard rawValue >= 1 else { return nil }
    self.rawValue = rawValue
  }

  public var description: String { String(rawValue) }
  public static func < (lhs: VRID, rhs: VRID) -> Bool { lhs.rawValue < rhs.rawValue }
}

/// A router's priority in the election: 1–255. RFC 9568 §5.2.4
///
/// An advertisement can also have priority 0, which means that its sender releases the addresses; see
/// ``AdvertisedPriority``.
public struct Priority: RawRepresentable, Sendable, Hashable, Codable, Comparable, CustomStringConvertible {
  public let rawValue: UInt8

  public init?(rawValue: UInt8) {
    guard rawValue >= 1 else { return nil }
    self.rawValue = rawValue
  }

  /// The nearest value in 1–254, the range for routers that are not the address owner.
  public init(clamping value: Int) { rawValue = UInt8(min(max(value, 1), 254)) }

  private init(unchecked value: UInt8) { rawValue = value }

  /// 255: the virtual addresses are the router's own interface addresses. RFC 9568 §5.2.4
  public static let addressOwner = Priority(unchecked: 255)

  /// 254: for the node to which an admin has pinned the addresses. The highest priority that does not mean an address
  /// owner.
  public static let pinned = Priority(unchecked: 254)

  /// 1: for a node that should hold the addresses only if no other node does.
  public static let least = Priority(unchecked: 1)
  /// The RFC's default for a Backup Router: 100.
  public static let standard = Priority(unchecked: 100)

  public var description: String { String(rawValue) }
  public static func < (lhs: Priority, rhs: Priority) -> Bool { lhs.rawValue < rhs.rawValue }
}

/// The priority field of an advertisement.
public enum AdvertisedPriority: Sendable, Hashable, Comparable {
  /// 0: the Active Router stops participating, and a Backup should take over after Skew_Time.
  case releasing
  case contending(Priority)

  public init(fieldValue: UInt8) {
    self = Priority(rawValue: fieldValue).map(Self.contending) ?? .releasing
  }

  public var fieldValue: UInt8 {
    switch self {
    case .releasing: 0
    case .contending(let priority): priority.rawValue
    }
  }
}

/// The time between advertisements: 1–4095 centiseconds, 10 ms to 40.95 s. RFC 9568 §5.2.7
public struct AdvertisementInterval: Sendable, Hashable, Comparable, CustomStringConvertible {
  public let centiseconds: Int

  public init?(centiseconds: Int) {
    guard (1...4095).contains(centiseconds) else { return nil }
    self.centiseconds = centiseconds
  }

  private init(unchecked value: Int) { centiseconds = value }

  /// The default. RFC 9568 §5.2.7
  public static let oneSecond = AdvertisementInterval(unchecked: 100)

  @inlinable public var duration: Duration { .milliseconds(10 * centiseconds) }

  /// The interval in seconds if possible, otherwise in milliseconds, as in the cluster file: `1s`, `250ms`, `40950ms`.
  public var description: String {
    centiseconds.isMultiple(of: 100) ? "\(centiseconds / 100)s" : "\(centiseconds * 10)ms"
  }

  public static func < (lhs: Self, rhs: Self) -> Bool { lhs.centiseconds < rhs.centiseconds }
}

/// The protocol's versions: 2 (RFC 3768, IPv4 only) and 3 (RFC 9568).
public enum VRRPVersion: UInt8, Sendable, Hashable {
  case v2 = 2
  case v3 = 3
}

extension IPFamily {
  /// The multicast group for advertisements: 224.0.0.18 or ff02::12. RFC 9568 §5.1.1.2, §5.1.2.2
  public var vrrpGroup: IPAddress {
    switch self {
    case .ipv4: .v4(IPv4Address(rawValue: 0xe000_0012))
    case .ipv6: .v6(IPv6Address(rawValue: 0xff02 << 112 | 0x12))
    }
  }
}
