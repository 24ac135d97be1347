import Configuration
import Glibc
import HostTools
import NetworkTypes
import Status
import Testbed
import TextOutput

/// The part of a rehearsal that concerns one virtual router: each fault on the holder, its repair, and what a client
/// sees.
struct RouterRehearsal {
  private let router: ClusterConfiguration.VirtualRouterEntry
  private let harness: RehearsalHarness
  private let tell: @Sendable (RehearsalRun.News) -> Void

  /// One for each of the report's addresses.
  private let clients: [TrafficClient]
  private var holder: String?
  private var report: RehearsalReport.Router

  init(
    _ router: ClusterConfiguration.VirtualRouterEntry, _ harness: RehearsalHarness,
    tell: @escaping @Sendable (RehearsalRun.News) -> Void
  ) throws(TestbedError) {
    self.router = router
    self.harness = harness
    self.tell = tell
    // Clients use the first address of each family that they can reach.
    let all = router.addresses.map(\.address.ip)
    let first = IPFamily.allCases.compactMap { family in all.first { $0.family == family && !$0.isLinkLocal } }
    let addresses = (first.isEmpty ? Array(all.prefix(1)) : first).map(\.description)
    let port = harness.configuration.servicePort(of: router)
    clients = try addresses.map { address throws(TestbedError) in
      try TrafficClient(from: harness.testbed.client, to: address, port: port)
    }
    report = RehearsalReport.Router(
      name: router.name.rawValue, addresses: addresses, port: port, interval: router.interval.duration,
      nodes: router.candidates.map(\.node.rawValue), startedAt: .now(), endedAt: .now())
  }

  /// - Parameters:
  ///   - runs: how often each fault is injected.
  ///   - step: the number of the first step in the whole rehearsal, which has `steps`.
  mutating func perform(
    _ faults: [RehearsalFault], runs: Int, step: Int, of steps: Int
  ) async throws -> RehearsalReport.Router {
    let failed = try await waitForHolder()
    tell(.began(report))
    for run in 1...max(1, runs) {
      for fault in faults {
        guard let node = holder, let name = NodeName(node) else { break }
        var predicted = PredictedRouter(router, in: harness.configuration, failed: failed, holder: name)
        for isRepair in [false, true] {
          let words = isRepair ? fault.repair : fault.happening
          tell(.step(step + report.rows.count, of: steps, "\(router.name): \(words) on \(node)"))
          if isRepair { try await harness.forgetEarlierFailures(than: fault, on: name, isHolder: holder == node) }
          let prediction = predicted.predict(fault, on: name, isRepair: isRepair, interval: router.interval.duration)
          try await perform(fault, on: node, isRepair: isRepair, run: run, prediction)
        }
      }
    }
    report.traffic = clients.map { $0.stop() }
    report.endedAt = .now()
    report.holdings = harness.watch.holdings(of: report.addresses.first ?? "")
    return report
  }

  /// Waits until the predicted node holds the addresses. If trackers fail on this machine, that may be another node
  /// than in the file.
  ///
  /// - Returns: the trackers that fail.
  private mutating func waitForHolder() async throws -> [NodeName: Set<TrackerName>] {
    var trackers: [NodeName: [TrackerStatus]] = [:]
    try await eventually(within: .seconds(60), "each tracker has been checked") {
      trackers = harness.trackers()
      return trackers.values.joined().allSatisfy { !$0.pending }
    }
    let failed = trackers.mapValues { Set($0.filter { !$0.up }.compactMap { TrackerName($0.name) }) }
    let expected = PredictedRouter(router, in: harness.configuration, failed: failed).holder
    holder = try await settle(
      on: expected?.rawValue, since: .now(), within: router.interval.duration * 8 + .seconds(10), isAnswering: true
    ).first
    guard holder != nil else {
      throw TestbedError("\(router.name)", cause: "no node holds \(report.addresses.joined(separator: ", "))")
    }
    return failed
  }

  /// Performs one step: a fault or its repair.
  private mutating func perform(
    _ fault: RehearsalFault, on node: String, isRepair: Bool, run: Int, _ prediction: Prediction
  ) async throws {
    let before = holder
    let request = try await SlowRequest(from: harness.testbed.client, to: report.addresses[0], port: report.port)
    let moment = Instant.now()
    if isRepair {
      try await harness.repair(fault, on: node)
    } else {
      try await harness.inject(fault, on: node)
    }
    // If the service on the holder is dead, clients cannot tell which node holds the address.
    let isServiceDead = fault.keyword == .service && !isRepair && prediction.holder == node
    let holders = try await settle(
      on: prediction.holder, since: moment, within: prediction.settledWithin, isAnswering: !isServiceDead)
    holder = holders.first
    let moves = moves(since: moment)
    let outage = longestOutage(since: moment, fault, on: node)
    let movedAfter = moves.last.map { $0.from - moment }
    let twoHolders = report.addresses.map { harness.watch.timeWithTwoHolders(of: $0, from: moment, to: .now()) }.max()
    let isLost = !isRepair && [.host, .link].contains(fault.keyword)
    let connection = try await request?.finish(expectsReset: isLost && router.keepsConnections)
    let row = RehearsalReport.Row(
      number: report.rows.count + 1, run: run, fault: fault, isRepair: isRepair, node: node, moment: moment,
      before: [before].compactMap(\.self), after: holders, movedAfter: movedAfter, outage: outage,
      twoHolders: twoHolders ?? .zero, connection: connection, prediction: prediction,
      complaints: RehearsalReport.Row.complaints(
        after: holders, movedAfter: movedAfter, outage: outage, moves: moves.count, beforeWas: before, prediction))
    report.rows.append(row)
    tell(.row(row))
  }

  /// The longest time without an answer, except for hiccups of this machine.
  private mutating func longestOutage(since moment: Instant, _ fault: RehearsalFault, on node: String) -> Duration {
    var longest = Duration.zero
    for (address, client) in zip(report.addresses, clients) {
      var record = client.record
      let holdings = harness.watch.holdings(of: address)
      let hiccups = record.outages.filter { outage in
        guard outage.end > moment, outage.duration < Self.longestHiccup else { return false }
        if fault.keyword == .service, outage.before == node { return false }
        return outage.before == outage.after
          && holdings.contains {
            $0.node == outage.after && $0.from <= outage.start && $0.to.map { $0 >= outage.end } ?? true
          }
      }
      record.outages.removeAll(where: hiccups.contains)
      longest = max(longest, record.longestOutage(since: moment))
      report.longestHiccup = hiccups.map(\.duration).reduce(report.longestHiccup, max)
    }
    return longest
  }

  /// If the same node held the address before, during, and after an outage up to this long, the machine was too busy to
  /// answer. Longer ones count.
  private static let longestHiccup = Duration.milliseconds(250)

  /// When nodes took over since `moment`, for the address that moved most often.
  private func moves(since moment: Instant) -> [HolderWatch.Holding] {
    report.addresses.map { address in harness.watch.holdings(of: address).filter { $0.from > moment } }
      .max { $0.count < $1.count } ?? []
  }

  /// Waits until only the expected node has held the addresses for a while.
  ///
  /// - Parameters:
  ///   - expected: nil for no node.
  ///   - limit: how long the move may take by the prediction.
  ///   - isAnswering: whether clients get answers then.
  /// - Returns: the nodes that hold the addresses in the end.
  private func settle(
    on expected: String?, since moment: Instant, within limit: Duration, isAnswering: Bool
  ) async throws -> [String] {
    // If no move is expected, none may happen for the whole time.
    let calm = expected == holder ? limit : router.interval.duration / 2 + .milliseconds(250)
    // A busy machine needs longer.
    let end = moment + limit + calm + .seconds(20)
    var calmSince: Instant?
    while true {
      let now = Instant.now()
      try await harness.checkDaemons()
      let holders = holders()
      let responders = Set(clients.map(\.responder))
      tell(.live(live(holders)))
      if holders == [expected].compactMap(\.self), !isAnswering || responders == [expected] {
        calmSince = calmSince ?? now
        if let calmSince, now - calmSince >= calm { return holders }
      } else {
        calmSince = nil
      }
      if now > end { return holders }
      try await Task.sleep(for: .milliseconds(10))
    }
  }

  /// The nodes that hold any of the addresses, as reported by their kernels.
  private func holders() -> [String] {
    let held = Set(report.addresses.flatMap { harness.watch.holdings(of: $0).filter { $0.to == nil }.map(\.node) })
    return router.candidates.map(\.node.rawValue).filter(held.contains)
  }

  private func live(_ holders: [String]) -> String {
    let who = holders.isEmpty ? "no node" : holders.joined(separator: " and ")
    let waiting = clients.first?.record.ongoingOutage.map { "; no answer for \((Instant.now() - $0).inWords)" } ?? ""
    return "\(who) holds \(router.name)\(waiting)"
  }
}
