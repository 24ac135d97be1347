import Failover
import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

/// The reconciler against a kernel in memory: wanted minus present.
@Suite("The reconciler")
struct ReconcilerTests {
  private struct Harness {
    var reconciler = Reconciler()
    var kernel = TestKernel([], at: at(.zero))
    var report: KernelReport?

    init(_ addresses: [HeldAddress] = []) { see(addresses) }

    /// The interface has these addresses beside the host's own.
    mutating func see(_ addresses: [HeldAddress], hardware: UInt8 = 1) {
      let own = HeldAddress(address: virtual("10.0.0.2/24").address, isOurs: false)
      let interface = NetworkInterface(
        index: 1, name: "eth0", hardwareAddress: MACAddress(bytes: [2, 0, 0, 0, 0, hardware]), isUp: true,
        addresses: [own] + addresses)
      kernel = TestKernel([interface], at: kernel.now)
      reconciler.updateInterfaces([interface])
    }

    /// - Parameters:
    ///   - hosts: the last bytes of the wanted addresses, each in a virtual router of its own.
    ///   - end: of the right to them, in milliseconds.
    mutating func want(_ hosts: [UInt8], until end: Int?, at now: Int) -> [String] {
      var wanted = DesiredState()
      wanted.fileAddresses = [ip("10.0.0.39"), ip("10.0.0.40")]
      wanted.holdings = hosts.map { host in
        let place = AddressPlacement(address: virtual("10.0.0.\(host)/24").address, interfaceIndex: 1)
        return DesiredState.Holding(vrid: vrid(host), places: [place], end: end.map { at(.milliseconds($0)) })
      }
      (kernel.now, kernel.calls) = (at(.milliseconds(now)), [])
      report = reconciler.reconcile(wanted, on: &kernel)
      return kernel.calls
    }
  }

  private func held(_ host: Int, isOurs: Bool = true, isSecondary: Bool = true) -> HeldAddress {
    HeldAddress(address: virtual("10.0.0.\(host)/24").address, isOurs: isOurs, isSecondary: isSecondary)
  }

  private let failure = HostNetworkFailure(subject: "eth0", operation: "change", cause: "no", code: 1)

  @Test("The removal of a route is repeated until it succeeds, and no longer")
  func failedRouteRemoval() {
    var reconciler = Reconciler()
    var kernel = TestKernel([], at: at(.zero))
    var desired = DesiredState()
    desired.fileRoutes = [Route(to: InterfaceAddress(host: ip("198.51.100.1")))]
    kernel.failure = HostNetworkFailure(subject: "route", operation: "remove it", cause: "no buffer space", code: 105)
    let refused = reconciler.reconcile(desired, on: &kernel)
    #expect(!refused.isComplete && refused.failures.count == 1)

    kernel.failure = nil
    for _ in 1...2 {
      let report = reconciler.reconcile(desired, on: &kernel)
      #expect(report.isComplete)
      #expect(kernel.calls == ["routes −1 +0", "routes −1 +0"])
    }
  }

  @Test("2,000 routes are renewed in one exchange, and only one that is no longer wanted is removed")
  func mostRoutes() {
    var reconciler = Reconciler()
    var kernel = TestKernel([], at: at(.zero))
    var desired = DesiredState()
    desired.holdings = [DesiredState.Holding(vrid: vrid(1), places: [], end: nil)]
    desired.holdings[0].routes = (0..<2000).map { number in
      Route(to: InterfaceAddress(host: ip("10.100.\(number / 250).\(number % 250)")))
    }
    for _ in 1...2 { _ = reconciler.reconcile(desired, on: &kernel) }
    desired.holdings[0].routes.remove(at: 1000)
    _ = reconciler.reconcile(desired, on: &kernel)
    #expect(kernel.calls == ["routes −0 +2000", "routes −0 +2000", "routes −1 +0", "routes −0 +1999"])
  }

  @Test("It installs, renews, and removes, each in one exchange, and confirms the lease")
  func life() {
    var harness = Harness()
    #expect(harness.want([39, 40], until: 2900, at: 0) == ["install 10.0.0.39/24 10.0.0.40/24 for 2"])
    #expect(harness.report?.leaseEnd == at(.seconds(2)))
    #expect(harness.want([39, 40], until: 2900, at: 100) == [])
    #expect(harness.want([39, 40], until: 3500, at: 600) == ["renew 10.0.0.39/24 10.0.0.40/24 for 2"])
    #expect(harness.want([40], until: 3500, at: 700) == ["remove 10.0.0.39/24"])
    #expect(harness.want([40], until: nil, at: 800) == ["renew 10.0.0.40/24"])
    #expect(harness.report?.leaseEnd == nil)
  }

  @Test("A desired state with too little time left for a lease installs nothing")
  func tooLate() {
    var harness = Harness()
    #expect(harness.want([39], until: 2900, at: 2000) == [])
    #expect(harness.report?.leaseEnd == nil)
  }

  @Test("An address that is gone is installed again, with the cause", arguments: [(500, false), (2500, true)])
  func repair(_ time: Int, hasExpired: Bool) {
    var harness = Harness()
    _ = harness.want([39], until: 2900, at: 0)
    harness.see([])
    #expect(harness.want([39], until: time + 2900, at: time) == ["install 10.0.0.39/24 for 2"])
    let lost = [held(39).address]
    #expect(harness.report?.outcomes[vrid(39)]?.repair == (hasExpired ? .expired(lost) : .removed(lost)))
  }

  @Test("It removes what an earlier vipd has left of the file's addresses, and touches nothing else")
  func leftovers() {
    var harness = Harness([held(39), held(40, isOurs: false), held(41)])
    #expect(harness.want([40], until: 2900, at: 0) == ["remove 10.0.0.39/24"])
    #expect(harness.report?.leftovers == [held(39).address])
    #expect(harness.want([], until: nil, at: 100) == [])
  }

  @Test("The rules for connections learn of an address that an earlier vipd has installed, and of one that has expired")
  func connections() {
    var harness = Harness([held(39)])
    _ = harness.want([39], until: 2900, at: 0)
    let places = harness.kernel.held
    harness.see([])
    harness.kernel.held = places
    #expect(harness.want([], until: nil, at: 3000) == [] && places.count == 1 && harness.kernel.held.isEmpty)
  }

  @Test("A renewal that fails confirms nothing, and is a refusal when the lease is about to end")
  func failedRenewal() {
    var harness = Harness()
    _ = harness.want([39], until: 2900, at: 0)
    harness.kernel.failure = failure
    _ = harness.want([39], until: 3500, at: 600)
    #expect(harness.report?.leaseEnd == at(.seconds(2)) && harness.report?.outcomes == [:])
    _ = harness.want([39], until: 4700, at: 1800)
    #expect(harness.report?.outcomes[vrid(39)]?.refusals == [ip("10.0.0.39"): failure.description])
  }

  @Test("A removal that fails is repeated, and is not confirmed until then")
  func failedRemoval() {
    var harness = Harness()
    _ = harness.want([41], until: nil, at: 0)
    harness.kernel.failure = failure
    #expect(harness.want([], until: nil, at: 100) == ["remove 10.0.0.41/24"] && harness.report?.isComplete == false)
    harness.kernel.failure = nil
    #expect(harness.want([], until: nil, at: 600) == ["remove 10.0.0.41/24"] && harness.report?.isComplete == true)
  }

  @Test(
    "Addresses that have become the host's source address are installed again behind its own, at most once a second")
  func demotion() {
    let addresses = [held(39, isSecondary: false), held(40)]
    var harness = Harness(addresses)
    #expect(
      harness.want([39, 40], until: nil, at: 0) == [
        "remove 10.0.0.39/24 10.0.0.40/24", "install 10.0.0.39/24 10.0.0.40/24",
      ])
    harness.see(addresses)
    #expect(harness.want([39, 40], until: nil, at: 500) == [] && harness.report?.isComplete == false)
    #expect(harness.want([39, 40], until: nil, at: 1000).count == 2)
  }

  @Test("It announces the present hardware address, and only for an address that the kernel has")
  func announcements() {
    var harness = Harness()
    harness.kernel.failure = failure
    _ = harness.want([40], until: nil, at: 0)
    #expect(harness.report?.outcomes[vrid(40)]?.refusals == [ip("10.0.0.40"): failure.description])
    harness.see([held(39)], hardware: 7)
    harness.reconciler.announce(
      ["10.0.0.39", "10.0.0.40"].map { Announcement(address: ip($0), interfaceIndex: 1) }, on: &harness.kernel)
    #expect(harness.kernel.calls == ["announce 10.0.0.39 at 02:00:00:00:00:07"])
  }

  @Test(
    "An admin's copy is removed before its adoption only if its prefix differs, and there is time for a lease",
    arguments: [
      (24, 2900, ["install 10.0.0.39/24 for 2"]),
      (32, 2900, ["remove 10.0.0.39/32", "install 10.0.0.39/24 for 2"]),
      (32, 900, []),
    ] as [(Int, Int, [String])])
  func adoption(prefixLength: Int, end: Int, calls: [String]) {
    var harness = Harness([HeldAddress(address: virtual("10.0.0.39/\(prefixLength)").address, isOurs: false)])
    let place = AddressPlacement(address: held(39).address, interfaceIndex: 1)
    var desired = DesiredState()
    desired.holdings = [DesiredState.Holding(vrid: vrid(39), places: [place], end: at(.milliseconds(end)))]
    desired.holdings[0].adopts = true
    _ = harness.reconciler.reconcile(desired, on: &harness.kernel)
    #expect(harness.kernel.calls == calls)
  }

  @Test(
    "A route is not installed after its holding has ended",
    arguments: [(nil, true), (6, true), (4, false)] as [(Int?, Bool)])
  func lateRoute(end: Int?, isInstalled: Bool) {
    var harness = Harness()
    harness.kernel.now = at(.seconds(5))
    var desired = DesiredState()
    desired.holdings = [DesiredState.Holding(vrid: vrid(39), places: [], end: end.map { at(.seconds($0)) })]
    desired.holdings[0].routes = [Route(to: InterfaceAddress(host: ip("198.51.100.1")))]
    _ = harness.reconciler.reconcile(desired, on: &harness.kernel)
    #expect(harness.kernel.calls == (isInstalled ? ["routes −0 +1"] : []))
  }

  @Test(
    "Only an IPv6 route with a source is replaced, and only after its address was lost",
    arguments: [("2001:db8::9", 1), ("10.0.0.39", 0)])
  func lostSource(source: String, removals: Int) {
    var harness = Harness()
    var route = Route(to: InterfaceAddress(host: ip(source)))
    route.source = ip(source)
    let place = AddressPlacement(address: InterfaceAddress(host: ip(source)), interfaceIndex: 1)
    var desired = DesiredState()
    desired.holdings = [DesiredState.Holding(vrid: vrid(39), places: [place], end: nil)]
    desired.holdings[0].routes = [route, Route(to: route.destination)]
    _ = harness.reconciler.reconcile(desired, on: &harness.kernel)
    #expect(harness.kernel.calls.last == "routes −0 +2")
    harness.see([])
    for expected in [removals, 0] {
      _ = harness.reconciler.reconcile(desired, on: &harness.kernel)
      #expect(harness.kernel.calls.last == "routes −\(expected) +2")
    }
  }

  @Test("An interface that is gone does not prevent the other announcements")
  func missingInterface() {
    var harness = Harness([held(39)])
    harness.reconciler.announce(
      [2, 1].map { Announcement(address: ip("10.0.0.39"), interfaceIndex: $0) }, on: &harness.kernel)
    #expect(harness.kernel.calls == ["announce 10.0.0.39 at 02:00:00:00:00:01"])
  }
}
