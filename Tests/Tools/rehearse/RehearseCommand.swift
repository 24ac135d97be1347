import ArgumentParser
import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import Repository
import Testbed
import TextOutput

/// `Packaging/rehearse`: runs a temporary copy of the cluster on this machine and measures each failover.
@main
struct RehearseCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "rehearse",
    abstract: "Run the cluster on this machine, inject failures, and measure each outage.",
    discussion: "Start it with Packaging/rehearse, whose --help says more.")

  private static let example = Repository.root + "/Packaging/examples/swarm.yaml"

  @Argument(help: "The cluster file.")
  var file = example

  @Option(help: ArgumentHelp("The vipd to run. Default: the one beside this program.", valueName: "path"))
  var vipd: String?

  @Option(help: ArgumentHelp("Rehearse only this virtual router. Can be repeated.", valueName: "name"))
  var virtualRouter: [String] = []

  @Option(
    help: ArgumentHelp(
      "Inject only this: \(RehearsalFault.Keyword.allCases.map(\.rawValue).joined(separator: ", ")). Can be repeated.",
      valueName: "what"))
  var only: [RehearsalFault.Keyword] = []

  @Option(help: ArgumentHelp("Inject each failure this number of times.", valueName: "count"))
  var runs = 1

  @Option(
    help: ArgumentHelp(
      "Write the picture to this path. Default: rehearsal-CLUSTER.svg in this directory.", valueName: "path"))
  var svg: String?

  @Flag(help: "Show the prediction for each step, and what became of an open connection.")
  var predictions = false

  @Flag(help: "Print the report as JSON.")
  var json = false

  @Flag(help: "Keep the cluster running afterwards, until Ctrl-C.")
  var keep = false

  private var style: TextStyle { TextStyle(isColored: Terminal.wantsColors) }
  private var text: RehearsalText { RehearsalText(showsPredictions: predictions, style: style) }

  mutating func validate() throws {
    guard (1...1000).contains(runs) else { throw ValidationError("--runs \(runs): give a number from 1 to 1000") }
  }

  func run() async throws {
    do {
      let crashes = CrashLog()
      let report = try await CrashLog.$current.withValue(crashes) { try await rehearse(try readFile()) }
      for crash in crashes.unexpected { Terminal.writeToStandardError(crash) }
      if !report.isAsPredicted || !crashes.unexpected.isEmpty { throw ExitCode.failure }
    } catch is CancellationError {
      Terminal.report("interrupted: everything was removed")
      throw ExitCode(130)
    }
  }

  private func readFile() throws -> ClusterConfiguration {
    let outcome = try ClusterFile.load(path: file)
    for diagnostic in outcome.diagnostics { Terminal.writeToStandardError(diagnostic.rendered(style)) }
    guard let configuration = outcome.configuration else { throw ExitCode.failure }
    return configuration
  }

  private func rehearse(_ configuration: ClusterConfiguration) async throws -> RehearsalReport {
    let routers = try virtualRouter.map { word in
      guard let router = configuration.virtualRouters.first(where: { $0.name.rawValue == word }) else {
        throw TestbedError(file, cause: "there is no virtual router \(word)")
      }
      return router.name
    }
    let executable = try vipd.map(Files.absolutePath) ?? Programs.beside("vipd")
    // Not the file itself: standard input cannot be read twice.
    let daemon = DaemonUnderTest.vipd(file: configuration.withoutHooks.fileText, executable: executable)
    let progress = RehearsalProgress(text, leavesStandardOutput: json)
    var run = RehearsalRun(configuration, daemon: daemon) { progress.tell($0) }
    run.routers = Set(routers)
    run.faults = Set(only)
    run.runs = runs
    run.keep = keep
    run.requiresPassingChecks = Set([file, Self.example].map { try? Files.absolutePath($0) }).count == 1
    defer { progress.end() }
    return try await Interruption.cancelling { [self, run] in
      try await run.perform { report in
        progress.end()
        try publish(report)
      }
    }
  }

  private func publish(_ report: RehearsalReport) throws {
    let picture = svg ?? "rehearsal-\(report.cluster).svg"
    try Files.write(report.picture(), to: picture)
    Terminal.write(json ? try report.json() : text.summary(of: report) + "Timeline: \(picture)\n")
  }
}

extension RehearsalFault.Keyword: ExpressibleByArgument {}

extension ClusterConfiguration {
  /// Hooks and checks as root would change this machine, or a cloud, for real.
  fileprivate var withoutHooks: ClusterConfiguration {
    var cluster = self
    // The keys may be on the nodes only.
    cluster.signing = nil
    cluster.alerts = []
    for index in trackers.indices { cluster.trackers[index].user = nil }
    for index in virtualRouters.indices {
      cluster.virtualRouters[index].notify = []
      cluster.virtualRouters[index].routes = []
    }
    return cluster
  }
}
