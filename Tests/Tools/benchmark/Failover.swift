// One kind of failover, measured repeatedly at random phases of the timers.

import ArgumentParser
import HostTools
import NetworkTypes
import Simulator
import Testbed

/// A fault or a stop of the holder, n1. n2 takes over, except after a restart.
enum Fault: String, Sendable, CaseIterable, Codable, ExpressibleByArgument {
  case hostDeath = "host-death"
  case stop
  case linkCut = "link-cut"
  case tracker
  case script
  case container
  case kill
  case restart

  var words: String {
    switch self {
    case .hostDeath: "host death"
    case .stop: "planned stop"
    case .linkCut: "link cut"
    case .tracker: "service dies, process tracker"
    case .script: "service dies, script every 1 s"
    case .container: "container dies, real Docker"
    case .kill: "daemon killed"
    case .restart: "daemon killed and restarted"
    }
  }

  /// The Swarm example, unless the fault needs another check.
  func setup(interval: Int) -> Contender.Setup {
    var setup = Contender.Setup.example(interval: interval)
    if self == .tracker { setup.check = .process }
    if self == .script { setup.check = .script }
    return setup
  }

  /// Whether this daemon supports the fault. keepalived's process tracking works only in the initial namespaces, and a killed keepalived
  /// leaves its address behind.
  func isKnown(to contender: Contender) -> Bool { contender == .vipd || ![.tracker, .kill, .restart].contains(self) }

  /// The longest period, in milliseconds, of the timers that decide how long the failover takes. Faults start at a random point
  /// in it.
  func longestCycle(interval: Int) -> Int {
    switch self {
    case .hostDeath, .stop, .linkCut, .tracker: interval
    // The kernel ends leases on whole seconds.
    case .script, .container, .kill, .restart: max(interval, 1000)
    }
  }

  /// The shortest and the longest outage that the protocol's timers allow, in milliseconds.
  func bound(interval: Int) -> ClosedRange<Double> {
    let skew = Contender.Setup.skewTime(interval: interval)
    let interval = Double(interval)
    return switch self {
    case .hostDeath, .linkCut: 2 * interval + skew...3 * interval + skew
    // A holder that serves until its successor takes over causes no outage.
    case .stop: 0...skew
    // vipd's holder names its successor, which does not wait for Skew_Time.
    case .tracker: 0...skew
    // The last check ran between 0 and 1 s before the fault. vipd does not wait for the next one.
    case .script, .container: 0...1000 + skew
    // The time from the end of the lease until a Backup has noticed it.
    case .kill: 0...100
    case .restart: 0...0
    }
  }
}

/// All runs of one fault, for one contender and one interval.
struct FailoverSeries {
  let contender: Contender
  let fault: Fault
  /// In milliseconds.
  let interval: Int
  private var random: SplitMix64
  private(set) var result: Report.Failover

  init(contender: Contender, fault: Fault, interval: Int, seed: UInt64) {
    self.contender = contender
    self.fault = fault
    self.interval = interval
    // Both contenders get the same phases. Each fault and interval has its own.
    random = SplitMix64(seed: seed ^ UInt64(interval) << 8 ^ UInt64(Fault.allCases.firstIndex(of: fault) ?? 0))
    result = Report.Failover(contender: contender, fault: fault, interval: interval)
  }

  mutating func measure(runs: Int, progress: Progress) async throws {
    guard fault.isKnown(to: contender) else { return progress.advance(by: runs) }
    let swarm = fault == .container ? try await BenchmarkSwarm() : nil
    defer { swarm?.testbed.close() }
    for run in 1...runs {
      progress.say("\(contender.rawValue): \(fault.words) at \(interval) ms, run \(run) of \(runs)")
      do {
        // New daemons for each run: vipd keeps the address away from a node that fails repeatedly.
        try await swarm?.waitForProxies()
        let cluster = try await BenchmarkCluster(contender, fault.setup(interval: interval), on: swarm?.testbed)
        defer { cluster.close() }
        // Until the Backups have run their checks.
        try await Task.sleep(for: .seconds(1))
        var outage = Duration.zero
        try await ExclusiveMeasurement.run { outage = try await measure(on: cluster) }
        result.outages.append(outage.inMilliseconds)
      } catch let error as TestbedError {
        result.failures.append("\(error)")
      }
      progress.advance(by: 1)
    }
  }

  private mutating func measure(on cluster: BenchmarkCluster) async throws -> Duration {
    let testbed = cluster.testbed
    // At an interval of 10 ms, an outage lasts a few milliseconds, so the client sends more often.
    let period: Duration = interval < 100 ? .microseconds(500) : .milliseconds(1)
    let client = try TrafficClient(
      from: testbed.client, to: cluster.setup.address(), period: period, noticed: .milliseconds(2))
    try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
    try await Task.sleep(for: random.duration(upTo: .milliseconds(fault.longestCycle(interval: interval))))
    let begin = Instant.now()
    try happen(to: testbed["n1"], in: cluster)
    if fault == .restart {
      // `RestartSec` in vipd.service. Afterward, the old lease ends.
      try await Task.sleep(for: .milliseconds(200))
      try cluster.startDaemon(on: testbed["n1"])
      try await Task.sleep(for: .seconds(3))
    } else {
      try await client.waitForAnswer(from: "n2", for: .milliseconds(100), within: .seconds(15))
    }
    let record = client.stop()
    if fault == .restart, record.responders != ["n1"] {
      throw TestbedError("restart", cause: "the address moved: \(record.responders)")
    }
    result.longestStall = max(result.longestStall, record.longestStall.inMilliseconds)
    return record.longestOutage(since: begin)
  }

  private func happen(to node: TestbedNode, in cluster: BenchmarkCluster) throws {
    func inject(_ fault: NodeFault) throws {
      try fault.inject(on: node, running: cluster.daemons[node.name], in: cluster.testbed)
    }
    switch fault {
    case .hostDeath: try inject(.hostKilled)
    case .stop: try inject(.daemonStopped)
    case .kill, .restart: try inject(.daemonKilled)
    case .linkCut: try inject(.linkCut)
    case .container: try node.perform("pkill -KILL -x haproxy")
    case .tracker, .script: cluster.services[node.name]?.kill()
    }
  }
}
