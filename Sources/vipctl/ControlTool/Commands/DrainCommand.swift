import ArgumentParser
import ControlAPI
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

      The command refuses while the cluster file on disk is invalid or was refused. It refuses a successor that is unhealthy, would drop an address, or exchanges no IP packets with this node. It cannot see the health of keepalived, or of a node \
      without the same key. With `verify`, it reports whether the new holder responds. With `verify`'s `failover`, it takes the drain back if no standby can connect to the new holder, refuses a successor whose \
      port stays closed for 13 s, and does not drain the last healthy node whose port is open.

      With `connections: keep` in the cluster file, open TCP connections continue here, and `vipctl drain --wait && reboot` breaks \
      none of them. Without that key, or if vipd cannot see some connections, --wait says so and does not drain the node.

      Exit codes: 0 other nodes hold the addresses; 1 no other node took over, the new holder does not answer (unless `verify` has never succeeded), \
      connections were left or lost with --wait, or the command failed.
      """)

  private static let pollInterval = Duration.milliseconds(200)
  /// How long a handover takes that `resume` causes by itself.
  private static let failbackTime: Duration = .milliseconds(300)

  @Option(
    name: .customLong("for"),
    help: ArgumentHelp("Resume automatically after this time, such as 90s, 30m or 2h.", valueName: "time"))
  var duration: TimeSpan?

  @Flag(help: "Release the addresses even if no other node takes over, and never hold them. Ignore the file on disk.")
  var force = false

  @Option(
    defaultAsFlag: TimeSpan(.seconds(300)),
    help: ArgumentHelp("Wait until the last open connection has closed, up to this time limit.", valueName: "limit"))
  var wait: TimeSpan?

  @OptionGroup var daemon: DaemonCommandOptions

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
    if let fault = try await NewHolderCheck(client: daemon.client, moved: moved, acceptsAnyHolder: true).run() {
      let remedy =
        "if clients cannot either, run `vipctl resume` on \(before.node) to end the drain, "
        + "and then `vipctl move \(before.node)` unless the address has returned"
      guard !force, !fault.harmed.isEmpty else { throw failure("\(fault.cause) (\(remedy))") }
      let outcome = try await takeBack(fault.harmed, to: before.node)
      throw failure("\(before.node) was not drained: \(fault.cause); \(outcome)")
    }
    if moved.isEmpty, !force { try await requireNoDependence(in: before) }
    // Verifying takes seconds, in which another admin may have resumed this node.
    let hasVerified = moved.contains { $0.outsideView != nil }
    if hasVerified { try await requireNoAddress(in: daemon.client.status()) }
    guard let wait else { return }
    try await waitForConnections(atMost: wait.duration, after: before)
    Terminal.write("no connections are left on \(printable(before.node))\n")
  }

  /// Ends a drain that has made these virtual routers unreachable, and brings them back.
  ///
  /// - Returns: What has happened, for the admin.
  private func takeBack(_ routers: [String], to node: String) async throws -> String {
    _ = try await daemon.client.resume(.onlyDrain)
    try await Task.sleep(for: Self.failbackTime)
    let addresses = try await daemon.client.status().summary.addresses
    let away = addresses.filter { routers.contains($0.virtualRouter) && !$0.holders.contains(node) }
    guard !away.isEmpty else { return "\(node) holds \(routers.inWords) again" }
    do {
      return try await daemon.client.move(away.map(\.virtualRouter), to: node).message
    } catch {
      return "\(node) is resumed, but cannot take it back: \(error)"
    }
  }

  /// Throws if an earlier drain may have left an address on a node where it is unreachable. Clients may depend on this
  /// node then, so `until vipctl drain; do :; done; reboot` must not go on.
  private func requireNoDependence(in status: NodeStatus) async throws {
    let unreachable: [AddressSummary] = status.summary.addresses.filter { address in
      if address.state == .unreachable { return true }
      // The state of an unreachable holder says only that it is unhealthy, once its checks fail too.
      let isUnreachable: Bool = address.outsideView?.state == .unreachable
      let couldServe: Bool = status.role(of: status.node, in: address)?.checks == .passing
      return isUnreachable && couldServe
    }
    guard !unreachable.isEmpty else { return }
    let moves: [HistoryEntry] = try await daemon.client.history().moves.filter(\.isMove)
    for address in unreachable {
      guard let holder = status.nodes.first(where: { address.holders == [$0.node] }) else { continue }
      let isDemoted: Bool = status.role(of: holder.node, in: address)?.isDemoted == true
      // A standby that reaches nothing calls every holder unreachable, but its drain has moved nothing.
      let formerHolders: [String?] = moves.filter { $0.virtualRouter == address.virtualRouter }.map(\.from)
      let mayHaveLeftHere: Bool = formerHolders.isEmpty || formerHolders.contains(status.node)
      let isRepeated: Bool = status.drain != nil && mayHaveLeftHere && !status.summary.isOnlyUnverified(address)
      let isStuck: Bool = isDemoted && !address.isReady
      guard isRepeated || isStuck else { continue }
      throw failure(
        "\(status.node) is drained, but \(address.affectedTitle) is unreachable on \(holder.node) "
          + "(if clients get no answer either, run `vipctl resume` on \(status.node))")
    }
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
