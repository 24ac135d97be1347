// Logs to standard error without ever blocking the VRRP thread: a reader may stall, and so may the disk of a log file.
// A separate thread writes the lines.

import Dispatch
import Glibc
import Logging
import Status
import Synchronization
import SystemPackage
import TextOutput

/// Writes a line for each message, with a timestamp or with a priority for journald.
struct StandardErrorLog: LogHandler {
  var logLevel: Logger.Level
  /// Required by `LogHandler`. vipd logs no metadata.
  var metadata: Logger.Metadata = [:]

  static func logger(level: Logger.Level) -> Logger {
    Logger(label: "vipd") { _ in StandardErrorLog(logLevel: level) }
  }

  subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  func log(event: LogEvent) { LogOutput.shared.write(event.level, "\(event.message)") }
}

/// The process's standard error, with a bounded queue of messages in front of it.
final class LogOutput: Sendable {
  static let shared = LogOutput()
  /// If more messages wait, new ones are lost.
  private static let maxWaiting = 1000
  private static let readerTimeoutMilliseconds: CInt = 1000

  private struct State {
    /// The thread that writes the messages; nil until ``startThread()``.
    var thread: WorkerThread?
    var waiting = 0
    var lost = 0
  }

  private let state = Mutex(State())
  /// Whether journald reads the log. journald adds timestamps itself.
  private let isJournal = getenv("JOURNAL_STREAM") != nil

  /// Moves the writing to a separate thread. Until then, messages are written by the thread that logs them, because no
  /// other thread may exist while privileges are dropped.
  func startThread() { state.withLock { $0.thread = .log } }

  func write(_ level: Logger.Level, _ message: String) {
    let text = message.split(whereSeparator: \.isNewline).map { line(level, $0) }.joined()
    state.withLock { state in
      guard let thread = state.thread else { return writeBlocking(text) }
      guard state.waiting < Self.maxWaiting else {
        state.lost += 1
        return
      }
      state.waiting += 1
      thread.submit { [self] in
        writeBlocking(text)
        messageWritten()
      }
    }
  }

  /// Returns when all messages are written, and at the deadline at the latest.
  func flush(until deadline: DispatchTime) {
    let thread = state.withLock { $0.thread }
    thread?.flush(until: deadline)
  }

  private func messageWritten() {
    let lost = state.withLock { state in
      state.waiting -= 1
      return exchange(&state.lost, with: 0)
    }
    if lost > 0 { writeBlocking(line(.warning, "\(lost) log messages were lost: standard error was not being read")) }
  }

  private func writeBlocking(_ text: String) {
    var rest = Array(text.utf8)[...]
    while !rest.isEmpty {
      do {
        let count = try rest.withUnsafeBytes { try FileDescriptor.standardError.write($0) }
        guard count > 0 else { return }
        rest = rest.dropFirst(count)
      } catch Errno.wouldBlock {
        waitForReader()
      } catch {
        return
      }
    }
  }

  /// Waits until standard error is writable. Another process that shares the pipe may have made it non-blocking.
  private func waitForReader() {
    var descriptor = pollfd(fd: STDERR_FILENO, events: Int16(POLLOUT), revents: 0)
    _ = poll(&descriptor, 1, Self.readerTimeoutMilliseconds)
  }

  private func line(_ level: Logger.Level, _ message: Substring) -> String {
    isJournal
      ? "<\(level.syslogSeverity)>\(message)\n"
      : "\(Duration.wallClock.timestamp()) \(level.rawValue) \(message)\n"
  }
}

extension Logger.Level {
  /// The syslog(3) number that journald expects at the start of a line.
  fileprivate var syslogSeverity: Int {
    switch self {
    case .trace, .debug: 7
    case .info: 6
    case .notice: 5
    case .warning: 4
    case .error: 3
    case .critical: 2
    }
  }
}
