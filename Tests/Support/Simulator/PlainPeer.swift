import Failover
import NetworkTypes
import RouterTypes
import VRRP

/// Another VRRP implementation, such as keepalived: the RFC's state machine, without hellos, probes, leases, or a
/// preemption delay. It runs one virtual router with IPv4 addresses.
struct PlainPeer: Sendable {
  let configuration: VirtualRouterConfiguration
  let places: [AddressPlacement]
  private var router: VirtualRouter
  /// The sender of the last advertisement. It only explains transitions in the trace.
  private var lastHeard: ActiveRouter?

  init(_ configurations: [VirtualRouterConfiguration], interfaces: [NetworkInterface]) {
    precondition(configurations.flatMap(\.families).map(\.family) == [.ipv4], "a plain peer runs one IPv4 router")
    configuration = configurations[0]
    places = configuration.addresses.map { virtual in
      let interface = interfaces.first { virtual.address.sharesNetwork(with: $0.configuredAddresses) }
      return AddressPlacement(address: virtual.address, interfaceIndex: interface?.index ?? 1)
    }
    let parameters = VirtualRouter.Parameters(
      version: configuration.version, primaryAddress: configuration.families[0].primaryAddress,
      interval: configuration.interval)
    router = VirtualRouter(parameters, priority: configuration.priority)
  }

  var deadline: Instant? { router.deadline }

  /// Adds the negative weights of the failed checks to the priority, and the positive weights of the others.
  mutating func updatePriority(trackers: [String: Bool]) {
    let counted = configuration.trackers.filter { trackers[$0.tracker, default: true] == ($0.weight > 0) }
    router.priority = Priority(clamping: counted.map(\.weight).reduce(Int(configuration.priority.rawValue), +))
  }

  mutating func handle(_ event: VirtualRouter.Event, at now: Instant) -> ([VirtualRouter.Action], Transition?) {
    if case .advertisement(let priority, _, let sender, _) = event {
      lastHeard = ActiveRouter(address: sender, priority: priority, lastHeardAt: now)
    }
    let oldState = state
    let actions = router.handle(event, at: now)
    guard state != oldState else { return (actions, nil) }
    return (actions, Transition(from: oldState, to: state, reason: reason(forTransitionOn: event)))
  }

  private var state: StateName {
    switch router.state {
    case .initialize: .initialize
    case .backup: .backup
    case .active: .active
    }
  }

  private func reason(forTransitionOn event: VirtualRouter.Event) -> Transition.Reason {
    if event == .startup { return .startup }
    if event == .shutdown { return .blocker(.stopped) }
    guard let lastHeard else { return .noAdvertisement }
    guard state == .active else { return .superseded(lastHeard) }
    guard case .contending(let priority) = lastHeard.priority else { return .released(lastHeard) }
    return preemptMode && priority < router.priority ? .preemption(lastHeard) : .silence(lastHeard)
  }

  private var preemptMode: Bool { configuration.preemption != .never }

  // MARK: Packets

  /// The event for a received packet; nil if the receive checks discard it. RFC 9568 §7.1
  func event(for datagram: ReceivedDatagram) -> VirtualRouter.Event? {
    let decoded = try? Advertisement.decode(
      datagram.payload, source: datagram.source, destination: datagram.destination)
    guard let advertisement = decoded?.advertisement, advertisement.vrid == configuration.vrid else { return nil }
    let received = ReceivedAdvertisement(advertisement, source: datagram.source, destination: datagram.destination)
    guard configuration.discards(received) == nil else { return nil }
    return .advertisement(
      advertisement.priority, advertisement.interval, sender: datagram.source, preemptMode: preemptMode)
  }

  func advertisement(_ priority: AdvertisedPriority) -> Advertisement {
    Advertisement(
      version: configuration.version, vrid: configuration.vrid, priority: priority, interval: configuration.interval,
      addresses: configuration.families[0].advertisedAddresses, password: configuration.password)
  }

  /// One datagram for the multicast group, or one for each peer.
  func datagrams(of advertisement: Advertisement) -> [ReceivedDatagram] {
    let source = router.parameters.primaryAddress
    let peers = configuration.families[0].peers.map(\.address)
    let destinations = configuration.transport == .multicast ? [source.family.vrrpGroup] : peers
    return destinations.map { destination in
      ReceivedDatagram(
        payload: advertisement.encode(from: source, to: destination, checksum: .pseudoHeader), source: source,
        destination: destination, hopLimit: 255, interfaceIndex: 1)
    }
  }
}
