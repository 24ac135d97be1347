import NetworkTypes

/// An interface that carries virtual addresses of one family. Replies to distant clients need a default route there.
public struct Uplink: Codable, Sendable, Hashable {
  public var interface: String
  public var family: IPFamily

  /// The keys in the state file, which never change.
  private enum CodingKeys: String, CodingKey {
    case interface, family
  }
}

/// Asks where the kernel would send a reply to a distant client.
public struct RouteQuery: Sendable, Hashable {
  public let uplink: Uplink
  /// The host's own address on the uplink, by which policy routing may choose the table.
  public let source: IPAddress?
}

/// The kernel's answer to a ``RouteQuery``.
public enum DefaultRoute: Sendable, Hashable {
  /// The hop is nil for a blackhole, and whenever the kernel gives no clear answer. The kernel accepts a gateway only
  /// if it is on the link, but keeps the route when that ends.
  case via(NextHop?, isGatewayOnLink: Bool = false)
  case missing
}

/// How long a default route has been gone. A DHCP client or a network manager ends a brief gap by itself.
public enum RouteGap: Sendable, Hashable, Comparable, Codable {
  case brief, lasting
}
