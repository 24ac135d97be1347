import ArgumentParser
import ControlAPI
import HostTools
import Status
import TextOutput

/// vipctl drain: takes a node out for maintenance.
struct DrainCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "drain",
    abstract: "Move this node's addresses to other nodes, for maintenance.",
    discussion: """
      The successor first repeats its health checks, which usually takes a second or two. If it is ready, it takes the \
      addresses, and this node serves until then. Otherwise nothing changes, and the command says why. There is a \
      table of the reasons in /usr/share/doc/vipd/guides/Maintenance.md. A reboot usually follows a drain, so the cluster file on \
      disk must be usable too.

      A drained node takes an address only if no node holds it, and does not replace an unhealthy holder. The drain lasts \
      until `vipctl resume`, or until the host boots. With --for, it lasts for that time, also across a reboot.

      With `verify`, the command reports whether the new holder responds. With `verify`'s `failover`, it takes the drain \
      back if no standby can connect. vipd cannot see the health of keepalived, so test such a successor yourself.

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
    if wait != nil, let obstacle = DrainProcedure.obstacleToWaiting(in: status) { throw failure(obstacle) }
    let request = HandoverRequest(
      client: daemon.client,
      send: { first in
        try await daemon.client.drain(for: duration?.duration, force: force, wait: wait != nil, firstRequest: first)
      },
      hints: \.resumeHintsForSuccessors)
    let success: HandoverRequest.Success = try await request.run(from: status)
    var before: NodeStatus = success.before
    // An address may have failed back to this node while vipd waited.
    for (index, address) in before.summary.addresses.enumerated()
    where success.confirmation.virtualRouters?.contains(address.virtualRouter) == true
      && !address.holders.contains(before.node)
    {
      before.summary.addresses[index].holders = [before.node]
    }
    if !success.hasWaited, let after = try? await daemon.client.status() {
      for line in success.before.successorLines(confirmedBy: after) { Terminal.writeToStandardError(line) }
    }
    Terminal.write(printable(success.confirmation.message) + "\n")
    try await perform(
      DrainProcedure(after: before, first: status, isForced: force, waitLimit: wait?.duration), on: before.node)
    if wait != nil { Terminal.write("no connections are left on \(printable(before.node))\n") }
  }

  private func perform(_ procedure: DrainProcedure, on node: String) async throws {
    let begin: ContinuousClock.Instant = .now
    let client: ControlClient = daemon.client
    var procedure: DrainProcedure = procedure
    var progress = DrainProgress()
    while true {
      let outcome: DrainProcedure.Outcome
      switch procedure.step {
      case .succeed: return
      case .fail(let text):
        if let connections = procedure.remainingConnections { Terminal.write(table(of: connections.oldest)) }
        throw failure(text)
      case .checkNewHolders(let moved):
        outcome = .checked(try await NewHolderCheck(client: client, moved: moved, acceptsAnyHolder: true).run())
      case .readHistory: outcome = .history(try await client.history().moves)
      case .readStatus:
        if let connections = procedure.remainingConnections {
          progress.reportIfDue(connections)
          try await Task.sleep(for: Self.pollInterval)
        }
        outcome = .status(try await client.status())
      case .resume:
        _ = try await client.resume(.onlyDrain)
        try await Task.sleep(for: Self.failbackTime)
        outcome = .resumed
      case .moveBack(let routers):
        do {
          let request = HandoverRequest(client: client, send: { _ in try await client.move(routers, to: node) })
          outcome = .movedBack(try await request.run(from: client.status()).confirmation.message)
        } catch {
          outcome = .movedBack("\(node) is resumed, but cannot take it back: \(error)")
        }
      }
      procedure.record(outcome, at: .now - begin)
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
