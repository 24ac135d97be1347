import ArgumentParser
import HostTools
import Status

/// vipctl status: whether something is wrong, and where each address is.
struct StatusCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status",
    abstract: "Show the state of each address, where it is, and what is wrong.",
    discussion: """
      An address is held if a kernel has it, passes its checks (state `healthy`) if they pass there, and is reachable if another node has just received \
      a response from it, which requires `verify` in the cluster file.

      Shows what this node knows. A Backup sends no advertisements, so "never" heard is normal for a peer that has \
      not been Active since this vipd started.
      """)

  @Flag(help: "Also show the elections, the trackers, and the peers.")
  var details = false

  @Flag(help: "Print vipd's JSON object instead of a table.")
  var json = false

  @OptionGroup var color: ColorOptions
  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    if json {
      // Print the response unchanged, so that nothing is lost that a newer vipd adds.
      Terminal.write(String(decoding: try await daemon.client.statusJSON(), as: UTF8.self))
    } else {
      let status = try await daemon.settledStatus()
      let lastMove = await daemon.client.lastMove()
      Terminal.write(
        OverviewPage(status: status, lastMove: lastMove, width: Terminal.outputWidth, style: color.style).text)
      if details {
        Terminal.write("\n" + DetailsPage(status: status, width: Terminal.outputWidth, style: color.style).text)
      }
    }
  }
}

extension DaemonOptions {
  private static let maxSettlingTime = Duration.seconds(5)
  private static let timeForFirstReports = Duration.seconds(2)
  private static let pollInterval = Duration.milliseconds(100)

  /// The status once vipd has finished starting, or after ``maxSettlingTime``.
  ///
  /// People ask right after they have started vipd. Its first checks, its first election, and the other nodes' first
  /// reports take about a second. Nor should a restart of vipd alarm a monitoring system.
  func settledStatus() async throws(ClientFailure) -> NodeStatus {
    let deadline = ContinuousClock.now + Self.maxSettlingTime
    while true {
      let status = try await client.status()
      let lacksReports = status.nodes.contains { !$0.isAlive }
      let awaitsReports = lacksReports && status.uptime < Self.timeForFirstReports
      let summary = status.summary
      let warnsBeforeFirstCheck = summary.level == .warning && summary.addresses.contains { $0.state == .starting }
      let isStarting = summary.level == .starting || warnsBeforeFirstCheck || awaitsReports
      guard isStarting, ContinuousClock.now < deadline else { return status }
      try? await Task.sleep(for: Self.pollInterval)
    }
  }
}
