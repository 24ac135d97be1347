// With ifupdown, `ip link set eth0 down` deletes the default route for good. Clients behind a router then get no answer
// from this host, although its checks and the other nodes' probes pass.
//
// Such a node warns, and does not fail back. It keeps its priority, because all clients may be on its own network.

import NetworkTypes
import Peers
import RouterTypes

/// Remembers on which uplinks the host has had a default route of its own since its boot, and which of those are gone.
///
/// A route is the host's own in any role, unless it may follow a virtual address: it is one of vipd's `routes`, its
/// gateway is reached only through a virtual address's network, or a holder's hook may have added it.
public struct DefaultRouteWatch: Sendable {
  private(set) var known: Set<Uplink>
  private(set) var gaps: [Uplink: RouteGap]
  /// When a lookup must show whether a brief gap has become a lasting one.
  private(set) var deadline: Instant?
  /// When the latest lookup that is over has begun.
  public private(set) var evidenceBegin: Instant?
  /// The uplinks without a route at that lookup, even if they have never had one.
  private var unrouted: Set<Uplink> = []
  /// No entry while the link is down, so that the route gets the same time to return after it as in any other gap.
  private var missingSince: [Uplink: Instant] = [:]
  private var lastLookup: Instant?
  /// Whether a standby's hooks have ended since the kernel's last answer.
  private var haveHooksEnded: Bool = false

  /// Lookups follow the kernel's notifications, and commands. This is for the changes that the kernel does not announce.
  private static let lookupInterval: Duration = .seconds(30)

  /// - Parameter known: what an earlier vipd has learned. These routes count as gone until the first lookup.
  init(known: Set<Uplink>) {
    self.known = known
    gaps = Dictionary(uniqueKeysWithValues: known.map { ($0, .brief) })
  }

  /// The families in which the host has no default route for a virtual router's addresses.
  public func unroutedFamilies(of router: RouterController) -> Set<IPFamily> {
    Set(router.inputs.uplinks.map(\.uplink).filter(unrouted.contains).map(\.family))
  }

  func isLookupDue(at now: Instant) -> Bool {
    guard let lastLookup else { return true }
    return now - lastLookup >= Self.lookupInterval
  }

  /// A lookup must follow, which shows whether the hooks have deleted a route.
  mutating func recordEndOfStandbyHooks() { haveHooksEnded = true }

  /// Asks the kernel for the routes. A lost link or address may have taken its route along, so that counts as a gap at once.
  mutating func lookUp(for routers: Routers, on host: HostInterfaces, _ outbox: inout Outbox, at now: Instant) {
    deadline = nil
    lastLookup = now
    var queries: [RouteQuery] = []
    for index in routers.indices {
      for (uplink, interface, address) in routers[index].inputs.uplinks
      where !queries.contains(where: { $0.uplink == uplink }) {
        queries.append(RouteQuery(uplink: uplink, source: interface.hostAddress(covering: address)?.ip))
      }
    }
    let usable: [Uplink] = queries.map(\.uplink).filter { $0.liveInterface(on: host) != nil }
    for uplink in known.subtracting(usable) {
      gaps[uplink] = .brief
      missingSince[uplink] = nil
    }
    if queries.isEmpty { evidenceBegin = now } else { outbox.add(.kernel(.lookUpRoutes(queries))) }
  }

  /// Takes the kernel's answers. A route that vipd's own `routes` replace, or that a standby's hook deletes, is forgotten.
  mutating func record(_ routes: [Uplink: DefaultRoute], for routers: Routers, on host: HostInterfaces, at now: Instant)
  {
    evidenceBegin = lastLookup
    unrouted = Set(routes.filter { $0.value == .missing }.keys)
    let held: [VirtualRouterConfiguration] = routers.indices.filter { routers[$0].isRecentHolder(on: host, at: now) }
      .map { routers[$0].configuration }
    let mayHookAdd: Bool = held.contains { $0.hookTimeout != nil }
    let destinations: [InterfaceAddress] = routers.configurations.flatMap(\.routes).map(\.destination)
    let mayHookDelete: Bool = haveHooksEnded || routers.indices.contains { routers[$0].runsStandbyHooks }
    haveHooksEnded = false

    for (uplink, route) in routes {
      guard let interface = uplink.liveInterface(on: host) else { continue }
      let isManaged: Bool = destinations.contains { $0.family == uplink.family && $0.prefixLength <= 1 }
      if !mayHookAdd, route.leaves(by: interface, evenWithout: routers.configurations, holding: held) {
        known.insert(uplink)
      }
      let isNewLoss: Bool = route == .missing && gaps[uplink] == nil
      let isDeletedByHook: Bool = isNewLoss && mayHookDelete
      if isManaged || isDeletedByHook { known.remove(uplink) }

      let since: Instant? = route == .missing && known.contains(uplink) ? missingSince[uplink] ?? now : nil
      missingSince[uplink] = since
      gaps[uplink] = since.map { now - $0 < PeerTiming.gracePeriod ? .brief : .lasting }
    }
    deadline = missingSince.values.map { $0 + PeerTiming.gracePeriod }.filter { $0 > now }.min()
  }

  /// An admin says that the routes are gone on purpose.
  mutating func forgetLosses() {
    known.subtract(gaps.keys)
    gaps = [:]
    missingSince = [:]
    deadline = nil
  }
}

extension Uplink {
  fileprivate func liveInterface(on host: HostInterfaces) -> NetworkInterface? {
    host.interfaces.first { $0.name == interface && $0.isUp }
  }
}

extension DefaultRoute {
  /// Whether the route uses this interface, and its gateway does not depend on the addresses of these virtual routers.
  fileprivate func leaves(
    by interface: NetworkInterface, evenWithout all: [VirtualRouterConfiguration],
    holding held: [VirtualRouterConfiguration]
  ) -> Bool {
    guard case .via(let hop?, let isGatewayOnLink) = self, hop.interfaceIndex == interface.index else { return false }
    guard let gateway = hop.gateway, !gateway.isLinkLocal else { return true }
    if interface.hostAddress(covering: gateway) != nil { return true }
    // An address that the host lacks cannot be what puts the gateway on the link.
    let suspects: [VirtualRouterConfiguration] = isGatewayOnLink ? held : all
    return !suspects.flatMap(\.addresses).contains { $0.address.network(contains: gateway) }
  }
}

extension RouterController {
  /// Whether it is the holder, or was so recently that routes which follow its addresses may still exist.
  fileprivate func isRecentHolder(on host: HostInterfaces, at now: Instant) -> Bool {
    if let releasedAt = roleHistory.releasedAt, now - releasedAt < PeerTiming.gracePeriod { return true }
    return isActive || binding.places.contains(where: host.present.has)
  }

  var runsStandbyHooks: Bool { !isActive && configuration.hookTimeout != nil && hooks.progress?.isRunning != false }
}

extension RouterInputs {
  /// The uplink of each virtual address that clients behind a router can use.
  fileprivate var uplinks: [(uplink: Uplink, interface: NetworkInterface, address: IPAddress)] {
    configuration.addresses.compactMap { address in
      guard !address.ip.isLinkLocal, let interface = binding.placement?.addressInterfaces[address] else { return nil }
      return (Uplink(interface: interface.name, family: address.ip.family), interface, address.ip)
    }
  }

  /// The longest gap of each family on this virtual router's uplinks.
  var routeGaps: [IPFamily: RouteGap] {
    guard !conditions.routeGaps.isEmpty else { return [:] }
    let gaps: [(IPFamily, RouteGap)] = uplinks.compactMap { uplink, _, _ in
      conditions.routeGaps[uplink].map { (uplink.family, $0) }
    }
    return Dictionary(gaps, uniquingKeysWith: max)
  }
}
