import ArgumentParser
import ControlAPI
import HostTools
import Status
import TextOutput

/// vipctl reload: makes vipd try its cluster file, and apply it.
struct ReloadCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reload",
    abstract: "Try this node's cluster file, and apply it.",
    discussion: """
      vipd first tries the file: it runs each new or changed health check, and asks the network about each new address. \
      If the file has errors, or would make things worse, vipd refuses it, says why, and keeps its configuration. An \
      interrupted reload changes nothing either. Warnings go to standard error.

      vipd refuses a file if:

      - a check fails that is new, or has passed so far;
      - it replaces an address that has a holder;
      - a new address is in use, or in none of this host's networks;
      - it removes the holder while no successor is ready;
      - the cluster key is gone.

      Some checks are meant to fail: any on a drained node, whose services may be stopped, and a `primary` check on a replica.
      """)

  @Flag(
    help: """
      Only try the file, and print what would change and move. Exit with 1 if the file or a key file has changed. A \
      changed credential is not seen.
      """)
  var dryRun: Bool = false

  @Flag(help: "Apply a valid file that vipd refuses.")
  var force: Bool = false

  @Flag(help: "Print the plan as JSON.")
  var json: Bool = false

  /// Try the staged file, as `vipctl apply` does.
  @Flag(help: .private)
  var staged: Bool = false

  @OptionGroup var daemon: DaemonCommandOptions

  func run() async throws {
    let confirmation: ControlConfirmation
    do {
      confirmation = try await daemon.client.reload(
        ReloadRequest(isDryRun: dryRun, isForced: force, isStaged: staged, author: Admin.login))
    } catch {
      try show(error)
      throw error
    }
    if json { return Terminal.write(try JSON.document(confirmation.plan)) }
    Terminal.write(printable(confirmation.message) + "\n")
    if !dryRun { report(confirmation.warnings ?? []) }
  }

  /// Prints what belongs on standard output. The failure's message follows on standard error.
  private func show(_ failure: ClientFailure) throws {
    switch failure {
    case .notApplied(_, let plan) where json: Terminal.write(try JSON.document(plan))
    case .notApplied(_, let plan) where dryRun:
      Terminal.write(plan.lines.map { printable($0) + "\n" }.joined())
      report(plan.warnings)
    case _ where json: Terminal.write(try JSON.document(ControlFailure(failure.description)))
    default: break
    }
  }

  private func report(_ warnings: [String]) {
    for warning in warnings { Terminal.report(printable(warning)) }
  }
}
