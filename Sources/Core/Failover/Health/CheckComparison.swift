// Prevents a failover when a health check fails on all nodes, for example because their shared database is down.
//
// Nodes poll at different times. So the holder may see the failure before a standby does, or see the recovery later. In
// both cases the standby looks healthier for a moment, although moving the addresses would not help.
//
// Before a polled check costs this node its addresses or its kept connections, the nodes therefore compare raw results:
// those of each check's latest run, before `rise` and `fall` are applied. A "rival" is a member that looks healthier.
//
// 1. Every rival starts as unproven, which keeps this node from giving way to it.
// 2. If the best rival's raw results are better too, this node begins a round: it runs its checks again, and puts a
//    numbered request in its hellos.
// 3. Each member runs its checks again, and then returns that number in its hellos.
// 4. When this node and the best rival have new results, or the round times out, the rivals whose raw results are still
//    better are no longer unproven.
//
// A failed run is "tolerated" while its tracker is still up. It can show that a rival shares this node's failure only if
// the same tracker is down here, so other tolerated failures do not count, on either side. Nodes with different
// trackers may check one backend under different names, so they count every failed run.
//
// A Swarm's quorum is compared too. A rival that still waits out its grace period shares a lost quorum, but no other
// failure. It responds without waiting for that check, which hangs during a leader election.
//
// There is no comparison if a failed tracker is not polled, or if a rival does not report raw results.

import NetworkTypes
import Peers
import RouterTypes

/// Confirms with fresh check results that a member is healthier than this node, in one virtual router.
struct CheckComparison: Sendable {
  /// The members that report better health than this node, but for which no round has confirmed that yet.
  private(set) var unproven: [IPAddress] = []
  private(set) var own = RawHealth()
  /// The round that this node has requested. It is kept, even after it has finished, for as long as the best rival has
  /// better raw results.
  private var round: Round?
  /// The members' requests that this node run its checks again, by node name.
  private var requests: [String: Request] = [:]

  private struct Round {
    let number: UInt32
    let begin: Instant
    /// Whether the round began because a tracker on this node had just gone down, so that its result is already recent.
    let isOwnFailureNew: Bool
    /// When the node stops waiting for results; nil once it has.
    var deadline: Instant?
  }

  private struct Request {
    let number: UInt32
    let arrival: Instant
  }

  /// When the current round times out. The caller must then call ``update(_:rivals:members:at:)`` again.
  var deadline: Instant? { round?.deadline }
  /// The number of this node's request, for its hellos; 0 for none.
  var request: UInt32 { round?.number ?? 0 }

  /// The request number to return to each member, by node name. A member is included once all polled checks have run
  /// again since its request arrived.
  var responses: [String: UInt32] {
    requests.compactMapValues { request in own.isFresh(since: request.arrival) ? request.number : nil }
  }

  /// Accepts the members' requests, begins or advances this node's round, and recomputes ``unproven``.
  ///
  /// - Parameter rivals: the healthier members to which this node would lose its addresses or its kept connections.
  /// - Returns: Whether this node must run its polled checks now.
  mutating func update(_ health: RawHealth, rivals: [MemberState], members: [MemberState], at now: Instant) -> Bool {
    let isOwnFailureNew = health.failures > own.failures
    own = health
    let isAsked = acceptRequests(of: members, at: now)

    let canCompare = own.areAllFailuresPolled && rivals.allSatisfy { $0.report.rawPenalty != nil }
    let compared = canCompare ? rivals : []
    let better = compared.filter { rival in own.isWorse(than: rival.report) }
    unproven = compared.map(\.address)
    // Base the decision on the best rival: the holder, or else the one with the highest rank. If a lesser rival took
    // over because it responded first, the addresses would move again to the best one.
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
    // Derive the number from the clock, so that it differs from those used before a restart. Zero means "no request".
    let number = max(1, UInt32(truncatingIfNeeded: Int(now.sinceBoot / .microseconds(1))))
    let deadline = now + own.timeout + Timing.maxResponseTime
    round = Round(number: number, begin: now, isOwnFailureNew: isOwnFailureNew, deadline: deadline)
  }

  /// Stops waiting once this node and the rival both have new results, or the round has timed out.
  private mutating func advanceRound(awaiting rival: MemberState, at now: Instant) {
    guard let current = round, var end = current.deadline else { return }
    if rival.report.recheckResponse == current.number {
      // Wait only `recheckMargin` for this node's check: a recovered service replies by then, and a hung one would
      // delay the failover by another full timeout.
      if current.isOwnFailureNew { end = min(end, now + Timing.recheckMargin) }
      if own.isFresh(since: current.begin), own.lostQuorumPolls.allSatisfy({ $0 >= current.begin }) { end = now }
    }
    round?.deadline = now < end ? end : nil
  }

  /// Records the members' current requests and when each first arrived. Returns whether any request is new.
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
  /// Nil if no tracker is polled.
  private(set) var toleratedFailures: ToleratedFailures?
  /// The sum of the weights of the trackers that are up, but doubt their Swarm's quorum.
  private(set) var quorumDoubt: UInt32 = 0
  /// For each tracker that is down for a lost quorum, when its latest run began.
  private(set) var lostQuorumPolls: [Instant] = []
  /// The polled trackers that do not ask for a quorum, sorted by name.
  private var polled: [PolledTracker] = []
  private var oldestPoll: Instant?

  private struct PolledTracker {
    let tracked: TrackerWeight
    let isUp: Bool
    let hasPassed: Bool
  }

  /// - Parameter demotionStep: the amount by which a demotion lowers this node's priority; nil unless it is demoted.
  init(of trackers: [TrackerWeight] = [], results: [String: TrackerResult] = [:], demotionStep: Int? = nil) {
    penalty = UInt32(clamping: demotionStep ?? 0)
    for tracked in trackers {
      let result = results[tracked.tracker] ?? TrackerResult(isUp: false)
      let hasPassed = result.poll?.hasPassed ?? result.isUp
      penalty += UInt32(clamping: hasPassed ? -(result.weight ?? 0) : abs(tracked.weight))
      if !result.isUp { failures += 1 }
      guard let poll = result.poll else { continue }
      if !result.isUp { timeout = max(timeout, poll.timeout) }
      if poll.quorum == nil {
        polled.append(PolledTracker(tracked: tracked, isUp: result.isUp, hasPassed: hasPassed))
        oldestPoll = earliest(oldestPoll, poll.begin)
      } else if !result.isUp {
        lostQuorumPolls.append(poll.begin)
      } else if poll.quorum == .doubtful {
        quorumDoubt += UInt32(clamping: abs(tracked.weight))
      }
    }
    guard !polled.isEmpty else { return }
    polled.sort { $0.tracked.tracker < $1.tracked.tracker }
    let tolerated = polled.indices.filter { polled[$0].isUp && !polled[$0].hasPassed }
    toleratedFailures = ToleratedFailures(at: tolerated, among: polled.map(\.tracked))
  }

  var areAllFailuresPolled: Bool { failures > 0 && failures == polled.count { !$0.isUp } + lostQuorumPolls.count }

  func isWorse(than member: Hello.RouterReport) -> Bool {
    guard let penalties = penalties(comparedWith: member) else { return false }
    return penalties.own > penalties.theirs
  }

  func isEqual(to member: Hello.RouterReport) -> Bool {
    guard let penalties = penalties(comparedWith: member) else { return false }
    return penalties.own == penalties.theirs
  }

  /// The weights of the failed runs that count on each side; nil if the member reports no raw results.
  private func penalties(comparedWith member: Hello.RouterReport) -> (own: Int, theirs: Int)? {
    guard let theirPenalty = member.rawPenalty else { return nil }
    var penalties = (own: Int(penalty), theirs: Int(theirPenalty))
    if !lostQuorumPolls.isEmpty { penalties.theirs += Int(member.quorumDoubt) }
    if let own = toleratedFailures, let theirs = member.toleratedFailures, own.trackersDigest == theirs.trackersDigest {
      penalties.own -= unrelatedWeight(in: own)
      penalties.theirs -= unrelatedWeight(in: theirs)
    }
    return penalties
  }

  /// The total weight of those tolerated failures whose tracker is up on this node.
  private func unrelatedWeight(in tolerated: ToleratedFailures) -> Int {
    let unrelated = polled.indices.filter { tolerated.contains($0) && polled[$0].isUp }
    return unrelated.reduce(0) { sum, position in sum + abs(polled[position].tracked.weight) }
  }

  /// Whether the latest run of each polled check began at this time or later.
  func isFresh(since begin: Instant) -> Bool {
    guard let oldestPoll else { return true }
    return oldestPoll >= begin
  }
}
