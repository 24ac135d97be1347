import Configuration
import TextOutput
import Watches

/// The tracker kind `script`. There is at most one run at a time, and a result at the timeout at the latest, even if
/// the script, its children, or the file system hang.
struct ScriptProbe: Probe {
  /// How long `stop` waits for a killed run to end.
  private static let killTimeout = Duration.seconds(1)

  private let script: Invocation
  private let timeout: Duration
  private let descriptors: any DescriptorWaiting
  /// The current run, or a killed one that may not have ended.
  private var run: ScriptRun?
  let changes: ChangeWatch?

  init(_ check: ClusterConfiguration.ScriptCheck, of tracker: ClusterConfiguration.Tracker, _ host: TrackerHost) {
    var script = Invocation(
      check.command, user: tracker.user ?? host.helperUser, environment: ["VIPD_TRACKER": tracker.name.rawValue])
    script.hasHelperGroups = tracker.user == nil
    self.script = script
    timeout = tracker.timeout
    descriptors = host.descriptors
    changes = ClusterConfiguration.ScriptCheck.port(in: check.words).flatMap(ChangeWatch.listeners)
  }

  mutating func check() async -> CheckResult {
    if let killed = run {
      let hasEnded = await killed.result(within: timeout) != nil
      guard hasEnded, !Task.isCancelled else { return CheckResult(.timeout, killed.hangDetail) }
    }
    let run = ScriptRun(script, descriptors: descriptors)
    self.run = run
    guard let result = await run.result(within: timeout) else {
      run.kill()
      return CheckResult(.timeout, "timed out after \(timeout.written), \(run.killDetail)")
    }
    self.run = nil
    return result
  }

  mutating func stop() async {
    guard let run else { return }
    run.kill()
    // This task is cancelled, so it cannot wait itself.
    await Task.detached { _ = await run.result(within: Self.killTimeout) }.value
  }
}
