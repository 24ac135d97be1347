import NetworkTypes

/// The standby's counterpart of ``PortProbation``: prevents a failback to a switch port that may still block.
///
/// With one virtual router on each network, hellos over one network also count for the virtual router on the other. So
/// they do not show that this virtual router's port forwards. A node that has just joined therefore does not fail back
/// until it has heard the holder on one of the virtual router's own networks. The wait is limited, because a switch may
/// isolate the nodes from each other, and still pass their clients.
struct FailbackProbation: Sendable {
  private enum State {
    /// The node has joined, and has not heard a holder yet.
    case joined(until: Instant)
    /// The node has heard the holder only on other networks.
    case waiting(until: Instant)
    case over
  }

  private var state = State.over

  /// When the node stops waiting at the latest; nil if it does not wait.
  var waitEnd: Instant? {
    if case .waiting(let end) = state { end } else { nil }
  }

  mutating func begin(at now: Instant) { state = .joined(until: now + PortProbation.maxBlockedTime) }

  /// Records a hello or an advertisement of the holder. The condition is evaluated only during the probation.
  mutating func recordHolder(isOnOwnNetwork: @autoclosure () -> Bool) {
    switch state {
    case .joined(let end), .waiting(let end): state = isOnOwnNetwork() ? .over : .waiting(until: end)
    case .over: break
    }
  }

  /// Records that this node hands the addresses over. It has been the accepted holder, so it no longer counts as new.
  mutating func recordHandover() { state = .over }

  mutating func expire(at now: Instant) {
    if waitEnd.isDue(at: now) { state = .over }
  }
}
