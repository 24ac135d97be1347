import Failover
import NetworkTypes
import VRRP

/// Whether a host's default route is its own, which the checkers must not learn from vipd.
///
/// It follows the rule in Limits.md, from what has happened on the host. In doubt, the route may be a hook's.
struct RouteOwnership: Sendable {
  /// How long after a holder has yielded its hooks may still have their routes.
  private static let yieldTime: Duration = .seconds(5)

  private(set) var isOwn: Bool = false
  var lastYield: Instant?
  /// Whether vipd has started, or a standby's hook has run, since its last lookup.
  var hasNewsOfHooks: Bool = true
  private var wasThere: Bool = false

  /// Takes a lookup of vipd, which it cannot have missed.
  mutating func recordLookup(on host: Host, at now: Instant) {
    let hasHooks: Bool = !host.helpers.isEmpty
    if host.hasDefaultRoutes {
      let hasJustYielded: Bool = lastYield.map { now - $0 < Self.yieldTime } ?? false
      let mayBeAdded: Bool = hasHooks && (host.isHolder || hasJustYielded)
      if !mayBeAdded, host.downLinks.isEmpty { isOwn = true }
    } else if wasThere, hasHooks {
      if hasNewsOfHooks || host.runsStandbyHooks { isOwn = false }
    }
    wasThere = host.hasDefaultRoutes
    hasNewsOfHooks = host.runsStandbyHooks
  }
}

extension Host {
  func isStandby(in vrid: VRID) -> Bool { vipd?.routers[vrid]?.isActive != true }

  fileprivate var runsStandbyHooks: Bool {
    helpers.contains { vrid, helper in isStandby(in: vrid) && helper.progress?.isRunning != false }
  }

  fileprivate var isHolder: Bool {
    vipd?.routers.contains(where: \.isActive) == true || held.values.contains { !$0.places.isEmpty } || !manual.isEmpty
  }
}
