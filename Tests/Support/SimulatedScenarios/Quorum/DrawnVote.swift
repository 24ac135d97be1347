// A random run of `VotingHosts`: partitions, one-way links, lost, repeated, and late frames, frozen and killed daemons, reboots, lost
// disks, clocks at their limits, programs that stop slowly, and cluster files that change on one host after another.

import Simulator

public struct DrawnVote {
  private var random: SplitMix64
  private var cluster: VotingHosts
  /// The next one to arrive is last.
  private var frames: [(arrival: Int, frame: VotingHosts.Frame)] = []
  /// One for each direction of each link.
  private var links = [Link](repeating: .clean, count: 25)
  private var thaws = [Int](repeating: 0, count: 5)
  /// The newest file; nil in runs in which it does not change.
  private var file: [Int]?

  private enum Link: CaseIterable { case clean, cut, lossy, jittery, late }

  /// - Returns: Nil if no two kernels ever had the addresses, and one has them after all faults are over.
  public static func violation(seed: UInt64) -> String? {
    var run = DrawnVote(seed: seed)
    for host in run.cluster.hosts.indices { run.cluster.start(host) }
    run.advance(by: 1_000_000)
    for host in run.cluster.hosts.indices { run.cluster.hosts[host].wants = run.random.below(3) > 0 }
    while run.cluster.now < 16_000_000 {
      let longest = [2000, 200_000, 3_000_000][run.random.below(3)]
      run.advance(by: run.random.below(longest))
      run.disturb()
    }
    return run.cluster.violation ?? (run.file == nil ? run.recover() : nil)
  }

  private init(seed: UInt64) {
    random = SplitMix64(seed: seed)
    let count = [3, 3, 3, 3, 4, 5][random.below(6)]
    let changes = random.below(4) == 0
    cluster = VotingHosts(count: changes ? 5 : count, file: Array(0..<count))
    file = changes ? Array(0..<count) : nil
    if seed.isMultiple(of: 3) { cluster.stopTime = 2 }
    for host in cluster.hosts.indices { cluster.hosts[host].rate = 11 + 2 * random.below(2) }
  }

  private mutating func disturb() {
    let count = cluster.hosts.count
    let (any, other) = (random.below(count), random.below(count))
    let host = random.below(2) == 0 ? cluster.holders.first ?? any : any
    switch random.below(file == nil ? 12 : 18) {
    case 0, 1, 2: cluster.hosts[host].wants.toggle()
    case 3:
      let sides = random.below(1 << count)
      for link in links.indices { links[link] = (sides >> (link / 5) ^ sides >> (link % 5)) & 1 == 0 ? .clean : .cut }
    case 4: links[host * 5 + other] = Link.allCases[random.below(5)]
    case 5: (links[host * 5 + other], links[other * 5 + host]) = (.cut, .cut)
    case 6: links = Array(repeating: [.clean, .clean, .lossy, .jittery, .late][random.below(5)], count: 25)
    case 7: thaws[host] = cluster.now + random.below(6_000_000)
    case 8: cluster.hosts[host].delay = [0, 250_000, 1_200_000][random.below(3)]
    case 9: cluster.start(any)
    case 10: if cluster.daemons[host] == nil { cluster.start(host) } else { cluster.daemons[host] = nil }
    case 11:
      (cluster.hosts[host].addressEnd, cluster.hosts[host].hooksEnd) = (0, 0)
      if host > 0, random.below(3) == 0 { cluster.hosts[host].disk = nil }
      cluster.start(host)
    // One host is in all files, and keeps its disk. Otherwise two files could be two clusters that know nothing of each other.
    case 12, 13:
      file = [[0, 1, 2], [0, 3, 4], [0, 1, 3], [0, 2, 4], [0, 1, 2, 3], [0, 1, 2, 3, 4]][random.below(6)]
    default:
      for each in 0..<count where random.below(3) > 0 {
        cluster.reload(each, file: file ?? [])
        if cluster.daemons[each] == nil { cluster.start(each) }
      }
    }
    if thaws[host] <= cluster.now { cluster.run(host) }
  }

  /// A vipd without a saved list may wait for one term of a slow clock, and a new candidate for 0.3 s.
  private mutating func recover() -> String? {
    (links, thaws) = (links.map { _ in .clean }, thaws.map { _ in 0 })
    for host in cluster.hosts.indices {
      (cluster.hosts[host].wants, cluster.hosts[host].delay) = (true, 0)
      if cluster.daemons[host] == nil { cluster.start(host) }
    }
    for _ in 0..<(cluster.stopTime == nil ? 11 : 19) {
      advance(by: 500_000)
      if cluster.daemons.contains(where: { $0?.leaseEnd != nil }) { return cluster.violation }
    }
    return "no host has a majority one term after the last fault"
  }

  /// Timers have a resolution of 0.11 s.
  private mutating func advance(by duration: Int) {
    let end = cluster.now + duration
    while true {
      for frame in cluster.sent { carry(frame) }
      cluster.sent.removeAll(keepingCapacity: true)
      let tick = (cluster.now / 110_000 + 1) * 110_000
      if let (arrival, frame) = frames.last, arrival < min(tick, end) {
        frames.removeLast()
        cluster.now = max(cluster.now, arrival)
        if thaws[frame.receiver] > cluster.now { add(frame, at: thaws[frame.receiver]) } else { cluster.receive(frame) }
      } else {
        cluster.now = min(tick, end)
        if end < tick { return }
        for host in cluster.hosts.indices where thaws[host] <= tick { cluster.run(host) }
      }
    }
  }

  private mutating func carry(_ frame: VotingHosts.Frame) {
    let soon = cluster.now + 300
    switch links[frame.sender * 5 + frame.receiver] {
    case .clean: add(frame, at: soon)
    case .cut: break
    case .lossy: if random.below(2) == 0 { add(frame, at: soon) }
    case .jittery: add(frame, at: soon + random.below(200_000))
    case .late:
      if random.below(3) > 0 { add(frame, at: soon) }
      if random.below(3) == 0 { add(frame, at: soon + random.below(12_000_000)) }
    }
  }

  private mutating func add(_ frame: VotingHosts.Frame, at arrival: Int) {
    frames.insert((arrival, frame), at: (frames.lastIndex { $0.arrival > arrival } ?? -1) + 1)
  }
}
