import ArgumentParser
import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import TextOutput

/// vipctl apply: brings a cluster file to all nodes, or to none.
///
/// The file travels over the admin's ssh, never over the cluster's channel: it names programs that run as root.
struct ApplyCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "apply",
    abstract: "Try a cluster file on all nodes, and install it on one at a time.",
    discussion: """
      Run it on a node, or on any host with vipctl. It shows each node's plan and the changed lines, asks, and reloads the holders last. If a \
      node fails, an address stops working, or you interrupt it, it restores the old files, and says what each node \
      has. A node that loses the connection restores its file by itself. A node without a cluster key gets the cluster's. \
      It never starts, stops, or restarts vipd, but tells you where that is left to do.

      It connects once with ssh to each node's name, or else to its address, and runs `sudo vipctl apply-node` unless the \
      login is root. ssh must not prompt. If sudo wants a password, you are asked once, and it goes to one node at a time. Under sudo, ssh runs as the user \
      who called sudo; to use root's keys, unset SUDO_USER.

      A node is given up if a trial or a reload takes 60 s longer than --timeout, or any other step takes 20 s.

      Exit codes: 0 the nodes have the file, or with --dry-run would accept it; 1 otherwise; 64 usage error.
      """)

  @Argument(help: "The new cluster file.", completion: .file(extensions: ["yaml", "yml"]))
  var file: String

  @Flag(help: "Do not ask, and do not show the lines.")
  var yes: Bool = false

  @Flag(help: "Only show the plan.")
  var dryRun: Bool = false

  @OptionGroup var options: ApplyOptions

  func validate() throws {
    let scratchFiles: [String] = ["staged", "replaced", "applying"].map { "\(options.path).\($0)" }
    guard !scratchFiles.contains(file.resolvingLinks) else {
      throw ValidationError("\(file): apply overwrites this file (apply a copy of it)")
    }
  }

  func run() throws {
    let contents = try ClusterFile.bytes(ofFileAt: file)
    let outcome = ClusterFile.parse(bytes: contents, fileName: file)
    let cluster = try outcome.get()
    for warning in outcome.diagnostics { Terminal.report(warning.description) }
    guard yes || dryRun || isatty(STDIN_FILENO) == 1 else {
      throw CommandFailure("there is no terminal to ask on (add --yes, or --dry-run to see the plan)")
    }

    let fleet = Fleet()
    defer { fleet.finish() }
    var run = try ApplyRun(contents, file: cluster, options, through: fleet)
    try run.plan(draft: file)
    guard !dryRun else { return }
    if !yes, let question = run.review(), try !fleet.confirms("\(question)?") {
      throw CommandFailure("no node was changed")
    }
    try run.carryOut()
  }
}
