import ArgumentParser
import Configuration
import ConfigurationFiles
import Glibc
import HostTools
import TextOutput

/// vipctl edit: opens the cluster's file in the admin's editor, and then does what `vipctl apply` does.
struct EditCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "edit",
    abstract: "Edit the cluster file, and apply it to all nodes.",
    discussion: """
      It first reaches all nodes. If their files differ, it shows how, and offers the newest one. It opens a private \
      copy in the editor that VISUAL or EDITOR names, as your own user. When you close the editor, it continues like \
      `vipctl apply`: it tries the file on all nodes, shows the plan and the changed lines, and asks. Answer `e` to go \
      back to the editor. If you change nothing, it offers the file to the nodes that lack it.

      No node is locked while you edit. If somebody changes a node's file meanwhile, nothing is applied. Whenever your \
      edit is not applied, the last line says where it is kept.

      Exit codes: 0 the nodes have the file, or there was nothing to change; 1 otherwise, also if the editor returns \
      within 2 s and without a change; 64 usage error.
      """)

  @Argument(help: "A node of the cluster, as a host for ssh. Default: this host.")
  var node: String?

  @OptionGroup var options: ApplyOptions

  private struct Conflict: Error, CustomStringConvertible {
    let nodes: [String]

    var description: String { "no node was changed, because the file on \(nodes.inWords) has changed meanwhile" }
  }

  /// The admin may still be editing the copy.
  private struct OpenEditor: Error {
    let cause: String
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
    let base = try EditBase(startingAt: node, options, through: fleet)
    var draft = try Draft(base.contents)
    do {
      let applied: [UInt8] = try edit(&draft, of: base, through: fleet)
      if let rest = draft.remove(keepingAllBut: [base.contents, applied]) { fleet.console.say(rest) }
    } catch let editor as OpenEditor {
      throw CommandFailure("\(editor.cause)\nThe copy is kept as \(draft.path). `vipctl apply` can install it.")
    } catch {
      guard let rest = draft.remove(keepingAllBut: [base.contents]) else { throw error }
      let next: String =
        error is Conflict ? "Merge it into the present file" : "`vipctl apply` can install a file from there"
      throw CommandFailure("\(error)\n\(rest) \(next).")
    }
  }

  /// Returns the file that the nodes have in the end.
  private func edit(_ draft: inout Draft, of base: EditBase, through fleet: Fleet) throws -> [UInt8] {
    let begin: ContinuousClock.Instant = .now
    while true {
      let contents: [UInt8] = try runEditor(on: &draft, console: fleet.console)
      if contents == base.contents, base.isEverywhere {
        guard !draft.hasReturnedAtOnce else {
          let remedy: String = "if it opens a window, add its option for waiting, as in EDITOR='code --wait'"
          throw OpenEditor(cause: "no node was changed, because the editor has returned at once (\(remedy))")
        }
        fleet.console.say("The file is unchanged.")
        return contents
      }
      do {
        let outcome: ClusterFile.Outcome = ClusterFile.parse(bytes: contents, fileName: draft.path)
        let file: ClusterConfiguration = try outcome.get()
        for warning in outcome.diagnostics { Terminal.report(warning.description) }
        var run = try ApplyRun(contents, file: file, options, through: fleet)
        let changed: [String] = run.nodesWithFileChanged(since: base, .now - begin)
        guard changed.isEmpty else { throw Conflict(nodes: changed) }
        try run.plan(draft: nil)
        if try consents(to: run, through: fleet) {
          try run.carryOut()
          return contents
        }
        fleet.finish()
      } catch  where error is InvalidClusterFile || error is ApplyRun.Refusal {
        fleet.finish()
        fleet.console.say("\(error)")
        guard try fleet.confirms("Edit it again?", byDefault: true) else {
          throw CommandFailure("no node was changed")
        }
      }
    }
  }

  private func runEditor(on draft: inout Draft, console: ApplyConsole) throws -> [UInt8] {
    let ending: Result<Void, any Error> = Result { try draft.edit() }
    // A script around the editor may have ended with the terminal, while the editor still saves its text.
    guard !console.isInterrupted else { throw OpenEditor(cause: "interrupted; no node was changed") }
    try ending.get()
    return try draft.contents()
  }

  /// Returns false if the admin wants to go back to the editor.
  private func consents(to run: ApplyRun, through fleet: Fleet) throws -> Bool {
    guard let question = run.review() else { return true }
    switch try fleet.answer(to: "\(question)? (e goes back to the editor) [y/N]") {
    case "y", "yes": return true
    case "e", "edit": return false
    default: throw CommandFailure("no node was changed")
    }
  }
}
