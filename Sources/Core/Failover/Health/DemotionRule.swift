// Implements `verify: {failover: true}`: a holder that the standbys cannot reach demotes itself in that virtual router.
//
// A demotion lowers the priority like a failed check with a small weight, so that the election moves the addresses. It
// begins when all of these conditions have been true for two seconds:
//
// 1. The holder's hooks have finished. A hook may be what routes the clients to the holder.
// 2. No standby can connect to the address, although some node has reached it before.
// 3. Some node can connect to the same port on a standby's own address. Otherwise a move would not help.
// 4. The holder's checks pass, or that standby is no less healthy. A check may fail on all nodes for days.
//
// It ends when a standby has reached the address on the demoted node for two seconds. `DemotionExpiry` ends it
// without that proof, but only after ten minutes.
//
// The rule runs outside of `Node`, because its evidence comes from status reports, which the VRRP thread never decodes.

import NetworkTypes
import Peers
import VRRP

/// Decides when this node's demotions begin and end.
public struct DemotionRule: Sendable {
  /// For how long after a change of roles a result of `verify` may still describe the time before it: the wait for the
  /// next attempt, and two timeouts.
  public static let settlingTime = Duration.milliseconds(3300)
  private static let confirmationTime = Duration.seconds(2)
  /// A failed check may be about to move the addresses by itself, which leaves no demotion behind.
  private static let confirmationTimeBesideFailedCheck: Duration = .seconds(4)
  /// A standby's report is fresh while none of its hellos is overdue.
  private static let maxReportAge = PeerTiming.helloInterval * 1.5

  /// What is known about one virtual router that has exactly one holder.
  public struct Evidence: Sendable {
    /// For how long the holder has had the addresses.
    public var tenure: Duration
    public var isDemoted = false
    /// Whether the holder was demoted as a closed standby. Only the holder knows that.
    public var wasClosedStandby: Bool = false
    public var isAddressOwner = false
    public var followsPrimary = false
    public var hasFailedCheck = false
    public var areHooksUnfinished = false
    /// Whether any live node has ever reached the addresses, on any holder.
    public var wasEverReached = false
    /// The other live nodes.
    public var standbys: [Standby] = []
    /// The nodes that accept connections to the verified port on their own address, as tested by another node.
    public var openNodes: Set<String> = []

    public init(tenure: Duration) { self.tenure = tenure }
  }

  /// What one standby reports about its attempts to reach the virtual addresses.
  public struct Standby: Sendable {
    public enum Result: Sendable {
      case unknown
      case reaches
      /// The standby can connect, but some attempts fail, or the responses are wrong.
      case connects
      case cannotConnect
    }

    var name: String
    var result: Result
    /// Whether the result is recent, and was measured in the standby's present role.
    var isFresh: Bool
    /// Whether faults cost the standby more priority than the holder.
    var isLessHealthy: Bool

    /// - Parameters:
    ///   - reportAge: the time since the standby's last hello.
    ///   - roleAge: for how long the standby has been in its role.
    public init(name: String, result: Result, reportAge: Duration, roleAge: Duration, isLessHealthy: Bool) {
      self.isLessHealthy = isLessHealthy
      self.name = name
      self.result = result
      isFresh = DemotionRule.isFresh(reportAge: reportAge) && roleAge >= settlingTime
    }
  }

  public enum Change: Sendable { case demote, restore }

  public enum Verdict: Sendable, Equatable {
    /// The conditions for this change are met now. It is made only if they stay met for two seconds.
    case change(Change)
    /// The evidence shows no outage.
    case noOutage
    /// No standby can connect, but the rule does not act.
    case withheld(Reason)
  }

  /// Why an unreachable holder does not demote itself.
  public enum Reason: Sendable {
    case followsPrimary, addressOwner, alreadyDemoted, failedCheck, unfinishedHook, neverReached, noOpenStandby
  }

  private var confirmations: Confirmations<Change> = Confirmations()

  public init() {}

  /// Whether a change is being confirmed. The caller must then evaluate several times a second.
  public var isConfirming: Bool { confirmations.isPending }

  /// Returns the changes that this node must make now.
  ///
  /// - Parameter held: the evidence for each virtual router with `failover: true` that this node holds.
  public mutating func evaluate(_ held: [VRID: Evidence], at now: Instant) -> [VRID: Change] {
    let proposals = held.compactMapValues { evidence -> (change: Change, time: Duration)? in
      guard case .change(let change) = Self.verdict(on: evidence) else { return nil }
      return (change, evidence.hasFailedCheck ? Self.confirmationTimeBesideFailedCheck : Self.confirmationTime)
    }
    return confirmations.confirm(proposals, at: now)
  }

  /// Judges the evidence of one moment. The holder acts on the verdict, and every node's status explains it.
  public static func verdict(on evidence: Evidence) -> Verdict {
    guard evidence.tenure >= settlingTime else { return .noOutage }
    let freshResults = evidence.standbys.filter(\.isFresh).map(\.result)
    if evidence.isDemoted, freshResults.contains(.reaches) { return .change(.restore) }

    // Be conservative: a demotion needs a fresh failure, and any standby's success prevents it, even an older one.
    let canAnyConnect = evidence.standbys.contains { [.reaches, .connects].contains($0.result) }
    guard freshResults.contains(.cannotConnect), !canAnyConnect else { return .noOutage }

    if evidence.followsPrimary { return .withheld(.followsPrimary) }
    if evidence.isAddressOwner { return .withheld(.addressOwner) }
    if evidence.isDemoted { return .withheld(.alreadyDemoted) }
    let hasEqualStandby = evidence.standbys.contains { evidence.openNodes.contains($0.name) && !$0.isLessHealthy }
    if evidence.hasFailedCheck, !hasEqualStandby { return .withheld(.failedCheck) }
    if evidence.areHooksUnfinished { return .withheld(.unfinishedHook) }
    // This only confirms a demotion, and a node whose port is closed may be unable to find an open standby.
    if evidence.wasClosedStandby { return .change(.demote) }
    guard evidence.wasEverReached else { return .withheld(.neverReached) }
    return evidence.hasOpenStandby ? .change(.demote) : .withheld(.noOpenStandby)
  }

  /// Whether a node's report counts as evidence, given the time since its last hello.
  public static func isFresh(reportAge: Duration) -> Bool { reportAge <= maxReportAge }
}

extension DemotionRule.Evidence {
  /// Whether some node can connect to the port on a standby's own address.
  public var hasOpenStandby: Bool { standbys.contains { openNodes.contains($0.name) } }

  /// Whether a standby has just had an answer from the addresses on this holder.
  public var isReached: Bool {
    tenure >= DemotionRule.settlingTime && standbys.contains { $0.isFresh && $0.result == .reaches }
  }

  /// Whether the holder should try the standbys' own addresses. With two nodes, no other node can do that.
  public var needsOutageSurvey: Bool { standbys.contains { $0.result == .cannotConnect } }
}
