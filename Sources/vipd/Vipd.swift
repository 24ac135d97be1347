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
    if CommandLine.arguments.first?.baseName == "vipctl" { runVipctl() }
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
      SIGTERM makes it hand over its addresses and exit; SIGHUP reloads the file, which moves an address only if the new file calls for that. SIGUSR2 makes it exit for a restart: \
      if the next vipd starts within the lease, normally no address moves.
      """,
    version: "vipd \(vipdVersion)")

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

  /// For vipd-file@.service.
  @Flag(help: .private)
  var sendClusterFile: Bool = false

  func run() throws {
    if sendClusterFile { return try PrivateClusterFile.send() }
    let source = ClusterSource(file: config, namesSocket: control == nil)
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
