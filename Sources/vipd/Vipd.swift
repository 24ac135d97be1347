import ArgumentParser
import Configuration
import ControlAPI
import ControlTool
import Daemon
import Logging
import TextOutput

/// The packages install this one program under two names, and the name decides what it does.
@main
enum Program {
  static func main() {
    let name = CommandLine.arguments.first?.split(separator: "/").last
    if name == "vipctl" { runVipctl() }
    Vipd.main()
  }
}

/// The command line of vipd. Everything else is in the module Daemon: closures in the `main` of an `@main` type would
/// belong to the main actor, and crash on other threads.
struct Vipd: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "vipd",
    abstract: "Move virtual IP addresses between hosts with VRRPv3.",
    discussion: """
      Runs in the foreground, logs to standard error, and participates in the elections of the cluster file. \
      SIGTERM makes it hand over its addresses and exit; SIGHUP reloads the file. SIGUSR2 makes it exit for a restart: \
      if the next vipd starts within the lease, no address moves. `vipctl status` shows its state.
      """,
    version: "vipd \(vipdVersion)")

  @Option(
    name: .customLong("labels"),
    help: ArgumentHelp(
      "Instead of a file: the address, or the range, that Docker's services and containers can get with the label "
        + "vipd.address, such as 192.168.20.39/24 or 192.168.20.50-192.168.20.99/24. Can be repeated.",
      valueName: "range"))
  var addressRanges: [String] = []

  @Option(
    help: ArgumentHelp(
      "With --labels: the hosts' own addresses, separated by commas, the same on each host (default: the managers of the Swarm).",
      valueName: "addresses"))
  var nodes: String?

  @Option(
    help: ArgumentHelp(
      "With --labels: the time between two advertisements (default: 1s). Use a shorter one only if connections are kept.",
      valueName: "time"))
  var interval: String?

  @Option(
    help: ArgumentHelp(
      "With --labels: where the live page and the metrics are served (default: 127.0.0.1:9112).",
      valueName: "address:port"))
  var listen: String?

  @Option(name: [.short, .long], help: "The cluster file, the same on every node.")
  var config = ClusterFile.standardPath

  @Option(
    name: [.short, .long], help: "This host's node in the file (default: the one whose address this host has).")
  var node: String?

  @Option(help: "The path of the control socket (default: control.socket in the file).")
  var control: String?

  @Option(
    help:
      "The lowest level to log. debug adds each check's result, the other nodes' states, and the steps of a handover.")
  var logLevel = Logger.Level.notice

  /// Makes this process a helper instead of the daemon. The launcher or a systemd unit passes this option.
  @Option(help: .private)
  var helper: HelperKind?

  /// Positional arguments, which are always an error. They are parsed only to tell the users of the former `vipd
  /// ADDRESS SERVICE` what replaces it.
  @Argument(help: .private)
  var obsoleteArguments: [String] = []

  /// The options that replace a cluster file; nil without --labels, when vipd reads a file.
  private var arguments: DaemonArguments? {
    DaemonArguments(ranges: addressRanges, nodes: nodes, interval: interval, listen: listen)
  }

  /// The cluster file, or what the arguments say instead.
  private var source: ClusterSource {
    guard let arguments else { return ClusterSource(file: config) }
    return ClusterSource(name: arguments.description, text: arguments.fileText)
  }

  func validate() throws {
    guard obsoleteArguments.isEmpty else {
      throw ValidationError(
        "vipd takes only options (to give a Swarm service an address, start vipd with `--labels ADDRESS/LENGTH`, "
          + "and add `vipd.address: ADDRESS` under the service's `labels` in your stack file)")
    }
    if let arguments {
      try check(arguments)
    } else if nodes != nil || interval != nil || listen != nil {
      throw ValidationError(
        "--nodes, --interval, and --listen need --labels (a cluster file has its own keys for them)")
    }
  }

  /// Reports a mistake now, and not after vipd has waited for Docker.
  private func check(_ arguments: DaemonArguments) throws {
    let diagnostics = ClusterFile.parse(text: arguments.fileText, fileName: "").diagnostics
    guard let error = diagnostics.first(where: { $0.severity == .error }) else { return }
    let hint = error.hint.map { " (\($0))" } ?? ""
    throw ValidationError(error.message + hint)
  }

  func run() throws {
    if let helper { throw ExitCode(Helper.main(helper, source: source)) }
    let daemon = Daemon(source, node: node, control: control, logLevel: logLevel)
    throw ExitCode(daemon.run())
  }
}

extension Logger.Level: @retroactive ExpressibleByArgument {
  /// The values in the help. `trace` is accepted, but logs no more than `debug`.
  public static var allValueStrings: [String] { allCases.filter { $0 != .trace }.map(\.rawValue) }
}
extension HelperKind: ExpressibleByArgument {}
