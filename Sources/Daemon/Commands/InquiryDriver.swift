import ControlAPI
import Failover
import HostTools
import NetworkTypes
import Status
import VRRP

/// Asks the ``HandoverGate`` about a command, and gets it evidence that is newer than that command.
struct InquiryDriver {
  /// What a command waits for before it takes the verdict.
  enum Patience {
    case none
    /// New evidence. vipctl waits for the concerns that may pass, and shows the admin what those are.
    case evidence
    /// Those concerns too.
    case passingConcerns
  }

  private static let pollInterval: Duration = .milliseconds(100)
  /// The time for a request to spread, for a survey, and for a brief concern to pass.
  private static let minTimeLimit: Duration = PortSurvey.interval + PortSurvey.maxDelay

  let context: NodeContext
  /// Returns the present view of the cluster.
  let view: nonisolated(nonsending) () async -> ClusterView
  let requestRecheck: () -> Void

  /// The caller must act on the verdict before it suspends again, because the next hello can change it.
  ///
  /// - Parameter requireWanted: throws if another command has canceled this one.
  /// - Throws: Also if vipd stops, or the admin interrupts the command.
  nonisolated(nonsending) func verdict(
    on command: HandoverGate.Command, awaiting patience: Patience, requireWanted: () throws(ControlFailure) -> Void = {}
  ) async throws(ControlFailure) -> HandoverVerdict {
    let start: Instant = .now()
    let begin: Duration = Rechecks.name(atUptime: start - context.startedAt)
    var nextRequest: Instant = start
    while true {
      let view: ClusterView = await view()
      try context.requireRunning()
      try requireWanted()
      guard !Task.isCancelled else { throw ControlFailure("the command was interrupted, and has changed nothing") }
      let now: Instant = .now()
      let readiness: [VRID: Readiness] = patience == .none ? view.readiness : view.readiness(since: begin)
      let verdict: HandoverVerdict = HandoverGate(of: context.driver.node, given: readiness, at: now).verdict(
        on: command)
      guard !verdict.isAdmitted, patience != .none else { return verdict }
      // Also before a refusal, so that a repetition of the command finds a repair.
      if now >= nextRequest {
        requestRecheck()
        nextRequest = now + Rechecks.requestInterval
      }
      let mayPass: Bool = patience == .passingConcerns && verdict.awaitedCondition != nil
      let limit: Duration = verdict.awaitsEvidence ? timeLimitOfEvidence : mayPass ? Self.minTimeLimit : .zero
      guard now - start < limit else { return verdict }
      let nextPoll: Instant = now + Self.pollInterval
      while .now() < nextPoll { await context.driver.nextEvent(before: nextPoll) }
    }
  }

  /// A run that began before the request must end first.
  private var timeLimitOfEvidence: Duration {
    let slowestRun: Duration = context.cluster.trackers.map(\.timeout).max() ?? .zero
    return max(Self.minTimeLimit, slowestRun * 2 + PortSurvey.maxDelay)
  }
}

extension ControlFailure {
  /// The failure of a drain or a move that is not admitted.
  init(_ verdict: HandoverVerdict, prefix: String = "") {
    self.init(prefix + verdict.message)
    awaitedCondition = verdict.awaitedCondition
  }
}
