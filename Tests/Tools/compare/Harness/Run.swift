import HostTools
import NetworkTypes
import Testbed

/// Plays one case once with one contender, on a cluster that exists only for this run.
struct Run: Sendable {
  /// Until both daemons have repeated their first announcements, which would otherwise help clients after the fault.
  private static let settlingTime = Duration.seconds(7)
  /// The clients' first ARP request also reaches an isolated standby. After this time, its port has long been quiet.
  private static let isolationTime = Duration.seconds(9)
  /// For each node, while the clients are served.
  private static let probeInterval = Duration.seconds(8)

  let subject: Case
  let contender: Contender
  /// The time from an advertisement to the fault. It decides when a Backup's timer expires, so all contenders get the
  /// same.
  let phase: Duration
  var tuning = Tuning.expert

  /// - Parameter saveLog: gets the daemons' logs, also if the run fails.
  /// - Throws: `TestbedError` if the cluster does not serve its clients before the fault, or if the fault cannot be
  ///   caused.
  func play(saveLog: @Sendable (String) -> Void = { _ in }) async throws -> Outcome {
    let isReload = [.reload, .rejectedReload].contains(subject.fault)
    let tuning = isReload && tuning == .expert ? .expertWithoutRealTime : tuning
    return try await withTaskExecutorPreference(OwnThreadExecutor()) {
      try await Testbed.with(subject.setup.layout) { testbed in
        let harness = try await Harness(subject.setup, for: contender, tuning, in: testbed)
        defer { saveLog(harness.cluster.logs()) }
        return try await play(on: harness)
      }
    }
  }

  private func play(on harness: Harness) async throws -> Outcome {
    let player = try FaultPlayer(subject, on: harness)
    let holder = try await formCluster(on: harness)

    let clients = try Clients(on: harness.testbed.client, to: subject.clientAddresses)
    var begin = Instant.now()
    if let holder {
      try await Task.sleep(for: subject.setup.has(.isolated) ? Self.isolationTime : ClientRecord.visitTime)
      begin = try harness.nextAdvertisement(of: holder) + phase
      guard clients.record.isFlawless, harness.isOnlyHolder(holder) else {
        throw TestbedError("\(contender)", cause: "\(holder) does not serve all clients before the fault")
      }
    }

    let answers = try await observe(player, on: harness, clients, from: begin)
    try requireDaemons(on: harness)
    let moves = harness.moves(since: begin)
    let isFailbackPending = expectsFailback && !harness.isOnlyHolder("n1")
    var outcome = Outcome(try await clients.finish(), moves: moves, probeAnswers: answers)
    outcome.isFailbackPending = isFailbackPending
    return outcome
  }

  private var expectsFailback: Bool { subject.length != .forGood && !subject.setup.has(.noPreempt) }

  /// A daemon that has crashed makes no failback, and must not look good because of that.
  private func requireDaemons(on harness: Harness) throws {
    for node in subject.setup.nodes where !harness.cluster.isRunning(node) {
      let isStoppedForDrain = subject.fault == .drain && harness.cluster.program(on: node).name != "vipd"
      let isEndIntended = (subject.fault.endsDaemon || isStoppedForDrain) && subject.length == .forGood
      if isEndIntended, subject.place.includes(node) { continue }
      throw TestbedError("\(contender), \(node)", cause: "the daemon has exited by itself", remedy: "see its log")
    }
  }

  /// Starts the daemons, except those whose start is the case. The best node has the addresses before the others join,
  /// so that both contenders meet the fault with the same holder, also with `no-preempt`.
  ///
  /// - Returns: The holder; nil if no daemon runs.
  private func formCluster(on harness: Harness) async throws -> String? {
    let members = subject.setup.nodes.filter { node in subject.fault != .start || !subject.place.includes(node) }
    guard let holder = members.first else { return nil }
    var start = Instant.now()
    try harness.cluster.start(holder)
    try await eventually("\(contender) has a holder") { harness.isOnlyHolder(holder) }
    for member in members.dropFirst() {
      // A daemon runs its check at whole seconds after its start. On real hosts, those moments differ.
      start = start + .seconds(1) / members.count
      while start < .now() { start = start + .seconds(1) }
      try await Task.sleep(until: start)
      try harness.cluster.start(member)
    }
    try await Task.sleep(for: Self.settlingTime - ClientRecord.visitTime)
    return holder
  }

  /// Plays the fault, and asks `vipctl probe` on each node meanwhile.
  private func observe(_ player: FaultPlayer, on harness: Harness, _ clients: Clients, from begin: Instant) async throws
    -> [ProbeAnswer]
  {
    try await withThrowingTaskGroup(of: [ProbeAnswer].self) { group in
      for node in subject.setup.nodes where harness.cluster.program(on: node).name == "vipd" {
        group.addTask { try await probe(node, of: harness.cluster, beside: clients) }
        guard subject.fault == .helperKill else { continue }
        group.addTask {
          try await supervise(node, of: harness.cluster)
          return []
        }
      }
      try await player.play(from: begin)
      group.cancelAll()
      return try await group.reduce([], +)
    }
  }

  /// vipd exits with status 71 if it has lost its launcher, so that its supervisor starts it again.
  private func supervise(_ node: String, of cluster: Cluster) async throws {
    while !Task.isCancelled {
      await sleep(until: .now() + .milliseconds(200))
      if try cluster.daemon(node).exitStatus == .exited(71) { try cluster.start(node) }
    }
  }

  /// Two probes a second cost as much CPU time as the rest of the stage, so they are rare while the clients are served.
  private func probe(_ node: String, of cluster: Cluster, beside clients: Clients) async throws -> [ProbeAnswer] {
    var answers: [ProbeAnswer] = []
    // At random, because all stages start together.
    var nextProbe = Instant.now() + Self.probeInterval * Double.random(in: 0..<1)
    while !Task.isCancelled {
      let lastJudged = Instant.now() - ClientRecord.maxWait * 1.2
      let isDue = clients.record.failingTime(at: lastJudged) > .seconds(2) || nextProbe < .now()
      if isDue, cluster.isRunning(node) {
        nextProbe = .now() + Self.probeInterval
        let probe = try cluster[node].spawn(Programs.beside("vipctl"), ["probe"])
        while probe.isRunning, !Task.isCancelled { await sleep(until: .now() + .milliseconds(20)) }
        if let answer = ProbeAnswer(line: probe.log, at: .now()) { answers.append(answer) }
      }
      await sleep(until: .now() + .milliseconds(500))
    }
    return answers
  }
}
