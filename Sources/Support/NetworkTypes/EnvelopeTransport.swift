// How the envelopes between vipd nodes travel: the types that the node, which decides, shares with the sockets and the
// simulator. The module `Peers` has their content.
//
// An envelope is one encrypted message. The kernel filters envelopes by two unencrypted numbers. The key ID is derived
// from the cluster key, and so shows which key the sender has. An attacker can copy a key ID, so during a flood the
// kernel also demands a ticket: a number that changes every second, and that only a node with the key can compute.

/// The two ways in which the same envelope reaches another node. Either one is enough.
public enum EnvelopeTransport: String, Sendable, Hashable, CaseIterable {
  /// Works wherever IP does: routed networks, clouds, and tunnels.
  case udp
  /// Works if a host's firewall drops UDP, and on networks where the nodes have no addresses.
  case ethernet

  public static let udpPort: UInt16 = 9112
  /// Local Experimental EtherType 1. IEEE 802-2014 §9.2.3
  public static let etherType: UInt16 = 0x88b5
}

/// A class of traffic between nodes. Each class has sockets and keys of its own, so that a long list of connections
/// never queues before a hello.
public enum TrafficClass: UInt8, Sendable, Hashable {
  case hellos
  case connections
}

/// Where the kernel finds the fields by which it filters, in bytes from the start of an envelope.
public enum EnvelopeOffset {
  public static let keyID = 0
  public static let trafficClass = 4
  public static let ticket = 8
}

/// One way by which envelopes arrive at this host.
public struct EnvelopePath: Sendable, Hashable {
  public var transport: EnvelopeTransport
  public var interfaceIndex: Int

  public init(_ transport: EnvelopeTransport, interfaceIndex: Int) {
    self.transport = transport
    self.interfaceIndex = interfaceIndex
  }
}

/// An envelope to send, with its transport's addresses and the outgoing interface.
public struct OutgoingEnvelope: Sendable, Hashable {
  public var bytes: [UInt8]
  public var path: Path
  public var interfaceIndex: Int

  public enum Path: Sendable, Hashable {
    case udp(from: IPAddress, to: IPAddress)
    case ethernet(from: MACAddress, to: MACAddress)
  }

  public init(_ bytes: [UInt8], _ path: Path, interfaceIndex: Int) {
    self.bytes = bytes
    self.path = path
    self.interfaceIndex = interfaceIndex
  }
}

/// An envelope as it has arrived, before it is authenticated.
public struct ReceivedEnvelope: Sendable, Hashable {
  /// The envelope without the transport's headers.
  public var bytes: [UInt8]
  /// The transport, and the sender of a frame. Any host on the network can forge the sender.
  public var origin: Origin
  public var interfaceIndex: Int

  public enum Origin: Sendable, Hashable {
    case udp
    case ethernet(MACAddress)

    public var transport: EnvelopeTransport {
      switch self {
      case .udp: .udp
      case .ethernet: .ethernet
      }
    }
  }

  public init(_ bytes: [UInt8], from origin: Origin, interfaceIndex: Int) {
    self.bytes = bytes
    self.origin = origin
    self.interfaceIndex = interfaceIndex
  }

  public var path: EnvelopePath { EnvelopePath(origin.transport, interfaceIndex: interfaceIndex) }

  /// The number that stands for the sender's key. The kernel compares it with ``EnvelopeFilter/keyIDs``.
  public var keyID: UInt32 { UInt32(bigEndianBytes: bytes.dropFirst(EnvelopeOffset.keyID).prefix(4)) }
  /// The number that the kernel compares with ``EnvelopeFilter/requiredTickets``.
  public var ticket: UInt32 { UInt32(bigEndianBytes: bytes.dropFirst(EnvelopeOffset.ticket).prefix(4)) }
}

/// The envelopes that the kernel passes to vipd. It drops all others, so that a flood does not wake the daemon.
public struct EnvelopeFilter: Sendable, Hashable {
  /// Envelopes that start with one of these numbers pass. Each stands for a key that this node knows.
  public var keyIDs: [UInt32]
  /// On these paths, envelopes with other key IDs pass too.
  public var openPaths: Set<EnvelopePath> = []
  /// On these paths, an envelope with a known key ID also needs one of these tickets.
  public var requiredTickets: [EnvelopePath: Set<UInt32>] = [:]

  public init(keyIDs: [UInt32]) { self.keyIDs = keyIDs }

  /// Whether the kernel's filter program passes the envelope in the traffic class for hellos.
  public func passes(_ envelope: ReceivedEnvelope) -> Bool {
    guard envelope.bytes.dropFirst(EnvelopeOffset.trafficClass).first == TrafficClass.hellos.rawValue else {
      return false
    }
    guard keyIDs.contains(envelope.keyID) else { return openPaths.contains(envelope.path) }
    guard let tickets = requiredTickets[envelope.path] else { return true }
    return tickets.contains(envelope.ticket)
  }
}

/// A family in which this node needs the UDP port.
public struct EnvelopePort: Sendable, Hashable {
  public var family: IPFamily
  /// The index of the interface to bind the socket to; nil outside of a VRF. In a VRF, a socket sends and receives only
  /// if it is bound to an interface there.
  public var vrfInterface: Int?

  public init(family: IPFamily, vrfInterface: Int? = nil) {
    self.family = family
    self.vrfInterface = vrfInterface
  }
}
