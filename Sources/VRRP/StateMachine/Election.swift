// The election's arithmetic, on which all nodes must agree: which router wins, and how long a Backup waits.

import NetworkTypes

extension VirtualRouter {
  /// Whether the sender wins at equal priority, because its primary address is greater. RFC 9568 §6.4.3
  ///
  /// With two address families, both routers must compare the same pair of addresses for every advertisement. Otherwise each
  /// could yield to the other. If an advertisement in the second family does not identify its sender, the one in the first
  /// family, which is sent with it, decides.
  func winsTie(_ received: ReceivedAdvertisement) -> Bool { isGreater(primaryAddress(ofSenderOf: received)) }

  /// Whether another router's primary address is greater than this node's.
  func isGreater(_ theirs: IPAddress) -> Bool {
    guard let ours = configuration.families.first?.primaryAddress, ours.family == theirs.family else { return false }
    return theirs > ours
  }

  /// The address that identifies a sender in both address families: if its node is known, the node's address in the first one.
  ///
  /// Over multicast IPv6, the source is a link-local address, which the file does not have. If the second family is IPv6, a
  /// sender with the same priority as the router that this node follows is taken for that router, and so is a sender of priority
  /// 0. For this, nodes with two families need distinct priorities.
  func primaryAddress(ofSenderOf received: ReceivedAdvertisement) -> IPAddress {
    if let node = configuration.peer(at: received.source)?.node {
      return configuration.families.first?.peers.first { $0.node == node }?.address ?? received.source
    }
    if received.family != configuration.families.first?.family, let activeRouter,
      [activeRouter.priority, .releasing].contains(received.advertisement.priority)
    {
      return activeRouter.address
    }
    return received.source
  }

  /// RFC 9568 §6.1: Skew_Time, not truncated. In VRRPv2 it is based on one second instead of the interval. RFC 3768 §6.1
  package func skewTime(_ interval: AdvertisementInterval) -> Duration {
    let base: Duration =
      switch configuration.version {
      case .v2: .seconds(1)
      case .v3: interval.duration
      }
    return base * (256 - Int(priority.rawValue)) / 256
  }

  /// RFC 9568 §6.1: Active_Down_Interval.
  func activeDownInterval(_ interval: AdvertisementInterval) -> Duration {
    interval.duration * 3 + skewTime(interval)
  }
}

extension Preemption {
  /// Whether Preempt_Mode is false, always or for some time.
  package var protectsLowerPriority: Bool {
    switch self {
    case .immediate: false
    case .never, .after: true
    }
  }
}
