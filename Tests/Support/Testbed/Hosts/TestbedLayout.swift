import TextOutput

/// The nodes of a test bed, and how they are connected.
public struct TestbedLayout: Sendable, Hashable {
  public var nodes: [HostLayout]
  /// The host that sends the traffic. It is set up like the nodes.
  public var client: HostLayout

  public init(nodes: [HostLayout], client: HostLayout) {
    self.nodes = nodes
    self.client = client
  }

  public struct HostLayout: Sendable, Hashable {
    /// Also its host name.
    public var name: String
    public var interfaces: [Interface]

    public init(_ name: String, _ interfaces: [Interface]) {
      self.name = name
      self.interfaces = interfaces
    }
  }

  public struct Interface: Sendable, Hashable {
    /// At most 15 bytes.
    public var name: String
    /// Interfaces in the same network can reach each other.
    public var network: String
    /// With prefix lengths, of either family.
    public var addresses: [String]

    public init(_ name: String = "eth0", network: String = "lan", addresses: [String]) {
      self.name = name
      self.network = network
      self.addresses = addresses
    }
  }

  /// In the order of their first mention.
  var networks: [String] { (nodes + [client]).flatMap(\.interfaces).map(\.network).uniqued }
}
