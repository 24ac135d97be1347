// Standard output and standard error of a command, and what its terminal supports.

import Glibc
import TextOutput

package enum Terminal {
  package static var isTerminal: Bool { isatty(STDOUT_FILENO) == 1 }

  /// On a terminal, unless the environment has NO_COLOR or TERM=dumb.
  package static var wantsColors: Bool { isTerminal && variable("NO_COLOR") == nil && variable("TERM") != "dumb" }

  /// The terminal's columns. Without a terminal, the environment's COLUMNS, or 80. At least 60, because narrower tables are
  /// unreadable.
  package static var columns: Int {
    let columns = size.map { Int($0.ws_col) } ?? variable("COLUMNS").flatMap { Int($0) } ?? 80
    return columns > 0 ? min(max(columns, 60), 1000) : 80
  }

  /// The terminal's rows.
  package static var rows: Int { size.map { max(5, Int($0.ws_row)) } ?? 24 }

  /// Nil if the environment variable is missing or empty.
  package static func variable(_ name: String) -> String? {
    guard let value = getenv(name), value.pointee != 0 else { return nil }
    return String(cString: value)
  }

  private static var size: winsize? {
    var size = winsize()
    guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return nil }
    return size
  }

  /// Writes without a buffer, so that a redrawn table does not flicker. If the reader has closed the pipe, this ends the program,
  /// as SIGPIPE would.
  package static func write(_ text: String) {
    var bytes = Array(text.utf8)[...]
    while !bytes.isEmpty {
      let count = bytes.withUnsafeBytes { Glibc.write(STDOUT_FILENO, $0.baseAddress, $0.count) }
      if count < 0 {
        if errno == EINTR { continue }
        exit(errno == EPIPE ? 0 : 1)
      }
      bytes = bytes.dropFirst(count)
    }
  }

  /// Writes an error message to standard error.
  package static func report(_ text: String) { tell("\(programName): \(text.hidingPasswords)") }

  private static var programName: Substring { CommandLine.arguments.first?.split(separator: "/").last ?? "" }

  /// Writes to standard error.
  package static func tell(_ text: String, terminator: String = "\n") {
    let bytes = Array((text + terminator).utf8)
    _ = bytes.withUnsafeBytes { Glibc.write(STDERR_FILENO, $0.baseAddress, $0.count) }
  }

  /// Replaces the current line on standard error, which must be a terminal.
  package static func showProgress(_ text: String) { tell("\r\u{1b}[K" + text, terminator: "") }
}
