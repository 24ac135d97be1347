import Glibc
import Synchronization
import TextOutput
import Watches

/// One run of a script or a hook, which may not end when it is killed, and its output.
final class ScriptRun: Sendable {
  private struct State {
    var pid: pid_t?
    var output = OutputTail()
    /// Whether the script has ended.
    var hasEnded = false
    /// Whether ``ScriptRun/terminate()`` was called.
    var isTerminated = false
  }
  private let state = Mutex(State())
  private let run = Run<CheckResult>()

  convenience init(_ script: Invocation, descriptors: any DescriptorWaiting) {
    self.init { run in await ScriptExecution(script: script, descriptors: descriptors, run: run).result() }
  }

  init(_ execute: @escaping @Sendable (ScriptRun) async -> CheckResult) {
    run.start(on: CheckLoop.shared.executor) { await execute(self) }
  }

  /// Waits for the script's result. Returns nil if the run has not ended at the timeout.
  func result(within timeout: Duration) async -> CheckResult? { await run.outcome(within: timeout) }

  func kill() { run.cancel() }

  var isKilled: Bool { run.isCancelled }

  /// Sends SIGTERM to the script's process group.
  ///
  /// - Returns: False if the script does not run.
  func terminate() -> Bool {
    state.withLock { state in
      state.isTerminated = true
      guard !state.hasEnded, let pid = state.pid else { return false }
      return Glibc.kill(-pid, SIGTERM) == 0
    }
  }

  var isTerminated: Bool { state.withLock { $0.isTerminated } }

  // MARK: Progress

  func setStarted(pid: pid_t) { state.withLock { $0.pid = pid } }
  func setEnded() { state.withLock { $0.hasEnded = true } }
  func appendOutput(_ bytes: UnsafeRawBufferPointer) { state.withLock { $0.output.append(bytes) } }

  // MARK: Messages

  var output: OutputTail { state.withLock { $0.output } }

  /// The detail of a run that is killed at its timeout.
  var killDetail: String {
    let snapshot = state.withLock { $0 }
    guard snapshot.pid != nil else { return "the system has not started it yet" }
    return "process group killed" + snapshot.output.quotation
  }

  /// The detail of a run that was killed but has not ended.
  var hangDetail: String {
    let age = run.age.written
    guard let pid = state.withLock({ $0.pid }) else { return "the run requested \(age) ago has not started yet" }
    return "the run started \(age) ago (pid \(pid)) cannot be killed: it hangs in the kernel"
  }
}

/// The end of a script's output. The last line usually explains best why the script failed.
struct OutputTail: Sendable {
  /// The number of bytes that are kept.
  static let limit = 4096
  private var bytes: [UInt8] = []

  mutating func append(_ buffer: UnsafeRawBufferPointer) {
    bytes.append(contentsOf: buffer.suffix(Self.limit))
    if bytes.count > Self.limit { bytes.removeFirst(bytes.count - Self.limit) }
  }

  /// The kept output; nil if there was none.
  var text: String? { bytes.isEmpty ? nil : String(decoding: bytes, as: UTF8.self) }

  /// Whether the last line has the C library's words for ENOENT, as from an interpreter whose script is missing.
  var reportsMissingFile: Bool { lastLine(of: bytes)?.contains("No such file") == true }

  /// The last line, for the end of a message; empty if there was no printable output.
  var quotation: String {
    guard let line = lastLine(of: bytes) else { return "" }
    return ": " + ProgramOutput.quoted(line)
  }
}
