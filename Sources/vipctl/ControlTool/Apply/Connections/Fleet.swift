import Glibc
import NetworkTypes
import TextOutput

/// Talks to the agents of all nodes. Whatever it waits for, it keeps sending them heartbeats.
final class Fleet {
  /// How long a connection, a status, or a commit may take.
  static let shortLimit: Duration = .seconds(20)
  private static let heartbeatInterval: Duration = .seconds(5)

  let console = ApplyConsole()
  private var links: [AgentLink] = []
  private var nextHeartbeat: ContinuousClock.Instant = .now
  /// The password that a node has accepted.
  private var password: String?

  /// Starts to connect, and returns at once.
  func start(_ commandLine: AgentCommandLine) throws -> AgentLink {
    let link = try AgentLink(commandLine)
    links.append(link)
    return link
  }

  /// Waits until the agent has started, and returns its host's addresses.
  @discardableResult
  func awaitGreeting(from link: AgentLink) throws -> Set<IPAddress> {
    guard case .response(let response) = try nextEvent(of: link, within: Self.shortLimit, isInterruptible: true) else {
      throw CommandFailure("\(link.lastWords) (\(link.commandLine.advice))")
    }
    return try record(response, from: link).addresses
  }

  @discardableResult
  private func record(_ response: ApplyResponse, from link: AgentLink) throws -> Greeting {
    guard case .ready(let revision, let greeting) = response else { throw CommandFailure.unexpectedResponse }
    try ApplyProtocol.require(revision)
    link.greeting = greeting
    return greeting
  }

  /// Makes the agents root, and returns why sudo has refused, for each node where it has.
  ///
  /// - Throws: If a password fails. It goes to one node at a time, because each failure may count toward locking the account.
  func becomeRoot(_ nodes: [(name: String, link: AgentLink)]) throws -> [String: any Error] {
    let unprivileged: [(name: String, link: AgentLink)] = nodes.filter { !$0.link.isRoot }
    let results: [Result<ApplyResponse, any Error>] = ask(
      unprivileged.map { ($0.link, .becomeRoot(hasPassword: false)) }, within: Self.shortLimit, isInterruptible: true)
    var refusals: [String: any Error] = [:]
    var guarded: [(name: String, link: AgentLink)] = []
    for (node, result) in zip(unprivileged, results) {
      do {
        if case .needsPassword = try result.get() {
          guarded.append(node)
        } else {
          try record(result.get(), from: node.link)
        }
      } catch {
        refusals[node.name] = error
      }
    }
    try console.throwIfInterrupted()
    for (name, link) in guarded { try logIn(on: name, through: link, askingFor: nodes.count == 1 ? name : nil) }
    return refusals
  }

  /// A typo may be corrected once. pam_faillock then still leaves an attempt.
  private func logIn(on node: String, through link: AgentLink, askingFor hosts: String?) throws {
    let first: String =
      try password ?? console.askInSecret("Your password for sudo on \(hosts ?? "the nodes"):", wait: awaitAnswer)
    guard var complaint = try rejection(of: first, on: node, through: link) else { return }
    if password == nil {
      let second: String = try console.askInSecret(
        "sudo on \(node) has rejected the password. Try again:", wait: awaitAnswer)
      if second != first {
        guard let again = try rejection(of: second, on: node, through: link) else { return }
        complaint = again
      }
    }
    throw CommandFailure(
      "no node was changed, because sudo on \(node) has rejected the password\(complaint) "
        + "(sudo says the same while the account is locked, which `faillock` shows there)")
  }

  /// What sudo has said, as the end of a sentence; nil if it accepts the password.
  private func rejection(of attempt: String, on node: String, through link: AgentLink) throws -> String? {
    do {
      var response: ApplyResponse = try ask(link, to: .becomeRoot(hasPassword: true))
      if case .awaitsPassword = response {
        try link.send(password: attempt)
        response = try nextResponse(of: link, within: Self.shortLimit)
      }
      if case .needsPassword(let complaint) = response { return complaint.map { ": “\(oneLine($0))”" } ?? "" }
      try record(response, from: link)
    } catch {
      throw CommandFailure("no node was changed, because sudo has failed on \(node): \(error)")
    }
    password = attempt
    return nil
  }

  func answer(to question: String) throws -> String? { try console.ask(question, wait: awaitAnswer) }

  func confirms(_ question: String, byDefault: Bool = false) throws -> Bool {
    guard let answer = try answer(to: "\(question) \(byDefault ? "[Y/n]" : "[y/N]")") else { return false }
    return answer.isEmpty ? byDefault : ["y", "yes"].contains(answer)
  }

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
      Result {
        if case .failure = sending { link.abandon() }
        try sending.get()
        return try nextResponse(of: link, within: limit, until: deadline, isInterruptible: isInterruptible)
      }
    }
  }

  private func nextResponse(
    of link: AgentLink, within limit: Duration, until end: ContinuousClock.Instant? = nil, isInterruptible: Bool = false
  ) throws -> ApplyResponse {
    let event = Result { try nextEvent(of: link, within: limit, until: end, isInterruptible: isInterruptible) }
    guard case .success(.response(let response)) = event else {
      link.abandon()
      _ = try event.get()
      throw CommandFailure("the connection has ended")
    }
    if case .failure(let reason) = response { throw CommandFailure(reason) }
    return response
  }

  func ask(_ link: AgentLink, to request: ApplyRequest, within limit: Duration = shortLimit) throws -> ApplyResponse {
    try ask([(link, request)], within: limit)[0].get()
  }

  /// Takes a node's lock, and returns what the node has.
  func open(_ path: String, through link: AgentLink) throws -> HostState {
    let request: ApplyRequest = .open(path: path, revision: ApplyProtocol.revision, author: Admin.author)
    guard case .host(var host) = try ask(link, to: request) else { throw CommandFailure.unexpectedResponse }
    // The agent refuses to send a file that others than root can have written.
    if host.digest != nil, host.file == nil { host.invalidFile = try? contents(from: link, for: .readFile) }
    return host
  }

  func contents(from link: AgentLink, for request: ApplyRequest) throws -> [UInt8] {
    guard case .contents(let bytes) = try ask(link, to: request) else { throw CommandFailure.unexpectedResponse }
    return bytes
  }

  func pause(for time: Duration) { _ = wait(for: [], until: .now + time) }

  /// Closes all connections, and waits a moment until the agents have released their locks.
  func finish() {
    let ready: [AgentLink] = links.filter { $0.isOpen && $0.isRoot }
    for link in exchange(&links, with: []) { link.isRoot ? link.close() : link.abandon() }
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
    for link in links where link.isRoot { try? link.send(.heartbeat, by: .now) }
  }
}
