import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// Progress on standard error: one line that is overwritten on a terminal, otherwise a line every 30 s.
public final class Progress: Sendable {
  private struct State {
    var done = 0
    var lastSaid: Instant?
  }

  private let total: Int
  private let begun = Instant.now()
  private let isTerminal = isatty(2) == 1
  private let state = Mutex(State())

  public init(total: Int) { self.total = total }

  public func advance(by count: Int) { state.withLock { $0.done += count } }

  public func say(_ words: String) {
    let now = Instant.now()
    let elapsed = Int((now - begun).components.seconds)
    let text = state.withLock { state -> String? in
      if !isTerminal, let last = state.lastSaid, now - last < .seconds(30) { return nil }
      state.lastSaid = now
      return "[\(state.done)/\(total), \(elapsed / 60):\(elapsed % 60 < 10 ? "0" : "")\(elapsed % 60)] \(words)"
    }
    guard let text else { return }
    if isTerminal {
      // A wrapped line could not be replaced.
      Terminal.showProgress(String(text.prefix(Terminal.columns - 1)))
    } else {
      Terminal.writeToStandardError(text)
    }
  }

  /// Clears the line.
  public func end() {
    if isTerminal { Terminal.showProgress("") }
  }
}

extension Terminal {
  /// Replaces the current line on standard error, which must be a terminal.
  public static func showProgress(_ text: String) { writeToStandardError("\r\u{1b}[K" + text, terminator: "") }
}
