import ArgumentParser
import ControlAPI
import HostTools
import Status
import TextOutput

/// vipctl reload: makes vipd read its cluster file again.
struct ReloadCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reload",
    abstract: "Reload the cluster file.",
    discussion: """
      Applies only what changed, after the first check of new or changed trackers. It prints their results, and \
      exits with 0 even if one fails. Warnings about the file go to standard error. A file with errors is rejected, and the current \
      configuration stays in effect.
      """)

  @Flag(help: "Apply nothing. Exit with 1 if the file or a key file has changed. A changed credential is not seen.")
  var dryRun = false

  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    let confirmation = try await daemon.client.reload(isDryRun: dryRun)
    Terminal.write(printable(confirmation.message) + "\n")
    for warning in confirmation.warnings ?? [] { Terminal.report(printable(warning)) }
  }
}
