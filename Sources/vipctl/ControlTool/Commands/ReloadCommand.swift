import ArgumentParser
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
      exits with 0 even if one fails. A file with errors is rejected, and the current \
      configuration stays in effect.
      """)

  @Flag(help: "Apply nothing. Exit with 1 if the file or the key differs from what vipd has loaded.")
  var dryRun = false

  @OptionGroup var daemon: DaemonOptions

  func run() async throws { Terminal.write(printable(try await daemon.client.reload(isDryRun: dryRun)) + "\n") }
}
