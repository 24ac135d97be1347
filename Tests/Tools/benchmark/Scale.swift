// Hundreds of virtual routers at a short interval: CPU time, the holder's jitter, and how late the last address moves.

import Glibc
import HostTools
import NetworkTypes
import Testbed

struct ScaleMeasurement: Sendable, Codable {
  var contender: Contender
  var virtualRouters: Int
  /// Share of one core.
  var activeShare: Double
  var backupShare: Double
  /// The 99th percentile of the difference between the interval and the time between two advertisements, in milliseconds.
  var jitter: Double
  /// How long after the end of its virtual router's Active_Down_Interval the successor has the address, in milliseconds: the
  /// latest of them.
  var lastAddress: Double

  enum CodingKeys: String, CodingKey {
    case contender
    case virtualRouters = "virtual_routers"
    case activeShare = "active_processor_share"
    case backupShare = "backup_processor_share"
    case jitter = "jitter_p99_ms"
    case lastAddress = "last_address_ms"
  }

  static let interval = 100

  init(_ contender: Contender, virtualRouters: Int, for duration: Duration) async throws {
    let cluster = try await BenchmarkCluster(contender, .init(interval: Self.interval, virtualRouters: virtualRouters))
    defer { cluster.testbed.close() }
    self.contender = contender
    self.virtualRouters = virtualRouters
    try await Task.sleep(for: Footprint.start)
    let shares = try await ProcessFamily.processorShares(of: cluster.daemons, during: duration)
    activeShare = shares["n1"] ?? 0
    backupShare = shares["n2"] ?? 0
    jitter = try await Self.jitter(in: cluster)
    lastAddress = try await Self.takeover(in: cluster)
  }

  private static func jitter(in cluster: BenchmarkCluster) async throws -> Double {
    let capture = try await Capture(on: cluster.testbed.nodes[2], "src 10.0.10.31 and ip proto 112")
    try await Task.sleep(for: .seconds(5))
    try await capture.stop()
    var deviations: [Double] = []
    for times in try times(in: capture).values {
      deviations += zip(times, times.dropFirst()).map { abs(($1 - $0) / .milliseconds(1) - Double(interval)) }
    }
    deviations.sort()
    return deviations.isEmpty ? .nan : deviations[deviations.count * 99 / 100]
  }

  /// Kills n1. With hundreds of them, n3 may be faster than n2. Each virtual router's Active_Down_Interval begins with n1's last advertisement.
  private static func takeover(in cluster: BenchmarkCluster) async throws -> Double {
    let routers = 0..<cluster.setup.virtualRouters
    let watch = try HolderWatch(cluster.testbed)
    let capture = try await Capture(on: cluster.testbed.nodes[1], "src 10.0.10.31 and ip proto 112")
    try await Task.sleep(for: .seconds(1))
    try cluster.testbed.killHost(cluster.testbed.nodes[0])
    func installed(_ router: Int) -> Instant? {
      watch.holdings(of: cluster.setup.address(router)).first { $0.node != "n1" }?.from
    }
    try await eventually(within: .seconds(10), "all addresses have moved") {
      routers.allSatisfy { installed($0) != nil }
    }
    try await capture.stop()
    let advertisements = try times(in: capture)
    let activeDownInterval = 3 * Double(interval) + Contender.Setup.skewTime(interval: interval)
    var latest = -Double.infinity
    for router in routers {
      guard let last = advertisements["\(router + 1)"]?.last, let installed = installed(router) else { return .nan }
      latest = max(latest, (installed - last) / .milliseconds(1) - activeDownInterval)
    }
    return latest
  }

  /// When each virtual router's advertisements arrived, by VRID.
  private static func times(in capture: Capture) throws -> [String: [Instant]] {
    // tshark prints the kernel's timestamps in seconds since 1970.
    var wallClock = timespec()
    clock_gettime(CLOCK_REALTIME, &wallClock)
    let epoch = Instant.now() - (.seconds(wallClock.tv_sec) + .nanoseconds(wallClock.tv_nsec))
    let packets = try capture.fields(["vrrp.virt_rtr_id", "frame.time_epoch"], of: "vrrp")
    return Dictionary(grouping: packets) { $0["vrrp.virt_rtr_id"] ?? "" }
      .mapValues { $0.compactMap { $0["frame.time_epoch"].flatMap(Double.init) }.map { epoch + .seconds($0) } }
  }
}
