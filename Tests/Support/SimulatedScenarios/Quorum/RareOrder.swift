// Orders of events that random runs hardly ever draw. Each gives two holders if one rule of Voting.md is removed.

import VRRP

public enum RareOrder: CaseIterable, Sendable {
  /// Lease rule: a yes arrives just before the lease ends.
  case lateYes
  /// Release rule: a yes arrives after the release that has ended its promise.
  case yesAfterRelease
  /// List-change rule: the holder reads a new list, and is frozen before it has a majority of it.
  case leaseOfOldList
  /// Assumed-promise rule: a voter loses its disk, and its new file lacks the holder, whose programs stop slowly.
  case promiseToUnknownHost

  public var violation: String? {
    var cluster = VotingHosts(count: 5, file: [0, 1, 2])
    if self == .promiseToUnknownHost { cluster.stopTime = 10 }
    for host in [3, 4] { cluster.hosts[host].file = [0, 1, 2, 3, 4] }
    for host in 0..<5 { cluster.start(host) }
    cluster.pass(tenths: 50)
    cluster.hosts[1].wants = true
    switch self {
    case .lateYes: cluster.playLateYes()
    case .yesAfterRelease: cluster.playYesAfterRelease()
    case .leaseOfOldList: cluster.playLeaseOfOldList()
    case .promiseToUnknownHost: cluster.playPromiseToUnknownHost()
    }
    return cluster.violation ?? (cluster.holders == [0] ? nil : "host 0 has not taken over")
  }
}

extension VotingHosts {
  fileprivate mutating func playLateYes() {
    pass(tenths: 1)
    now += 600_000
    let answers = askAndWithholdAnswers()
    hosts[0].wants = true
    pass(tenths: 13, if: \.avoidsHost1)
    for answer in answers { receive(answer) }
    daemons[1] = nil
    pass(tenths: 40, if: \.avoidsHost1)
  }

  fileprivate mutating func playYesAfterRelease() {
    let answers = askAndWithholdAnswers()
    hosts[1].wants = false
    _ = askAndWithholdAnswers()
    (hosts[0].wants, hosts[1].wants) = (true, true)
    pass(tenths: 1, if: \.avoidsHost1)
    for answer in answers { receive(answer) }
  }

  fileprivate mutating func playLeaseOfOldList() {
    pass(tenths: 10) { $0.sender + $0.receiver != 1 }
    for host in 0..<3 { reload(host, file: [0, 1, 2, 3, 4]) }
    hosts[0].wants = true
    pass(tenths: 3) { !$0.ballot.flags.contains(.requestsPromise) }
    daemons[1] = nil
    pass(tenths: 60)
  }

  fileprivate mutating func playPromiseToUnknownHost() {
    pass(tenths: 200) { $0.sender + $0.receiver != 1 }
    (hosts[2].disk, hosts[2].file, hosts[3].file) = (nil, [0, 2, 3], [0, 2, 3])
    for host in [2, 3] { start(host) }
    hosts[0].wants = true
    pass(tenths: 200, if: \.avoidsHost1)
  }

  /// Host 1 sends its questions.
  private mutating func askAndWithholdAnswers() -> [Frame] {
    run(1)
    return deliver { $0.sender == 1 }
  }

  /// Lets time pass, in tenths of a second.
  fileprivate mutating func pass(tenths: Int, if arrives: (Frame) -> Bool = { _ in true }) {
    for _ in 0..<tenths {
      now += 100_000
      for host in hosts.indices { run(host) }
      _ = deliver(arrives)
    }
  }

  /// - Returns: The frames that have not arrived.
  private mutating func deliver(_ arrives: (Frame) -> Bool) -> [Frame] {
    while let index = sent.firstIndex(where: arrives) { receive(sent.remove(at: index)) }
    defer { sent = [] }
    return sent
  }
}

extension VotingHosts.Frame {
  fileprivate var avoidsHost1: Bool { sender != 1 && receiver != 1 }
}
