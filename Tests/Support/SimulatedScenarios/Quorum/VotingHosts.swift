// Hosts that run only `Voting`, each with a clock of its own, and a kernel that is always as late as the design allows. Any host may
// want the addresses at any time, which includes everything that VRRP can decide. That is much faster than whole nodes.

import Failover
import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Times are true microseconds.
struct VotingHosts {
  struct Host {
    /// Its clock shows this number of seconds in 12 true ones.
    var rate = 12
    var file: [Int]
    var disk: VoterLists?
    var wants = false
    /// When its kernel no longer has the addresses.
    var addressEnd = 0
    /// When the hooks that follow them have stopped.
    var hooksEnd = 0
    /// How long the kernel takes for a change.
    var delay = 0
  }

  struct Frame {
    var ballot: Ballot
    var sender: Int
    var receiver: Int
  }

  var hosts: [Host]
  /// Apart from the hosts, because Swift would copy all of it for each look-up.
  var daemons: [Voting?]
  /// The seconds that hooks take to stop; nil if there are none.
  var stopTime: Int?
  var now = 0
  /// The caller takes them from here.
  var sent: [Frame] = []
  private(set) var violation: String?
  private var starts: UInt64 = 0

  init(count: Int, file: [Int]) {
    hosts = Array(repeating: Host(file: file), count: count)
    daemons = Array(repeating: nil, count: count)
  }

  var holders: [Int] { hosts.indices.filter { !isVacant($0) } }

  private func isVacant(_ host: Int) -> Bool { max(hosts[host].addressEnd, hosts[host].hooksEnd) <= now }

  mutating func start(_ host: Int) {
    starts += 1
    guard let rule = rule(of: host) else { return daemons[host] = nil }
    daemons[host] = Voting(
      rule, own: Self.address(host), saved: hosts[host].disk, hasAddresses: hosts[host].addressEnd > now,
      incarnation: starts,
      at: clock(host))
    run(host)
  }

  mutating func reload(_ host: Int, file: [Int]) {
    hosts[host].file = file
    let (rule, time) = (rule(of: host), clock(host))
    daemons[host]?.apply(rule, at: time)
    run(host)
  }

  mutating func receive(_ frame: Frame) {
    let (host, time) = (frame.receiver, clock(frame.receiver))
    stand(host, at: time)
    let before = daemons[host]?.leaseEnd
    if let answer = daemons[host]?.receive(frame.ballot, from: Self.address(frame.sender), at: time) {
      sent.append(Frame(ballot: answer, sender: host, receiver: frame.sender))
    }
    if let end = daemons[host]?.leaseEnd, end != before { install(on: host, until: end) }
    run(host)
  }

  mutating func run(_ host: Int) {
    let time = clock(host)
    stand(host, at: time)
    guard let questions = daemons[host]?.startRoundIfDue(at: time) else { return }
    for case (let ballot, .v4(let voter)) in questions {
      sent.append(Frame(ballot: ballot, sender: host, receiver: Int(voter.rawValue) - 1))
    }
    hosts[host].disk = daemons[host]?.lists
  }

  private mutating func stand(_ host: Int, at time: Instant) {
    if case .holder(let end)? = daemons[host]?.stance {
      if hosts[host].wants, time < end { return }
      hosts[host].addressEnd = min(hosts[host].addressEnd, now + hosts[host].delay)
      hosts[host].hooksEnd = min(hosts[host].hooksEnd, now + microseconds(stopTime ?? 0, on: host))
    }
    let (priority, isVacant) = (Priority(rawValue: hosts[host].wants ? UInt8(250 - host) : 0), isVacant(host))
    daemons[host]?.stand(with: priority, isVacant: isVacant)
  }

  private mutating func install(on host: Int, until end: Instant) {
    let delay = hosts[host].delay
    guard let lease = QuorumRule.lease(until: end, at: clock(host, after: delay)) else { return }
    // The kernel is a second late, and the machine pauses for 0.3 s.
    hosts[host].addressEnd = now + delay + microseconds(Int(lease.components.seconds) + 1, on: host) + 300_000
    // A vipd that starts at the last moment lets them run for another second.
    if let stopTime { hosts[host].hooksEnd = hosts[host].addressEnd + microseconds(1 + stopTime, on: host) }
    if violation == nil, holders.count > 1 { violation = "hosts \(holders) have the addresses at \(now) µs" }
  }

  private func microseconds(_ seconds: Int, on host: Int) -> Int { seconds * 12_000_000 / hosts[host].rate }

  private func clock(_ host: Int, after delay: Int = 0) -> Instant {
    Instant(sinceBoot: Duration(attoseconds: Int128((now + delay) * hosts[host].rate / 12) * 1_000_000_000_000))
  }

  private func rule(of host: Int) -> QuorumRule? {
    let file = hosts[host].file
    guard file.contains(host) else { return nil }
    return QuorumRule(
      voters: file.map { Voter(node: "", address: Self.address($0)) },
      term: QuorumRule.term(stopTime: stopTime.map { .seconds($0) }))
  }

  private static func address(_ host: Int) -> IPAddress { .v4(IPv4Address(rawValue: UInt32(host + 1))) }
}
