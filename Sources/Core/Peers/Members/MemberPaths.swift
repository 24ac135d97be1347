// Tracks the paths on which a member's envelopes arrive, and the hardware address for sending frames to it.
//
// A node's *first address* is the first one that the cluster file gives it; nodes talk to each other there. A
// *transport* is the way in which an envelope travels: in a UDP datagram, or in a raw Ethernet frame.

import NetworkTypes

/// The interfaces and transports that connect this node with one member.
public struct MemberPaths: Sendable {
  /// The interface with this node's first address; nil if it is missing or has no link.
  private(set) var interfaceIndex: Int?
  /// The member's hardware address on the network of ``interfaceIndex``.
  var hardwareAddress: MACAddress?
  /// The transports over which the member receives this node's envelopes, according to its latest hello. Only the
  /// network of ``interfaceIndex`` counts.
  public internal(set) var outgoing: Set<EnvelopeTransport> = []
  private var arrivals: [EnvelopePath: Arrival] = [:]

  private struct Arrival {
    var stamp: PeerMessage.Stamp
    var origin: ReceivedEnvelope.Origin
    var time: Instant
  }

  /// Sets the interface with this node's first address, and forgets the interfaces that this host no longer has.
  mutating func use(_ interfaceIndex: Int?, among interfaces: [NetworkInterface]) {
    self.interfaceIndex = interfaceIndex
    arrivals = arrivals.filter { path, _ in interfaces.contains { $0.index == path.interfaceIndex } }
  }

  /// Records an authentic envelope of the member's current incarnation. Any host can replay one, so only the first copy
  /// on each path counts.
  ///
  /// - Returns: Whether it was the first copy.
  mutating func record(_ stamp: PeerMessage.Stamp, in received: ReceivedEnvelope, at now: Instant) -> Bool {
    if let known = arrivals[received.path]?.stamp, known.incarnation == stamp.incarnation {
      guard stamp.microseconds > known.microseconds else { return false }
    }
    arrivals[received.path] = Arrival(stamp: stamp, origin: received.origin, time: now)
    return true
  }

  /// The transports over which the member's envelopes arrive on the network of ``interfaceIndex``.
  func incoming(at now: Instant) -> Set<EnvelopeTransport> {
    Set(EnvelopeTransport.allCases.filter { transport in arrival(by: transport).isWithinPeerTimeout(of: now) })
  }

  /// Whether the member's envelopes arrive, but on none of these interfaces.
  public func arrivesOnly(outside interfaces: Set<Int>, at now: Instant) -> Bool {
    let working = arrivals.filter { now - $0.value.time < PeerTiming.peerTimeout }.keys
    return !working.isEmpty && interfaces.isDisjoint(with: working.map(\.interfaceIndex))
  }

  /// The member's hardware address on a network, as its frames show it.
  public func hardwareAddress(on interface: Int) -> MACAddress? {
    if interface == interfaceIndex { return hardwareAddress }
    guard case .ethernet(let source)? = arrivals[EnvelopePath(.ethernet, interfaceIndex: interface)]?.origin else {
      return nil
    }
    return source
  }

  /// Whether the member's host has this hardware address, on any network.
  public func has(_ hardware: MACAddress) -> Bool {
    hardwareAddress == hardware || arrivals.values.contains { arrival in arrival.origin == .ethernet(hardware) }
  }

  private func arrival(by transport: EnvelopeTransport) -> Instant? {
    interfaceIndex.flatMap { index in arrivals[EnvelopePath(transport, interfaceIndex: index)]?.time }
  }
}
