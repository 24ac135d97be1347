import NetworkTypes
import VRRP

/// All decisions of `verify: {failover: true}` on one node: when it surveys the standbys, when its demotions begin and
/// end, and which closed ports it warns about.
public struct DemotionPolicy: Sendable {
  /// What the node knows at one moment.
  public struct Evidence: Sendable {
    /// For each virtual router with `failover: true` that this node alone holds.
    public var held: [VRID: DemotionRule.Evidence]
    /// For each virtual router in which this node is demoted.
    public var demoted: [VRID: DemotionExpiry.Evidence]
    /// The healthy standbys whose port is closed at the moment.
    public var closedStandbys: [ClosedPortWatch.Standby]
    /// For each virtual router with `failover: true`.
    public var ownPorts: [VRID: ClosedStandbyRule.Evidence]

    public init(
      held: [VRID: DemotionRule.Evidence], demoted: [VRID: DemotionExpiry.Evidence],
      closedStandbys: [ClosedPortWatch.Standby], ownPorts: [VRID: ClosedStandbyRule.Evidence]
    ) {
      self.ownPorts = ownPorts
      self.held = held
      self.demoted = demoted
      self.closedStandbys = closedStandbys
    }
  }

  public enum Action: Sendable, Equatable {
    /// Survey the standbys' ports once a second in these virtual routers, and in no others.
    case surveyOutages(Set<VRID>)
    case demoteHolder(VRID)
    case demoteStandby(VRID)
    case restore(VRID)
    case expire(VRID)
  }

  public private(set) var closedPorts = ClosedPortWatch()
  private var rule = DemotionRule()
  private var standbyRule = ClosedStandbyRule()
  private var expiry = DemotionExpiry()
  private var isSurveying = false

  public init() {}

  /// Whether a change is being confirmed. The caller must then evaluate several times a second.
  public var isConfirming: Bool { rule.isConfirming || standbyRule.isConfirming }

  /// Records `vipctl resume --force`. A port that looks closed now no longer demotes it.
  public mutating func overruleClosedPorts() { standbyRule.overrule() }

  /// Returns what the node must do now, in order.
  public mutating func evaluate(_ evidence: Evidence, at now: Instant) -> [Action] {
    var actions: [Action] = []
    // The request is repeated during an outage, because a reload may have ended the survey.
    let outages = Set(evidence.held.filter(\.value.needsOutageSurvey).keys)
    if isSurveying || !outages.isEmpty { actions.append(.surveyOutages(outages)) }
    isSurveying = !outages.isEmpty

    for (vrid, change) in rule.evaluate(evidence.held, at: now).sorted(by: { $0.key < $1.key }) {
      actions.append(change == .demote ? .demoteHolder(vrid) : .restore(vrid))
    }
    actions += expiry.evaluate(evidence.demoted, at: now).map(Action.expire)
    for (vrid, change) in standbyRule.evaluate(evidence.ownPorts, at: now).sorted(by: { $0.key < $1.key }) {
      actions.append(change == .demote ? .demoteStandby(vrid) : .restore(vrid))
    }
    closedPorts.update(closed: evidence.closedStandbys, at: now)
    return actions
  }
}
