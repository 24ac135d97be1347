import NetworkTypes
import VRRP

/// Demotes a standby that no node can connect to, before it gets the addresses.
///
/// Otherwise it would take them, fail its clients, and be demoted by ``DemotionRule``. The result is the same, without
/// the outage. The evidence is weaker, because the service may accept only the virtual address. So this demotion ends as
/// soon as anything speaks against it, and is not repeated until the port has been open.
public struct ClosedStandbyRule: Sendable {
  /// Longer than a survey of a live node can be out of date, and shorter than the default failback delay.
  private static let confirmationTime: Duration = .seconds(4)
  private static let rescueTime: Duration = .seconds(2)

  /// What is known about this node in one virtual router with `failover: true`.
  public struct Evidence: Sendable {
    public enum Holder: Sendable {
      case unknown
      /// It answers on its own address and on the virtual one, so a closed port on a standby means something.
      case open
      /// It answers only on the virtual address, as a standby that looks closed would.
      case onlyVirtual
      /// It answers only on its own address, and no standby is open. A standby that looks closed is worth a try.
      case beyondHelp
    }

    public var holder: Holder = .unknown
    /// Whether another node can connect to the port on this node's own address.
    public var isOpen: Bool = false
    /// Whether no node can, and one has tried since this node's vipd is running.
    public var isClosed: Bool = false
    /// Whether this node is a standby whose checks pass. Without a check, the service may run only on the holder.
    public var shouldServe: Bool = false
    /// The kind of this node's demotion. One that has expired is not replaced, because an open port would then end it.
    public var demotion: Demotion.Kind?

    public init() {}
  }

  private var confirmations: Confirmations<DemotionRule.Change> = Confirmations()
  /// The virtual routers in which this node's port was not open at the last evaluation.
  private var doubtful: Set<VRID> = []
  /// Those of them in which the node was demoted, or an admin has overruled the surveys.
  private var settled: Set<VRID> = []

  var isConfirming: Bool { confirmations.isPending }

  /// Records `vipctl resume --force`.
  mutating func overrule() { settled = doubtful }

  /// Returns the changes that this node must make now.
  mutating func evaluate(_ all: [VRID: Evidence], at now: Instant) -> [VRID: DemotionRule.Change] {
    doubtful = Set(all.filter { !$0.value.isOpen }.keys)
    settled = doubtful.filter { settled.contains($0) || all[$0]?.demotion != nil }
    var proposals: [VRID: (change: DemotionRule.Change, time: Duration)] = [:]
    for (vrid, evidence) in all {
      if evidence.demotion == .closedStandby {
        proposals[vrid] = Self.timeToEnd(given: evidence).map { (.restore, $0) }
      } else if evidence.isClosed, evidence.shouldServe, evidence.holder == .open, !settled.contains(vrid) {
        proposals[vrid] = (.demote, Self.confirmationTime)
      }
    }
    return confirmations.confirm(proposals, at: now)
  }

  /// For how long this evidence must hold to end the demotion; nil if it does not end it.
  private static func timeToEnd(given evidence: Evidence) -> Duration? {
    if evidence.isOpen { return .zero }
    return switch evidence.holder {
    case .onlyVirtual: confirmationTime
    case .beyondHelp: rescueTime
    case .open, .unknown: nil
    }
  }
}
