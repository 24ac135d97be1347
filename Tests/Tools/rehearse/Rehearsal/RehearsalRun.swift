import Configuration
import Glibc
import Testbed
import TextOutput

/// A rehearsal: starts the cluster, waits until its addresses are held, injects one fault after another on the holder,
/// and compares each outage with the prediction.
struct RehearsalRun: Sendable {
  var configuration: ClusterConfiguration
  /// Only these virtual routers. Default: all.
  var routers: Set<VirtualRouterName> = []
  /// Only these faults. Default: all.
  var faults: Set<RehearsalFault.Keyword> = []
  /// How often each fault is injected.
  var runs = 1
  /// Keeps the cluster running at the end, until the task is cancelled.
  var keep = false
  /// Whether a check that fails before the first fault is an error. A user's own checks may need more than the stubs.
  var requiresPassingChecks = false

  private let daemon: DaemonUnderTest
  private let tell: @Sendable (News) -> Void

  /// Progress reports.
  enum News: Sendable {
    /// A step has begun: its number and the number of steps.
    case step(Int, of: Int, String)
    /// The state of the step; changes several times a second.
    case live(String)
    /// A virtual router has its holder, and the faults follow.
    case began(RehearsalReport.Router)
    case row(RehearsalReport.Row)
    /// The cluster keeps running: the command that opens a shell in each node.
    case kept([(node: String, command: String)])
  }

  /// - Parameter tell: called from any thread.
  init(
    _ configuration: ClusterConfiguration, daemon: DaemonUnderTest, tell: @escaping @Sendable (News) -> Void = { _ in }
  ) {
    self.configuration = configuration
    self.daemon = daemon
    self.tell = tell
  }

  /// Performs it and removes everything at the end, also after an error and if the task is cancelled.
  ///
  /// - Parameter publish: gets the complete report while the cluster is still running.
  @discardableResult
  func perform(
    _ publish: @Sendable (RehearsalReport) throws -> Void = { _ in }
  ) async throws -> RehearsalReport {
    let plans = configuration.virtualRouters.filter { routers.isEmpty || routers.contains($0.name) }.map { router in
      (router, configuration.faults(of: router).filter { faults.isEmpty || faults.contains($0.keyword) })
    }
    let steps = 1 + plans.map { $0.1.count * 2 * runs }.reduce(0, +)
    tell(.step(1, of: steps, "building \(configuration.nodes.count) nodes"))
    return try await Testbed.with(configuration.testbedLayout) { testbed in
      let harness = try await RehearsalHarness(configuration, testbed, daemon: daemon)
      tell(.step(1, of: steps, "waiting until the addresses are held"))
      if requiresPassingChecks { try await harness.waitForPassingChecks() }
      var report = RehearsalReport(cluster: configuration.name)
      for (router, faults) in plans {
        var rehearsal = try RouterRehearsal(router, harness, tell: tell)
        let step = 2 + report.routers.map(\.rows.count).reduce(0, +)
        let result = try await rehearsal.perform(faults, runs: runs, step: step, of: steps)
        report.routers.append(result)
        let stall = result.traffic.map(\.longestStall).max() ?? .zero
        for (time, text) in [
          (result.longestHiccup, "without an answer although the address did not move: this limits the precision"),
          (stall, "without CPU time for the measuring client: an outage may be longer than measured"),
        ] where time > .milliseconds(20) {
          report.notes.append("\(router.name): this machine is busy, up to \(time.inWords) \(text)")
        }
        for (node, trackers) in harness.trackers().sorted(by: { $0.key < $1.key }) {
          let notes = trackers.filter { !$0.up }.map { "tracker \($0.name) fails on \(node): \($0.detail)" }
          report.notes += notes.filter { !report.notes.contains($0) }
        }
      }
      report.notes = await harness.stubs.notes.uniqued + report.notes
      try publish(report)
      if keep { try await wait(in: testbed) }
      return report
    }
  }

  private func wait(in testbed: Testbed) async throws {
    // Without root, the cluster is in a user namespace.
    let options = geteuid() == 0 ? "-n -m -u -i -p" : "-U --preserve-credentials -n -m -u -i -p"
    let commands = (testbed.nodes + [testbed.client]).compactMap { node in
      (try? node.living()).map { (node.name, "nsenter -t \($0.first.processIdentifier) \(options)") }
    }
    tell(.kept(commands))
    while !Task.isCancelled { try? await Task.sleep(for: .seconds(3600)) }
  }
}
