import HostTools
import NetworkTypes
import Testbed

/// The memory, threads, and CPU time that a daemon uses on one node while nothing fails.
struct Footprint: Sendable, Encodable {
  var contender: Contender
  var setup: Contender.Setup
  var node: String
  var role: Role
  var processes: Int
  var threads: Int
  /// See ``ProcessFamily/residentKiB()``.
  var residentKib: Int
  /// The share of one core.
  var processorShare: Double

  enum Role: String, Sendable, Encodable {
    case holder
    case standby
  }

  /// Not counted: the nodes meet, and the holder repeats its announcements.
  private static let warmUp = Duration.seconds(15)
  private static let standbys = ["n2", "n3"]

  /// The contenders run at the same time: on a virtual machine, the cost of waking a thread can double from one minute
  /// to the next.
  static func measure(_ contenders: [Contender], _ setup: Contender.Setup, for duration: Duration) async throws
    -> [Footprint]
  {
    try await withThrowingTaskGroup(of: [Footprint].self) { group in
      for contender in contenders {
        group.addTask(executorPreference: OwnThreadExecutor()) {
          try await Testbed.with { testbed in try await measure(contender, setup, in: testbed, for: duration) }
        }
      }
      let footprints = try await group.reduce([], +)
      return contenders.flatMap { contender in footprints.filter { $0.contender == contender } }
    }
  }

  private static func measure(
    _ contender: Contender, _ setup: Contender.Setup, in testbed: Testbed, for duration: Duration
  ) async throws -> [Footprint] {
    let cluster = try await contender.startCluster(setup, in: testbed)
    let connections = try testbed.client.converse(with: setup.address(), count: setup.connections)
    let requests =
      connections.isEmpty ? nil : try TrafficClient(from: testbed.client, to: setup.address(), period: .milliseconds(2))
    defer { withExtendedLifetime((connections, requests)) {} }
    try await Task.sleep(for: warmUp)

    let families = try testbed.nodes.map { ProcessFamily(of: try cluster.daemon($0.name).processIdentifier) }
    let meters = try zip(testbed.nodes, families).map { node, family in try ProcessorMeter(for: family, on: node) }
    let earlierLogs = try standbys.map { try cluster.daemon($0).log }
    let begin = Instant.now()
    let earlierTimes = try meters.map { try $0.time() }
    try await Task.sleep(for: duration)
    let elapsed = Instant.now() - begin
    let shares = try zip(meters, earlierTimes).map { meter, earlierTime in (try meter.time() - earlierTime) / elapsed }
    for (standby, log) in zip(standbys, earlierLogs) { try requireIdle(standby, in: cluster, setup, since: log) }
    return try testbed.nodes.enumerated().map { index, node in
      let family = families[index].survivors
      return Footprint(
        contender: contender, setup: setup, node: node.name, role: standbys.contains(node.name) ? .standby : .holder,
        processes: family.members.count, threads: family.threads, residentKib: try family.residentKiB(),
        processorShare: shares[index])
    }
  }

  /// Rejects a measurement that includes elections or a split brain, which cost far more than a stable cluster. Both
  /// daemons log each change of role.
  private static func requireIdle(
    _ standby: String, in cluster: Cluster, _ setup: Contender.Setup, since earlierLog: String
  ) throws {
    let newLines = try cluster.daemon(standby).log.dropFirst(earlierLog.count).split(separator: "\n")
    if let line = newLines.first { throw TestbedError("the standby \(standby) was not idle", cause: String(line)) }
    let addresses = (0..<setup.virtualRouters).map(setup.address)
    let installed = cluster[standby].addresses.map(\.address)
    if let held = installed.first(where: addresses.contains) {
      throw TestbedError("the standby \(standby) was not idle", cause: "it holds \(held)")
    }
  }
}
