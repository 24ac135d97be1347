import ArgumentParser
import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import Status
import TextOutput

/// vipctl apply: brings a cluster file to all nodes, or to none.
///
/// The file travels over the admin's ssh, never over the cluster's channel: it names programs that run as root.
struct ApplyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "apply",
    abstract: "Try a cluster file on all nodes, and install it on one at a time.",
    discussion: """
      Run it on a node where vipd is running. It shows each node's plan, asks, and reloads the holders last. If a \
      node fails, an address stops working, or you interrupt it, it restores the old files, and says what each node \
      has. It never starts, stops, or restarts vipd, but tells you where that is left to do.

      It connects with ssh to each node's name, or else to its address, and uses `sudo -n` unless the login is root. \
      Neither may prompt. Under sudo, ssh runs as the user who called sudo; to use root's keys, unset SUDO_USER.

      Exit codes: 0 the nodes have the file, or with --dry-run would accept it; 1 otherwise; 64 usage error.
      """)

  /// How long a step on a node may take, in addition to `--timeout`. A reload waits for new health checks.
  private static let stepTime: Duration = .seconds(60)

  @Argument(help: "The new cluster file.", completion: .file(extensions: ["yaml", "yml"]))
  var file: String

  @Flag(help: "Do not ask.")
  var yes: Bool = false

  @Flag(help: "Only show the plan.")
  var dryRun: Bool = false

  @Flag(help: "Apply a file that a node refuses, and keep it if an address or a hook fails.")
  var force: Bool = false

  @Option(help: ArgumentHelp("The login on the other nodes. Default: as in your ssh configuration.", valueName: "name"))
  var user: String?

  @Option(help: ArgumentHelp("Leave out a node that is down. Can be repeated.", valueName: "node"))
  var skip: [String] = []

  @Option(help: ArgumentHelp("Wait this long for each step to settle. \(TimeSpan.examples)", valueName: "time"))
  var timeout: TimeSpan = TimeSpan(.seconds(30))

  @Option(help: "The path of the cluster file on the nodes.")
  var path: String = ClusterFile.standardPath

  func validate() throws {
    guard path.hasPrefix("/") else { throw ValidationError("--path must be absolute") }
    guard !["\(path).staged", "\(path).previous"].contains(file.resolvingLinks) else {
      throw ValidationError("\(file): apply overwrites this file (apply a copy of it)")
    }
  }

  func run() async throws {
    let contents = try ClusterFile.bytes(ofFileAt: file)
    let outcome = ClusterFile.parse(bytes: contents, fileName: file)
    let cluster = try outcome.get()
    for warning in outcome.diagnostics { Terminal.report(warning.description) }
    guard yes || dryRun || isatty(STDIN_FILENO) == 1 else {
      throw CommandFailure("there is no terminal to ask on (add --yes, or --dry-run to see the plan)")
    }

    var access = NodeAccess(shell: RootShell(user: user, timeLimit: Self.stepTime + timeout.duration), path: path)
    let here = try await access.inspect()
    guard let status = here.status else {
      throw CommandFailure("vipd is not running on this host (run this command on a node where it is)")
    }
    access.origin = status.node
    let all = ApplyNode.all(running: status, onDisk: here.parsedFile?.configuration, new: cluster)
    let nodes = try select(from: all, origin: status.node)
    if !force, let obstacle = ApplyNode.obstacle(toRemoving: all, from: status) {
      throw CommandFailure("no node was changed: \(obstacle) (see `vipctl status`, or use --force)")
    }

    let console = ApplyConsole()
    let results = await tryEverywhere(contents, on: nodes, through: access)
    let trials = nodes.compactMap { try? results[$0]?.get() }
    var failure: (any Error)?
    do {
      try showPlan(nodes, results, trials, on: console)
      if !dryRun { try await apply(trials, digest: outcome.digest, clusterHasKey: status.fingerprint != nil, console) }
    } catch {
      failure = error
    }
    for trial in trials {
      do { try await trial.access.release() } catch {
        console.say("\(trial.node.name) may still have \(path).staged and a lock, which the next run here removes")
      }
    }
    if let failure { throw failure }
  }

  private func select(from nodes: [ApplyNode], origin: String) throws -> [ApplyNode] {
    let others = nodes.map(\.name).filter { $0 != origin }
    if let name = skip.first(where: { !others.contains($0) }) {
      throw CommandFailure("--skip \(name): the other nodes are \(others.sorted().inWords)")
    }
    guard nodes.contains(where: { $0.name == origin }), nodes.contains(where: \.stays) else {
      throw CommandFailure("\(file): it keeps no node of this host's cluster (is it the right file, and host?)")
    }
    return nodes.filter { !skip.contains($0.name) }
  }

  /// This node is first, because its lock keeps out a second run from here.
  private func tryEverywhere(_ contents: [UInt8], on nodes: [ApplyNode], through access: NodeAccess) async
    -> [ApplyNode: Result<Trial, any Error>]
  {
    var results: [ApplyNode: Result<Trial, any Error>] = [:]
    for group in [nodes.filter { $0.name == access.origin }, nodes.filter { $0.name != access.origin }] {
      guard results.values.allSatisfy({ (try? $0.get()) != nil }) else { break }
      let tasks = group.map { node in Task { try await Trial.run(contents, on: node, through: access) } }
      for (node, task) in zip(group, tasks) { results[node] = await task.result }
    }
    return results
  }

  /// - Throws: `CommandFailure` if a node stands in the way.
  private func showPlan(
    _ nodes: [ApplyNode], _ results: [ApplyNode: Result<Trial, any Error>], _ trials: [Trial], on console: ApplyConsole
  )
    throws
  {
    var sections: [(node: String, lines: [String])] = skip.map { ($0, ["skipped (apply the file again later)"]) }
    var obstacles: [String] = []
    for node in nodes {
      switch results[node] {
      case .success(let trial):
        sections.append((node.name, trial.lines(among: trials)))
        if trial.plan?.verdict == .refused, !force { obstacles.append(node.name) }
      case .failure(let error as Trial.Unreached) where node.role == .removed && !node.isAlive:
        let outcome = "is down, and keeps its old file (disable vipd there when it returns)"
        sections.append((node.name, [outcome] + printableLines("\(error)")))
      case .failure(let error):
        let advice = node.isAlive ? [] : ["if it is down, add `--skip \(node.name)`, and apply the file again later"]
        sections.append((node.name, printableLines("\(error)") + advice))
        obstacles.append(node.name)
      case nil: break
      }
    }
    for lines in sections.map(\.lines).uniqued {
      let names = sections.filter { $0.lines == lines }.map(\.node)
      console.say((["\(names.inWords):"] + lines).joined(separator: "\n  "))
    }
    guard obstacles.isEmpty else {
      throw CommandFailure("no node was changed, because the trial failed on \(obstacles.inWords) (see above)")
    }
  }

  private func apply(_ trials: [Trial], digest: String, clusterHasKey: Bool, _ console: ApplyConsole) async throws {
    let changing = trials.filter(\.needsChange).map(\.node.name)
    if !changing.isEmpty {
      if !yes { try await ask("Apply it to \(changing.inWords), in this order?", about: trials, console) }
      try await Rollout(trials: trials, newDigest: digest, isForced: force, timeout: timeout.duration, console: console)
        .run()
    }
    console.say("The file is on \(trials.filter { $0.node.role != .removed }.map(\.node.name).sorted().inWords).")
    for trial in trials {
      let step = trial.node.remainingStep(
        at: trial.before, needsRestart: trial.plan?.needsRestart == true, clusterHasKey: clusterHasKey)
      if let step { console.say("Left to do on \(trial.node.name): \(step)") }
    }
  }

  private func ask(_ question: String, about trials: [Trial], _ console: ApplyConsole) async throws {
    guard try console.confirms(question) else { throw CommandFailure("no node was changed") }
    for trial in trials where try await !trial.access.inspect().hasSameFiles(as: trial.before) {
      throw CommandFailure("no node was changed, because \(trial.node.name) got another file meanwhile (try again)")
    }
  }
}
