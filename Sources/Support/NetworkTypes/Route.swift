// A route that moves with virtual addresses.

/// An entry of a routing table. It has a gateway, an interface, or both. All its addresses are of one family.
public struct Route: Sendable, Hashable {
  /// A network; the default route has the prefix length 0.
  public var destination: InterfaceAddress
  public var gateway: IPAddress?
  public var interface: String?
  /// The source address of this host's own packets.
  public var source: IPAddress?
  /// The route's metric; 0 for the lowest one, which is 1 for IPv6.
  public var metric = 0
  public var table = Route.mainTable

  /// The number of the kernel's main routing table (RT_TABLE_MAIN).
  public static let mainTable = 254

  public init(to destination: InterfaceAddress) { self.destination = destination }

  /// Whether the kernel removes the route at the end of these addresses' lease. Only IPv6 routes have a lease of their
  /// own. An IPv4 route goes with its source address, but only in the main table. fib_sync_down_addr in
  /// net/ipv4/fib_semantics.c
  public func ends(with addresses: [IPAddress]) -> Bool {
    if destination.family == .ipv6 { return true }
    guard let source, table == Self.mainTable else { return false }
    return addresses.contains(source)
  }
}

extension Route: CustomStringConvertible {
  /// The route as `ip route` starts its line: `default via 203.0.113.1`.
  public var description: String {
    var text = destination.prefixLength == 0 ? "default" : "\(destination)"
    if let gateway { text += " via \(gateway)" }
    if let interface { text += " dev \(interface)" }
    return text
  }
}
