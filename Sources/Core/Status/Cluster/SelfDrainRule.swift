// The rule of `verify: {failover: true}`: a holder that the standbys cannot reach drains itself, as an admin would.
//
// It sits on top of the election, which sees only an ordinary drain. All of this must be true for two seconds:
//
// 1. The holder's checks pass, its hooks have finished, and no node is drained. A hook may be what brings the clients
//    here. And if the first drain has not helped, a second one will not either.
// 2. The successor and another standby, which have both reached the address before, cannot connect to it. No standby
//    reaches it.
// 3. That other standby can connect to the same port on the successor. Otherwise the standbys may be the broken ones.

import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes

public struct SelfDrainRule: Sendable {
  private static let confirmationTime = Duration.seconds(2)
  /// A standby's report counts only while none of its hellos is overdue.
  private static let maxReportAge = PeerTiming.helloInterval * 1.5
  /// After a longer time between two evaluations, this node was stalled, and that may have been the whole outage.
  private static let maxEvaluationGap = Duration.seconds(1)

  /// Since when the conditions have been true, by the virtual router's name.
  private var suspicions: [String: Instant] = [:]
  private var lastEvaluation: Instant?

  public init() {}

  /// Whether the conditions are true, but not for long enough yet. The caller must then evaluate several times a second.
  public var isConfirming: Bool { !suspicions.isEmpty }

  /// - Returns: Why this node must drain itself now; nil if it must not.
  public mutating func evaluate(_ view: ClusterView, at now: Instant) -> Drain.Outage? {
    var earlier = exchange(&suspicions, with: [:])
    if let last = exchange(&lastEvaluation, with: now), now - last > Self.maxEvaluationGap { earlier = [:] }

    let cluster = view.cluster
    let unreachable = view.summary.addresses.filter { address in
      address.holders == [cluster.local.name] && address.outsideView?.isUnableToConnect == true
    }
    for address in unreachable {
      guard let outside = address.outsideView, Self.mayLeave(address, in: cluster),
        Self.standbysBlameHolder(of: address, in: cluster)
      else { continue }
      let since = earlier[address.virtualRouter] ?? now
      suspicions[address.virtualRouter] = since
      guard now - since >= Self.confirmationTime else { continue }
      suspicions = [:]
      return Drain.Outage(
        virtualRouters: unreachable.map(\.virtualRouter), cause: "\(address.title) was unreachable: \(outside.sentence)"
      )
    }
    return nil
  }

  /// Why the holder of an unreachable address stays although the key is set, for the admin. Nil without the key, and if
  /// the reports show no reason that lasts.
  static func obstacle(to address: AddressSummary, of election: ElectionState, in cluster: ClusterReports)
    -> SelfDrainObstacle?
  {
    guard election.failsOver, let outside = address.outsideView, outside.isUnableToConnect else { return nil }
    if election.followsPrimary { return .primary }
    if let drained = cluster.liveNodes.first(where: \.known.report.isDrained) { return .drained(node: drained.name) }
    if address.checks == .failing { return .failedCheck }
    let holders = cluster.liveNodes.filter { address.holders.contains($0.name) }
    if holders.flatMap(\.known.report.health.problems).contains(where: { $0.kind == .failedHook }) {
      return .failedHook
    }
    guard let successor = address.next, cluster.member(successor, in: election.name)?.role.checks != .failing else {
      return .noHealthySuccessor
    }

    let observers = outside.nodes.filter(\.value.hasSucceeded)
    guard observers[successor] != nil, observers.count >= 2 else { return .tooFewObservers }
    let crossChecks = observers.filter { $0.key != successor }.compactMap(\.value.crossCheck)
    let isSuccessorClosed = !crossChecks.isEmpty && !crossChecks.contains { $0.openNodes.contains(successor) }
    return isSuccessorClosed ? .closedPort(successor: successor) : nil
  }

  /// The key, and condition 1.
  private static func mayLeave(_ address: AddressSummary, in cluster: ClusterReports) -> Bool {
    let elections = cluster.local.elections
    let hasKey = elections.contains { $0.name == address.virtualRouter && $0.failsOver }
    let isAnyNodeDrained = cluster.liveNodes.contains(where: \.known.report.isDrained)
    return hasKey && address.checks != .failing && !elections.contains(where: \.areHooksUnfinished) && !isAnyNodeDrained
  }

  /// Conditions 2 and 3.
  private static func standbysBlameHolder(of address: AddressSummary, in cluster: ClusterReports) -> Bool {
    let standbys = cluster.members(of: address.virtualRouter).filter { $0.node != cluster.local.name }
    guard let successor = address.next, !standbys.contains(where: \.mayReachHolder) else { return false }

    var crossChecks: [String: CrossCheck] = [:]
    for standby in standbys where standby.known.age <= maxReportAge {
      // The outside view leaves out the results that may be about the previous holder.
      guard let result = address.outsideView?.nodes[standby.node], result.hasSucceeded else { continue }
      crossChecks[standby.node] = result.crossCheck
    }
    guard crossChecks.removeValue(forKey: successor) != nil else { return false }
    return crossChecks.values.contains { $0.openNodes.contains(successor) }
  }
}

/// What keeps ``SelfDrainRule`` from acting.
enum SelfDrainObstacle {
  case primary
  case drained(node: String)
  case failedCheck
  case failedHook
  case noHealthySuccessor
  case tooFewObservers
  case closedPort(successor: String)

  /// The words after "because".
  var clause: String {
    switch self {
    case .primary: "the address follows the primary"
    case .drained(let node): "\(node) is drained"
    case .failedCheck: "a health check fails on the holder"
    case .failedHook: "a hook is being retried on the holder"
    case .noHealthySuccessor: "there is no healthy successor"
    case .tooFewObservers:
      "it needs the successor and another standby that have reached the address since their vipd started"
    case .closedPort(let successor): "no standby has reached that port on \(successor) either"
    }
  }
}

extension OutsideView {
  /// Whether connections fail, and not only the requests in them.
  fileprivate var isUnableToConnect: Bool { state == .unreachable && nodes.values.contains { $0.crossCheck != nil } }
}

extension ReportedRole {
  /// Whether this standby gets responses, including wrong ones. An older vipd cannot tell those from no connection.
  fileprivate var mayReachHolder: Bool {
    guard let reachability = role.reachability, reachability.result != .unknown else { return false }
    return reachability.crossCheck == nil
  }
}
