// A service of a Docker Swarm that asks for addresses.

public struct LabeledService: Codable, Sendable, Hashable {
  /// The label whose value is the addresses, with commas between them.
  public static let addressLabel = "vipd.address"
  /// The label whose value is that of the key `connections`.
  public static let connectionsLabel = "vipd.connections"

  public var name: String
  /// The value of ``addressLabel``: any text.
  public var addresses: String
  /// The value of ``connectionsLabel``: any text.
  public var connections: String?
  /// As in RFC 3339.
  public var created: String
  /// The host names of some workers on which it has containers.
  public var workers: [String] = []
  /// Whether an admin has scaled it to 0. Its addresses stay reserved.
  public var isOff = false

  public init(name: String, addresses: String, connections: String? = nil, created: String) {
    (self.name, self.addresses, self.connections, self.created) = (name, addresses, connections, created)
  }
}
