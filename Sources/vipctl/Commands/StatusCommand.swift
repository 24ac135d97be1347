// vipctl status: whether something is wrong, and where each address is.

import ArgumentParser
import HostTools
import Status

struct StatusCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status",
    abstract: "Show the state of each address, where it is, and what is wrong.",
    discussion: """
      An address is held if a kernel has it, healthy if its checks pass there, and reachable if another node has just got \
      an answer from it, which needs `verify` in the cluster file.

      Shows what this node knows. With --details, also why: the elections, the trackers, and what the other nodes send. A Backup \
      sends no advertisements, so "never" heard is normal for a peer that has not been Active since this vipd started.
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
      let status = try await settledStatus()
      let lastMove = await daemon.client.lastMove()
      Terminal.write(OverviewPage(status: status, lastMove: lastMove, width: Terminal.columns, style: color.style).text)
      if details {
        Terminal.write("\n" + DetailsPage(status: status, width: Terminal.columns, style: color.style).text)
      }
    }
  }

  /// People ask right after they have started vipd. Its first checks, its first election, and the other nodes' first reports take
  /// about a second.
  private func settledStatus() async throws -> NodeStatus {
    let deadline = ContinuousClock.now + .seconds(5)
    while true {
      let status = try await daemon.client.status()
      let awaitsReports = status.uptime < .seconds(2) && status.nodes?.allSatisfy(\.isCurrent) == false
      guard status.clusterSummary.level == .starting || awaitsReports, ContinuousClock.now < deadline else {
        return status
      }
      try await Task.sleep(for: .milliseconds(100))
    }
  }
}
