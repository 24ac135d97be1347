// `benchmark`: measures how long a client waits in each failover, next to what the protocol's timers allow and to keepalived in
// the same run. Also measures the daemons' CPU time and memory.
//
// Everything runs in a temporary cluster of three nodes on this machine. Results are saved only with --output.

import ArgumentParser
import Glibc
import Testbed

@main struct Benchmark: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "benchmark", abstract: "Measures failovers, false transitions, and the daemon's footprint.",
    discussion: "Needs root, for network namespaces. Takes about two hours with 20 runs of each, and half of that with "
      + "--no-keepalived; --runs 3 gives an impression in a fraction of that.")

  @Option(help: "How often each failover is measured.") var runs = 20
  @Flag(inversion: .prefixedNo, help: "Measure keepalived too, side by side.") var keepalived = true
  @Option(help: "Advertisement intervals, in milliseconds.") var intervals = [1000, 300, 10]
  @Option(help: "Which failovers: host-death, stop, link-cut, tracker, script, container, kill, restart. Default: all.")
  var faults: [Fault] = Fault.allCases
  @Option(help: "How often each row of the fault table is measured, at the first of the intervals; 0 leaves it out.")
  var faultCases = 0
  @Option(help: "For how many seconds each cause of a split brain lasts; 0 leaves that out.") var splitBrain = 10
  @Option(help: "For how many seconds false transitions are counted; 0 leaves that out.") var stability = 60
  @Option(help: "For how many seconds false moves are counted at the default interval under load; 0 leaves that out.")
  var endurance = 0
  @Option(help: "For how many seconds idle processor time is counted; 0 leaves that out.") var idle = 20
  @Option(help: "With how many virtual routers at 100 ms the daemons are measured; 0 leaves that out.") var routers =
    250
  @Option(help: "With how many open connections a reboot and a death are measured; 0 leaves that out.")
  var connections = 10_000
  @Flag(inversion: .prefixedNo, help: "Measure a holder that stands still.") var standstills = true
  @Option(help: "How often each kind of pause is measured with each of five lengths; 0 leaves that out.")
  var falseAlarms = 2
  @Option(help: "Of the random phases at which things happen.") var seed: UInt64 = 9568
  @Flag(help: "Print JSON instead of tables.") var json = false
  @Option(help: "Also write the JSON to this file.") var output: String?

  func validate() throws {
    guard runs >= 0, faultCases >= 0, splitBrain >= 0, stability >= 0, endurance >= 0, idle >= 0, connections >= 0,
      falseAlarms >= 0,
      (0...250).contains(routers)
    else {
      throw ValidationError("a number must not be negative, and --routers not above 250")
    }
    guard intervals.allSatisfy({ (10...40950).contains($0) && $0 % 10 == 0 }) else {
      throw ValidationError("--intervals: 10 to 40950 ms, in steps of 10 (VRRPv3 counts centiseconds)")
    }
    guard geteuid() == 0 else { throw ValidationError("needs root, for network namespaces (sudo)") }
  }

  func run() async throws {
    let program = Program(
      contenders: keepalived ? [.vipd, .keepalived] : [.vipd], intervals: intervals, faults: faults, runs: runs,
      faultCases: faultCases, splitBrain: .seconds(splitBrain),
      stability: .seconds(stability), endurance: .seconds(endurance), idle: .seconds(idle), routers: routers,
      connections: connections,
      standstills: standstills, falseAlarms: falseAlarms, seed: seed)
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
  var faults: [Fault]
  var runs: Int
  var faultCases: Int
  var splitBrain: Duration
  var stability: Duration
  var endurance: Duration
  var idle: Duration
  var routers: Int
  var connections: Int
  var standstills: Bool
  var falseAlarms: Int
  var seed: UInt64

  func perform() async throws -> Report {
    var report = Report(
      seed: seed, runs: runs, stabilitySeconds: Int(stability.components.seconds),
      splitBrainSeconds: Int(splitBrain.components.seconds))
    for contender in contenders { report.versions[contender.rawValue] = try contender.version() }
    let progress = Progress(total: contenders.count * intervals.count * faults.count * runs)
    defer { progress.end() }
    for interval in intervals {
      for fault in faults where runs > 0 {
        // Both contenders get the same phases.
        for contender in contenders {
          var series = FailoverSeries(contender: contender, fault: fault, interval: interval, seed: seed)
          try await series.measure(runs: runs, progress: progress)
          report.failovers.append(series.result)
        }
      }
    }
    try await measureFaultCases(&report)
    try await measureConnections(&report, progress)
    try await measureFalseAlarms(&report, progress)
    for cause in SplitBrainMeasurement.Cause.allCases where splitBrain > .zero {
      for contender in contenders {
        progress.say("\(contender.rawValue): \(cause.rawValue)")
        report.splitBrains.append(try await SplitBrainMeasurement(contender, cause, for: splitBrain))
      }
    }
    for contender in contenders where stability > .zero {
      for isBusy in [false, true] {
        progress.say("\(contender.rawValue): ten virtual routers at 10 ms\(isBusy ? ", processors busy" : "")")
        report.stability.append(try await StabilityMeasurement(contender, for: stability, isBusy: isBusy))
      }
    }
    if endurance > .zero {
      progress.say("vipd: the default interval under load")
      report.endurance = try await Endurance.measure(for: endurance)
    }
    if idle > .zero {
      for interval in intervals {
        progress.say("footprint at \(interval) ms")
        report.footprints += try await Footprint.measure(contenders, interval: interval, for: idle)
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

  private func measureConnections(_ report: inout Report, _ progress: Progress) async throws {
    for contender in contenders where connections > 0 {
      progress.say("\(contender.rawValue): \(connections) open connections")
      report.connections.append(try await ConnectionMeasurement(contender, clients: connections))
    }
    for interval in Standstill.intervals where standstills {
      progress.say("a holder stands still, at \(interval) ms")
      report.standstills += try await Standstill.measure(interval: interval)
    }
  }

  private func measureFalseAlarms(_ report: inout Report, _ progress: Progress) async throws {
    guard falseAlarms > 0 else { return }
    progress.say("pauses and deaths, for \(falseAlarms * 8) minutes")
    // At the same time, because they mostly wait.
    let columns = contenders.flatMap(FalseAlarms.columns).map { column in
      Task(executorPreference: OwnThreadExecutor()) { try await column.measured(runs: falseAlarms) }
    }
    try await withTaskCancellationHandler {
      var results: [Result<FalseAlarms, any Error>] = []
      for column in columns { results.append(await column.result) }
      report.falseAlarms = try results.map { try $0.get() }
    } onCancel: {
      for column in columns { column.cancel() }
    }
  }

  private func measureFaultCases(_ report: inout Report) async throws {
    guard faultCases > 0, let interval = intervals.first else { return }
    let progress = Progress(total: contenders.count * FaultCase.allCases.count * faultCases)
    defer { progress.end() }
    for faultCase in FaultCase.allCases {
      for contender in contenders {
        let series = FaultCaseSeries(contender: contender, faultCase: faultCase, interval: interval)
        report.faultCases.append(try await series.measure(runs: faultCases, progress: progress))
      }
    }
  }
}
