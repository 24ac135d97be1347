import Glibc
import TextOutput

/// The one connection to a node's agent. Closing it makes the agent undo what was not committed.
final class AgentLink {
  /// POSIX_SPAWN_SETSID, which Glibc does not export. In a session of its own, ssh does not get Control-C.
  private static let newSession: Int16 = 0x80
  private static let maxErrorLines: Int = 4

  let commandLine: AgentCommandLine
  /// Whether the agent has started. Until then, sudo would take any input for a password.
  var isReady: Bool = false
  private var output: LineChannel
  private var errors: LineChannel?
  /// Nil after ``close()``.
  private var input: CInt?
  private var process: pid_t = 0
  private var lastErrors: [String] = []

  enum Event {
    case response(ApplyResponse)
    case passwordPrompt
    case end
  }

  init(_ commandLine: AgentCommandLine) throws {
    self.commandLine = commandLine
    let pipes: [[CInt]] = try (0...2).map { _ in
      var ends: [CInt] = [0, 0]
      guard pipe(&ends) == 0 else { throw CommandFailure("cannot open a pipe: \(systemError(errno))") }
      for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
      return ends
    }
    input = pipes[0][1]
    output = LineChannel(reading: pipes[1][0])
    errors = LineChannel(reading: pipes[2][0])
    try spawn(commandLine.words, streams: [pipes[0][0], pipes[1][1], pipes[2][1]])
  }

  private func spawn(_ words: [String], streams: [CInt]) throws {
    var actions: posix_spawn_file_actions_t = posix_spawn_file_actions_t()
    var attributes: posix_spawnattr_t = posix_spawnattr_t()
    posix_spawn_file_actions_init(&actions)
    posix_spawnattr_init(&attributes)
    defer {
      posix_spawn_file_actions_destroy(&actions)
      for stream in streams { Glibc.close(stream) }
    }
    for (number, stream) in streams.enumerated() { posix_spawn_file_actions_adddup2(&actions, stream, CInt(number)) }
    // The attributes' mask is empty. The calling thread may block signals.
    posix_spawnattr_setflags(&attributes, Self.newSession | Int16(POSIX_SPAWN_SETSIGMASK))
    let code: CInt = posix_spawnp(&process, words[0], &actions, &attributes, words.map { strdup($0) } + [nil], environ)
    guard code == 0 else { throw CommandFailure("cannot start \(words[0]): \(systemError(code))") }
  }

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
      case .text(ApplyAgentCommand.passwordPrompt) where !isReady: return .passwordPrompt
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
    if commandLine.host != nil, isOpen { kill(process, SIGTERM) }
    close()
  }
}
