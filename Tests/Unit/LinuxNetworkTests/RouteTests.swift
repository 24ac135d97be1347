import LinuxNetwork
import NetworkTypes
import TestTraits
import Testing

/// vipd adds and removes its own routes, and leaves those of the host alone.
@Suite("Routes", .needsNamespaces, .usesRealTime)
struct RouteTests {
  private let host: AddressTests.Host
  private let first: AddressPlacement
  private let second: AddressPlacement

  private static let leases: [Duration?] = [nil, .seconds(60)]

  init() throws {
    host = try AddressTests.Host()
    first = placement("2001:db8:5::9/64", on: host.link)
    second = placement("2001:db8:5::a/64", on: host.link)
  }

  private func networkRoutes() throws -> String { try host.namespace.ip("-6 route show 2001:db8:5::/64") }

  /// A `LinuxHost` that has read the interfaces, as after a restart.
  private func restarted() throws -> LinuxHost {
    let network = try LinuxHost.inside(host.namespace)
    _ = try network.interfaces()
    return network
  }

  private func defaultRoute(metric: Int = 0) -> Route {
    var route = Route(to: withPrefix("::/0"))
    route.gateway = ip("fe80::1")
    route.interface = "public0"
    route.metric = metric
    return route
  }

  @Test("The host's route to an address's network stays", arguments: leases)
  func hostRouteStays(lease: Duration?) throws {
    try host.namespace.ip("route add 2001:db8:5::/64 dev public0")
    let before = try networkRoutes()
    #expect(host.network.install([first], lease: lease).failures == [])
    #expect(host.network.renew([first], lease: lease).failures == [])
    #expect(host.network.remove([first]).failures == [])
    #expect(try networkRoutes() == before)
  }

  @Test("When a lease expires, only vipd's route goes", arguments: [false, true])
  func expiry(hostHasRoute: Bool) async throws {
    if hostHasRoute { try host.namespace.ip("route add 2001:db8:5::/64 dev public0") }
    try host.namespace.ip("-6 route add default via fe80::1 dev public0")
    #expect(host.network.install([first], lease: .seconds(1)).failures == [])
    let hasExpired = try await eventually { try host.held().isEmpty }
    #expect(hasExpired)
    let hasHostRoute = try await eventually {
      let used = try host.namespace.ip("route get 2001:db8:5::77")
      return used.contains("metric 1024") && used.contains("via") != hostHasRoute
    }
    #expect(hasHostRoute)
  }

  @Test("A network's route stays until its last address goes, also across a restart", arguments: leases)
  func sharedRoute(lease: Duration?) throws {
    #expect(host.network.install([first, second], lease: lease).failures == [])
    let network = try restarted()
    #expect(network.renew([first, second], lease: lease).failures == [])
    #expect(network.remove([first]).failures == [])
    #expect(try host.namespace.ip("route get 2001:db8:5::77").contains("dev public0"))
    #expect(network.remove([second]).failures == [])
    #expect(try networkRoutes() == "")
  }

  @Test("A network's route is permanent only while one of its addresses is")
  func mixedLeases() throws {
    #expect(host.network.install([first]).failures == [])
    #expect(host.network.install([second], lease: .seconds(60)).failures == [])
    #expect(try networkRoutes().contains("metric 112112 pref"))
    #expect(host.network.remove([first]).failures == [])
    #expect(try networkRoutes().contains("metric 112112 expires"))
  }

  @Test("An IPv6 route is separate from the host's, and keeps its source", arguments: ["fe80::1", "fe80::2"])
  func besideDefaultRoute(hostGateway: String) throws {
    try host.namespace.ip("-6 route add default via \(hostGateway) dev public0 expires 1800")
    try host.namespace.ip("address add 2001:db8:5::1/64 dev public0 nodad")
    #expect(host.network.install([first]).failures == [])
    try TestPair.waitForRoutes(of: first.ip, in: host.namespace)
    var route = defaultRoute()
    route.source = first.ip
    #expect(host.network.changeRoutes(removing: [], installing: [route], lease: .seconds(60)).isEmpty)
    let used = try host.namespace.ip("route get 2001:db8:99::1")
    #expect(used.contains("via fe80::1 ") && used.contains("src \(first.ip) metric 1 "), "\(used)")
    #expect(host.network.changeRoutes(removing: [route], installing: [], lease: nil).isEmpty)
    let left = try host.namespace.ip("-6 route show default")
    #expect(left.hasPrefix("default via \(hostGateway) dev public0 metric 1024 expires 1"), "\(left)")
  }

  @Test("A route's own metric is used, and IPv4 has none by default")
  func metrics() throws {
    var ipv4 = Route(to: withPrefix("198.51.100.0/24"))
    ipv4.interface = "public0"
    #expect(
      host.network.changeRoutes(removing: [], installing: [defaultRoute(metric: 2000), ipv4], lease: nil).isEmpty)
    #expect(try host.namespace.ip("-6 route show default").contains("metric 2000 "))
    let shown = try host.namespace.ip("-4 route show")
    #expect(shown.contains("198.51.100.0/24") && !shown.contains("metric"), "\(shown)")
  }
}
