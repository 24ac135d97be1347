import ArgumentParser
import Glibc
import HostTools
import Testbed
import TextOutput

/// `benchmark`: measures the CPU time and the memory of vipd and keepalived, each in a temporary cluster of three
/// nodes. What clients see is the subject of `compare`.
@main struct Benchmark: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "benchmark", abstract: "Measures the CPU time and the memory of vipd and keepalived.",
    discussion: "Needs root, for network namespaces. For faults, see Tests/Tools/compare/run.")

  @Flag(inversion: .prefixedNo, help: "Measure keepalived too, side by side.")
  var keepalived = true

  @Option(help: "For how many seconds CPU time is counted in each set-up.")
  var seconds = 20

  @Option(help: "The number of virtual routers in the set-up with many of them; 0 leaves it out.")
  var routers = 250

  @Option(help: "The number of open connections in the set-up with many of them; 0 leaves it out.")
  var connections = 10_000

  @Flag(help: "Measure only the set-up with swarm.yaml: the README's file and its optional lines.")
  var readme = false

  @Flag(
    help: """
      Run the soak test instead, which takes about 20 minutes and ignores the options above. \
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
      if soak { try await runSoak() } else { try await compareFootprints() }
    } catch is CancellationError {
      throw ExitCode(128 + SIGINT)
    }
  }

  private func runSoak() async throws {
    let report = try await Interruption.cancelling { try await Soak.run() }
    Terminal.write(json ? try JSON.document(report) : report.text)
    if report.hasLeak { throw ExitCode.failure }
  }

  private func compareFootprints() async throws {
    let report = try await Interruption.cancelling { [self] in try await measure() }
    Terminal.write(json ? try JSON.document(report) : report.text)
    if !report.failures.isEmpty { throw ExitCode.failure }
  }

  private var setups: [Contender.Setup] {
    if readme { return [.readme] }
    var setups: [Contender.Setup] = [
      .readme, .init(checks: .typical), .init(checks: .scripts), .init(), .init(intervalMs: 100),
    ]
    if connections > 0 { setups.append(.init(intervalMs: 300, connections: connections)) }
    if routers > 0 { setups.append(.init(intervalMs: 100, virtualRouters: routers)) }
    return setups
  }

  private func measure() async throws -> Report {
    let contenders: [Contender] = keepalived ? [.vipd, .keepalived] : [.vipd]
    var report = Report()
    for contender in contenders { report.versions[contender.rawValue] = try contender.version() }
    let progress = Progress(total: setups.count)
    defer { progress.end() }
    for setup in setups {
      progress.say(setup.name)
      // Two clusters with hundreds of routers or thousands of connections would overload a small machine.
      for group in setup.isHeavy ? contenders.map({ [$0] }) : [contenders] {
        do {
          report.footprints += try await Footprint.measure(group, setup, for: .seconds(seconds))
        } catch let error as TestbedError {
          report.failures.append("\(group.map(\.rawValue).inWords), \(setup.name): \(error)")
        }
      }
      progress.advance(by: 1)
    }
    return report
  }
}
