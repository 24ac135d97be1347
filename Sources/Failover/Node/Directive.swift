// The output of ``Node``: what the driver has to do. Each directive contains everything that the driver needs to perform it.

import NetworkTypes
import VRRP

/// Performed in order, except that advertisements do not wait for address changes unless ``Transmission/isAfterRelease`` is set.
public enum Directive: Sendable, Hashable {
  case send(Transmission)

  /// Answered by ``Node/Event/installed(_:failures:)``.
  case install(AddressChange, lease: Duration?)
  /// Restarts the lease of installed addresses.
  case renew(AddressChange, lease: Duration?)
  case remove(AddressChange)
  /// Answered by ``Node/Event/routed(_:failures:)``.
  case route(RouteChange)
  /// Announces the hardware address for these addresses. Skipped for addresses that the kernel rejected.
  case announce(VRID, [Announcement])

  /// Pass this to ``Connections``, before the changes of addresses that follow.
  case connections(Connections.Event)

  /// Which VRRP packets the kernel lets through.
  case filter(ReceptionFilter)
  /// The multicast groups to listen to, and those of which a sample is enough.
  case join(Set<GroupMembership>, sampled: Set<GroupMembership>)
  /// The addresses for which to receive other hosts' claims. Empty for a second after too many claims.
  case watch([WatchedAddress])
  /// Ask whether any other host has these addresses.
  case probe([OutgoingProbe])
  /// - Parameter isAfterRelease: whether the addresses must be gone from this host before they are sent.
  case sendEnvelopes([OutgoingEnvelope], isAfterRelease: Bool)
  /// Which envelopes the kernel lets through, and where this node needs the UDP port. They may be the same as before.
  case listen(EnvelopeFilter, [EnvelopePort])
  /// A member has appeared, or has sent another status.
  case membersChanged

  /// Read how many packets each interface has received.
  case countTraffic

  /// Save this for the next start.
  case remember(MemberMemory)
  case drainEnded

  case transition(Transition, of: VirtualRouterConfiguration)
  /// Run the programs of the Active role once more.
  case repeatPrograms(VRID, reason: String)
  /// A member wants to take over. Repeated as long as it asks.
  case stopUnits(VRID)
  case log(Message)
  case publish(Notice)
}

/// One advertisement in one family, with a datagram for each destination.
public struct Transmission: Sendable, Hashable {
  public var advertisement: Advertisement
  public var source: IPAddress
  public var interfaceIndex: Int
  public var datagrams: [Datagram]
  /// Whether the addresses must be gone from this host before it is sent.
  public var isAfterRelease: Bool

  public struct Datagram: Sendable, Hashable {
    public var destination: IPAddress
    public var payload: [UInt8]
  }
}

/// A probe, and the interface on which it is sent.
public struct OutgoingProbe: Sendable, Hashable {
  public var probe: AddressProbe
  public var interfaceIndex: Int
}

/// Addresses of one virtual router that are installed, renewed or removed together.
public struct AddressChange: Sendable, Hashable {
  public var vrid: VRID
  public var places: [AddressPlacement]
  /// If set, the kernel's lease must be over by then, however late the change is performed.
  public var leaseEnd: Instant?

  public init(vrid: VRID, places: [AddressPlacement], leaseEnd: Instant? = nil) {
    self.vrid = vrid
    self.leaseEnd = leaseEnd
    self.places = places
  }
}

/// An address and the hardware address that answers for it.
public struct Announcement: Sendable, Hashable {
  public var address: IPAddress
  public var hardwareAddress: MACAddress
  public var interfaceIndex: Int
  public var interface: String
}

/// A line for the log.
public struct Message: Sendable, Hashable {
  public var level: Level
  public var text: String

  public enum Level: Sendable, Hashable { case notice, warning, error }
}

/// An event for `vipctl watch` and other clients.
public struct Notice: Sendable, Hashable {
  public var topic: Topic
  public var text: String
  public var virtualRouter: String?

  public enum Topic: Sendable, Hashable { case address, peer }
}
