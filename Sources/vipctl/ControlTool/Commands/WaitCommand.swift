import ArgumentParser
import HostTools
import Status
import TextOutput

/// vipctl wait: returns when the addresses can do without another node.
struct WaitCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "wait", abstract: "Wait until the addresses can do without another node.",
    discussion: """
      Run it between the nodes of a rolling reboot or upgrade. All nodes repeat their health checks and probes. The command \
      says what it waits for, and returns once the new results show that:

      - this node is healthy, and not drained;
      - each address is served, and no failback is pending;
      - each address with several nodes has a ready successor;
      - no node has an invalid or refused cluster file on its disk.

      A third node may be drained or down, because the command answers only for the addresses. It does not count a \
      Swarm's quorum, so run `docker node ls` before you take a manager down.

      With --url, the command cannot ask for new results, and waits for the next regular ones.

      Exit codes: 0 the addresses are ready; 1 the timeout has passed, or vipd cannot be asked; 64 usage error.
      """)
  /// A healthy cluster takes this long to repeat its checks.
  private static let usualTime: Duration = .seconds(3)
  private static let maxListedAddresses: Int = 4

  @Option(help: ArgumentHelp("Give up after this time, such as 90s or 2h. At least 2s.", valueName: "time"))
  var timeout = TimeSpan(.seconds(300))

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
    var inquiry = Inquiry()
    while true {
      let waited = ContinuousClock.now - start
      let lines: [String]
      do throws(ClientFailure) {
        let status = try await client.status()
        let step: Inquiry.Step = inquiry.stepOfWait(in: status, plainNodes: assumeReady)
        if step.requestsRecheck { try await client.requestRecheck() }
        guard step.wait != nil else { return Terminal.write(printable("ready; \(status.summary.firstLine)") + "\n") }
        lines = Self.lines(for: step.verdict)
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
      try await Task.sleep(for: Inquiry.backoff)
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
