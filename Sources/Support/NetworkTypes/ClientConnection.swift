// Connections to virtual addresses, and what the kernel does with their packets after a move.

/// A TCP connection, as the client's packets name it before any NAT on this host.
public struct ClientConnection: Sendable, Hashable {
  /// The virtual address.
  public var address: IPAddress
  public var client: IPAddress
  /// The server's port on the virtual address.
  public var port: UInt16
  public var clientPort: UInt16

  public init(from client: (address: IPAddress, port: UInt16), to server: (address: IPAddress, port: UInt16)) {
    self.client = client.address
    clientPort = client.port
    address = server.address
    port = server.port
  }
}

/// Which connections this host can keep.
public struct ConnectionScope: Sendable, Hashable {
  /// The virtual addresses whose connections are tracked.
  public var addresses: Set<IPAddress>
  /// This host's addresses, and the networks of its containers. A connection that NAT passes to any other address ends
  /// on another host, whose answers would pass the new holder.
  public var localNetworks: Set<InterfaceAddress>

  public init(addresses: Set<IPAddress> = [], localNetworks: Set<InterfaceAddress> = []) {
    self.addresses = addresses
    self.localNetworks = localNetworks
  }

  /// Whether a target of destination NAT is on this host.
  public func isLocal(_ target: IPAddress) -> Bool {
    addresses.contains(target) || localNetworks.contains { $0.network(contains: target) }
  }
}

/// What the packet filter and the routing tables should do now.
public struct ConnectionRules: Sendable, Hashable {
  /// The addresses that this host no longer holds, but whose old connections it serves.
  public var kept: [IPAddress: AddressInterface] = [:]
  /// The connections to ``kept`` addresses whose clients are on this host, or behind another one of its interfaces.
  public var here: Set<ClientConnection> = []
  /// Connections that other nodes serve, and where to send their packets while this host has the address.
  public var elsewhere: [ClientConnection: IPAddress] = [:]
  /// For each address with connections in ``elsewhere``, one of the nodes that serve them. That node gets ICMP errors
  /// that concern no connection of this host.
  public var keepers: [IPAddress: IPAddress] = [:]
  /// Just after a move: where to send TCP segments that belong to no known connection.
  public var predecessors: [IPAddress: IPAddress] = [:]
  /// The name of each virtual address's interface, on which its clients arrive. Empty while nothing is kept or
  /// forwarded.
  public var interfaces: [IPAddress: String] = [:]
  /// This host's own addresses on ``interfaces``, from which its programs and containers connect.
  public var ownAddresses: Set<IPAddress> = []
  /// Whether these are all the rules. False just after the start, when the previous vipd may have left more.
  public var isComplete = true
  /// The rules have no effect after this time, unless they are renewed.
  public var lease: Duration

  /// The interface of a virtual address, and this host's own address there.
  public struct AddressInterface: Sendable, Hashable {
    public var name: String
    public var index: Int
    public var ownAddress: IPAddress

    public init(_ interface: NetworkInterface, ownAddress: IPAddress) {
      name = interface.name
      index = interface.index
      self.ownAddress = ownAddress
    }
  }

  public init(lease: Duration) { self.lease = lease }
}
