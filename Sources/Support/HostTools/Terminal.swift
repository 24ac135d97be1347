import Glibc
import SystemPackage
import TextOutput

/// Standard output and standard error of a command, and what its terminal supports.
public enum Terminal {
  private static let defaultColumns = 80
  private static let minColumns = 60
  private static let maxColumns = 1000
  private static let defaultRows = 24
  private static let minRows = 5

  /// Whether standard output is a terminal.
  public static var isTerminal: Bool { isatty(STDOUT_FILENO) == 1 }

  /// Whether output should have colors: on a terminal, unless the environment has NO_COLOR or TERM=dumb.
  public static var wantsColors: Bool { isTerminal && variable("NO_COLOR") == nil && variable("TERM") != "dumb" }

  /// The terminal's columns. Without a terminal, the environment's COLUMNS, or 80. At least 60, because narrower tables
  /// are unreadable.
  public static var columns: Int {
    guard let columns = reportedColumns, columns > 0 else { return defaultColumns }
    return min(max(columns, minColumns), maxColumns)
  }

  /// The width at which standard output is wrapped. A pipe or a file gets whole lines, unless the environment has
  /// COLUMNS.
  public static var outputWidth: Int { isTerminal || reportedColumns != nil ? columns : .max }

  private static var reportedColumns: Int? {
    if let size { return Int(size.ws_col) }
    return variable("COLUMNS").flatMap { Int($0) }
  }

  /// The terminal's rows.
  public static var rows: Int {
    guard let size else { return defaultRows }
    return max(minRows, Int(size.ws_row))
  }

  /// The value of an environment variable; nil if it is missing or empty.
  public static func variable(_ name: String) -> String? {
    guard let value = getenv(name), value.pointee != 0 else { return nil }
    return String(cString: value)
  }

  private static var size: winsize? {
    var size = winsize()
    guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return nil }
    return size
  }

  /// Writes to standard output without a buffer, so that a redrawn table does not flicker. If the reader has closed the
  /// pipe, this ends the program, as SIGPIPE would.
  public static func write(_ text: String) {
    do {
      try FileDescriptor.standardOutput.writeAll(text.utf8)
    } catch Errno.brokenPipe {
      exit(EXIT_SUCCESS)
    } catch {
      exit(EXIT_FAILURE)
    }
  }

  /// Writes an error message to standard error. It may have several lines, and is made printable.
  public static func report(_ text: String) {
    writeToStandardError("\(programName): " + printableLines(text.hidingPasswords).joined(separator: "\n"))
  }

  private static var programName: String { CommandLine.arguments.first?.baseName ?? "" }

  /// Writes to standard error.
  public static func writeToStandardError(_ text: String, terminator: String = "\n") {
    let bytes = Array((text + terminator).utf8)
    _ = try? bytes.withUnsafeBytes { buffer in
      try FileDescriptor.standardError.write(buffer, retryOnInterrupt: false)
    }
  }
}
