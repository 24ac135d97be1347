import Configuration
import Failover
import HostTools
import NetworkTypes
import ProblemTypes
import Status

/// Compares the files on disk with those in effect, and knows what a restart would make of them.
final class DiskWatch {
  /// When the last comparison began.
  private(set) var examinedAt: Instant = .now()
  /// Why a restart would fail, or apply what a reload refuses; nil if nothing is known against it.
  private(set) var restartObstacle: String?

  /// Whether a comparison since the last rejected reload has found the files that are in effect.
  private(set) var isUnchanged: Bool = true

  private var accepted: LoadedConfiguration
  /// The file that was on disk at the last trial, if that has refused it.
  private var refused: ClusterConfiguration?
  private var state: ClusterSource.DiskState = .unchanged
  private var isRequested: Bool = false
  /// Whether a regular comparison waits for the disk.
  private var isBusy: Bool = false
  private let source: ClusterSource
  private let context: NodeContext

  init(_ context: NodeContext, source: ClusterSource, accepted: LoadedConfiguration) {
    self.context = context
    self.source = source
    self.accepted = accepted
  }

  /// What would go wrong if vipd or a helper restarted now, and read the files on disk.
  func problems(wasReloadRejected: Bool) -> [Problem] {
    if case .unreadable(let problems) = state { return problems }
    guard state != .unchanged, !wasReloadRejected else { return [] }
    let effect: String = state == .invalid ? "would fail, because it is invalid" : "would apply it untried"
    let text = "\(source.path) was edited but not reloaded, so a restart or a reboot \(effect)"
    return [Problem(.notReloaded, text, advice: "run `vipctl reload`, or undo the edit")]
  }

  func recordReload(of loaded: LoadedConfiguration) {
    accepted = loaded
    refused = nil
    state = .unchanged
    restartObstacle = nil
  }

  func recordTrial(of file: ClusterConfiguration, isRefused: Bool) {
    refused = isRefused ? file : nil
  }

  func recordRejection() {
    isUnchanged = false
    request()
  }

  /// Makes the next comparison due now.
  func request() { isRequested = true }

  /// Whether ``examine()`` must be called now.
  func takeDueComparison(at now: Instant) -> Bool {
    guard !isBusy, isRequested || now - examinedAt >= ConfigurationStatus.examinationInterval else { return false }
    isBusy = true
    return true
  }

  nonisolated(nonsending) func examine() async {
    defer { isBusy = false }
    isRequested = false
    let begin: Instant = .now()
    let compared: LoadedConfiguration = accepted
    let found: ClusterSource.DiskState = await source.diskState(since: compared)
    // A reload has come between.
    guard compared.digest == accepted.digest, compared.requiredFiles == accepted.requiredFiles else { return request() }
    examinedAt = begin
    let obstacle: String? = obstacle(in: found) ?? obstacleOfWithheldAddress
    if found != state || obstacle != restartObstacle { context.reporter.statusChanged() }
    state = found
    isUnchanged = found == .unchanged
    restartObstacle = obstacle
  }

  /// A restart does not end a refusal. The successor may have the same file, and know nothing of the other host.
  private var obstacleOfWithheldAddress: String? {
    context.withheldAddresses.min().map { address in
      "a reload refuses \(source.path), because another host has \(address) (correct the file on all nodes, and reload)"
    }
  }

  private func obstacle(in state: ClusterSource.DiskState) -> String? {
    let cure: String = "`vipctl reload --dry-run` shows why; correct the file, or undo the edit"
    switch state {
    case .unchanged: return nil
    case .unreadable(let problems): return problems.first?.sentence
    case .invalid: return "\(source.path) is invalid, so vipd would not start again (\(cure))"
    case .edited(let file):
      let hostAddresses: Set<IPAddress> = Set(context.driver.node.host.interfaces.flatMap(\.addresses).map(\.ip))
      guard let node = file.node(named: context.name) ?? (try? file.node(holding: hostAddresses)) else {
        return "\(source.path) no longer names this node, so vipd would not start again (reload, or undo the edit)"
      }
      let isRefused: Bool =
        file == refused || context.driver.checks.rejection(of: file.virtualRouters(for: node.name)) != nil
      return isRefused ? "a reload refuses \(source.path), but a restart or a reboot would apply it (\(cure))" : nil
    }
  }
}
