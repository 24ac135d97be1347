// Plays one case once with one contender, on a cluster that exists only for this run.

import HostTools
import NetworkTypes
import Testbed

struct Run: Sendable {
  /// How long clients are watched after the last step of the fault. It includes vipd's failback, which waits for 10 s.
  private static let aftermath = Duration.seconds(15)
  /// Until both daemons have repeated their first announcements, which would otherwise help clients after the fault.
  private static let settlingTime = Duration.seconds(7)
  /// For each node, while the clients are served.
  private static let probeInterval = Duration.seconds(8)

  let subject: Case
  let contender: Contender
  /// The time from an advertisement to the fault. It decides when a Backup's timer expires, so both contenders get the same.
  let phase: Duration

  /// - Parameter saveLog: gets the daemons' logs, also if the run fails.
  /// - Throws: `TestbedError` if the cluster does not serve its clients before the fault, or if the fault cannot be caused.
  func play(saveLog: @Sendable (String) -> Void = { _ in }) async throws -> Outcome {
    try await withTaskExecutorPreference(OwnThreadExecutor()) {
      try await Testbed.with(subject.setup.layout) { testbed in
        let stage = try Stage(subject.setup, for: contender, in: testbed)
        defer { saveLog(stage.log) }
        return try await play(on: stage)
      }
    }
  }

  private func play(on stage: Stage) async throws -> Outcome {
    let injectors = try stage.nodes.filter(isHit).map { node in try FaultInjector(subject.fault, on: node, of: stage) }
    let holder = try await formCluster(on: stage)

    let clients = try Clients(on: stage.testbed.client, to: subject.setup.serviceAddresses)
    var begin = Instant.now()
    if let holder {
      try await Task.sleep(for: Connection.visitTime)
      begin = try stage.nextAdvertisement(of: holder) + phase
      guard clients.record.isFlawless, stage.isOnlyHolder(holder) else {
        throw TestbedError("\(contender)", cause: "\(holder.host.name) does not serve all clients before the fault")
      }
    }

    let end = begin + (subject.length.periods.last?.end ?? .zero) + Self.aftermath
    let answers = try await observe(injectors, on: stage, clients, from: begin, until: end)
    try requireDaemons(on: stage)
    let moves = stage.moves(since: begin)
    let isFailbackPending = expectsFailback && !stage.isOnlyHolder(stage.nodes[0])
    var outcome = Outcome(try await clients.finish(), moves: moves, probeAnswers: answers)
    outcome.isFailbackPending = isFailbackPending
    return outcome
  }

  private var expectsFailback: Bool { subject.length != .forGood && !subject.setup.has(.noPreempt) }

  /// A daemon that has crashed makes no failback, and must not look good because of that.
  private func requireDaemons(on stage: Stage) throws {
    let isEndIntended = subject.fault.endsDaemon && subject.length == .forGood
    for node in stage.nodes where !node.isDaemonRunning {
      if isEndIntended, isHit(node) { continue }
      throw TestbedError("\(node.daemon) on \(node.host.name)", cause: "it has ended by itself", remedy: "see its log")
    }
  }

  private func isHit(_ node: StageNode) -> Bool { subject.place.includes(node: node.number) }

  /// Starts the daemons, except those whose start is the case. The best node has the addresses before the others join,
  /// so that both contenders meet the fault with the same holder, also with `no-preempt`.
  ///
  /// - Returns: The holder; nil if no daemon runs.
  private func formCluster(on stage: Stage) async throws -> StageNode? {
    let members = stage.nodes.filter { node in subject.fault != .start || !isHit(node) }
    guard let holder = members.first else { return nil }
    try holder.startDaemon()
    try await eventually("\(contender) has a holder") { stage.isOnlyHolder(holder) }
    for member in members.dropFirst() { try member.startDaemon() }
    try await Task.sleep(for: Self.settlingTime - Connection.visitTime)
    return holder
  }

  /// Plays the fault, and asks `vipctl probe` on each node meanwhile.
  private func observe(
    _ injectors: [FaultInjector], on stage: Stage, _ clients: Clients, from begin: Instant, until end: Instant
  ) async throws -> [ProbeAnswer] {
    try await withThrowingTaskGroup(of: [ProbeAnswer].self) { group in
      for injector in injectors {
        group.addTask {
          try await injector.play(subject.length, from: begin, until: end)
          return []
        }
      }
      for node in stage.nodes where subject.fault == .helperKill {
        group.addTask {
          while .now() < end {
            try await Task.sleep(for: .milliseconds(200))
            try node.superviseDaemon()
          }
          return []
        }
      }
      for node in stage.nodes {
        group.addTask { try await probe(node, beside: clients, until: end) }
      }
      return try await group.reduce([], +)
    }
  }

  /// Two probes a second cost as much CPU time as the rest of the stage, so they are rare while the clients are served.
  private func probe(_ node: StageNode, beside clients: Clients, until end: Instant) async throws -> [ProbeAnswer] {
    var answers: [ProbeAnswer] = []
    // At random, because all stages start together.
    var nextProbe = Instant.now() + Self.probeInterval * Double.random(in: 0..<1)
    while .now() < end {
      let lastJudged = Instant.now() - ClientRecord.maxWait * 1.2
      if clients.record.failingTime(at: lastJudged) > .seconds(2) || nextProbe < .now() {
        nextProbe = .now() + Self.probeInterval
        if let answer = try await node.probe(until: end) { answers.append(answer) }
      }
      try await Task.sleep(until: min(.now() + .milliseconds(500), end))
    }
    return answers
  }
}
