import ArgumentParser
import HostTools
import Status
import TextOutput

/// vipctl drain: takes a node out for maintenance.
///
/// Old connections are those that were open on this node when its addresses moved. The new holder forwards their
/// packets to this node. In all functions, `before` is the status from before the drain.
struct DrainCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "drain",
    abstract: "Move this node's addresses to other nodes, for maintenance.",
    discussion: """
      This node serves until another one takes over. If none does, this command fails, and the node is not drained. A drained node \
      takes an address only if no node holds it, and does not replace an unhealthy holder. A drain survives a restart of vipd. \
      Without --for, it ends when the host boots.

      The command refuses a successor that is unhealthy, or exchanges no IP packets with this node. It cannot see the health of keepalived, or of a node \
      without the same key. With `verify`, it reports whether the new holder responds. With `verify`'s `failover`, it also refuses a successor whose \
      port stays closed for 13 s, and does not drain the last healthy node whose port is open.

      With `connections: keep` in the cluster file, open TCP connections continue here, and `vipctl drain --wait && reboot` breaks \
      none of them. Without that key, or if vipd cannot see some connections, --wait says so and does not drain the node.

      Exit codes: 0 other nodes hold the addresses; 1 no other node took over, the new holder does not answer (unless `verify` has never succeeded), \
      connections were left or lost with --wait, or the command failed. Only what this run moves is tested, so repeating a failed drain can exit with 0.
      """)

  private static let pollInterval = Duration.milliseconds(200)

  @Option(
    name: .customLong("for"),
    help: ArgumentHelp("Resume automatically after this time, such as 90s, 30m or 2h.", valueName: "time"))
  var duration: TimeSpan?

  @Flag(help: "Release the addresses even if no other node takes over, and never hold them.")
  var force = false

  @Option(
    defaultAsFlag: TimeSpan(.seconds(300)),
    help: ArgumentHelp("Wait until the last open connection has closed, up to this time limit.", valueName: "limit"))
  var wait: TimeSpan?

  @OptionGroup var daemon: DaemonOptions

  func validate() throws {
    try duration?.require(atLeast: .seconds(1), for: "--for")
    try wait?.require(atLeast: .seconds(1), for: "--wait")
  }

  func run() async throws {
    let status = try await daemon.client.status()
    if wait != nil { try requireForwarding(in: status) }
    for line in status.successorLines { Terminal.writeToStandardError(line) }
    let request = HandoverRequest(
      client: daemon.client,
      send: { try await daemon.client.drain(for: duration?.duration, force: force, wait: wait != nil) },
      hints: \.resumeHintsForSuccessors)
    let before = try await request.run(from: status).before
    let moved = before.summary.addresses.filter { $0.holders.contains(before.node) }
    let remedy = "run `vipctl resume` on \(before.node) to end the drain"
    try await NewHolderCheck(client: daemon.client, moved: moved, remedy: remedy, outlastsDemotion: true).run()
    // Verifying takes seconds, in which another admin may have resumed this node.
    let hasVerified = moved.contains { $0.outsideView != nil }
    if hasVerified { try await requireNoAddress(in: daemon.client.status()) }
    guard let wait else { return }
    try await waitForConnections(atMost: wait.duration, after: before)
    Terminal.write("no connections are left on \(printable(before.node))\n")
  }

  /// Throws if a successor cannot forward the packets of this node's old connections.
  private func requireForwarding(in before: NodeStatus) throws {
    let summary = before.summary
    let successors = summary.addresses.filter { $0.holders == [before.node] }.map(\.next)
    for problem in summary.problems
    where successors.contains(problem.node) && problem.kind == .connections {
      throw failure(
        "\(before.node) was not drained: \(problem). If your clients can reconnect, run `vipctl drain` without --wait")
    }
  }

  private func requireNoAddress(in status: NodeStatus) throws {
    guard let held = status.virtualRouters.first(where: { $0.state == .active }) else { return }
    throw failure("\(held.name): this node holds it again (`vipctl status` says why)")
  }

  private func waitForConnections(atMost limit: Duration, after before: NodeStatus) async throws {
    let deadline = ContinuousClock.now + limit
    var progress = DrainProgress()
    while let connections = try await oldConnections(after: before) {
      guard .now < deadline else {
        Terminal.write(table(of: connections.oldest))
        throw failure(
          "\(counted(connections.old, "connection")) left after \(limit.inWords); \(before.node) stays drained"
            + " (run this again to wait longer, or stop the service to close them)")
      }
      progress.reportIfDue(connections)
      try await Task.sleep(for: Self.pollInterval)
    }
  }

  private func table(of connections: [ConnectionsStatus.Connection]) -> String {
    var table = TextTable("CLIENT", "TO", "OPEN FOR")
    for connection in connections {
      table.addRow(.init(connection.client), .init(connection.server), .init(connection.age.ageInWords))
    }
    let widthWithoutWrapping = 1000
    return table.rendered(width: widthWithoutWrapping, style: .plain)
  }

  /// The connections that this node still serves; nil if all have ended normally.
  ///
  /// - Throws: If connections were lost or cannot be kept, or if this node holds an address again.
  private func oldConnections(after before: NodeStatus) async throws -> ConnectionsStatus? {
    let status = try await daemon.client.status()
    let connections = status.connections
    try requireNoAddress(in: status)
    if connections.isKeeping { return connections }
    if let problem = connections.problem { throw failure("\(problem); \(ConnectionsStatus.consequence)") }
    // Connections that still count as open, not as old, mean that the status does not reflect the move yet.
    if connections.open > 0 { return connections }
    let lost = connections.abandoned - before.connections.abandoned
    guard lost <= 0 else {
      let cause =
        connections.fileCause(since: before.connections)
        ?? "the holder does not forward packets (run `vipctl doctor` there)"
      throw failure("\(counted(lost, "connection")) lost: \(cause)")
    }
    return nil
  }

  private func failure(_ text: String) -> CommandFailure { CommandFailure(printable(text)) }
}

/// Prints how many connections are left during `drain --wait`, but not at each poll.
private struct DrainProgress {
  private static let intervalAfterChange = Duration.seconds(2)
  private static let intervalWithoutChange = Duration.seconds(30)

  private var lastReport: (count: Int, time: ContinuousClock.Instant)?

  mutating func reportIfDue(_ connections: ConnectionsStatus) {
    guard connections.old > 0, isDue(count: connections.old) else { return }
    Terminal.writeToStandardError(printable(connections.remainder))
    lastReport = (connections.old, .now)
  }

  private func isDue(count: Int) -> Bool {
    guard let lastReport else { return true }
    let interval = count == lastReport.count ? Self.intervalWithoutChange : Self.intervalAfterChange
    return .now - lastReport.time >= interval
  }
}

/// vipctl resume: ends a drain, a demotion, or a move.
struct ResumeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "resume", abstract: "End a drain, a demotion, or a move, and return this node to normal operation.")

  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    Terminal.write(printable(try await daemon.client.resume()) + "\n")
    // The command has succeeded, so a failure to add a hint must not change its exit status.
    guard let status = try? await daemon.client.status() else { return }
    for node in status.summary.problems.compactMap(\.node).uniqued where node != status.node {
      if let hint = status.resumeHint(for: node) { Terminal.write(hint + "\n") }
    }
  }
}

extension NodeStatus {
  /// What to run on the drained or demoted nodes, if an address that this node holds has no ready successor.
  fileprivate var resumeHintsForSuccessors: [String] {
    let exposed = summary.addresses.filter { $0.holders.contains(node) && !$0.isReady }
    let obstacles = summary.problems.filter { problem in
      switch problem.kind {
      case .drainedNode: !exposed.isEmpty
      case .demoted: exposed.contains { $0.virtualRouter == problem.virtualRouter }
      default: false
      }
    }
    return obstacles.compactMap(\.node).uniqued.filter { $0 != node }.compactMap(resumeHint)
  }

  /// What to run on a node that is drained or demoted; nil if it is neither. Only the nodes' reports tell those states
  /// from a failed check, so the daemon's own refusals cannot.
  func resumeHint(for node: String) -> String? {
    let problems = summary.problems.filter { $0.node == node }
    let command = "run `vipctl resume` on \(node)"
    if let drain = problems.first(where: { $0.kind == .drainedNode }) {
      let repair = problems.contains { $0.kind == .demoted } ? "it is also demoted, so repair it first; " : ""
      return printable("\(node) is \(drain.text) (\(repair)\(command) when its maintenance is over)")
    }
    guard problems.contains(where: { $0.kind == .demoted }) else { return nil }
    return printable("\(node) is demoted (check its service and its firewall; after the repair, \(command))")
  }
}
