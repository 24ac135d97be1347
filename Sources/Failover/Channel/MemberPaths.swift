// Where a member's envelopes arrive, and where this node's frames to it go.

import NetworkTypes
import VRRP

struct MemberPaths: Sendable {
  /// The interface with this node's first address; nil if it is missing or has no link.
  private(set) var interfaceIndex: Int?
  /// Since when this node has had that interface.
  private var linkedSince: Instant?
  /// The member's hardware address on that network.
  var hardwareAddress: MACAddress?
  /// The carriers by which it receives this node there, as its latest hello says.
  var outgoing: Set<EnvelopeCarrier> = []
  private var arrivals: [Path: Arrival] = [:]

  private struct Path: Hashable {
    var carrier: EnvelopeCarrier
    var interfaceIndex: Int
  }

  private struct Arrival {
    var stamp: Envelope.Stamp
    var origin: ReceivedEnvelope.Origin
    var time: Instant
  }

  mutating func use(_ interfaceIndex: Int?, at now: Instant) {
    guard interfaceIndex != self.interfaceIndex else { return }
    self.interfaceIndex = interfaceIndex
    linkedSince = interfaceIndex == nil ? nil : now
  }

  /// Notes an authentic envelope of the member's present run. Any host can repeat one, so only the first copy on each path counts.
  ///
  /// - Returns: Whether it was the first copy.
  mutating func note(_ stamp: Envelope.Stamp, in received: ReceivedEnvelope, at now: Instant) -> Bool {
    let path = Path(carrier: received.origin.carrier, interfaceIndex: received.interfaceIndex)
    if let known = arrivals[path]?.stamp, known.run == stamp.run, known.time >= stamp.time { return false }
    arrivals[path] = Arrival(stamp: stamp, origin: received.origin, time: now)
    return true
  }

  /// Forgets the interfaces that this host no longer has.
  mutating func keep(_ interfaces: [NetworkInterface]) {
    arrivals = arrivals.filter { path, _ in interfaces.contains { $0.index == path.interfaceIndex } }
  }

  /// The carriers by which the member's envelopes arrive on the network of the first addresses.
  func incoming(at now: Instant) -> Set<EnvelopeCarrier> {
    Set(
      EnvelopeCarrier.allCases.filter { carrier in
        arrival(by: carrier).map { now - $0 < Timing.currency } ?? false
      })
  }

  /// For how long this node could have received the member on that network, and has not.
  func silence(at now: Instant) -> Duration {
    guard let linkedSince else { return .zero }
    return now - EnvelopeCarrier.allCases.compactMap(arrival).reduce(linkedSince, max)
  }

  /// That of the member's last envelope on the network of the first addresses.
  var latestStamp: Envelope.Stamp? {
    arrivals.filter { path, _ in path.interfaceIndex == interfaceIndex }.values.max { $0.time < $1.time }?.stamp
  }

  /// The member's hardware address on a network, as its frames show it.
  func hardwareAddress(on interface: Int) -> MACAddress? {
    if interface == interfaceIndex { return hardwareAddress }
    guard case .ethernet(let source)? = arrivals[Path(carrier: .ethernet, interfaceIndex: interface)]?.origin else {
      return nil
    }
    return source
  }

  /// Whether the member's host has this hardware address, on any network.
  func has(_ hardware: MACAddress) -> Bool {
    hardwareAddress == hardware || arrivals.values.contains { arrival in arrival.origin == .ethernet(hardware) }
  }

  private func arrival(by carrier: EnvelopeCarrier) -> Instant? {
    interfaceIndex.flatMap { index in arrivals[Path(carrier: carrier, interfaceIndex: index)]?.time }
  }
}
