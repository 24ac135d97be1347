// The command line of vipd. Everything else is in Daemon: closures in the `main` of an `@main` type would belong to the main actor
// and crash on other threads.

import ArgumentParser
import Configuration
import ControlAPI
import Daemon
import Logging
import TextOutput

@main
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

  @Argument(
    help: ArgumentHelp(
      "Instead of a file: the virtual addresses of a Docker Swarm, with their prefix lengths, and the service of its reverse proxy, if "
        + "the addresses should be where it has a healthy container. The Swarm's managers are the nodes.",
      valueName: "address"))
  var words: [String] = []

  @Option(
    help: ArgumentHelp(
      "Instead of a file: the addresses that the services of a Docker Swarm can get with the label vipd.address, such as "
        + "192.168.20.50-192.168.20.99/24. Can be repeated.", valueName: "range"))
  var labels: [String] = []

  @Option(
    help: ArgumentHelp(
      "With addresses or --labels: the time between two advertisements (default: 1s). Use a shorter one only if connections are kept.",
      valueName: "time"))
  var interval: String?

  @Flag(help: "With addresses: let open TCP connections outlive a planned move. This is right for a web proxy.")
  var keepConnections = false

  @Option(name: [.short, .long], help: "The cluster file, the same on every node.")
  var config = ClusterFile.standardPath

  @Option(
    name: [.short, .long], help: "This host's node in the file (default: the one whose address this host has).")
  var node: String?

  @Option(help: "The path of the control socket (default: control.socket in the file).")
  var control: String?

  @Option(help: "The lowest level to log: trace, debug, info, notice, warning, error, or critical.")
  var logLevel = Logger.Level.notice

  @Option(help: .private)
  var helper: HelperKind?

  private var swarmCommand: SwarmCommand? {
    SwarmCommand(words, ranges: labels, interval: interval, keepsConnections: keepConnections)
  }

  /// The cluster file, or what the arguments say instead.
  var source: ClusterSource {
    swarmCommand.map { ClusterSource(name: $0.description, text: $0.fileText) } ?? ClusterSource(file: config)
  }

  func validate() throws {
    if keepConnections, swarmCommand?.hasAddresses == false {
      throw ValidationError("--keep-connections is not for --labels (give a service the label vipd.connections=keep)")
    }
    if words.isEmpty, labels.isEmpty, interval != nil || keepConnections {
      throw ValidationError(
        "--interval and --keep-connections need addresses as arguments"
          + " (in a cluster file, give the virtual router `interval: 1s` or `connections: keep`)")
    }
    if let swarmCommand {
      // Now, and not after vipd has waited for Docker.
      let diagnostics = ClusterFile.parse(text: swarmCommand.fileText, fileName: "").diagnostics
      if let error = diagnostics.first(where: { $0.severity == .error }) {
        throw ValidationError(error.message + (labels.isEmpty ? "" : error.hint.map { " (\($0))" } ?? ""))
      }
    }
    guard !words.isEmpty, swarmCommand == nil else { return }
    throw ValidationError(
      "\(words.joined(separator: " ").hidingPasswords): not addresses with their prefix lengths and then a service, such as 192.168.20.39/24 proxy"
        + " (the last number of the first address is the VRID, 1 to 255)")
  }

  func run() throws {
    if let helper { throw ExitCode(Helper.main(helper, source: source)) }
    let daemon = Daemon(source, node: node, control: control, logLevel: logLevel)
    throw ExitCode(daemon.run())
  }
}

extension Logger.Level: @retroactive ExpressibleByArgument {}
extension HelperKind: ExpressibleByArgument {}
