import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Runs one `HolderProbe` for each period in which a standby hears no holder, and tells the election when it may take
/// over.
struct SilenceWatch: Sendable {
  /// The probes of the present silence; nil until the first one is sent.
  private(set) var probe: HolderProbe?

  /// Whether the node must send a probe now.
  func isProbeDue(in election: Election, at now: Instant) -> Bool {
    guard let silence = election.silence else { return false }
    return (probe?.nextProbeAt ?? HolderProbe.earliestProbe(after: silence.since, silence.interval)) <= now
  }

  /// Records the probe that the node is sending, and asks the members for hellos if that is due too.
  ///
  /// - Parameters:
  ///   - hostRepliedAt: when the holder's host last replied for its own address.
  ///   - spacing: the time between two probes while the holder's lease may end.
  mutating func recordProbe(
    hostRepliedAt: Instant?, spacing: Duration, by thisNode: Candidate, _ inputs: RouterInputs, _ election: Election,
    _ outbox: inout Outbox, at now: Instant
  ) {
    guard let silence = election.silence else { return }
    if probe == nil {
      let configuration = inputs.configuration
      let knowsHolder = election.holder != nil
      probe = HolderProbe(
        since: silence.since, interval: silence.interval, version: configuration.version,
        isLeased: configuration.isLeased && knowsHolder)
    }
    let rank = inputs.members.states.count { $0.isStandby(at: now) && $0.candidate.outranks(thisNode) }
    let requestsHellos = probe?.recordProbe(hostRepliedAt: hostRepliedAt, spacing: spacing, rank: rank, at: now)
    if requestsHellos == true { outbox.request([.hellos, .replyRequests]) }
  }

  /// Records a reply for the virtual addresses. Any host can send one, such as a router with proxy ARP, so it counts
  /// only if a suspect's host is alive, or cannot be probed.
  ///
  /// - Parameters:
  ///   - suspects: the members whose kernels may still have the addresses.
  ///   - isAssumed: true if no reply was seen, but one may have been missed while a flood paused reception.
  mutating func recordReply(suspects: [Member], isAssumed: Bool, at now: Instant) {
    guard let probe else { return }
    let mayServe = suspects.contains { suspect in
      if isAssumed || suspect.interfaceIndex == nil { return true }
      guard let repliedAt = suspect.probeReplyAt else { return false }
      return now - repliedAt <= probe.hostTimeout
    }
    if mayServe { self.probe?.recordReply(at: now) }
  }

  /// Discards the probes if the silence has ended, or another one has begun.
  mutating func endProbeIfOutdated(in election: Election) {
    if probe?.concerns(silenceSince: election.silence?.since) == false { probe = nil }
  }

  func takeoverPermission(in election: Election, at now: Instant) -> HolderProbe.Permission {
    guard let silence = election.silence else { return .byTimer }
    return probe?.permission(skewTime: election.stateMachine.skewTime(silence.interval), at: now) ?? .wait
  }

  /// When the election's timer is due, given that the probes may hold a takeover back.
  func deadline(of election: Election, at now: Instant) -> Instant? {
    guard let deadline = election.deadline(takeoverPermission(in: election, at: now)) else { return nil }
    // If the probes have held the timer back, return no time before `now`. A time in the past would be reported as a
    // stall of this process.
    return probe == nil ? deadline : max(deadline, now)
  }

  /// When the next probe is due, or the permission to take over changes.
  func probeDeadline(in election: Election, at now: Instant) -> Instant? {
    guard let silence = election.silence else { return nil }
    guard let probe else { return HolderProbe.earliestProbe(after: silence.since, silence.interval) }
    return probe.deadline(skewTime: election.stateMachine.skewTime(silence.interval), at: now)
  }
}
