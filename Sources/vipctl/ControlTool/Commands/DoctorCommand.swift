import ArgumentParser
import Configuration
import ConfigurationFiles
import Doctor
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import ProblemTypes
import Status
import TextOutput

/// vipctl doctor: finds problems on this host and its network, and says what to do.
struct DoctorCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "doctor",
    abstract: "Find problems that can break failover, and suggest fixes.",
    discussion: """
      Checks capabilities, kernel settings, networkd and NetworkManager. Listens on the network for other routers with the cluster's \
      VRIDs, and for peers with different settings. Asks vipd about the other nodes. \
      If vipd is not running, this command runs each health check once, including your scripts. It always sends the request of a passing `http` check on loopback, to detect a redirect. It does both only if nobody but you and root can change the cluster file. It changes nothing itself, except that the interface is promiscuous while it listens. \
      Some checks need root.

      Exit codes: 0 no problem found, though there may be notes; 1 the checks failed; 2 something may fail (warnings); \
      3 something does not work (errors); 64 usage error.
      """)

  @Option(
    name: .shortAndLong,
    help: ArgumentHelp(
      "The cluster file.", discussion: "Default: the running vipd's, or \(ClusterFile.standardPath).",
      valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var config: String?

  @Option(name: .shortAndLong, help: ArgumentHelp("The name of this host's node.", valueName: "name"))
  var node: String?

  @Option(
    help: ArgumentHelp("Listen on the network for this long; 0 to skip it. \(TimeSpan.examples)", valueName: "time"))
  var listen: TimeSpan?

  @Option(
    help: ArgumentHelp("Ignore older events, such as a clock step. \(TimeSpan.examples)", valueName: "time"))
  var memory = TimeSpan(.seconds(24 * 3600))

  @Flag(help: "Print JSON.")
  var json = false

  @OptionGroup var color: ColorOptions
  @OptionGroup var daemon: DaemonOptions

  private typealias ParsedFile = (outcome: ClusterFile.Outcome, trustProblem: String?)
  private typealias Reading = Result<ParsedFile, UnreadableFile>

  func run() async throws {
    let namedPath = config ?? ClusterFile.standardPath
    let namedFile = Self.read(namedPath)
    let (status, daemonFindings) = await requestStatus(socketOfFile: try? namedFile.get().outcome.controlSocket)
    let path = config ?? status?.configuration.file ?? namedPath
    // A pipe can be read only once.
    let file = path == namedPath ? namedFile : Self.read(path)
    var findings = daemonFindings + (await examine(file, at: path, status))
    if KeyLocation.isInImage {
      // Docker's published ports listen on all addresses, and need no ip_nonlocal_bind.
      findings.removeAll { $0.kind == .nonlocalBind }
      findings = findings.map { $0.inContainer(file: path) }
    }
    let trackers = (try? file.get().outcome.configuration?.trackers) ?? []
    let page = DoctorPage(
      findings: findings, file: path, trackers: trackers.map(\.name.rawValue), hasDaemon: status != nil,
      width: Terminal.outputWidth, style: color.style)
    Terminal.write(json ? try JSON.document(findings) : page.text)
    if findings.exitCode != 0 { throw ExitCode(findings.exitCode) }
  }

  /// Reads and parses a cluster file, and finds out whether anyone but root and the caller can have written it.
  private static func read(_ path: String) -> Reading {
    Reading { () throws(UnreadableFile) in
      var trustProblem: String?
      let bytes = try ClusterFile.bytes(ofFileAt: path) { opened in
        trustProblem = FileTrust.ofCaller.problem(with: path, opened: opened)
      }
      let outcome = ClusterFile.parse(bytes: bytes, fileName: path, localOnly: HostInterface.all().localOnlyAddresses)
      return (outcome, trustProblem)
    }
  }

  /// The running vipd's status, or a finding if vipd does not respond. It is not a problem if vipd does not run.
  private func requestStatus(socketOfFile: String?) async -> (NodeStatus?, [Problem]) {
    do throws(ClientFailure) {
      return (try await daemon.client(socketOfFile: socketOfFile).status(), [])
    } catch {
      let finding: Problem? =
        switch error {
        case .unreachable(_, code: ENOENT): nil
        case .unreachable(_, code: EACCES), .unreachable(_, code: EPERM):
          Problem(
            .notChecked, .note, "vipd", seen: error.description, why: "vipd's status was not checked",
            fix: ["sudo vipctl doctor"])
        default:
          Problem(
            .daemon, .error, "vipd", seen: error.description,
            why: "vipd may be hanging, and then its addresses move to another node",
            advice: "restart vipd if it still does not respond", fix: ["systemctl status vipd"])
        }
      return (nil, [finding].compactMap(\.self))
    }
  }

  /// The findings about this host; a single one if the cluster file at `path` cannot be used.
  private func examine(_ reading: Reading, at path: String, _ status: NodeStatus?) async -> [Problem] {
    func unusable(_ seen: String, why: String, fix: String?) -> [Problem] {
      [Problem(.clusterFile, .error, path, seen: seen, why: why, fix: [fix].compactMap(\.self))]
    }
    let parsed: ParsedFile
    do {
      parsed = try reading.get()
    } catch {
      return unusable(
        "it cannot be read: \(error)",
        why: "vipd does not start without a cluster file, and this host cannot be checked",
        fix: Self.fix(forUnreadable: path))
    }
    let interfaces = HostInterface.all()
    let outcome = parsed.outcome
    guard let configuration = outcome.configuration else {
      let first = outcome.diagnostics.first { $0.severity == .error }
      return unusable(
        first.map { "\($0)" } ?? "it has errors", why: "vipd cannot run with this configuration",
        fix: "vipctl check \(path.shellWord)")
    }
    let ownNode: ClusterConfiguration.NodeEntry
    do {
      ownNode = try findOwnNode(configuration, interfaces, status)
    } catch {
      return unusable(
        "\(error)", why: "vipd does not start on a host that is not in its cluster file", fix: "ip -brief address")
    }
    let file = DoctorContext.File(
      path: path, digest: daemon.url == nil ? outcome.digest : nil, warnings: outcome.diagnostics,
      trustProblem: parsed.trustProblem)
    let context = DoctorContext(
      configuration: configuration, file: file, node: ownNode, interfaces: interfaces, status: status)
    return await runDoctor(in: context)
  }

  private func runDoctor(in context: DoctorContext) async -> [Problem] {
    let doctor = Doctor(context, maxEventAge: memory.duration, listening: listen?.duration)
    if isatty(STDERR_FILENO) == 1, doctor.listening > .zero {
      Terminal.report("listening on the network for \(doctor.listening.inWords) …")
    }
    return await doctor.findings(docker: await DockerFacts(for: context, timeout: daemon.timeout.duration))
  }

  private func findOwnNode(
    _ configuration: ClusterConfiguration, _ interfaces: [HostInterface], _ status: NodeStatus?
  ) throws -> ClusterConfiguration.NodeEntry {
    if let name = node ?? status?.node {
      guard let found = configuration.nodes.first(where: { $0.name.rawValue == name }) else {
        throw CommandFailure(
          "the file has no node \(name) (it has \(configuration.nodes.map(\.name.rawValue).joined(separator: ", ")))")
      }
      return found
    }
    return try configuration.node(holding: Set(interfaces.flatMap { $0.addresses.map(\.ip) }))
  }

  private static func fix(forUnreadable path: String) -> String? {
    if access(path, F_OK) != 0, errno == ENOENT { return "ls /usr/share/doc/vipd/examples" }
    return geteuid() == 0 ? nil : "sudo vipctl doctor --config \(path.shellWord)"
  }
}

extension Problem {
  /// This finding for a vipd in a container. The admin pastes commands into the host's shell, where neither vipctl nor
  /// the cluster file exists.
  ///
  /// - Parameter file: a path in the container.
  fileprivate func inContainer(file: String) -> Problem {
    let container = "$(docker ps -qf label=org.opencontainers.image.title=vipd)"
    var finding = self
    if kind == .firewall {
      // A container cannot see which tool manages the host's rules.
      let others =
        "If the host uses ufw 0.36.2 or later, run `ufw allow proto vrrp from NODE_ADDRESS` and "
        + "`ufw allow proto udp from NODE_ADDRESS to any port 9112` for each node instead, "
        + "and with firewalld, `firewall-cmd --add-protocol=vrrp`, also with `--permanent`"
      finding.fix.advice = [fix.advice, others].compactMap(\.self).joined(separator: ". ")
    }
    finding.fix.commands = fix.commands.map { command in
      let usesFile = command.contains(file.shellWord)
      if command == "systemctl status vipd", fix.host == nil { return "docker logs --tail 20 \(container)" }
      let plain = command.trimmingPrefix("sudo ")
      return usesFile || plain.hasPrefix("vipctl ") ? "docker exec \(container) \(plain)" : command
    }
    return finding
  }
}
