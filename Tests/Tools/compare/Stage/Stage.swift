// The cluster of one contender in one set-up, in network namespaces of its own.

import CLinux
import Glibc
import HostTools
import NetworkTypes
import Testbed

struct Stage: Sendable {
  let setup: Setup
  let testbed: Testbed
  let nodes: [StageNode]
  let holders: HolderWatch

  /// Sets up the hosts and the switch. No daemon runs yet.
  ///
  /// - Parameter testbed: has the set-up's layout.
  init(_ setup: Setup, for contender: Contender, in testbed: Testbed) throws {
    self.setup = setup
    self.testbed = testbed
    holders = try HolderWatch(testbed)
    nodes = try setup.nodeNumbers.map { number in
      let daemon = setup.daemon(onNode: number, for: contender)
      return try StageNode(number: number, host: testbed["n\(number)"], daemon: daemon, setup: setup)
    }
    if setup.has(.gateway) { try startServerBeyondGateway() }
    if setup.has(.vrrpOnly) { try passOnlyVRRPBetweenNodes() }
  }

  /// The logs of all daemons.
  var log: String { nodes.map { node in "== \(node.daemon) on \(node.host.name)\n\(node.log)" }.joined() }

  func isOnlyHolder(_ node: StageNode) -> Bool {
    setup.virtualAddresses.allSatisfy { address in testbed.holders(of: address).map(\.name) == [node.host.name] }
  }

  /// Blocks until the holder sends its next advertisement, and returns when that was.
  func nextAdvertisement(of holder: StageNode) throws -> Instant {
    let peer = nodes[holder.number == 1 ? 1 : 0]
    let arrival = try peer.host.living().inNetwork { () -> Instant? in
      let vrrp: Int32 = 112
      let listener = socket(AF_INET, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), vrrp)
      defer { close(listener) }
      var readable = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
      return poll(&readable, 1, 5000) == 1 ? .now() : nil
    }
    guard let arrival else { throw TestbedError(holder.host.name, cause: "sends no advertisements") }
    return arrival
  }

  /// How often the IPv4 address has moved. Of two holders, the later one counts, because it has announced the address.
  func moves(since begin: Instant) -> Int {
    let holdings = holders.holdings(of: setup.virtualAddresses[0])
    let changes = holdings.map(\.from) + holdings.compactMap(\.to)
    let moments = [begin] + changes.filter { $0 > begin }.sorted()
    let sequence = moments.compactMap { moment in holdings.last { $0.includes(moment) }?.node }
    return zip(sequence, sequence.dropFirst()).count { before, after in before != after }
  }

  private func startServerBeyondGateway() throws {
    try testbed["server"].spawn(Programs.beside("stub"), ["echo"])
    for (server, gateway) in zip(setup.serviceAddresses, setup.virtualAddresses) {
      try testbed.client.perform("ip route add \(server) via \(gateway)")
    }
  }

  private func passOnlyVRRPBetweenNodes() throws {
    let otherHosts = testbed.nodes.dropFirst(nodes.count) + [testbed.client]
    let otherPorts = try otherHosts.flatMap { try $0.ports() }.joined(separator: ", ")
    let rules = """
      table bridge vrrp_only {
        chain forward {
          type filter hook forward priority 0; policy drop;
          iifname { \(otherPorts) } accept
          oifname { \(otherPorts) } accept
          ether type arp accept
          meta l4proto { 112, ipv6-icmp } accept
        }
      }

      """
    try testbed.wire.require("nft", ["-f", "-"], input: rules)
  }
}

extension HolderWatch.Holding {
  fileprivate func includes(_ moment: Instant) -> Bool {
    guard let to else { return from <= moment }
    return from <= moment && moment < to
  }
}
