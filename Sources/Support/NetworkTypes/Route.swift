// A route that moves with virtual addresses.

/// Has a gateway, an interface, or both. All its addresses are of one family.
public struct Route: Sendable, Hashable {
  /// A network; the default route has the prefix length 0.
  public var destination: InterfaceAddress
  public var gateway: IPAddress?
  public var interface: String?
  /// The source address of this host's own packets.
  public var source: IPAddress?
  /// 0 for the kernel's default.
  public var metric = 0
  public var table = Route.mainTable

  public static let mainTable = 254

  public init(to destination: InterfaceAddress) { self.destination = destination }

  /// Whether the kernel removes it at the end of these addresses' lease. Only IPv6 routes have a lease of their own.
  public func ends(with addresses: [IPAddress]) -> Bool {
    destination.family == .ipv6 || source.map(addresses.contains) == true
  }
}

extension Route: CustomStringConvertible {
  /// As `ip route` starts its line: `default via 203.0.113.1`.
  public var description: String {
    (destination.prefixLength == 0 ? "default" : "\(destination)") + (gateway.map { " via \($0)" } ?? "")
      + (interface.map { " dev \($0)" } ?? "")
  }
}
