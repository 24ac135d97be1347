// vipctl watch: the live status on a terminal, otherwise a line for each event. It continues when vipd restarts.

import ArgumentParser
import HostTools
import Status
import TextOutput

struct WatchCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "watch",
    abstract: "Show events as they happen, until interrupted.",
    discussion: """
      On a terminal: the status, updated at each event and every second. Otherwise, or with --lines: one line for each event. If \
      vipd restarts, vipctl connects again and misses none of the new process's events.
      """)

  @Flag(help: "Print one line for each event, even on a terminal.")
  var lines = false

  @Flag(help: "Print each event as a line of JSON.")
  var json = false

  @OptionGroup var color: ColorOptions
  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    if Terminal.isTerminal, !lines, !json { return try await showStatus() }
    try await daemon.client.followEvents { news in
      switch news {
      case .success(let event): Terminal.write(try EventLine(event).output(asJSON: json, color.style))
      case .failure(let reason): Terminal.report("\(reason); trying again")
      }
    }
  }

  // MARK: On a terminal

  /// The status, redrawn at each event and every second. Ctrl-C ends the process, so nothing here needs to be cancelled.
  private func showStatus() async throws {
    let (triggers, trigger) = AsyncThrowingStream.makeStream(
      of: ControlEvent?.self, bufferingPolicy: .bufferingNewest(64))
    Task {
      while true {
        trigger.yield(nil)
        try await Task.sleep(for: .seconds(1))
      }
    }
    Task {
      do {
        try await daemon.client.followEvents { trigger.yield(try? $0.get()) }
      } catch {
        trigger.finish(throwing: error)
      }
    }
    Terminal.write("\u{1b}[2J")
    var recent: [ControlEvent] = []
    for try await event in triggers {
      if let event { recent = (recent + [event]).suffix(5) }
      await draw(recent)
    }
  }

  private func draw(_ recent: [ControlEvent]) async {
    let style = color.style
    var text: String
    do {
      let lastMove = await daemon.client.lastMove()
      let status = try await daemon.client.status()
      text = OverviewPage(status: status, lastMove: lastMove, width: Terminal.columns, style: style).text
    } catch {
      text = style("\(error)", .bad) + "\n"
    }
    if !recent.isEmpty {
      text += "\n" + style("LATEST EVENTS", .dim) + "\n"
      for event in recent { text += EventLine(event).text(style) + "\n" }
    }
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).prefix(Terminal.rows - 1)
    // Overwrite the old text, and erase only what is left of it. Clearing the screen would flicker.
    Terminal.write("\u{1b}[H" + lines.map { $0 + "\u{1b}[K" }.joined(separator: "\n") + "\u{1b}[J")
  }
}
