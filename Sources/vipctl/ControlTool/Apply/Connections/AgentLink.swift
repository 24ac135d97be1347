import Glibc
import HostTools
import SystemPackage
import TextOutput

/// The one connection to a node's agent. Closing it makes the agent undo what was not committed.
final class AgentLink {
  private static let maxErrorLines: Int = 4

  let commandLine: AgentCommandLine
  /// What the agent has last said of itself; nil until it has started.
  var greeting: Greeting?
  private var output: LineChannel
  private var errors: LineChannel?
  /// Nil after ``close()``.
  private var input: CInt?
  private let process: ChildProcess
  private var lastErrors: [String] = []

  enum Event {
    case response(ApplyResponse)
    case end
  }

  init(_ commandLine: AgentCommandLine) throws {
    self.commandLine = commandLine
    let words: [String] = commandLine.words
    do throws(Errno) {
      let toAgent = try FileDescriptor.pipe(options: .closeOnExec)
      let fromAgent = try FileDescriptor.pipe(options: .closeOnExec)
      let ofErrors = try FileDescriptor.pipe(options: .closeOnExec)
      defer { for end in [toAgent.readEnd, fromAgent.writeEnd, ofErrors.writeEnd] { try? end.close() } }
      input = toAgent.writeEnd.rawValue
      output = LineChannel(reading: fromAgent.readEnd.rawValue)
      errors = LineChannel(reading: ofErrors.readEnd.rawValue)
      // In a session of its own, ssh does not get Control-C.
      process = try ChildProcess(
        words, isolation: .session, input: toAgent.readEnd, output: fromAgent.writeEnd, errors: ofErrors.writeEnd)
    } catch {
      throw CommandFailure("cannot start \(words[0]): \(systemError(error.rawValue))")
    }
  }

  /// Whether the agent runs as root. Until then, sudo could take a heartbeat for a password.
  var isRoot: Bool { greeting?.isRoot == true }
  var isLoginDenied: Bool { lastWords.contains(/Permission denied|Too many authentication failures/) }
  /// Whether ssh has reached a host, but could not log in.
  var isRefused: Bool { isLoginDenied || lastWords.contains("Host key verification failed") }
  var isOpen: Bool { input != nil }
  /// The descriptors that are readable when ``nextEvent()`` may have news.
  var descriptors: [CInt] { [output, errors].compactMap { $0?.descriptor } }
  /// The last lines that ssh, sudo, or the agent has printed.
  var lastWords: String { lastErrors.joined(separator: "; ") }

  func send(_ request: ApplyRequest, by deadline: ContinuousClock.Instant) throws {
    guard let input else { throw CommandFailure("the connection has ended") }
    try LineChannel.send(request, to: input, by: deadline)
  }

  func send(password: String) throws {
    if let input { try LineChannel.write(Array("\(password)\n".utf8), to: input, by: .now) }
  }

  /// Reads what has arrived, without waiting; nil if that is nothing.
  func nextEvent() throws -> Event? {
    // The limit keeps a flood of text from holding up the caller's deadline.
    for _ in 0..<1000 {
      let error: LineChannel.Input<ApplyResponse>? = try errors?.next(ApplyResponse.self)
      if case .end = error { errors = nil }
      let line: LineChannel.Input<ApplyResponse>
      if case .text(let text) = error { line = .text(text) } else { line = try output.next(ApplyResponse.self) }
      switch line {
      case .message(let response): return .response(response)
      case .text(let text): record(text)
      case .nothing: return nil
      // ssh may say why only after it has closed its output.
      case .end:
        guard let errors, LineChannel.wait(for: POLLIN, on: [errors.descriptor], until: .now + .seconds(1)) else {
          return .end
        }
      }
    }
    return nil
  }

  private func record(_ text: String) {
    let words: String = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    if !words.isEmpty { lastErrors = lastErrors.suffix(Self.maxErrorLines - 1) + [String(words.prefix(300))] }
  }

  func close() {
    if let input { Glibc.close(input) }
    input = nil
  }

  /// Ends an ssh that hangs. An agent on this host is left to finish its rollback.
  func abandon() {
    if commandLine.host != nil, isOpen { kill(process.id, SIGTERM) }
    close()
  }
}
