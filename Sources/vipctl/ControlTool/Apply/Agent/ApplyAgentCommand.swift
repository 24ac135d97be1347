import ArgumentParser
import CLinux
import Glibc
import TextOutput

/// vipctl apply-node: the other half of `vipctl apply`, which runs as root on each node. It obeys the messages on its
/// standard input, and restores the old file unless the last one was a commit.
struct ApplyAgentCommand: AsyncParsableCommand {
  static let name: String = "apply-node"
  static let configuration: CommandConfiguration = CommandConfiguration(commandName: name, shouldDisplay: false)
  /// The line with which sudo asks for the password.
  static let passwordPrompt: String = "vipctl-apply-password"
  /// After this time without a message, the admin's vipctl counts as lost.
  static let maxSilence: Duration = .seconds(30)
  /// The time for the first request. No heartbeats come while the admin types the password for an earlier node.
  private static let maxInitialSilence: Duration = .seconds(600)

  func run() async throws {
    if geteuid() != 0 { try becomeRoot() }
    umask(0o077)
    let signals: CInt = clinux_signals_as_bytes([SIGINT, SIGTERM, SIGHUP, SIGPIPE], 4)
    var agent: ApplyAgent?
    do {
      var input: LineChannel = LineChannel(reading: STDIN_FILENO)
      try respond(.ready(revision: ApplyProtocol.revision))
      var limit: Duration = Self.maxInitialSilence
      while let request = try nextRequest(in: &input, within: exchange(&limit, with: Self.maxSilence), signals: signals)
      {
        try respond(await response(to: request, of: &agent))
      }
    } catch {
      try? respond(.failure("\(error)"))
    }
    await agent?.finish()
  }

  /// Replaces this process with sudo, which reads the password from standard input if it needs one.
  private func becomeRoot() throws {
    let words: [String] = ["sudo", "-S", "-p", "\n\(Self.passwordPrompt)\n", "--", "vipctl", Self.name]
    execvp(words[0], words.map { strdup($0) } + [nil])
    throw CommandFailure("cannot start sudo: \(systemError(errno)) (log in as root, with --user)")
  }

  private func respond(_ response: ApplyResponse) throws {
    try LineChannel.send(response, to: STDOUT_FILENO, by: .now + Self.maxSilence)
  }

  /// Nil at the end of the input, after a silence, and after a signal.
  private func nextRequest(in input: inout LineChannel, within limit: Duration, signals: CInt) throws -> ApplyRequest? {
    var deadline: ContinuousClock.Instant = .now + limit
    while !LineChannel.wait(for: POLLIN, on: [signals], until: .now), .now < deadline {
      switch try input.next(ApplyRequest.self) {
      case .message(.heartbeat): deadline = .now + Self.maxSilence
      case .message(let request): return request
      case .text: continue
      case .nothing: _ = LineChannel.wait(for: POLLIN, on: [input.descriptor, signals], until: deadline)
      case .end: return nil
      }
    }
    return nil
  }

  private func response(to request: ApplyRequest, of agent: inout ApplyAgent?) async -> ApplyResponse {
    do {
      if let agent { return try await agent.perform(request) }
      guard case .open(let path, let revision) = request else {
        return .failure("the first request must take the lock")
      }
      try ApplyProtocol.require(revision)
      let opened: ApplyAgent = try await ApplyAgent(path: path)
      agent = opened
      return .host(opened.before)
    } catch {
      return .failure("\(error)")
    }
  }
}
