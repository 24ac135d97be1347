import NetworkTypes
import TestTraits
import Testing

@testable import LinuxNetwork

/// A host that keeps an address for old connections must not take new ones.
@Suite(.needsNamespaces, .usesRealTime) struct KeptAddressTests {
  @Test("The local route of a kept IPv6 address is removed, even if the kernel adds it late")
  func lateLocalRoute() throws {
    let namespace = try TestNamespace()
    let backlog = (1...1800).map { "address add fd99::\($0)/128 dev busy" }
    try namespace.ipBatch(["link add busy type veth peer name peer", "link set peer up", "link set busy up"] + backlog)
    try namespace.inside { try writeFile("/proc/sys/net/ipv6/conf/busy/keep_addr_on_down", "1") }
    try namespace.ip("link set busy down")
    let host = try namespace.inside { try LinuxHost() }
    let connections = try namespace.inside { try ConnectionHost(cluster: "test", lists: host.connectionSockets) }
    let interface = try #require(host.interfaces().first { $0.name == "peer" })
    var rules = ConnectionRules(lease: .seconds(600))
    rules.kept[ip("fd10::39")] = .init(interface, ownAddress: ip("fd10::31"))

    // The kernel now works through the addresses of this link, and the kept address waits behind them.
    try namespace.ip("link set busy up")
    let wait = try ContinuousClock().measure { try connections.apply(rules) }
    try namespace.ip("address add fd10::40/128 dev lo nodad")
    let deadline = ContinuousClock.now + .seconds(300)
    while try namespace.ip("-6 route show table local fd10::40").isEmpty { try #require(.now < deadline) }

    // On a very slow machine, that is left to the next renewal.
    if wait >= .seconds(1) { try connections.apply(rules) }
    #expect(try namespace.ip("-6 route show table local fd10::39") == "")
  }
}
