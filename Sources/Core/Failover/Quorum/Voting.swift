// One node's part in the vote on a virtual router with `when_cut_off: release`. VRRP decides which node wants the
// addresses, and the vote decides whether that node may have them. A value without a clock or I/O.
//
// Voters exchange ballots, which are requests or responses. An "ask" is a request for a promise. A promise is a vote:
// "I support no other node for a certain time". That time is the "term" (a duration, unlike Raft's term). Each ballot
// has a stamp, which is its time by the sender's clock, and an echo, which repeats a stamp of the receiver. The echo
// proves that the ballot was made after that stamp, without synchronized clocks.
//
// Normally the holder asks twice a second (`startRoundIfDue`), each voter renews its promise and responds with a yes
// (`receive`), and a quorum of those responses extends the lease (`countYes`). If the holder is cut off, its lease
// expires first, and the promises later. Only then can another node collect a quorum.
//
// The rules, numbered as in Voting.md:
// 1. One-promise rule: a voter has a promise to at most one node at a time.
// 2. Self-promise rule: a candidate first promises to itself, and then asks all other voters. A holder keeps asking.
// 3. Lease rule: only the promises of a quorum (more than half of the voters) start or renew the kernel's lease, which
//    ends before those promises do.
// 4. Release rule: a node whose addresses are gone and whose hooks have stopped sends a release, which ends the
//    promises to it early.
// 5. Freshness rule: a ballot counts only if it is certainly newer than the sender's previous one, so late copies
//    change nothing.
// 6. Assumed-promise rule: promises are not persisted. A vipd that starts assumes for one term that it has made one to
//    every voter, and so can make no new one. If its kernel still has the addresses, its promise can only have been to
//    itself.
// 7. List-change rule: after the list of voters has changed, a node needs a quorum of each list, old and new, until all
//    voters have confirmed the newest list.
//
// So there are never two holders: their quorums would share a voter, and that voter would have two promises at once.
// The assumed-promise rule keeps a restarted voter from making the second promise. The list-change rule makes quorums
// share a voter even while configurations differ.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The promises that one node has given and received for one virtual router.
public struct Voting: Sendable {
  /// This node's part in the vote.
  public enum Stance: Sendable, Hashable {
    case voter
    case candidate(Priority)
    /// This node may hold the addresses until the given time. It must then release them, unless a quorum has extended
    /// that time.
    case holder(until: Instant)
  }

  /// This node's address in the lists of voters.
  public let own: IPAddress
  public private(set) var stance = Stance.voter
  public private(set) var lists: VoterLists
  /// When the kernel's lease must be over; nil without a quorum.
  public private(set) var leaseEnd: Instant?
  /// When ``startRoundIfDue(at:)`` is due.
  public private(set) var nextRound: Instant

  /// The state of each voter, including this node.
  private(set) var seats: [Seat] = []
  let start: Instant
  /// How long a promise to this node must last: until its lease has ended, and its hooks have had time to stop.
  private var term: Duration
  /// The longest term that this node has been configured with since it started. It caps the term that an ask can
  /// request.
  private var maxTerm = Duration.zero
  /// The stamp of the last ballot that this node made.
  private var stamp: Ballot.Stamp
  /// Whether this node asks for promises.
  private var asking = Asking.no
  /// Set while the addresses or their hooks may be on this host. This node sends no release during that time.
  private var presence: Presence?
  /// This node's last stamp before the list of voters changed. Only a ballot that echoes a later stamp can confirm the
  /// new list.
  private var stampAtListChange: UInt64 = 0
  /// When a promise expires that an earlier vipd may have made to a node that is not in ``seats``. This node makes no
  /// promise before then.
  private var unknownPromiseEnd: Instant?
  /// When a candidate may begin to ask; nil if it need not wait. See ``candidacyDelay``.
  private var candidacyDelayEnd: Instant?
  /// The flags and the priority that this node sent in its last round. If they change, the next round starts at once.
  private var lastSentState: (flags: Ballot.Flags, priority: Priority?) = ([], nil)

  private enum Asking: Equatable {
    case no
    /// `afterStamp` is this node's last stamp before it began to ask. Only responses to later ballots count, because
    /// this node may have ended the earlier promises with a release.
    case yes(afterStamp: UInt64)
  }

  private struct Presence {
    /// When the addresses are certainly gone, and the hooks have had their time to stop.
    var end: Instant
    /// The digest of the list of voters under which this node last won a quorum; ``Voting/noList`` if it has won none
    /// since it started.
    var list: UInt64
  }

  /// What this node knows about a voter.
  struct Seat: Sendable {
    var voter: Voter
    /// The voter's latest ballot, when that arrived, and the last stamp that this node had made by then.
    var latest: (ballot: Ballot, time: Instant, ownStampAtArrival: UInt64)?
    /// When the voter last replied in time for a vote to count.
    var respondedAt: Instant?
    /// The end of this node's promise to the voter.
    var promiseEnd: Instant?
    /// Whether that promise is only assumed, because an earlier vipd may have made it.
    var isPromiseAssumed = true
    /// When this node sent the latest ask to which the voter said yes.
    var grantedAskTime: Instant?
    /// Whether an admin has declared that the voter is gone.
    var isForgotten = false
  }

  /// The time between the requests of a holder, or of a node that only votes.
  public static let round = Duration.milliseconds(500)
  /// The time between the requests of a node that lacks a quorum.
  public static let retry = Duration.milliseconds(100)
  /// The time within which a reply counts. The lease ends 2.3 s after the ask, and the kernel accepts only whole
  /// seconds. So a reply must come early enough to leave a lease of 2 s.
  private static let maxReplyTime = Duration.milliseconds(250)
  /// How long a voter counts as reachable after its last response: two rounds, plus the time for a response.
  public static let responseValidity = round * 2 + maxReplyTime
  /// For how long a quorum makes this node the holder, counted from the oldest ask.
  private static let holdingTime = Duration.seconds(2)
  /// For this long after a restart, a yes that the previous vipd has sent may still complete another node's quorum.
  private static let earlierRepliesLifetime = Duration.milliseconds(700)
  /// How long a candidate waits before it asks, once it is electable. If several nodes become electable together, as at
  /// their start, the best one needs this time to tell the others.
  private static let candidacyDelay = retry * 3
  /// How long the state that a ballot reports counts as current: until the sender's next round, plus a margin.
  private static let ballotLifetime = round + retry * 2
  /// Sent instead of a list's digest while a node may have the addresses without a quorum of its newest list.
  private static let noList: UInt64 = 0
  /// The echo for a voter from which no ballot has been accepted yet.
  private static let noEcho = Ballot.Stamp(incarnation: 0, microseconds: 0)

  /// - Parameters:
  ///   - saved: the last ``lists`` of an earlier vipd.
  ///   - hasAddresses: whether the kernel still has that vipd's addresses.
  ///   - incarnation: a random number that is new at each start of vipd.
  public init(
    _ rule: QuorumRule, own: IPAddress, saved: VoterLists?, hasAddresses: Bool, incarnation: UInt64, at now: Instant
  ) {
    self.own = own
    start = now
    lists = saved ?? VoterLists()
    term = rule.term
    nextRound = now
    stamp = Ballot.Stamp(incarnation: incarnation, microseconds: now.stampMicroseconds)
    // The previous vipd process may have left addresses or running hooks behind, so assume that they exist for one more
    // term.
    presence = Presence(end: now + rule.term, list: Self.noList)
    if hasAddresses {
      stance = .holder(until: now + QuorumRule.resumption)
    } else if !lists.isConfirmed {
      // Without confirmed lists, the earlier vipd may have promised to a voter that this one does not know. Wait one
      // term for that promise to expire.
      unknownPromiseEnd = now + rule.term
    }
    apply(rule, at: now)
    stampAtListChange = stamp.microseconds
    // Assumed-promise rule: if the earlier vipd was the holder, it promised to itself. Otherwise it may have promised
    // to any voter.
    for index in seats.indices {
      let mayHavePromise = hasAddresses ? seats[index].voter.address == own : true
      if mayHavePromise { seats[index].promiseEnd = now + term }
    }
  }

  /// Sets whether a node that is not Active seeks the addresses as a candidate, or only votes.
  ///
  /// - Parameters:
  ///   - priority: nil unless the node wants the addresses.
  ///   - isVacant: whether the addresses are gone from this host, and the hooks have stopped.
  public mutating func stand(with priority: Priority?, isVacant: Bool) {
    // The stance is still `holder` if the node has only just left the Active role. Discard the promises that it has
    // collected, so that they cannot make it the holder again.
    if isHolder || priority == nil { stopAsking() }
    stance = priority.map(Stance.candidate) ?? .voter
    leaseEnd = nil
    if isVacant { presence = nil }
  }

  /// Decides whether this node asks for promises, and makes or ends its promise to itself accordingly. Then returns a
  /// round: one ballot for each other voter. The result is empty unless ``nextRound`` is due, or this node's state has
  /// changed.
  public mutating func startRoundIfDue(at now: Instant) -> [(ballot: Ballot, voter: IPAddress)] {
    if let end = presence?.end, end <= now { presence = nil }
    let priority = candidacy(at: now)
    // Keep restarting the delay while the candidate is not electable (its priority is nil then), so that the delay
    // counts from the moment at which it becomes electable.
    if case .candidate = stance, priority == nil { candidacyDelayEnd = now + Self.candidacyDelay }
    // Skip the delay if there is a holder. The holder selects its successor, so candidates do not compete.
    if candidacyDelayEnd != nil, hasHolder(at: now) { candidacyDelayEnd = nil }
    let isDelayOver = candidacyDelayEnd == nil || candidacyDelayEnd.isDue(at: now)
    let isCandidate = priority != nil && isDelayOver
    let wantsPromises = isHolder || isCandidate
    let asks = wantsPromises && mayPromise(to: own, priority, isHolder: isHolder, at: now)
    if asks {
      if asking == .no { asking = .yes(afterStamp: stamp.microseconds) }
    } else {
      stopAsking()
    }
    let ownSeat = seat(of: own)
    if hasReleased, let ownSeat { seats[ownSeat].promiseEnd = nil }

    let state = (flags(at: now).union(asks ? .requestsPromise : []), priority)
    guard nextRound <= now || state != lastSentState else { return [] }
    lastSentState = state
    // Candidates and holders schedule a quick retry. If a quorum responds, `countYes` postpones it to the normal
    // interval.
    nextRound = now + (stance == .voter ? Self.round : Self.retry)
    // Self-promise rule: a node promises to itself before it asks the others.
    if asks, let ownSeat {
      promise(to: ownSeat, for: term, at: now)
      seats[ownSeat].grantedAskTime = now
    }
    return ballotsForOtherVoters(asksForPromise: asks, at: now)
  }

  private mutating func ballotsForOtherVoters(asksForPromise: Bool, at now: Instant)
    -> [(ballot: Ballot, voter: IPAddress)]
  {
    let request: Ballot.Flags = asksForPromise ? [.requestsReply, .requestsPromise] : .requestsReply
    // All voters get the same ballot, each with its own echo.
    var ballot = makeBallot(lists.isNodeRemoved ? [] : request, echo: Self.noEcho, at: now)
    return seats.compactMap { seat in
      ballot.echo = seat.latest?.ballot.stamp ?? Self.noEcho
      return seat.voter.address == own ? nil : (ballot, seat.voter.address)
    }
  }

  /// Handles a voter's ballot. If it completes a quorum, ``leaseEnd`` changes.
  ///
  /// - Returns: The reply; nil if none is due.
  public mutating func receive(_ received: Ballot, from voter: IPAddress, at now: Instant) -> Ballot? {
    guard let index = seat(of: voter), voter != own else { return nil }
    var reply: Ballot.Flags = []
    if isLatest(received, of: index) {
      seats[index].latest = (received, now, stamp.microseconds)
      if now - received.echo.time < Self.maxReplyTime { seats[index].respondedAt = now }
      if received.flags.contains(.release) { seats[index].promiseEnd = nil }  // Release rule
      endAssumedPromises(after: received, of: index)
      if received.flags.contains(.requestsPromise),
        mayPromise(to: voter, received.priority, isHolder: received.flags.contains(.holder), at: now)
      {
        promise(to: index, for: min(received.term, maxTerm), at: now)
        reply = .yes
      }
      if received.flags.contains(.yes) { countYes(of: index, to: received.echo, at: now) }
      settleLists(at: now)
    } else if seats[index].latest?.ballot.stamp.incarnation == received.stamp.incarnation {
      // The sender has not restarted, so this ballot is late or a duplicate. Ignore it.
      return nil
    }
    // After a restart of either node, the first request does not count, because it lacks a fresh echo. It still gets a
    // reply, which gives the sender a stamp to echo.
    return received.flags.contains(.requestsReply) ? makeBallot(reply, echo: received.stamp, at: now) : nil
  }

  public var isHolder: Bool {
    guard case .holder = stance else { return false }
    return true
  }

  /// Whether this node has stopped asking, and its addresses and hooks are gone. Its ballots then carry a release,
  /// which frees the voters from their promises to it.
  public var hasReleased: Bool { asking == .no && presence == nil }

  private func seat(of voter: IPAddress) -> Int? { seats.indices.first { seats[$0].voter.address == voter } }
}

// MARK: - Ballots

extension Voting {
  /// Advances ``stamp``, and returns a ballot with that stamp and this node's present state.
  private mutating func makeBallot(_ kind: Ballot.Flags, echo: Ballot.Stamp, at now: Instant) -> Ballot {
    stamp.microseconds = max(stamp.microseconds + 1, now.stampMicroseconds)
    // List-change rule: sending the digest confirms the newest list, and lets the others drop the older ones. So a node
    // that may have the addresses sends it only after winning a quorum of the newest list.
    let holdsByOlderList = presence != nil && presence?.list != lists.digest
    return Ballot(
      stamp: stamp, echo: echo, flags: flags(at: now).union(kind), priority: candidacy(at: now),
      promisedTo: promisee(at: now), term: term, list: holdsByOlderList ? Self.noList : lists.digest)
  }

  private func flags(at now: Instant) -> Ballot.Flags {
    var flags: Ballot.Flags = []
    if hasReleased { flags.insert(.release) }
    if isHolder { flags.insert(.holder) }
    if isStarting(at: now) { flags.insert(.starting) }
    if lists.isNodeRemoved { flags.insert(.removed) }
    if lists.hasOlderLists { flags.insert(.olderLists) }
    return flags
  }

  /// Whether a ballot was certainly made after the voter's latest one, and after the start of this vipd. This is the
  /// freshness rule.
  private func isLatest(_ ballot: Ballot, of index: Int) -> Bool {
    guard ballot.echo.incarnation == stamp.incarnation, ballot.echo.microseconds <= stamp.microseconds else {
      return false
    }
    guard let latest = seats[index].latest else { return true }
    let isSameIncarnation = ballot.stamp.incarnation == latest.ballot.stamp.incarnation
    // The stamps of two incarnations cannot be compared. But a ballot is newer if it echoes a stamp that this node made
    // after the latest ballot had arrived.
    guard isSameIncarnation else { return ballot.echo.microseconds > latest.ownStampAtArrival }
    return ballot.stamp.microseconds > latest.ballot.stamp.microseconds
  }

  /// A voter's latest ballot, unless the next one is overdue.
  private func recentBallot(of index: Int, at now: Instant) -> Ballot? {
    guard let latest = seats[index].latest, now - latest.time < Self.ballotLifetime else { return nil }
    return latest.ballot
  }

  /// Whether this node is the holder, or another voter has recently said that it is.
  public func hasHolder(at now: Instant) -> Bool {
    isHolder || seats.indices.contains { recentBallot(of: $0, at: now)?.flags.contains(.holder) == true }
  }

  /// A voter's priority as a candidate; nil unless it wants the addresses, and can get a quorum.
  public func priority(of voter: IPAddress, at now: Instant) -> Priority? {
    seat(of: voter).flatMap { recentBallot(of: $0, at: now)?.priority }
  }
}

// MARK: - Promises

extension Voting {
  /// Whether this node may promise its vote to `voter`. It must have no promise to another node (the one-promise rule),
  /// and `voter` must be the holder or the best candidate.
  private func mayPromise(to voter: IPAddress, _ priority: Priority?, isHolder: Bool, at now: Instant) -> Bool {
    // Promise only to configured voters. A node that was itself removed has no list to check, but keeps voting, because
    // the others still need a quorum of the old list.
    guard !mayHaveUnknownPromise(at: now), lists.isConfigured(voter) || lists.isNodeRemoved else { return false }
    let isPromisedToOther = seats.indices.contains { index in
      isPromised(to: index, at: now) && seats[index].voter.address != voter
    }
    guard !isPromisedToOther else { return false }
    if isHolder { return true }
    guard let priority else { return false }
    return !isOutranked(voter, priority, at: now)
  }

  /// Whether another voter is the holder or a better candidate. Voters refuse an outranked candidate, because two
  /// candidates could otherwise keep half of the promises each, and neither would win.
  private func isOutranked(_ candidate: IPAddress, _ priority: Priority, at now: Instant) -> Bool {
    seats.indices.contains { index in
      let other = seats[index].voter.address
      guard other != candidate, let ballot = recentBallot(of: index, at: now), lists.isConfigured(other) else {
        return false
      }
      if ballot.flags.contains(.holder) { return true }
      guard let otherPriority = ballot.priority else { return false }
      return (otherPriority, other) > (priority, candidate)
    }
  }

  private mutating func promise(to index: Int, for term: Duration, at now: Instant) {
    seats[index].isPromiseAssumed = false
    seats[index].promiseEnd = max(seats[index].promiseEnd ?? now, now + term)
  }

  /// Drops the promises that were assumed at the start, if the ballot shows that its sender has a quorum. That is safe:
  /// no other node can have a quorum at the same time, and the previous vipd's responses are by now too old to complete
  /// one.
  private mutating func endAssumedPromises(after ballot: Ballot, of holder: Int) {
    guard ballot.flags.contains(.holder), ballot.list != Self.noList,
      ballot.echo.time - start > Self.earlierRepliesLifetime
    else {
      return
    }
    unknownPromiseEnd = nil
    for index in seats.indices where index != holder && seats[index].isPromiseAssumed { seats[index].promiseEnd = nil }
  }

  private func isPromised(to index: Int, at now: Instant) -> Bool {
    guard let end = seats[index].promiseEnd else { return false }
    return now < end
  }

  private func mayHaveUnknownPromise(at now: Instant) -> Bool {
    guard let unknownPromiseEnd else { return false }
    return now < unknownPromiseEnd
  }

  /// Whether this node cannot vote yet, because a promise from before its restart may still be valid, and it does not
  /// know who received that promise.
  func isStarting(at now: Instant) -> Bool {
    // A node makes only one real promise at a time, so several promises must be those that were assumed at the start.
    mayHaveUnknownPromise(at: now) || seats.indices.count { isPromised(to: $0, at: now) } > 1
  }

  /// The voter that has this node's promise; nil if there is none, or it is not known.
  func promisee(at now: Instant) -> IPAddress? {
    guard !isStarting(at: now) else { return nil }
    guard let index = seats.indices.first(where: { isPromised(to: $0, at: now) }) else { return nil }
    return seats[index].voter.address
  }
}

// MARK: - Asking

extension Voting {
  /// Whether a quorum replies, and could promise the addresses to this node if the holder released them.
  public func isElectable(at now: Instant) -> Bool {
    !isStarting(at: now)
      && lists.isQuorum { voter in
        // This node counts itself. The look-up cannot fail: `apply` gives each listed voter a seat.
        guard voter != own, let index = seat(of: voter) else { return true }
        return isReplying(index, at: now) && seats[index].latest?.ballot.flags.contains(.starting) == false
      }
  }

  /// Whether a voter has replied in one of the last two rounds.
  func isReplying(_ index: Int, at now: Instant) -> Bool {
    guard let respondedAt = seats[index].respondedAt else { return false }
    return now - respondedAt < Self.responseValidity
  }

  /// The priority in this node's ballots; nil unless this node is a candidate, and is electable.
  private func candidacy(at now: Instant) -> Priority? {
    if case .candidate(let priority) = stance, isElectable(at: now) {
      priority
    } else {
      nil
    }
  }

  private mutating func stopAsking() {
    guard asking != .no else { return }
    asking = .no
    for index in seats.indices { seats[index].grantedAskTime = nil }
  }

  /// Records a voter's yes. If that completes a quorum, this node becomes or stays the holder, with a new lease. The
  /// lease counts from the oldest granted ask. Each promise began after its ask, so the lease ends before any of the
  /// promises does, as the lease rule requires.
  private mutating func countYes(of index: Int, to ask: Ballot.Stamp, at now: Instant) {
    guard case .yes(let afterStamp) = asking, ask.microseconds > afterStamp else { return }
    seats[index].grantedAskTime = ask.time
    guard lists.isQuorum({ voter in recentlyGrantedAskTime(of: voter, at: now) != nil }) else { return }
    var oldest = now
    for voter in lists.lists.joined() {
      if let askTime = recentlyGrantedAskTime(of: voter.address, at: now) { oldest = min(oldest, askTime) }
    }
    let newLeaseEnd = oldest + QuorumRule.lease
    if let leaseEnd, leaseEnd >= newLeaseEnd { return }
    leaseEnd = newLeaseEnd
    stance = .holder(until: oldest + Self.holdingTime)
    presence = Presence(end: oldest + term, list: lists.digest)
    nextRound = oldest + Self.round
  }

  /// When this node sent the latest ask that a voter has granted; nil if there is none, or it is too old to count.
  private func recentlyGrantedAskTime(of voter: IPAddress, at now: Instant) -> Instant? {
    guard let index = seat(of: voter), let askTime = seats[index].grantedAskTime else { return nil }
    return now - askTime < Self.maxReplyTime ? askTime : nil
  }
}

// MARK: - Changing the list of voters
//
// The lists are "confirmed" once this node knows that no voter uses a list that this node lacks. Before that, as at its
// first start, it has no quorum. They are "settled" if they are confirmed, and only the newest list is left.

extension Voting {
  /// Adopts the voters and the term of a new configuration.
  ///
  /// - Parameter rule: nil if this node was removed from the virtual router. It then still responds, but sends no
  ///   requests.
  public mutating func apply(_ rule: QuorumRule?, at now: Instant) {
    term = rule?.term ?? term
    maxTerm = max(maxTerm, term)
    let haveVotersChanged = lists.add(rule?.voters ?? [])
    if haveVotersChanged {
      stampAtListChange = stamp.microseconds
      nextRound = now
      for index in seats.indices { seats[index].isForgotten = false }
    }
    for voter in lists.lists.joined() {
      if let index = seat(of: voter.address) {
        seats[index].voter = voter
      } else {
        seats.append(Seat(voter: voter))
      }
    }
  }

  /// Stops waiting for a voter to confirm the newest list. With `vipctl forget`, an admin has declared that the voter
  /// will never run with an older list again.
  public mutating func forget(_ voter: IPAddress, at now: Instant) {
    if let index = seat(of: voter) { seats[index].isForgotten = true }
    settleLists(at: now)
  }

  /// Whether this node waits for a voter to confirm the newest list.
  func isAwaited(_ seat: Seat) -> Bool {
    let voter = seat.voter.address
    guard !lists.isSettled, voter != own, !seat.isForgotten, lists.contains(voter) else { return false }
    guard let ballot = seat.latest?.ballot, ballot.echo.microseconds > stampAtListChange else { return true }
    return !lists.isConfirmation(ballot, from: voter)
  }

  /// Drops the older lists once all voters have confirmed the newest one. A former voter stays in ``seats`` until this
  /// node's promise to it ends, so that the promise still prevents a second one.
  private mutating func settleLists(at now: Instant) {
    while !lists.isSettled, !lists.isNodeRemoved, !seats.contains(where: isAwaited) { lists.advance() }
    if lists.isConfirmed { unknownPromiseEnd = nil }
    guard lists.isSettled, seats.count > lists.lists[0].count else { return }
    seats.removeAll { [lists] seat in
      let isPromiseOver = seat.promiseEnd == nil || seat.promiseEnd.isDue(at: now)
      return !lists.contains(seat.voter.address) && isPromiseOver
    }
  }
}

extension Instant {
  /// The microseconds since boot, as a ballot's stamp has them.
  var stampMicroseconds: UInt64 {
    let attosecondsPerMicrosecond: Int128 = 1_000_000_000_000
    return UInt64(clamping: sinceBoot.attoseconds / attosecondsPerMicrosecond)
  }
}
