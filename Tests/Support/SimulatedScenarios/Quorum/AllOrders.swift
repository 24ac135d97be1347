// Every order of events among three `VotingHosts`, up to a depth. Any frame may arrive next, or never; a host may change its mind; a
// vipd may restart; and time may pass.

public struct AllOrders {
  /// The number of orders that were played.
  public private(set) var count = 0
  /// The first order with two holders.
  public private(set) var violation: String?
  private var path: [Step] = []

  private enum Step {
    case arrival(of: Int), toggle(Int), restart(Int), timer(Int), wait(microseconds: Int)
  }

  /// Starts from a cluster without a holder, and from one in which host 1 is the holder.
  public init(depth: Int) {
    var cluster = VotingHosts(count: 3, file: [0, 1, 2])
    for host in 0..<3 {
      cluster.hosts[host].rate = host == 1 ? 11 : 13
      cluster.start(host)
    }
    for wants in [false, true] {
      cluster.hosts[1].wants = wants
      for _ in 0..<10 {
        cluster.now += 600_000
        for host in 0..<3 { cluster.run(host) }
        while !cluster.sent.isEmpty { cluster.receive(cluster.sent.removeFirst()) }
      }
      precondition(cluster.holders == (wants ? [1] : []), "a calm cluster elects its only candidate")
      search(cluster, depth: depth, previous: 0, oldFrames: 0)
    }
  }

  /// Steps of different hosts are independent, unless the second one receives what the first one has sent. So they are played only in
  /// ascending order of the hosts.
  private mutating func search(_ cluster: VotingHosts, depth: Int, previous: Int, oldFrames: Int) {
    if let found = cluster.violation { violation = violation ?? "\(found): \(path)" }
    guard depth > 0, violation == nil else { return count += 1 }
    var steps = cluster.sent.indices.filter { $0 >= oldFrames || cluster.sent[$0].receiver >= previous }.map(
      Step.arrival)
    for host in previous..<3 { steps += [.toggle(host), .restart(host), .timer(host)] }
    // Until the next round, and until just before the slowest kernel removes the addresses.
    for step in steps + [.wait(microseconds: 700_000), .wait(microseconds: 3_500_000)] {
      var next = cluster
      guard let (host, old) = Self.play(step, in: &next) else { continue }
      path.append(step)
      search(next, depth: depth - 1, previous: host, oldFrames: old)
      path.removeLast()
    }
  }

  /// - Returns: The host that has run, and the number of frames that are older than this step; nil if no timer was due.
  private static func play(_ step: Step, in cluster: inout VotingHosts) -> (Int, Int)? {
    let old = cluster.sent.count
    switch step {
    case .arrival(let index):
      let frame = cluster.sent.remove(at: index)
      cluster.receive(frame)
      return (frame.receiver, old - 1)
    case .toggle(let host):
      cluster.hosts[host].wants.toggle()
      cluster.run(host)
      return (host, old)
    case .restart(let host):
      cluster.start(host)
      return (host, old)
    case .timer(let host):
      cluster.run(host)
      return cluster.sent.count > old ? (host, old) : nil
    case .wait(let microseconds):
      cluster.now += microseconds
      return (0, old)
    }
  }
}
