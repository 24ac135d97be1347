import CLinux
import Glibc
import HostTools
import SystemPackage
import TextOutput

/// The admin's side of `vipctl apply`. Once it exists, neither a signal nor a lost terminal ends the process, so a
/// rollback can finish.
struct ApplyConsole: Sendable {
  private let signals: CInt = clinux_signals_as_bytes([SIGINT, SIGTERM, SIGHUP], 3)

  /// A write to a lost connection fails, and is no interruption. Unlike `SIG_IGN`, a handler is not inherited by ssh.
  init() { signal(SIGPIPE) { _ in } }

  func say(_ text: String, terminator: String = "\n") {
    _ = try? FileDescriptor.standardOutput.writeAll((printableLines(text).joined(separator: "\n") + terminator).utf8)
  }

  func say(_ lines: [String], about nodes: [String]) { say((["\(nodes.inWords):"] + lines).joined(separator: "\n  ")) }

  /// Shows nothing in a pipe or a file, because the lines can hold secrets.
  func showDifference(from old: FileVersion, to new: [UInt8], named newName: String) {
    guard Terminal.isTerminal else { return }
    let oldName: String = "the file on \(old.nodes.inWords)"
    guard let contents = old.contents else {
      return say("\(oldName) is not shown, because others than root can change it")
    }
    say(FileDiff(from: contents, to: new).text(oldName: oldName, newName: newName))
  }

  var isInterrupted: Bool { LineChannel.wait(for: POLLIN, on: [signals], until: .now) }

  func throwIfInterrupted() throws {
    if isInterrupted { throw CommandFailure("interrupted; no node was changed") }
  }

  /// The admin's answer, in lower case and without blanks; nil at the end of the input.
  ///
  /// - Parameter wait: returns when the descriptor is readable.
  func ask(_ question: String, wait: (CInt) throws -> Void) throws -> String? {
    say(question, terminator: " ")
    try wait(STDIN_FILENO)
    return readLine()?.lowercased().filter { !$0.isWhitespace }
  }

  /// Reads a line from the terminal, without showing it.
  func askInSecret(_ question: String, wait: (CInt) throws -> Void) throws -> String {
    let terminal: CInt = open("/dev/tty", O_RDWR | O_CLOEXEC)
    defer { close(terminal) }
    var settings = termios()
    guard tcgetattr(terminal, &settings) == 0 else {
      throw CommandFailure("sudo: a password is required, and there is no terminal to ask on")
    }
    var silent: termios = settings
    silent.c_lflag = (silent.c_lflag & ~tcflag_t(ECHO)) | tcflag_t(ECHONL)
    tcsetattr(terminal, TCSAFLUSH, &silent)
    defer { tcsetattr(terminal, TCSAFLUSH, &settings) }
    try FileDescriptor(rawValue: terminal).writeAll("\(question) ".utf8)
    try wait(terminal)
    var line = [UInt8](repeating: 0, count: 1024)
    let count: Int = read(terminal, &line, line.count)
    return String(decoding: line.prefix(max(0, count)).prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
  }
}
