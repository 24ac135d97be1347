// The only link between the election and `connections: keep`. It turns a node's directives into events for
// `Connections`. No information flows back to the election.

import Failover
import NetworkTypes
import RouterTypes
import VRRP

/// Translates a node's directives into events for ``Connections``.
public struct NodeObserver: Sendable {
  /// The settings that were last sent to ``Connections``; nil before the first ones.
  public private(set) var settings: ConnectionSettings?
  /// When each virtual router last began to hold back its resets.
  private var lastResetPauses: [VRID: Instant] = [:]

  /// How long a holder suppresses TCP resets after its peers could not hear it. Another node may have accepted
  /// connections in the meantime, and that node's list must arrive before any packet is refused.
  ///
  /// The duration allows for one retransmission of the list. After an outage, the sender often switches between
  /// Ethernet and UDP, which reorders its messages and leaves a gap in the first transmission.
  static let resetPause = ListExchange.maxRepairTime + .milliseconds(250)
  /// The minimum time between the starts of two reset pauses. Without it, a lasting split brain would prevent this host
  /// from ever resetting lost connections.
  private static let minResetPauseInterval = Duration.milliseconds(2500)

  public init() {}

  /// The events that must reach ``Connections`` before these directives change any address.
  ///
  /// - Parameter node: the node after the event that has caused the directives.
  public mutating func events(for directives: [Directive], of node: Node, at now: Instant) -> [Connections.Event] {
    var events: [Connections.Event] = []
    for directive in directives {
      switch directive {
      case .connections(.settingsChanged):
        let new = ConnectionSettings(of: node, at: now)
        if settings != new { events.append(.settings(new)) }
        settings = new
      case .daemon(.transition(let transition, let configuration, _)) where configuration.keepsConnections:
        if let router = node.routers[configuration.vrid] { events += self.events(for: transition, of: router) }
      case .connections(.contested(let vrid)):
        if let router = node.routers[vrid], let pause = pauseResets(of: router, at: now) { events.append(pause) }
      case .sockets, .kernel, .daemon: break
      }
    }
    return events
  }

  private func events(for transition: Transition, of router: RouterController) -> [Connections.Event] {
    if transition.to == .active, let predecessor = transition.reason.otherRouter {
      return inheritance(from: router.node(at: predecessor.address), of: router)
    }
    // Do not treat the move as a handover if the successor cannot hear this node, because it would not forward packets
    // here.
    if case .unheard = transition.reason { return [] }
    let hasSuccessor = transition.from == .active && router.roleHistory.yieldedAt != nil
    return hasSuccessor ? [.willHandOver(addresses(of: router))] : []
  }

  /// Returns the events that tell ``Connections`` from which node the addresses are taken over. Even a silent
  /// predecessor may still serve connections, so their packets must be forwarded instead of refused.
  private func inheritance(from predecessor: String?, of router: RouterController) -> [Connections.Event] {
    router.binding.places.map { place in
      let family = place.address.family
      let isOnOwnNetwork = place.interfaceIndex == router.binding.placement?.vrrpInterfaces[family]?.index
      let peer = router.configuration.family(family)?.peers.first { $0.node == predecessor }
      return .willInherit(place.ip, from: predecessor, at: isOnOwnNetwork ? peer?.address : nil)
    }
  }

  /// Returns the event that suppresses TCP resets; nil if connections are not kept, or the last pause was too recent.
  /// After this node announces its addresses, packets of another node's connections may arrive before that node's list.
  private mutating func pauseResets(of router: RouterController, at now: Instant) -> Connections.Event? {
    guard router.configuration.keepsConnections else { return nil }
    if let last = lastResetPauses[router.vrid], now - last < Self.minResetPauseInterval { return nil }
    lastResetPauses[router.vrid] = now
    return .holdBackResets(addresses(of: router), until: now + Self.resetPause)
  }

  private func addresses(of router: RouterController) -> [IPAddress] { router.configuration.addresses.map(\.ip) }
}
