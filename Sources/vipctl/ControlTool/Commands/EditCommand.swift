import ArgumentParser
import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import NetworkTypes
import TextOutput

/// vipctl edit: opens a node's cluster file in the admin's editor, and then does what `vipctl apply` does.
struct EditCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "edit",
    abstract: "Edit the cluster file, and apply it to all nodes.",
    discussion: """
      It opens a private copy of a node's file in the editor that VISUAL or EDITOR names, as your own user. When you \
      close the editor, it continues like `vipctl apply`: it tries the file on all nodes, shows the plan, and asks. You \
      can edit a file again if it has an error, or if a node refuses it.

      No node is locked while you edit. If somebody changes a node's file meanwhile, nothing is applied. Whenever your \
      edit is not applied, the last line says where it is kept.

      Exit codes: 0 the nodes have the file, or you have not changed it; 1 otherwise; 64 usage error.
      """)

  @Argument(help: "The node whose file you edit, as a host for ssh. Default: this host.")
  var node: String?

  @OptionGroup var options: ApplyOptions

  private struct Conflict: Error, CustomStringConvertible {
    let nodes: [String]

    var description: String { "no node was changed, because the file on \(nodes.inWords) has changed meanwhile" }
  }

  func run() throws {
    guard isatty(STDIN_FILENO) == 1, Terminal.isTerminal else {
      throw CommandFailure("there is no terminal for an editor (in a script, use `vipctl apply`)")
    }
    if node == nil, access(options.path, F_OK) != 0, errno == ENOENT {
      throw CommandFailure("this host has no \(options.path) (name a node: `vipctl edit NODE`)")
    }
    let fleet = Fleet()
    defer { fleet.finish() }
    let original: [UInt8] = try fetchFile(through: fleet)
    let draft = try Draft(original)
    do {
      try edit(draft, of: original, through: fleet)
      draft.remove()
    } catch {
      guard (try? draft.contents()) == original else {
        let next: String = error is Conflict ? "Merge it into the present file" : "`vipctl apply` can install it"
        throw CommandFailure("\(error)\nYour edit is kept as \(draft.path). \(next).")
      }
      guard draft.removeOnlyCopy() else {
        throw CommandFailure("\(error)\nYour editor has left files in \(draft.directory).")
      }
      throw error
    }
  }

  private func fetchFile(through fleet: Fleet) throws -> [UInt8] {
    defer { fleet.finish() }
    let link: AgentLink = try fleet.start(AgentCommandLine(host: node, user: options.user))
    // No file says yet which address the node must have, so a prompt for the password shows the host's.
    let addresses: [IPAddress] = try fleet.awaitGreeting(from: link).filter { !$0.isLoopback && !$0.isLinkLocal }
      .sorted()
    let name: String =
      node.map { "\($0) (\(addresses.prefix(4).map(\.description).joined(separator: ", ")))" } ?? "this host"
    if let refusal = try fleet.becomeRoot([(name, link)])[name] { throw refusal }
    _ = try fleet.open(options.path, through: link)
    return try fleet.contents(from: link, for: .readFile)
  }

  private func edit(_ draft: Draft, of original: [UInt8], through fleet: Fleet) throws {
    let begin: ContinuousClock.Instant = .now
    while true {
      try draft.edit()
      try fleet.console.throwIfInterrupted()
      let contents: [UInt8] = try draft.contents()
      guard contents != original else { return fleet.console.say("The file is unchanged.") }
      do {
        let outcome: ClusterFile.Outcome = ClusterFile.parse(bytes: contents, fileName: draft.path)
        let file: ClusterConfiguration = try outcome.get()
        for warning in outcome.diagnostics { Terminal.report(warning.description) }
        var run = try ApplyRun(contents, file: file, options, through: fleet)
        let changed: [String] = run.nodesWithFileChanged(since: original, .now - begin)
        guard changed.isEmpty else { throw Conflict(nodes: changed) }
        try run.plan(draft: nil)
        if let question = run.review(), try !fleet.confirms("\(question)?") { throw CommandFailure("no node was changed") }
        return try run.carryOut()
      } catch  where error is InvalidClusterFile || error is ApplyRun.Refusal {
        fleet.finish()
        fleet.console.say("\(error)")
        guard try fleet.confirms("Edit it again?", byDefault: true) else {
          throw CommandFailure("no node was changed")
        }
      }
    }
  }
}
