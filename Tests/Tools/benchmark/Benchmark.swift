// `benchmark`: measures the CPU time, the memory, and the stability of vipd and keepalived, also with many connections and
// virtual routers. What clients see in a fault is the subject of `compare`.
//
// Everything runs in a temporary cluster of three nodes on this machine. Results are saved only with --output.

import ArgumentParser
import Glibc
import Testbed

@main struct Benchmark: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "benchmark", abstract: "Measures false transitions, many connections, and the daemon's footprint.",
    discussion: "Needs root, for network namespaces. For faults, see Tests/Tools/compare/run.")

  @Flag(inversion: .prefixedNo, help: "Measure keepalived too, side by side.") var keepalived = true
  @Option(help: "Advertisement intervals, in milliseconds.") var intervals = [1000, 100]
  @Option(help: "For how many seconds false transitions are counted; 0 leaves that out.") var stability = 60
  @Option(help: "For how many seconds false moves are counted at 300 ms under load; 0 leaves that out.")
  var endurance = 0
  @Option(help: "For how many seconds idle processor time is counted; 0 leaves that out.") var idle = 20
  @Option(help: "With how many virtual routers at 100 ms the daemons are measured; 0 leaves that out.") var routers =
    250
  @Option(help: "With how many open connections a reboot and a death are measured; 0 leaves that out.")
  var connections = 10_000
  @Flag(help: "Print JSON instead of tables.") var json = false
  @Option(help: "Also write the JSON to this file.") var output: String?

  func validate() throws {
    guard stability >= 0, endurance >= 0, idle >= 0, connections >= 0, (0...250).contains(routers) else {
      throw ValidationError("a number must not be negative, and --routers not above 250")
    }
    guard intervals.allSatisfy({ (10...40950).contains($0) && $0 % 10 == 0 }) else {
      throw ValidationError("--intervals: 10 to 40950 ms, in steps of 10 (VRRPv3 counts centiseconds)")
    }
  }

  func run() async throws {
    let program = Program(
      contenders: keepalived ? [.vipd, .keepalived] : [.vipd], intervals: intervals,
      stability: .seconds(stability), endurance: .seconds(endurance), idle: .seconds(idle), routers: routers,
      connections: connections)
    let report: Report
    do {
      report = try await Interruption.cancelling { try await program.perform() }
    } catch is CancellationError {
      throw ExitCode(130)  // the exit status that shells use for SIGINT
    }
    print(json ? try report.json() : report.text, terminator: "")
    if let output { try report.save(to: output) }
  }
}

struct Program: Sendable {
  var contenders: [Contender]
  var intervals: [Int]
  var stability: Duration
  var endurance: Duration
  var idle: Duration
  var routers: Int
  var connections: Int

  func perform() async throws -> Report {
    var report = Report(stabilitySeconds: Int(stability.components.seconds))
    for contender in contenders { report.versions[contender.rawValue] = try contender.version() }
    let progress = Progress(total: 0)
    defer { progress.end() }
    for contender in contenders where connections > 0 {
      progress.say("\(contender.rawValue): \(connections) open connections")
      report.connections.append(try await ConnectionMeasurement(contender, clients: connections))
    }
    for contender in contenders where stability > .zero {
      for isBusy in [false, true] {
        progress.say("\(contender.rawValue): ten virtual routers at 10 ms\(isBusy ? ", processors busy" : "")")
        report.stability.append(try await StabilityMeasurement(contender, for: stability, isBusy: isBusy))
      }
    }
    if endurance > .zero {
      progress.say("vipd: 300 ms under load")
      report.endurance = try await Endurance.measure(for: endurance)
    }
    if idle > .zero {
      let withChecks = [.typical, .scripts].map { Contender.Setup(interval: 1000, checks: $0) }
      for setup in withChecks + intervals.map({ Contender.Setup(interval: $0) }) {
        progress.say("footprint at \(setup.interval) ms, checks: \(setup.checks)")
        report.footprints += try await Footprint.measure(contenders, setup, for: idle)
      }
    }
    for contender in contenders where routers > 0 {
      progress.say("\(contender.rawValue): \(routers) virtual routers at \(ScaleMeasurement.interval) ms")
      do {
        report.scale.append(try await ScaleMeasurement(contender, virtualRouters: routers, for: .seconds(10)))
      } catch let error as TestbedError {
        report.failures.append("\(contender.rawValue), \(routers) virtual routers: \(error)")
      }
    }
    return report
  }
}
