import Glibc
import TextOutput

/// Talks to the agents of all nodes. Whatever it waits for, it keeps sending them heartbeats.
final class Fleet {
  /// How long a connection, a status, or a commit may take.
  static let shortLimit: Duration = .seconds(20)
  private static let heartbeatInterval: Duration = .seconds(5)

  let console: ApplyConsole = ApplyConsole()
  private var links: [AgentLink] = []
  private var nextHeartbeat: ContinuousClock.Instant = .now
  private var password: String?

  /// sudo has rejected the password. No other host is tried with it, because that could lock the account.
  struct WrongPassword: Error {}

  /// Starts to connect, and returns at once.
  func start(_ commandLine: AgentCommandLine) throws -> AgentLink {
    let link: AgentLink = try AgentLink(commandLine)
    links.append(link)
    return link
  }

  /// Waits until the agent runs as root, and gives sudo the password if it asks.
  func awaitAgent(_ link: AgentLink) throws {
    var hasSentPassword: Bool = false
    while !link.isReady {
      switch try nextEvent(of: link, within: Self.shortLimit, isInterruptible: true) {
      case .response(let response):
        link.isReady = true
        guard case .ready(let revision) = response else { throw CommandFailure.unexpectedResponse }
        try ApplyProtocol.require(revision)
      case .passwordPrompt:
        if hasSentPassword { throw WrongPassword() }
        try link.send(password: try askForPassword())
        hasSentPassword = true
      case .end: throw CommandFailure("\(link.lastWords) (\(link.commandLine.advice))")
      }
    }
  }

  private func askForPassword() throws -> String {
    if let password { return password }
    let answer: String = try console.askInSecret("Your password for sudo on the nodes:", wait: awaitAnswer)
    password = answer
    return answer
  }

  func confirms(_ question: String) throws -> Bool { try console.confirms(question, wait: awaitAnswer) }

  private func awaitAnswer(on descriptor: CInt) throws {
    while !wait(for: [descriptor], until: .now + .seconds(1)) { try console.throwIfInterrupted() }
  }

  /// Sends all requests before it waits for a response, so the nodes work at the same time. A node that does not
  /// respond within the limit is given up.
  func ask(
    _ requests: [(link: AgentLink, request: ApplyRequest)], within limit: Duration, isInterruptible: Bool = false
  )
    -> [Result<ApplyResponse, any Error>]
  {
    let deadline: ContinuousClock.Instant = .now + limit
    let sent: [Result<Void, any Error>] = requests.map { link, request in
      sendHeartbeatsIfDue()
      return Result { try link.send(request, by: min(deadline, .now + Self.shortLimit)) }
    }
    return zip(requests.map(\.link), sent).map { link, sending in
      do {
        try sending.get()
        let event: AgentLink.Event = try nextEvent(
          of: link, within: limit, until: deadline, isInterruptible: isInterruptible)
        guard case .response(let response) = event else { throw CommandFailure("the connection has ended") }
        if case .failure(let reason) = response { return .failure(CommandFailure(reason)) }
        return .success(response)
      } catch {
        link.abandon()
        return .failure(error)
      }
    }
  }

  func ask(_ link: AgentLink, to request: ApplyRequest, within limit: Duration = shortLimit) throws -> ApplyResponse {
    try ask([(link, request)], within: limit)[0].get()
  }

  func pause(for time: Duration) { _ = wait(for: [], until: .now + time) }

  /// Closes all connections, and waits a moment until the agents have released their locks.
  func finish() {
    let ready: [AgentLink] = links.filter { $0.isOpen && $0.isReady }
    for link in links { link.isReady ? link.close() : link.abandon() }
    let deadline: ContinuousClock.Instant = .now + .seconds(5)
    for link in ready { _ = try? nextEvent(of: link, within: .seconds(5), until: deadline, isInterruptible: false) }
  }

  private func nextEvent(
    of link: AgentLink, within limit: Duration, until end: ContinuousClock.Instant? = nil, isInterruptible: Bool
  ) throws -> AgentLink.Event {
    let deadline: ContinuousClock.Instant = end ?? .now + limit
    while true {
      if let event = try link.nextEvent() { return event }
      if isInterruptible { try console.throwIfInterrupted() }
      guard .now < deadline else { throw CommandFailure("no response in \(limit.inWords)") }
      _ = wait(for: link.descriptors, until: min(deadline, .now + .milliseconds(250)))
    }
  }

  private func wait(for descriptors: [CInt], until deadline: ContinuousClock.Instant) -> Bool {
    sendHeartbeatsIfDue()
    return LineChannel.wait(for: POLLIN, on: descriptors, until: deadline)
  }

  private func sendHeartbeatsIfDue() {
    guard .now >= nextHeartbeat else { return }
    nextHeartbeat = .now + Self.heartbeatInterval
    // A failure shows at the next request.
    for link in links where link.isReady { try? link.send(.heartbeat, by: .now) }
  }
}
