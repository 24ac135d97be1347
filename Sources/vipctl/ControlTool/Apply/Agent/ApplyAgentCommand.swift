import ArgumentParser
import CLinux
import Doctor
import Glibc
import TextOutput

/// vipctl apply-node: the other half of `vipctl apply`, which runs on each node, and becomes root on request. It obeys the messages on its
/// standard input, and restores the old file unless the last one was a commit.
struct ApplyAgentCommand: AsyncParsableCommand {
  static let name: String = "apply-node"
  static let configuration = CommandConfiguration(commandName: name, shouldDisplay: false)
  /// After this time without a message, the admin's vipctl counts as lost.
  static let maxSilence: Duration = .seconds(30)
  /// The time for the first request. No heartbeats come while the admin types the password for an earlier node.
  private static let maxInitialSilence: Duration = .seconds(600)

  func run() async throws {
    umask(0o077)
    let signals: CInt = clinux_signals_as_bytes([SIGINT, SIGTERM, SIGHUP, SIGPIPE], 4)
    var agent: ApplyAgent?
    do {
      var input = LineChannel(reading: STDIN_FILENO)
      let greeting = Greeting(isRoot: geteuid() == 0, addresses: HostInterface.ownAddresses)
      try respond(.ready(revision: ApplyProtocol.revision, greeting))
      guard greeting.isRoot else { return try serveThroughSudo(&input, signals: signals) }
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

  private func serveThroughSudo(_ input: inout LineChannel, signals: CInt) throws {
    while let request = try nextRequest(in: &input, within: Self.maxInitialSilence, signals: signals) {
      guard case .becomeRoot(let hasPassword) = request else { throw CommandFailure("the agent is not root yet") }
      guard case .needsPassword(let complaint) = try Sudo.runAgent(hasPassword: hasPassword) else { return }
      try respond(.needsPassword(complaint: complaint))
    }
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
      guard case .open(let path, let revision, let author) = request else {
        return .failure("the first request must take the lock")
      }
      try ApplyProtocol.require(revision)
      let opened = try await ApplyAgent(path: path, author: author)
      agent = opened
      return .host(opened.before)
    } catch {
      return .failure("\(error)")
    }
  }
}
