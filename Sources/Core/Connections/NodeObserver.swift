// The only link between the election and `connections: keep`. It watches what a node does, and makes events for
// `Connections` of that. Nothing flows back.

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

  /// A holder that was silent holds back its TCP resets for this time. Another node may have served meanwhile, and that
  /// node's list of connections must arrive first.
  ///
  /// The time allows for a second copy of that list. After a silence, the sender often switches between Ethernet and UDP,
  /// so a later message overtakes a part of the first copy, which is then discarded.
  static let resetPause = ListExchange.maxRepairTime + .milliseconds(250)
  /// The minimum time between two pauses. Without it, a lasting split brain would keep this host from telling clients
  /// of lost connections.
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

  private func events(for transition: Transition, of router: Router) -> [Connections.Event] {
    if transition.to == .active, let predecessor = transition.reason.otherRouter {
      return inheritance(from: router.node(at: predecessor.address), of: router)
    }
    // A successor that does not receive this node would not forward its connections.
    if case .unheard = transition.reason { return [] }
    let hasSuccessor = transition.from == .active && router.statistics.lastYield != nil
    return hasSuccessor ? [.willHandOver(addresses(of: router))] : []
  }

  /// The events for a takeover. A predecessor may still serve its connections, even a silent one. This host's kernel
  /// must not refuse their packets.
  private func inheritance(from predecessor: String?, of router: Router) -> [Connections.Event] {
    router.binding.places.map { place in
      let family = place.address.family
      let isOnOwnNetwork = place.interfaceIndex == router.binding.placement?.vrrpInterfaces[family]?.index
      let peer = router.configuration.family(family)?.peers.first { $0.node == predecessor }
      return .willInherit(place.ip, from: predecessor, at: isOnOwnNetwork ? peer?.address : nil)
    }
  }

  /// The event that holds back resets; nil if none is due. Connections that began on another node come here after the
  /// next announcement, perhaps before that node's list.
  private mutating func pauseResets(of router: Router, at now: Instant) -> Connections.Event? {
    guard router.configuration.keepsConnections else { return nil }
    if let last = lastResetPauses[router.vrid], now - last < Self.minResetPauseInterval { return nil }
    lastResetPauses[router.vrid] = now
    return .holdBackResets(addresses(of: router), until: now + Self.resetPause)
  }

  private func addresses(of router: Router) -> [IPAddress] { router.configuration.addresses.map(\.ip) }
}
