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
      vipd keeps the last 1,000 moves and the latest transitions of all nodes, across restarts and reboots. The latest is printed last.
      """)

  @Option(name: [.customShort("n"), .long], help: "Show only this many of the most recent entries.")
  var limit: Int?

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
    if details {
      let transitions = (record.transitions + record.others).sorted { $0.time < $1.time }
      for event in transitions.suffix(limit ?? transitions.count) {
        Terminal.write(try EventLine(event).output(asJSON: json, color.style))
      }
    } else {
      let moves = (record.moves + record.outages).sorted { $0.time < $1.time }
      let page = MovesPage(moves: moves.suffix(limit ?? moves.count), status: status, now: .wallClock)
      Terminal.write(json ? try page.json : page.text(width: Terminal.outputWidth, color.style))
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
