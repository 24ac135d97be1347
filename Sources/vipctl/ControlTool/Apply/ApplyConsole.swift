import CLinux
import Glibc
import SystemPackage
import TextOutput

/// The admin's side of `vipctl apply`. Once it exists, neither a signal nor a lost terminal ends the process, so a
/// rollback can finish.
struct ApplyConsole: Sendable {
  private let signals: CInt = clinux_signals_as_bytes([SIGINT, SIGTERM, SIGHUP, SIGPIPE], 4)

  func say(_ text: String, terminator: String = "\n") {
    _ = try? FileDescriptor.standardOutput.writeAll((printableLines(text).joined(separator: "\n") + terminator).utf8)
  }

  func throwIfInterrupted() throws {
    var signal = pollfd(fd: signals, events: Int16(POLLIN), revents: 0)
    if poll(&signal, 1, 0) > 0 { throw CommandFailure("interrupted") }
  }

  /// Whether the admin answers yes.
  func confirms(_ question: String) throws -> Bool {
    say("\(question) [y/N]", terminator: " ")
    var sources = [signals, STDIN_FILENO].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    while poll(&sources, 2, -1) < 0, errno == EINTR {}
    try throwIfInterrupted()
    return ["y", "yes"].contains(readLine()?.lowercased())
  }
}
