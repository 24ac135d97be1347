import Glibc
import HostTools
import NetworkTypes
import Synchronization
import Testbed
import TextOutput

/// Prints the steps of a rehearsal as they finish. On a terminal, one more line shows the step that is under way.
final class RehearsalProgress: Sendable {
  private let text: RehearsalText
  private let leavesStandardOutput: Bool
  private let isTerminal = isatty(STDERR_FILENO) == 1
  private let state = Mutex(State())

  private struct State {
    var place = ""
    var step = ""
    var shown = ""
    var shownAt = Instant(sinceBoot: .zero)
  }

  /// - Parameter leavesStandardOutput: whether the steps go to standard error, because JSON follows.
  init(_ text: RehearsalText, leavesStandardOutput: Bool) {
    self.text = text
    self.leavesStandardOutput = leavesStandardOutput
  }

  func tell(_ news: RehearsalRun.News) {
    state.withLock { state in
      switch news {
      case .step(let number, let count, let text):
        state.place = "[\(number)/\(count)]"
        state.step = text
        show("\(state.place) \(text)", &state)
      case .live(let text):
        // The measurement comes first, since a narrow terminal truncates the line.
        if Instant.now() - state.shownAt > .milliseconds(100) { show("\(state.place) \(text) · \(state.step)", &state) }
      case .began(let router): write(text.heading(of: router), &state)
      case .row(let row): write(text.step(row), &state)
      case .kept(let commands):
        write("The cluster stays up until Ctrl-C. To look around in it:\n", &state)
        for (node, command) in commands { write("  \(node): \(command)\n", &state) }
        let vipctl = (try? Programs.beside("vipctl")) ?? "vipctl"
        write("On a node, try: \(vipctl) status\n", &state)
      }
    }
  }

  /// Clears the line.
  func end() {
    state.withLock { show("", &$0) }
  }

  private func show(_ text: String, _ state: inout State) {
    // A wrapped line could not be replaced.
    let line = String(text.prefix(Terminal.columns - 1))
    guard isTerminal, line != state.shown else { return }
    Terminal.showProgress(line)
    state.shown = line
    state.shownAt = .now()
  }

  private func write(_ lines: String, _ state: inout State) {
    show("", &state)
    if leavesStandardOutput {
      Terminal.writeToStandardError(lines, terminator: "")
    } else {
      Terminal.write(lines)
    }
  }
}
