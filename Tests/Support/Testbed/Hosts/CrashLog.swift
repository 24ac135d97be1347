import Glibc
import Synchronization

/// Collects the crashes that vipd and its helpers have logged on a test's hosts. A crash can be invisible otherwise: a
/// helper is replaced, and a thread that crashes during `exit` leaves the status at 0.
public final class CrashLog: Sendable {
  /// The log to which new hosts report.
  @TaskLocal public static var current: CrashLog?

  private static let maxReportLines = 30

  private let reports = Mutex<[(signal: String, text: String)]>([])
  private let expectedSignals = Mutex<Set<String>>([])

  public init() {}

  /// Declares that the running test causes crashes with these signals, such as `SIGILL`.
  public static func expect(_ signals: String...) {
    current?.expectedSignals.withLock { $0.formUnion(signals) }
  }

  /// Each crash that the test has not declared, with the start of its backtrace.
  public var unexpected: [String] {
    let expected = expectedSignals.withLock { $0 }
    return reports.withLock { $0 }.filter { !expected.contains($0.signal) }.map(\.text)
  }

  func scan(_ log: String, of host: String) {
    // Logs can have megabytes, for which Swift's own search takes seconds.
    guard log.withCString({ strstr($0, " crashed with SIG") != nil }) else { return }
    let lines = log.split(whereSeparator: \.isNewline)
    for (index, line) in lines.enumerated() {
      guard let match = line.firstMatch(of: /crashed with (SIG\w+)/) else { continue }
      let text = lines[index...].prefix(Self.maxReportLines).joined(separator: "\n")
      reports.withLock { $0.append((String(match.1), "\(host): \(text)")) }
    }
  }
}
