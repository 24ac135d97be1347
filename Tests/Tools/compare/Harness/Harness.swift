import CLinux
import Glibc
import HostTools
import NetworkTypes
import Testbed

/// Builds the cluster of one contender in one set-up, and observes it from outside.
struct Harness: Sendable {
  let setup: Setup
  let cluster: Cluster
  private let holders: HolderWatch

  var testbed: Testbed { cluster.testbed }

  /// Sets up the hosts and the switch. No daemon runs yet.
  ///
  /// - Parameter testbed: has the set-up's layout.
  init(_ setup: Setup, for contender: Contender, _ tuning: Tuning, in testbed: Testbed) async throws {
    self.setup = setup
    cluster = try await Cluster(on: testbed) { node in
      setup.program(of: setup.contender(on: node, inClusterOf: contender), tuning)
    } services: { host in
      if setup.nodes.contains(host.name) { try Service(host: host, setup: setup).install() }
    }
    holders = try cluster.watchHolders()
    if setup.has(.isolated) { try testbed.isolateFirstInterfaces(of: setup.nodes.map { testbed[$0] }) }
    if setup.has(.gateway) { try startServerBeyondGateway() }
    if setup.has(.vrrpOnly) { try passOnlyVRRPBetweenNodes() }
  }

  /// The node that has the IPv4 address. Of two holders, the later one counts, because it has announced the address.
  func holder(at moment: Instant = .now()) -> String? {
    holders.holdings(of: setup.virtualAddresses[0]).last { $0.includes(moment) }?.node
  }

  func isOnlyHolder(_ node: String) -> Bool {
    setup.virtualAddresses.allSatisfy { address in testbed.holders(of: address).map(\.name) == [node] }
  }

  /// Blocks until the holder sends its next advertisement, and returns when that was.
  func nextAdvertisement(of holder: String) throws -> Instant {
    let peer = testbed[holder == "n1" ? "n2" : "n1"]
    let arrival = try peer.living().inNetwork { () -> Instant? in
      let vrrp: Int32 = 112
      let listener = socket(AF_INET, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), vrrp)
      defer { close(listener) }
      var readable = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
      return poll(&readable, 1, 5000) == 1 ? .now() : nil
    }
    guard let arrival else { throw TestbedError(holder, cause: "sends no advertisements") }
    return arrival
  }

  /// How often the IPv4 address has moved.
  func moves(since begin: Instant) -> Int {
    let holdings = holders.holdings(of: setup.virtualAddresses[0])
    let changes = holdings.map(\.from) + holdings.compactMap(\.to)
    let moments = [begin] + changes.filter { $0 > begin }.sorted()
    let sequence = moments.compactMap(holder)
    return zip(sequence, sequence.dropFirst()).count { before, after in before != after }
  }

  private func startServerBeyondGateway() throws {
    try testbed["server"].spawn(Programs.beside("stub"), ["echo"])
    for (server, gateway) in zip(setup.serviceAddresses, setup.virtualAddresses) {
      try testbed.client.perform("ip route add \(server) via \(gateway)")
    }
  }

  private func passOnlyVRRPBetweenNodes() throws {
    let otherHosts = testbed.nodes.dropFirst(setup.nodes.count) + [testbed.client]
    let otherPorts = try otherHosts.flatMap { try $0.ports() }.joined(separator: ", ")
    let passed = [
      "iifname { \(otherPorts) }", "oifname { \(otherPorts) }", "ether type arp", "meta l4proto { 112, ipv6-icmp }",
    ]
    try testbed.filterAtSwitch(table: "vrrp_only", passed.map { "\($0) accept" } + ["drop"])
  }
}

extension HolderWatch.Holding {
  fileprivate func includes(_ moment: Instant) -> Bool {
    guard let to else { return from <= moment }
    return from <= moment && moment < to
  }
}
