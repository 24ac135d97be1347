// What becomes of open connections: in a rolling reboot, and when the holder dies.

import HostTools
import NetworkTypes
import Testbed

struct ConnectionMeasurement: Sendable, Codable {
  var contender: Contender
  /// A rolling reboot with slow transfers, a tenth as many as there are idle clients below, and 500 requests a second.
  var finished = 0
  var broken = 0
  var refused = 0
  /// The holder's death.
  var idle: Int
  var told = 0
  /// Milliseconds from the takeover until half of the told clients knew, and until all did.
  var delays: [Double] = []
  /// The shares of a core on the holder and on a Backup, with the idle clients and 500 requests a second.
  var shares: [Double] = []

  private static let setup = Contender.Setup(interval: 300, keepsConnections: true)

  init(_ contender: Contender, clients: Int) async throws {
    (self.contender, idle) = (contender, clients)
    for isDeath in [false, true] {
      let cluster = try await BenchmarkCluster(contender, Self.setup)
      defer { cluster.testbed.close() }
      for node in cluster.testbed.nodes { try node.startEchoService() }
      let requests = try TrafficClient(
        from: cluster.testbed.client, to: Self.setup.address(), period: .milliseconds(2), deadline: .seconds(5))
      if isDeath { try await kill(cluster) } else { try await reboot(cluster, requests) }
    }
  }

  private mutating func reboot(_ cluster: BenchmarkCluster, _ requests: TrafficClient) async throws {
    let testbed = cluster.testbed
    let transfers = try Transfers(
      from: testbed.client, to: Self.setup.address(), count: idle / 10, lasting: .seconds(10))
    for node in testbed.nodes {
      if contender == .vipd { try node.require(Programs.beside("vipctl"), ["drain", "--wait"]) }
      cluster.daemons[node.name]?.terminate()
      try await cluster.daemons[node.name]?.wait()
      try testbed.killHost(node)
      try testbed.bootHost(node)
      try await node.startHTTPService()
      try node.startEchoService()
      try cluster.startDaemon(on: node)
      try await cluster.settle()
    }
    (finished, broken) = transfers.stop()
    refused = requests.stop().failed
  }

  private mutating func kill(_ cluster: BenchmarkCluster) async throws {
    let (testbed, address) = (cluster.testbed, Self.setup.address())
    let clients = try IdleClients(testbed.client.converse(with: address, count: idle))
    // vipd reads all connections every three minutes.
    let used = try await ProcessFamily.processorShares(
      of: cluster.daemons, during: .seconds(contender == .vipd ? 180 : 5))
    shares = ["n1", "n2"].compactMap { used[$0] }
    // Closing the dead host's sockets would take this machine's time.
    try testbed.partition(testbed["n1"])
    cluster.daemons["n1"]?.kill()
    let limit = Instant.now() + .seconds(10)
    var takeover = Instant.now()
    while case let now = Instant.now(), now < limit, !testbed["n2"].holds(address) { takeover = now }
    let ends = clients.ends(within: .seconds(8)).map { ($0 - takeover).inMilliseconds }
    told = ends.count
    delays = ends.isEmpty ? [] : [ends[told / 2], ends[told - 1]]
  }
}
