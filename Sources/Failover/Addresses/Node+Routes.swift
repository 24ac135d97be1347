// Routes that move with the addresses.
//
// The kernel removes IPv4 routes without a notification if their address or link goes, and a host may have a million routes. So the
// holder neither watches nor lists them. It installs its own again twice a second, which changes nothing if they are there.

import NetworkTypes
import VRRP

/// The routes of one virtual router on this host.
struct RouteState: Sendable {
  /// Those that the kernel may have.
  var installed: [Route] = []
  /// Nil while the kernel has not answered, so that requests cannot pile up.
  var nextReview: Instant?
  /// Why the kernel has rejected some.
  var failures: [String] = []
}

public struct RouteChange: Sendable, Hashable {
  public var vrid: VRID
  public var remove: [Route]
  public var install: [Route]
  /// The kernel supports it only for IPv6.
  public var lease: Duration?
}

extension Node {
  /// Installs the wanted routes, and removes the others.
  mutating func reviewRoutes(of index: Int, at now: Instant) {
    let wanted = routers[index].isActive ? routers[index].core.configuration.routes : []
    let unwanted = routers[index].routes.installed.filter { !wanted.contains($0) }
    guard !wanted.isEmpty || !unwanted.isEmpty else { return routers[index].routes.nextReview = nil }
    var lease = routers[index].core.configuration.lease
    if !wanted.isEmpty, let majority = routers[index].majority {
      // The kernel ends the lease of a route on time, so it may be a second longer than that of an address.
      lease = majority.leaseEnd.flatMap { MajorityRule.lease(until: $0 + .seconds(1), at: now) }
      if lease == nil { return routers[index].routes.nextReview = now + .milliseconds(100) }
    }
    routers[index].routes.installed = wanted
    routers[index].routes.nextReview = nil
    output.append(
      .route(
        RouteChange(
          vrid: routers[index].vrid, remove: unwanted, install: wanted, lease: lease))
    )
  }

  /// Handles the kernel's answer.
  mutating func routed(_ index: Int, _ failures: [String], at now: Instant) {
    for failure in failures { logOccasionally(failure, at: now) }
    routers[index].routes.failures = failures
    if !routers[index].routes.installed.isEmpty { routers[index].routes.nextReview = now + .milliseconds(500) }
  }

  /// Call this at the start: a vipd that was killed may have left routes behind.
  mutating func adoptRoutes(at now: Instant) {
    for index in routers.indices {
      routers[index].routes.installed = routers[index].core.configuration.routes
      reviewRoutes(of: index, at: now)
    }
  }

  /// Leaves the routes that end with the lease to the kernel.
  mutating func leaveRoutesToLease(_ index: Int) {
    let addresses = routers[index].core.configuration.addresses.map(\.address.address)
    routers[index].routes.installed.removeAll { $0.ends(with: addresses) }
  }
}
