import Failover
import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Status
import Testing
import VRRP

/// What a holder does beside advertising: it renews its lease, and announces the addresses.
@Suite("Leases and announcements")
struct HoldingTests {
  /// The milliseconds at which the node gives such a directive.
  private func times(of node: inout TestNode, until end: Duration, _ isMeant: (Directive) -> Bool) -> [Int] {
    var times: [Int] = []
    while let due = node.node.nextDeadline, due <= at(end) {
      if node.pass(.deadline, at: due).contains(where: isMeant) { times.append(Int(due.sinceBoot / .milliseconds(1))) }
    }
    return times
  }

  private func isAnnouncement(_ directive: Directive) -> Bool {
    if case .kernel(.announce) = directive { true } else { false }
  }

  @Test(
    "The lease is 3 s at least, and else ends before a peer takes over",
    arguments: [(1, 3), (30, 3), (100, 3), (200, 5), (300, 8), (4095, 122)])
  func length(_ centiseconds: Int, _ seconds: Int) {
    #expect(configuration(every: centiseconds, isLeased: true).lease == .seconds(seconds))
  }

  @Test("The lease is renewed with an advertisement, at most twice a second")
  func renewals() {
    var node = TestNode.started([configuration(priority: 255, every: 30, isLeased: true)])
    #expect(times(of: &node, until: .seconds(2)) { wanted([$0]) != nil } == [600, 1200, 1800])
  }

  @Test("Routes are installed again twice a second, even without a lease, which restores a removed one")
  func routeRepair() {
    var file = configuration(priority: 255, every: 1000, isLeased: false)
    file.routes = [Route(to: InterfaceAddress(host: ip("198.51.100.1")))]
    var node = TestNode.started([file])
    #expect(times(of: &node, until: .seconds(1)) { wanted([$0]) != nil } == [500, 1000])
  }

  @Test("A restart begins with a whole lease of 3 s, even just after a renewal")
  func leaseForRestart() {
    var node = TestNode.started([configuration(priority: 255, isLeased: true)])
    let now = at(.milliseconds(400))
    var ends: [Instant] = []
    for case .kernel(.want(let desired)) in node.handle(.refresh, at: now) { ends = desired.holdings.compactMap(\.end) }
    #expect(ends == [now + .milliseconds(3900)], "the kernel's lease is rounded down to whole seconds")
  }

  @Test("If the kernel confirms no renewal, the node leaves when its lease ends, and says why")
  func unconfirmed() {
    var node = TestNode.started([configuration(priority: 255, every: 30, isLeased: true)])
    node.isHanging = true
    #expect(times(of: &node, until: .seconds(10)) { sent([$0]) == [0] } == [3000])
    #expect(node.states == [.initialize])
    #expect(
      Diagnosis(of: node.node, at: at(.seconds(10))).problems.map(\.text) == [
        "ingress: vipd's address thread is hung, so no lease is renewed"
      ])
    node.isHanging = false
    _ = node.change(at: at(.seconds(11))) { _ in }
    #expect(node.states == [.active])
  }

  @Test(
    "While the kernel still has the addresses, a thread that hangs is no reason to leave", arguments: [true, false])
  func longLease(isLeased: Bool) {
    var node = TestNode.started([configuration(priority: 255, every: 500, isLeased: isLeased)])
    node.isHanging = true
    _ = node.change(at: at(.seconds(1))) { _ in }
    #expect(times(of: &node, until: .seconds(20)) { sent([$0]) == [0] } == (isLeased ? [14_000] : []))
  }

  @Test("An address that a new holder is adding counts as missing only after 2 s")
  func adding() {
    var node = TestNode([configuration(priority: 255)])
    node.isHanging = true
    _ = node.start(at: at(.zero))
    #expect(node.states == [.active])
    #expect(Diagnosis(of: node.node, at: at(.milliseconds(1900))).problems.isEmpty)
    #expect(Diagnosis(of: node.node, at: at(.seconds(2))).problems.contains { $0.kind == .missingAddress })
  }

  @Test("A machine that stands still before the kernel has confirmed a renewal keeps its role")
  func paused() {
    var node = TestNode.started([configuration(priority: 255, isLeased: true)])
    node.isHanging = true
    _ = node.handle(.deadline, at: at(.seconds(1)))
    _ = node.pass(.deadline, at: at(.milliseconds(3500)))
    #expect(node.states == [.active])
  }

  @Test("A holder that was stalled beyond its lease needs three intervals to take the address again")
  func stalledAlone() {
    var node = TestNode.started([configuration(priority: 250, isLeased: true)])
    _ = node.handle(.deadline, at: at(.seconds(10)))
    _ = node.pass(.deadline, at: at(.seconds(20)))
    _ = node.handle(.deadline, at: at(.seconds(23)))
    #expect(node.states == [.backup])
    _ = node.handle(.deadline, at: at(.milliseconds(23_100)))
    #expect(node.states == [.active])
  }

  @Test("Announcements are repeated after 200 ms, 1 s, and 5 s, then each minute, and from the start after a conflict")
  func announcements() {
    var node = TestNode.started([configuration(priority: 255)])
    #expect(times(of: &node, until: .seconds(70), isAnnouncement) == [200, 1200, 6200, 66_200])
    #expect(node.hear(advertisement(50), at: at(.seconds(70))).contains(where: isAnnouncement))
    #expect(!node.hear(advertisement(50), at: at(.milliseconds(70_010))).contains(where: isAnnouncement))
    #expect(times(of: &node, until: .seconds(72), isAnnouncement) == [70_050, 70_250, 71_250])
  }

  @Test(
    "A holder defends its address, except while it hands over: keepalived's announcement may arrive first",
    arguments: [false, true])
  func defense(isHandingOver: Bool) {
    var node = TestNode.started([configuration(priority: 200)])
    _ = node.handle(.deadline, at: at(.seconds(20)))
    if isHandingOver { _ = node.handle(.stop, at: at(.seconds(20))) }
    let response = node.handle(.frame(claim("10.0.0.39")), at: at(.milliseconds(20_060)))
    #expect(node.states == [.active])
    #expect(response.contains(where: isAnnouncement) == !isHandingOver)
  }

  @Test("The last node to stop leaves only those routes that end with the lease")
  func routesAfterStop() {
    var file = configuration(isLeased: true)
    func route(to destination: String, from source: String? = nil, table: Int = Route.mainTable) -> Route {
      var route = Route(to: InterfaceAddress(host: ip(destination)))
      route.source = source.map(ip)
      route.table = table
      return route
    }
    let expiring = [route(to: "2001:db8::1", table: 100), route(to: "198.51.100.1", from: "10.0.0.39")]
    file.routes = [route(to: "198.51.100.2"), route(to: "198.51.100.3", from: "10.0.0.39", table: 100)] + expiring
    var node = TestNode.started([file])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    _ = node.handle(.stop, at: at(.seconds(4)))
    var routes: [Route] = []
    for case .kernel(.want(let desired)) in node.handle(.deadline, at: at(.milliseconds(5100))) {
      routes = desired.holdings.flatMap(\.routes)
    }
    #expect(routes == expiring)
  }
}
