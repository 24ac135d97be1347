import ArgumentParser
import Glibc
import HostTools
import Testbed
import TextOutput

/// `benchmark`: measures the CPU time and the memory of vipd and keepalived, each in a temporary cluster of three
/// nodes, and times vipctl's maintenance commands. What clients see is the subject of `compare`.
@main struct Benchmark: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "benchmark",
    abstract: "Measures the CPU time and the memory of vipd and keepalived, and times vipctl's maintenance commands.",
    discussion: "Needs root, for network namespaces and cgroup2. For faults, see Tests/Tools/compare/run.")

  /// The names for `--only`, in the order of the report.
  enum Row: String, Sendable, CaseIterable, ExpressibleByArgument {
    case readme
    case initHTTP = "init-http"
    case script
    case noChecks = "no-checks"
    case connections
    case routers
    case commandsOnTwoNodes = "commands-2"
    case commandsOnTwentyNodes = "commands-20"
  }

  @Option(help: ArgumentHelp("Measure only this set-up. Can be repeated.", valueName: "name"))
  var only: [Row] = []

  @Flag(inversion: .prefixedNo, help: "Measure keepalived too, side by side.")
  var keepalived = true

  @Option(help: "For how many seconds CPU time is counted in each set-up.")
  var seconds = 20

  @Option(help: "The number of virtual routers in the set-up with many of them; 0 leaves it out.")
  var routers = 250

  @Option(help: "The number of open connections in the set-up with many of them; 0 leaves it out.")
  var connections = 10_000

  @Flag(help: "The same as `--only readme`: swarm.yaml, which is the README's file and its optional lines.")
  var readme = false

  @Flag(
    help: """
      Run the soak test instead, which takes about 25 minutes and ignores the options above. \
      Exits with 1 if any process of vipd keeps growing.
      """)
  var soak = false

  @Flag(help: "Print JSON instead of a table.")
  var json = false

  func validate() throws {
    guard seconds > 0 else { throw ValidationError("--seconds must be at least 1.") }
    guard (0...250).contains(routers) else { throw ValidationError("--routers must be from 0 to 250.") }
    guard connections >= 0 else { throw ValidationError("--connections must not be negative.") }
  }

  func run() async throws {
    do {
      if soak { try await runSoak() } else { try await runMeasurements() }
    } catch is CancellationError {
      throw ExitCode(128 + SIGINT)
    }
  }

  private func runSoak() async throws {
    let report = try await Interruption.cancelling { try await Soak.run() }
    Terminal.write(json ? try JSON.document(report) : report.text)
    if report.hasLeak { throw ExitCode.failure }
  }

  private func runMeasurements() async throws {
    let report = try await Interruption.cancelling { [self] in try await measure() }
    Terminal.write(json ? try JSON.document(report) : report.text)
    if !report.failures.isEmpty { throw ExitCode.failure }
  }

  private var rows: [Row] {
    let selected = only + (readme ? [.readme] : [])
    var rows = selected.isEmpty ? Row.allCases : Row.allCases.filter(selected.contains)
    if connections == 0 { rows.removeAll { $0 == .connections } }
    if routers == 0 { rows.removeAll { $0 == .routers } }
    return rows
  }

  private var contenders: [Contender] { keepalived ? [.vipd, .keepalived] : [.vipd] }

  private func measure() async throws -> Report {
    var report = Report()
    for contender in contenders { report.versions[contender.rawValue] = try contender.version() }
    let progress = Progress(total: rows.count)
    defer { progress.end() }
    for row in rows {
      progress.say(row.rawValue)
      switch row {
      case .readme: try await compare(.readme, into: &report)
      case .initHTTP: try await compare(.init(checks: .initHTTP), into: &report)
      case .script: try await compare(.init(checks: .script), into: &report)
      case .noChecks: try await compare(.init(), into: &report)
      case .connections: try await compare(.init(intervalMs: 300, connections: connections), into: &report)
      case .routers: try await compare(.init(intervalMs: 100, virtualRouters: routers), into: &report)
      case .commandsOnTwoNodes: try await timeCommands(nodes: 2, into: &report)
      case .commandsOnTwentyNodes: try await timeCommands(nodes: 20, into: &report)
      }
      progress.advance(by: 1)
    }
    return report
  }

  private func compare(_ setup: Contender.Setup, into report: inout Report) async throws {
    // Two clusters with hundreds of routers or thousands of connections would overload a small machine.
    for group in setup.isHeavy ? contenders.map({ [$0] }) : [contenders] {
      do {
        report.add(try await Footprint.measure(group, setup, for: .seconds(seconds)))
      } catch let error as TestbedError {
        report.failures.append("\(group.map(\.rawValue).inWords), \(setup.name): \(error)")
      }
    }
  }

  private func timeCommands(nodes: Int, into report: inout Report) async throws {
    do {
      report.commands += try await CommandTimer.measure(nodes: nodes)
    } catch let error as TestbedError {
      report.failures.append("commands on \(nodes) nodes: \(error)")
    }
  }
}
