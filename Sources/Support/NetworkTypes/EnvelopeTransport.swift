// How the envelopes between vipd nodes travel: the types that the node, which decides, shares with the sockets and the simulator.
// `VRRP/Packets/Channel/Envelope.swift` has their content.

/// The two ways in which the same envelope reaches another node. Either one is enough.
public enum EnvelopeCarrier: String, Sendable, Hashable, CaseIterable {
  /// Works wherever IP does: routed networks, clouds, and tunnels.
  case udp
  /// Works if a host's firewall drops UDP, and on networks where the nodes have no addresses.
  case ethernet

  public static let udpPort: UInt16 = 9112
  /// Local Experimental EtherType 1. IEEE 802-2014 §9.2.3
  public static let etherType: UInt16 = 0x88b5
}

/// Each lane has sockets and keys of its own, so that a long list of connections never queues before a ballot.
public enum EnvelopeLane: UInt8, Sendable, Hashable {
  case states
  case connections
}

/// Where the kernel finds the fields by which it filters, in bytes from the start of an envelope.
public enum EnvelopeOffset {
  public static let mark = 0
  public static let lane = 4
  public static let cluster = 8
}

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

public struct ReceivedEnvelope: Sendable, Hashable {
  /// Without the carrier's headers.
  public var bytes: [UInt8]
  /// Any host on the network can forge it.
  public var origin: Origin
  public var interfaceIndex: Int

  public enum Origin: Sendable, Hashable {
    case udp(IPAddress, hopLimit: UInt8)
    case ethernet(MACAddress)

    public var carrier: EnvelopeCarrier { if case .udp = self { .udp } else { .ethernet } }
  }

  public init(_ bytes: [UInt8], from origin: Origin, interfaceIndex: Int) {
    self.bytes = bytes
    self.origin = origin
    self.interfaceIndex = interfaceIndex
  }
}

/// The envelopes that the kernel passes to vipd. It drops all others, so that a flood does not wake the daemon.
public struct EnvelopeFilter: Sendable, Hashable {
  /// Envelopes that start with one of these numbers pass. Each stands for a key that this node knows.
  public var marks: [UInt32]
  /// Envelopes of this cluster pass without a known mark on the interfaces in ``openInterfaces``.
  public var cluster: UInt32
  public var openInterfaces: [Int]
  /// Nothing passes on these.
  public var closedInterfaces: [Int]

  public init(marks: [UInt32], cluster: UInt32 = 0, openInterfaces: [Int] = [], closedInterfaces: [Int] = []) {
    self.marks = marks
    self.cluster = cluster
    self.openInterfaces = openInterfaces
    self.closedInterfaces = closedInterfaces
  }

  /// What the kernel's program decides in the lane for states.
  public func passes(_ envelope: ReceivedEnvelope) -> Bool {
    func word(at offset: Int) -> UInt32 { envelope.bytes[offset..<offset + 4].reduce(0) { $0 << 8 | UInt32($1) } }
    guard envelope.bytes.count >= EnvelopeOffset.cluster + 4, !closedInterfaces.contains(envelope.interfaceIndex),
      envelope.bytes[EnvelopeOffset.lane] == EnvelopeLane.states.rawValue
    else { return false }
    if marks.contains(word(at: EnvelopeOffset.mark)) { return true }
    return word(at: EnvelopeOffset.cluster) == cluster && openInterfaces.contains(envelope.interfaceIndex)
  }
}

/// A family in which this node needs the UDP port.
public struct EnvelopePort: Sendable, Hashable {
  public var family: IPFamily
  /// In a VRF, a socket sends and receives only if it is bound to an interface there. Nil outside of one.
  public var vrfInterface: Int?

  public init(family: IPFamily, vrfInterface: Int? = nil) {
    self.family = family
    self.vrfInterface = vrfInterface
  }
}
