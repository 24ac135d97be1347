// Connections to virtual addresses, and what the kernel does with their packets after a move.

/// A TCP connection or a UDP conversation, as the client's packets name it before any NAT on this host.
public struct ClientConnection: Sendable, Hashable {
  public enum Transport: UInt8, Sendable {
    case tcp = 6
    case udp = 17
  }

  /// The virtual address.
  public var address: IPAddress
  public var client: IPAddress
  public var port: UInt16
  public var clientPort: UInt16
  public var transport: Transport

  public init(_ transport: Transport, from client: (IPAddress, UInt16), to server: (IPAddress, UInt16)) {
    self.transport = transport
    (self.client, clientPort) = client
    (address, port) = server
  }
}

/// What the packet filter and the routing tables should do now.
public struct ConnectionRules: Sendable, Hashable {
  /// The addresses that this host no longer holds, but whose old connections it serves.
  public var kept: [IPAddress: Carrier] = [:]
  /// Those of these connections whose clients are on this host, or behind another one of its interfaces.
  public var here: Set<ClientConnection> = []
  /// Connections that other nodes serve, and where to send their packets while this host has the address.
  public var elsewhere: [ClientConnection: IPAddress] = [:]
  /// For each address with such connections, one of these nodes. It gets ICMP errors that concern no connection of this host.
  public var keepers: [IPAddress: IPAddress] = [:]
  /// Just after a move: where to send TCP segments that belong to no known connection.
  public var predecessors: [IPAddress: IPAddress] = [:]
  /// False just after the start, when the rules of the previous vipd may have more.
  public var isComplete = true
  /// The rules have no effect after this time, unless they are renewed.
  public var lease: Duration

  /// The interface of a virtual address, and this host's own address there.
  public struct Carrier: Sendable, Hashable {
    public var name: String
    public var index: Int
    public var ownAddress: IPAddress

    public init(_ interface: NetworkInterface, ownAddress: IPAddress) {
      (name, index, self.ownAddress) = (interface.name, interface.index, ownAddress)
    }
  }

  public init(lease: Duration) { self.lease = lease }
}
