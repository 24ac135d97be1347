import Configuration
import ControlAPI
import Failover
import HostTools
import NetworkTypes
import Status

/// Runs the ``Inquiry`` of a command that gives addresses away, on the VRRP thread.
struct InquiryDriver {
  let context: NodeContext
  /// Returns the present view of the cluster.
  let view: nonisolated(nonsending) () async -> ClusterView
  let requestRecheck: () -> Void

  /// The caller must act on the verdict before it suspends again, because the next hello can change it.
  ///
  /// - Parameter requireWanted: throws if another command has canceled this one.
  /// - Throws: Also if vipd stops, or the admin interrupts the command.
  nonisolated(nonsending) func verdict(
    on command: HandoverGate.Command, requireWanted: () throws(ControlFailure) -> Void = {}
  ) async throws(ControlFailure) -> HandoverVerdict {
    var inquiry = Inquiry()
    while true {
      let view: ClusterView = await view()
      try context.requireRunning()
      try requireWanted()
      try context.requireUninterrupted()
      let slowestRun: Duration = context.cluster.trackers.map(\.timeout).max() ?? .zero
      let step: Inquiry.Step<HandoverVerdict> = inquiry.step(
        of: command, on: context.driver.node, in: view, slowestRun: slowestRun, at: .now())
      if step.requestsRecheck { requestRecheck() }
      guard let wait = step.wait else { return step.verdict }
      let end: Instant = .now() + wait
      while .now() < end { await context.driver.nextEvent(before: end) }
    }
  }
}

extension ControlFailure {
  /// The failure of a drain or a move that is not admitted.
  init(_ verdict: HandoverVerdict, prefix: String = "") {
    self.init(prefix + verdict.message)
    awaitedCondition = verdict.awaitedCondition
  }
}
