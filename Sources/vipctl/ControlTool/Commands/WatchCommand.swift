import ArgumentParser
import HostTools
import Status
import TextOutput

/// vipctl watch: the live status on a terminal, otherwise a line for each event. It continues when vipd restarts.
struct WatchCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "watch",
    abstract: "Show events as they happen, until interrupted.",
    discussion: """
      Shows the live status on a terminal, and otherwise one line for each event. If \
      vipd restarts, vipctl reconnects. It misses none of the new process's events if it has seen an event before.
      """)

  @Flag(help: "Print one line for each event, even on a terminal.")
  var lines = false

  @Flag(help: "Print each event as a line of JSON.")
  var json = false

  @OptionGroup var color: ColorOptions
  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    if Terminal.isTerminal, !lines, !json { return try await showStatus() }
    try await daemon.client.followEvents { result in
      switch result {
      case .success(let event): Terminal.write(try event.line(asJSON: json, color.style))
      case .failure(let reason): Terminal.report("\(reason); trying again")
      }
    }
  }

  // MARK: On a terminal

  private static let maxShownEvents = 5
  private static let maxPendingRedraws = 64

  /// ANSI escape sequences.
  private enum Escape {
    static let clearScreen = "\u{1b}[2J"
    static let cursorHome = "\u{1b}[H"
    static let eraseRestOfLine = "\u{1b}[K"
    static let eraseRestOfScreen = "\u{1b}[J"
  }

  /// The status, redrawn at each event and every second. Ctrl-C ends the process, so nothing here needs to be
  /// cancelled.
  private func showStatus() async throws {
    // Each element causes a redraw. It is an event, or nil for a tick of the timer or a lost connection.
    let (redraws, redrawRequests) = AsyncThrowingStream.makeStream(
      of: ControlEvent?.self, bufferingPolicy: .bufferingNewest(Self.maxPendingRedraws))
    Task {
      while !Task.isCancelled {
        redrawRequests.yield(nil)
        try? await Task.sleep(for: .seconds(1))
      }
    }
    Task {
      do {
        try await daemon.client.followEvents { redrawRequests.yield(try? $0.get()) }
      } catch {
        redrawRequests.finish(throwing: error)
      }
    }
    Terminal.write(Escape.clearScreen)
    var recent: [ControlEvent] = []
    for try await event in redraws {
      if let event { recent = (recent + [event]).suffix(Self.maxShownEvents) }
      await draw(recent)
    }
  }

  private func draw(_ recent: [ControlEvent]) async {
    let style = color.style
    var text: String
    do {
      let lastMove = await daemon.client.lastMove()
      let status = try await daemon.client.status()
      text = OverviewPage(status: status, lastMove: lastMove, width: Terminal.outputWidth, style: style).text
    } catch {
      text = style("\(error)", .bad) + "\n"
    }
    if !recent.isEmpty {
      text += "\n" + style("LATEST EVENTS", .dim) + "\n"
      for event in recent { text += event.text(style) + "\n" }
    }
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).prefix(Terminal.rows - 1)
    // Overwrite the old text, and erase only what is left of it. Clearing the screen would flicker.
    let screen = lines.map { $0 + Escape.eraseRestOfLine }.joined(separator: "\n")
    Terminal.write(Escape.cursorHome + screen + Escape.eraseRestOfScreen)
  }
}
