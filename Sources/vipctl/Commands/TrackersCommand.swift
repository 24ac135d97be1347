// vipctl trackers: the results of this node's trackers in detail.

import ArgumentParser
import ControlAPI
import TextOutput

struct TrackersCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "trackers",
    abstract: "Show each tracker's latest result, its output, and its effect on the priority.",
    discussion: "Exits with 0 even if trackers fail; `vipctl probe` is for monitoring.")

  @Flag(help: "Print JSON instead of a table.")
  var json = false

  @OptionGroup var color: ColorOptions
  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    let status = try await daemon.client.status()
    let page = DetailsPage(status: status, width: Terminal.columns, style: color.style)
    Terminal.write(json ? try JSON.document(status.trackers) : page.allAboutTrackers)
  }
}
