import Failover
import NetworkTypes

/// One command's wait for evidence that is newer than that command. The daemon, vipctl, and the simulator run it.
///
/// The caller passes in its present view of the cluster, and does what the step says, until a verdict is final. The
/// inquiry's clock is vipd's uptime in that view.
public struct Inquiry: Sendable {
  /// The time for a request to spread, for a survey, and for a brief concern to pass.
  public static let patience: Duration = PortSurvey.interval + PortSurvey.maxDelay
  /// Enough to find a closed port, and to confirm the demotion.
  private static let patienceOfResume: Duration = .seconds(8)
  /// The request is repeated after this time, because a failed check may pass long before its next regular run.
  private static let requestInterval: Duration = .seconds(5)
  private static let pollInterval: Duration = .milliseconds(100)
  /// For a command that may poll for minutes, or repeats a whole request.
  public static let backoff: Duration = .milliseconds(200)

  /// What the caller must do next.
  public struct Step<Verdict> {
    /// What the evidence shows so far.
    public let verdict: Verdict
    /// Whether to ask the nodes for new evidence now. A refusal does that too, so that a repetition finds a repair.
    public var requestsRecheck: Bool = false
    /// How long to wait before the next step; nil if the verdict is final.
    public var wait: Duration?
  }

  /// The uptime at the first step. Older evidence does not count.
  private var begin: Duration = .zero
  private var lastUptime: Duration?

  public init() {}

  /// A step of a command that gives addresses away.
  ///
  /// Only a file waits here for a concern to pass. vipctl repeats a drain or a move instead, and tells the admin why.
  ///
  /// - Parameter slowestRun: the longest timeout of a health check.
  public mutating func step(
    of command: HandoverGate.Command, on node: Node, in view: ClusterView, slowestRun: Duration, at now: Instant
  ) -> Step<HandoverVerdict> {
    advance(to: view.cluster.local.uptime)
    let verdict: HandoverVerdict = HandoverGate(of: node, given: view.readiness(since: begin), at: now).verdict(
      on: command)
    guard !verdict.isAdmitted else { return Step(verdict: verdict) }
    var limit: Duration = .zero
    if verdict.awaitsEvidence {
      // A run that began before the request must end first.
      limit = max(Self.patience, slowestRun * 2 + PortSurvey.maxDelay)
    } else if case .removal = command, verdict.awaitedCondition != nil {
      limit = Self.patience
    }
    return step(beyond: verdict, view.freshness(), wait: age < limit ? Self.pollInterval : nil)
  }

  /// Whether to repeat a drain or a move that was refused for a concern that may pass, this long after its first request.
  public static func repeats(after time: Duration) -> Bool { time < patience }

  /// A step of `vipctl wait`. Its timeout also covers the times without a status, so the caller applies that.
  ///
  /// - Parameter plainNodes: the nodes that the admin vouches for, because they run another VRRP daemon.
  public mutating func stepOfWait(in status: NodeStatus, plainNodes: [String])
    -> Step<[(address: String?, reason: WaitReason)]>
  {
    advance(to: status.uptime)
    let reasons: [(address: String?, reason: WaitReason)] = status.waitReasons(since: begin, plainNodes: plainNodes)
    return reasons.isEmpty ? Step(verdict: []) : step(beyond: reasons, status.freshness, wait: Self.backoff)
  }

  /// A step of `vipctl resume`, which lets the other nodes test this node's port. vipd judges the result.
  public mutating func stepOfResume(in status: NodeStatus) -> Step<Void> {
    advance(to: status.uptime)
    guard status.awaitsPortSurvey(since: begin), age < Self.patienceOfResume else { return Step(verdict: ()) }
    return step(beyond: (), status.freshness, wait: Self.pollInterval)
  }

  private var age: Duration { (lastUptime ?? begin) - begin }

  /// The inquiry begins again if vipd has restarted.
  private mutating func advance(to uptime: Duration) {
    defer { lastUptime = uptime }
    if let lastUptime, lastUptime <= uptime { return }
    begin = Rechecks.name(atUptime: uptime)
  }

  /// The step after a verdict that new evidence may change. Another command's request serves this one too.
  private func step<Verdict>(beyond verdict: Verdict, _ freshness: Freshness, wait: Duration?) -> Step<Verdict> {
    let hasRecentRequest: Bool = freshness.hasRequest(since: begin + max(.zero, age - Self.requestInterval))
    return Step(verdict: verdict, requestsRecheck: !hasRecentRequest, wait: wait)
  }
}
