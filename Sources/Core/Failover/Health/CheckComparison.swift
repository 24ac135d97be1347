// A failure that all nodes share should move nothing. But nodes poll at different times. When their database fails, the
// holder compares its new failure with a standby's old success, and at the recovery its old failure with a new success.
//
// So before a polled check costs a node its addresses or its kept connections, the nodes run their checks again. A
// member counts as healthier only if its raw results, which ignore `rise` and `fall`, are still better then.

import NetworkTypes
import Peers
import RouterTypes

struct CheckComparison: Sendable {
  /// The members that seem healthier than this node, but have not shown it.
  private(set) var unproven: [IPAddress] = []
  private(set) var own = RawHealth()
  /// This node's request. It lasts while the best rival has better raw results.
  private var round: Round?
  /// The members' requests, by name.
  private var requests: [String: Request] = [:]

  private struct Round {
    let number: UInt32
    let begin: Instant
    /// Whether this node's own failure is the news, so that it needs no confirmation.
    let isOwnFailureNew: Bool
    /// When the node stops waiting for results; nil once it has.
    var deadline: Instant?
  }

  private struct Request {
    let number: UInt32
    let arrival: Instant
  }

  /// When ``update(_:rivals:members:at:)`` would give another result.
  var deadline: Instant? { round?.deadline }
  /// The number of this node's request, for its hellos; 0 for none.
  var request: UInt32 { round?.number ?? 0 }

  /// The numbers of the members' requests for which the checks have run, by name.
  var responses: [String: UInt32] {
    requests.compactMapValues { request in own.isFresh(since: request.arrival) ? request.number : nil }
  }

  /// - Parameter rivals: the healthier members to which this node would lose something.
  /// - Returns: Whether this node must run its polled checks now.
  mutating func update(_ health: RawHealth, rivals: [MemberState], members: [MemberState], at now: Instant) -> Bool {
    let isOwnFailureNew = health.failures > own.failures
    own = health
    let isAsked = acceptRequests(of: members, at: now)

    let canCompare = own.areAllFailuresPolled && rivals.allSatisfy { $0.report.rawPenalty != nil }
    let compared = canCompare ? rivals : []
    let better = compared.filter { rival in rival.report.rawPenalty ?? 0 < own.penalty }
    unproven = compared.map(\.address)
    // Only the best rival decides. If another one took over, a failback to the best one would follow.
    let best = compared.first(where: \.isActive) ?? compared.max { $1.candidate.outranks($0.candidate) }
    guard let best, better.contains(where: { $0.node == best.node }) else {
      round = nil
      return isAsked
    }
    guard round != nil, !isOwnFailureNew else {
      beginRound(isOwnFailureNew: isOwnFailureNew, at: now)
      return true
    }
    advanceRound(awaiting: best, at: now)
    if deadline == nil { unproven.removeAll(where: better.map(\.address).contains) }
    return isAsked
  }

  private mutating func beginRound(isOwnFailureNew: Bool, at now: Instant) {
    // The time also tells this request from those of an earlier vipd.
    let number = max(1, UInt32(truncatingIfNeeded: Int(now.sinceBoot / .microseconds(1))))
    let deadline = now + own.timeout + Timing.answerTime
    round = Round(number: number, begin: now, isOwnFailureNew: isOwnFailureNew, deadline: deadline)
  }

  private mutating func advanceRound(awaiting rival: MemberState, at now: Instant) {
    guard let current = round, var end = current.deadline else { return }
    if rival.report.recheckResponse == current.number {
      // A service that hangs must not cost one more timeout. If it has recovered too, it answers about as soon.
      if current.isOwnFailureNew { end = min(end, now + Timing.recheckMargin) }
      if own.isFresh(since: current.begin) { end = now }
    }
    round?.deadline = now < end ? end : nil
  }

  /// - Returns: Whether any request is new.
  private mutating func acceptRequests(of members: [MemberState], at now: Instant) -> Bool {
    let known = exchange(&requests, with: [:])
    var isAnyNew = false
    for member in members where member.report.recheckRequest != 0 {
      if let request = known[member.node], request.number == member.report.recheckRequest {
        requests[member.node] = request
      } else {
        requests[member.node] = Request(number: member.report.recheckRequest, arrival: now)
        isAnyNew = true
      }
    }
    return isAnyNew
  }
}

/// The latest runs of one virtual router's checks on this node.
struct RawHealth: Sendable {
  /// The sum of the weights of the checks whose latest run has failed. Unlike a priority, it has no floor.
  private(set) var penalty: UInt32 = 0
  /// The number of trackers that are down, after `rise` and `fall`.
  private(set) var failures = 0
  /// The longest timeout of the polled trackers that are down.
  private(set) var timeout = Duration.zero
  private var polledFailures = 0
  private var oldestPoll: Instant?

  /// - Parameter demotionStep: what a demotion costs this node; nil unless it is demoted.
  init(of trackers: [TrackerWeight] = [], results: [String: TrackerResult] = [:], demotionStep: Int? = nil) {
    penalty = UInt32(clamping: demotionStep ?? 0)
    for tracked in trackers {
      let result = results[tracked.tracker] ?? TrackerResult(isUp: false)
      let hasPassed = result.poll?.hasPassed ?? result.isUp
      penalty += UInt32(clamping: hasPassed ? -(result.weight ?? 0) : abs(tracked.weight))
      oldestPoll = earliest(oldestPoll, result.poll?.begin)
      guard !result.isUp else { continue }
      failures += 1
      guard let poll = result.poll else { continue }
      polledFailures += 1
      timeout = max(timeout, poll.timeout)
    }
  }

  var areAllFailuresPolled: Bool { failures > 0 && failures == polledFailures }

  /// Whether the latest run of each polled check began at this time or later.
  func isFresh(since begin: Instant) -> Bool { oldestPoll ?? begin >= begin }
}
