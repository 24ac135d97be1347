import Glibc
import LinuxNetwork
import NetworkTypes
import TestTraits
import Testing

/// Installs virtual addresses on interfaces and removes them. The kernel's own tools check the result.
@Suite("Addresses", .needsNamespaces, .usesRealTime)
struct AddressTests {
  /// A host whose interface `public0` leads to an otherwise empty network.
  struct Host {
    let namespace: TestNamespace
    let far: TestNamespace
    let network: LinuxHost
    let link: NetworkInterface

    init(addressDetection: Bool = false) throws {
      namespace = try TestNamespace(addressDetection: addressDetection)
      far = try TestNamespace()
      try namespace.connect("public0", to: far, "far0")
      network = try namespace.inside { try LinuxHost() }
      link = try network.waitForLink("public0")
    }

    func held() throws -> [HeldAddress] {
      try network.interfaces().first { $0.name == "public0" }?.addresses.filter { !$0.address.ip.isLinkLocal }
        ?? []
    }

    func shown(_ family: IPFamily, _ more: String = "") throws -> String {
      try namespace.ip("\(family == .ipv4 ? "-4" : "-6") address show dev public0 \(more)")
    }
  }

  @Test("Addresses are installed with our mark, listed as ours, and removed")
  func installAndRemove() throws {
    let host = try Host()
    try host.namespace.ip("address add 192.0.2.1/24 dev public0")
    try host.namespace.ip("address add 2001:db8::1/64 dev public0 nodad")
    let ours = ["192.0.2.9/24", "198.51.100.9/28", "203.0.113.9/32", "2001:db8::9/64", "fe80::9/64"]
    let placements = ours.map { placement($0, on: host.link) }

    #expect(host.network.install(placements).failures == [])
    // The mark is in the kernel, so another `LinuxHost` sees it too.
    let all = try LinuxHost.inside(host.namespace).interfaces().first { $0.name == "public0" }?.addresses ?? []
    #expect(Set(all.filter(\.isOurs).map(\.address.description)) == Set(ours))
    #expect(all.contains(HeldAddress(address: withPrefix("192.0.2.1/24"), isOurs: false)))
    #expect(all.contains(HeldAddress(address: withPrefix("2001:db8::1/64"), isOurs: false)))
    let shown4 = try host.shown(.ipv4)
    #expect(shown4.contains("inet 192.0.2.9/24 metric 112112 scope global secondary public0"), "\(shown4)")
    #expect(shown4.contains("inet 198.51.100.9/28 metric 112112 scope global public0"), "\(shown4)")
    #expect(!shown4.contains("brd"))
    // The network of an address is reached through the interface that has the address.
    #expect(try host.namespace.ip("route get 198.51.100.10").contains("dev public0 src 198.51.100.9"))

    #expect(host.network.remove(placements).failures == [])
    #expect(try host.held().allSatisfy { !$0.isOurs })
    #expect(try host.held().count == 2)
  }

  @Test("Installing an existing address succeeds and marks it as ours, and removing a missing one succeeds")
  func idempotence() throws {
    let host = try Host()
    try host.namespace.ip("address add 192.0.2.9/24 dev public0")
    try host.namespace.ip("address add 2001:db8::9/64 dev public0 nodad")
    let placements = ["192.0.2.9/24", "2001:db8::9/64"].map { placement($0, on: host.link) }
    for _ in 0..<2 {
      #expect(host.network.install(placements).failures == [])
      #expect(try host.held().map(\.isOurs) == [true, true])
    }
    for _ in 0..<2 {
      #expect(host.network.remove(placements).failures == [])
      #expect(try host.held().isEmpty)
    }
  }

  @Test("An address that another program replaces is no longer ours", arguments: ["192.0.2.9/24", "2001:db8::9/64"])
  func replaced(address: String) throws {
    let host = try Host()
    #expect(host.network.install([placement(address, on: host.link)], lease: .seconds(60)).failures == [])
    try host.namespace.ip("address replace \(address) dev public0 nodad")
    #expect(try host.held().map(\.isOurs) == [false])
  }

  @Test("The routes to the host's own networks stay as they are", arguments: [nil, Duration.seconds(60)], [64, 128])
  func routesOfTheHost(lease: Duration?, ownPrefix: Int) throws {
    let host = try Host()
    try host.namespace.ip("address add 192.0.2.1/24 dev public0")
    // As NetworkManager does it, with a static address or with DHCPv6.
    try host.namespace.ip("address add 2001:db8::1/\(ownPrefix) dev public0 nodad noprefixroute")
    try host.namespace.ip("route add 2001:db8::/64 dev public0 metric 100")
    func routes() throws -> String { try host.namespace.ip("route show") + host.namespace.ip("-6 route show") }
    let before = try routes()
    let placements = ["192.0.2.9/24", "2001:db8::9/64"].map { placement($0, on: host.link) }
    try #require(host.held().count == 2)

    #expect(host.network.install(placements, lease: lease).failures == [])
    #expect(host.network.renew(placements, lease: lease).failures == [])
    #expect(try routes() == before)
    #expect(host.network.remove(placements).failures == [])
    #expect(try routes() == before)
  }

  @Test("An IPv6 address that is alone in its network makes that network reachable")
  func aloneInItsNetwork() throws {
    let host = try Host()
    let placements = [placement("2001:db8:5::9/64", on: host.link)]
    #expect(host.network.install(placements, lease: .seconds(60)).failures == [])
    try #require(host.held().count == 1)
    #expect(host.network.renew(placements, lease: .seconds(60)).failures == [])
    #expect(try host.namespace.ip("route get 2001:db8:5::10").contains("dev public0"))
  }

  @Test("IPv6 addresses skip duplicate address detection, and are usable immediately")
  func withoutDetection() throws {
    let host = try Host(addressDetection: true)
    let address = placement("2001:db8::9/64", on: host.link)
    #expect(host.network.install([address]).failures == [])
    let shown = try host.shown(.ipv6, "scope global")
    #expect(shown.contains("nodad") && !shown.contains("tentative"), "\(shown)")
    try host.network.send(
      advertisement(vrid: 1), from: address.address.ip, to: ip("2001:db8::2"), interfaceIndex: host.link.index)
  }

  @Test("IPv6 addresses that wait in duplicate address detection, or have failed it, become usable")
  func rescuedFromDetection() async throws {
    let host = try Host(addressDetection: true)
    let farLink = try LinuxHost.inside(host.far).waitForLink("far0")
    try host.far.ip("address add 2001:db8::7/64 dev \(farLink.name) nodad")
    // Detection without a duplicate must outlast the test.
    try host.namespace.inside { try writeFile("/proc/sys/net/ipv6/conf/public0/dad_transmits", "100") }
    try host.namespace.ip("address add 2001:db8::7/64 dev public0")
    try host.namespace.ip("address add 2001:db8::8/64 dev public0")
    #expect(try host.shown(.ipv6, "tentative").contains("2001:db8::8/64"))
    let failed = try await eventually { try host.shown(.ipv6, "dadfailed").contains("2001:db8::7/64") }
    #expect(failed)
    // The same address with another prefix length must not prevent the installation either.
    try host.namespace.ip("address add 2001:db8::9/128 dev public0")

    let placements = ["2001:db8::7/64", "2001:db8::8/64", "2001:db8::9/64"].map { placement($0, on: host.link) }
    #expect(host.network.install(placements).failures == [])
    let stuck = try host.shown(.ipv6, "scope global tentative") + host.shown(.ipv6, "scope global dadfailed")
    #expect(stuck.isEmpty, "\(stuck)")
    #expect(try host.held().filter(\.isOurs).count == 3)
  }

  @Test("An IPv6 address is not the source of the host's own connections while the host has another")
  func notASource() throws {
    let host = try Host()
    try host.namespace.ip("address add 2001:db8::1/64 dev public0 nodad")
    let address = placement("2001:db8::ffff:9/64", on: host.link)
    #expect(host.network.install([address]).failures == [])
    // The virtual address has the longest common prefix, so the kernel would normally prefer it.
    let route = try host.namespace.ip("-6 route get 2001:db8::ffff:a")
    #expect(route.contains("src 2001:db8::1 "), "\(route)")
    try host.namespace.ip("address delete 2001:db8::1/64 dev public0")
    #expect(try host.namespace.ip("-6 route get 2001:db8::ffff:a").contains("src 2001:db8::ffff:9 "))
  }

  @Test("An address stays when another address of its network is removed")
  func secondariesLive() throws {
    let host = try Host()
    // The host has no address of its own here, as on a public interface. The first virtual address is the primary one.
    let first = placement("203.0.113.9/28", on: host.link)
    let second = placement("203.0.113.10/28", on: host.link)
    #expect(host.network.install([first, second]).failures == [])
    try host.namespace.ip("address add 203.0.113.2/28 dev public0")
    #expect(host.network.remove([first]).failures == [])
    #expect(try host.held().map(\.address.description).sorted() == ["203.0.113.10/28", "203.0.113.2/28"])
    #expect(try host.held().filter(\.isOurs).map(\.address) == [second.address])
    #expect(try host.namespace.ip("route get 203.0.113.3").contains("dev public0"))
  }

  @Test("The kernel removes addresses with a lifetime, unless they are renewed", arguments: IPFamily.allCases)
  func lease(family: IPFamily) async throws {
    let host = try Host()
    let prefix = family == .ipv4 ? 24 : 64
    let own = family == .ipv4 ? "192.0.2.1" : "2001:db8::1"
    let texts = family == .ipv4 ? ["192.0.2.9", "192.0.2.10"] : ["2001:db8::9", "2001:db8::10"]
    try host.namespace.ip("address add \(own)/\(prefix) dev public0")
    let leased = texts.map { placement("\($0)/\(prefix)", on: host.link) }

    let clock = ContinuousClock()
    let start = clock.now
    // 1.9 s is rounded down to 1 s, because a lease must not be too long.
    #expect(host.network.install(leased, lease: .milliseconds(1900)).failures == [])
    #expect(try host.held().count == 3)
    #expect(host.network.install([leased[1]], lease: .seconds(600)).failures == [])
    let expired = try await eventually { try host.held().count == 2 }
    #expect(expired)
    #expect(clock.now - start >= .milliseconds(900))
    #expect(try host.held().filter(\.isOurs).map(\.address) == [leased[1].address])
    // The network is still reachable through the host's own address.
    let network = family == .ipv4 ? "192.0.2.0/24" : "2001:db8::/64"
    #expect(try host.namespace.ip("-\(family == .ipv4 ? 4 : 6) route show dev public0").contains(network))

    // Installed again without a lifetime, the address stays forever.
    #expect(host.network.install([leased[1]]).failures == [])
    #expect(try host.shown(family, "to \(texts[1])").contains("valid_lft forever"))
  }

  @Test("A thousand addresses are installed, renewed, and removed in batches", arguments: IPFamily.allCases)
  func thousand(family: IPFamily) throws {
    let host = try Host()
    let placements = (1...1000).map { number in
      let text = family == .ipv4 ? "10.9.\(number / 250).\(number % 250 + 1)/16" : "2001:db8:9::\(number)/64"
      return placement(text, on: host.link)
    }
    var results = host.network.install(placements)
    #expect(results.count == 1000 && results.failures.isEmpty)
    let held = try host.held()
    #expect(Set(held.map(\.address)) == Set(placements.map(\.address)) && held.allSatisfy(\.isOurs))
    results = host.network.renew(placements, lease: .seconds(60))
    #expect(results.failures == [])
    results = host.network.remove(placements)
    #expect(results.failures == [])
    #expect(try host.held().isEmpty)
  }

  @Test("An address that the kernel rejects does not affect the others in its batch")
  func mixedBatch() throws {
    let host = try Host()
    let missing = AddressPlacement(address: withPrefix("192.0.2.10/24"), interfaceIndex: 4711)
    let results = host.network.install(
      [placement("192.0.2.9/24", on: host.link), missing, placement("192.0.2.11/24", on: host.link)])
    #expect(results.map { $0.failure?.code ?? 0 } == [0, ENODEV, 0])
    #expect(try host.held().map(\.address.description) == ["192.0.2.9/24", "192.0.2.11/24"])
    #expect(host.network.remove([missing]).failures == [])
    #expect(host.network.install([]).isEmpty)
  }
}

extension [Result<Void, HostNetworkFailure>] {
  /// The messages of all failures.
  var failures: [String] { compactMap(\.failure?.description) }
}

extension Result where Success == Void, Failure == HostNetworkFailure {
  var failure: HostNetworkFailure? {
    if case .failure(let failure) = self { failure } else { nil }
  }
}

extension LinuxHost {
  static func inside(_ namespace: TestNamespace) throws -> LinuxHost { try namespace.inside { try LinuxHost() } }
}
