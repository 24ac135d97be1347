import ArgumentParser
import HostTools
import ProblemTypes
import Status
import TextOutput

/// vipctl history: when the addresses moved, and why.
struct HistoryCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "history",
    abstract: "Show when the addresses moved, and why.",
    discussion: """
      vipd keeps the last 1,000 moves and the latest transitions of all nodes, across restarts and reboots.

      It also shows outages, each cluster file that took effect on a node, and when an address lost and regained its ready standby for at least 5 s. These entries do not count as moves.
      """)

  @Option(name: [.customShort("n"), .long], help: "Show only this many of the most recent entries.")
  var limit: Int?

  @Option(
    help: ArgumentHelp(
      "Show only the entries since then: a duration such as 30m or 7d, or a time in UTC such as 2026-03-01 or "
        + "'2026-03-01 18:00'.", valueName: "when"))
  var since: PastTime?

  @Flag(help: "Show every transition of every node, with the details of the elections.")
  var details = false

  @Flag(help: "Print each line as JSON.")
  var json = false

  @OptionGroup var color: ColorOptions
  @OptionGroup var daemon: DaemonOptions

  func validate() throws {
    if let limit, limit < 1 { throw ValidationError("--limit must be at least 1") }
  }

  func run() async throws {
    let record = try await daemon.client.history()
    let status = try await daemon.client.status()
    let begin = since?.timestamp ?? ""
    if details {
      let transitions = (record.transitions + record.others).filter { $0.time >= begin }.sorted { $0.time < $1.time }
      for event in transitions.suffix(limit ?? transitions.count) {
        Terminal.write(try event.line(asJSON: json, color.style))
      }
    } else {
      let entries = record.moves + record.outages + record.standbyChanges + (record.files ?? []).map(HistoryEntry.init)
      let moves = entries.filter { $0.time >= begin }.sorted { $0.time < $1.time }
      let page = MovesPage(moves: moves.suffix(limit ?? moves.count), now: .wallClock)
      Terminal.write(json ? try page.json : page.text(width: Terminal.outputWidth, color.style))
      // Without this, an empty page would suggest that there was a standby all the time.
      let earlier = record.standbyChanges.filter { $0.time < begin }.latestByRouter
      let losses = status.summary.addresses.compactMap { earlier[$0.virtualRouter] }.filter { $0.hasStandby == false }
      if since != nil, moves.isEmpty, losses.isEmpty, !json {
        Terminal.report("no move, no outage, and no loss of a standby is recorded since then")
      }
      for loss in losses.uniqued {
        Terminal.report("\(loss.title) had already lost its standby at \(loss.time): \(loss.cause)")
      }
    }
    // The summary leaves out the clocks of silent nodes, but their entries are still here.
    for node in status.nodes {
      guard let seconds = node.clockError else { continue }
      Terminal.report(printable(Problem(clockError: seconds, of: node.node).description))
    }
    if record.transitions.isEmpty, record.moves.isEmpty {
      Terminal.report("no address has moved yet")
    }
  }
}

/// The argument of `--since`: a duration before now, or a time in UTC as the history prints it.
struct PastTime: ExpressibleByArgument {
  /// In the form of the history's times, which sort as text.
  let timestamp: String

  init?(argument: String) {
    if let span = TimeSpan(argument: argument) {
      timestamp = (Duration.wallClock - span.duration).timestamp()
      return
    }
    guard let match = argument.wholeMatch(of: #/(?<day>[\d-]+)(?:[ T](?<time>\d\d:\d\d(?::\d\d(?:\.\d{3})?)?)Z?)?/#)
    else { return nil }
    let time = match.time ?? ""
    timestamp = "\(match.day)T\(time)\("00:00:00.000".dropFirst(time.count))Z"
    guard Duration(timestamp: timestamp) != nil else { return nil }
  }
}
