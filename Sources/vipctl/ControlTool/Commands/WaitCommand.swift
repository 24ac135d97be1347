import ArgumentParser
import HostTools
import Status
import TextOutput

/// vipctl wait: returns when the next node may be taken away.
struct WaitCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "wait", abstract: "Wait until the next node may be taken away.",
    discussion: """
      Returns when this node is healthy and not drained, and each of its addresses is held, is reachable if it has \
      `verify`, and has a ready successor that is past its failback delay, and no failback is pending. Another node \
      may be drained or down if there is a ready successor without it. An address with a single node needs no successor.

      Only evidence counts that is newer than this command, so all nodes repeat their checks and probes. With --url, \
      and beside vipd 0.12, it waits for their next regular results instead. It does not return while this node's cluster file \
      is invalid or was refused. It also waits for a vipd that is not running yet.

      Exit codes: 0 the next node may be taken away; 1 the timeout has passed, or vipd cannot be asked; 64 usage error.
      """)
  private static let pollInterval: Duration = .milliseconds(200)
  /// A healthy cluster takes this long to repeat its checks.
  private static let usualTime: Duration = .seconds(3)
  /// A check that has failed may pass long before its next regular run.
  private static let recheckInterval: Duration = .seconds(5)
  private static let maxListedAddresses: Int = 4

  @Option(help: ArgumentHelp("Give up after this time, at least 2s. \(TimeSpan.examples)", valueName: "time"))
  var timeout: TimeSpan = TimeSpan(.seconds(300))

  @Option(
    help: ArgumentHelp(
      "A node that runs keepalived or another VRRP daemon, and so cannot report its health. Can be repeated.",
      valueName: "node"))
  var assumeReady: [String] = []

  @OptionGroup var daemon: DaemonAddress

  func validate() throws { try timeout.require(atLeast: .seconds(2), for: "--timeout") }

  func run() async throws {
    let client = ControlClient(endpoint: daemon.endpoint, timeout: DaemonOptions.standardTimeout)
    let start = ContinuousClock.now
    var shown: [String] = []
    var first: NodeStatus?
    var lastUptime: Duration = .zero
    while true {
      let waited = ContinuousClock.now - start
      let lines: [String]
      do throws(ClientFailure) {
        let status = try await client.status()
        let hasRestarted: Bool = status.uptime < lastUptime
        let origin: NodeStatus = hasRestarted ? status : first ?? status
        first = origin
        lastUptime = status.uptime
        let begin: Duration = origin.uptime
        let hasAsked: Bool = status.hasRequestedRecheck(since: max(begin, status.uptime - Self.recheckInterval))
        if !hasAsked, status.freshness != nil { try await client.requestRecheck() }
        var reasons: [(address: String?, reason: WaitReason)] = status.waitReasons(
          since: begin, plainNodes: assumeReady)
        if status.hasRegularResults(since: origin) { reasons.removeAll { $0.reason == .oldVersion } }
        lines = Self.lines(for: reasons)
        if lines.isEmpty { return Terminal.write(printable("ready; \(status.summary.firstLine)") + "\n") }
      } catch {
        guard error.isOutage else { throw error }
        lines = [error.description]
      }
      guard waited < timeout.duration else {
        throw CommandFailure("not ready after \(timeout.duration.inWords): \(lines.joined(separator: "; "))")
      }
      if waited >= Self.usualTime {
        for line in lines where !shown.contains(line) { Terminal.write("waiting: \(line)\n") }
        shown = lines
      }
      try await Task.sleep(for: Self.pollInterval)
    }
  }

  /// One line for all addresses that share a reason.
  static func lines(for reasons: [(address: String?, reason: WaitReason)]) -> [String] {
    reasons.map(\.reason).uniqued.map { reason in
      let addresses = reasons.filter { $0.reason == reason }.compactMap(\.address)
      let subject = addresses.count > maxListedAddresses ? "\(addresses.count) virtual routers" : addresses.inWords
      return printable(addresses.isEmpty ? reason.sentence : "\(subject): \(reason.sentence)")
    }
  }
}
