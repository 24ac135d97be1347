import Status
import TextOutput

/// Installs a tried file on one node at a time, and restores the old files if that fails.
struct Rollout {
  private static let pollInterval: Duration = .milliseconds(500)

  /// In the order in which the nodes change.
  let trials: [Trial]
  let newDigest: String
  let isForced: Bool
  let timeout: Duration
  let console: ApplyConsole

  func run() async throws {
    var touched: [Trial] = []
    do {
      for trial in trials where trial.needsChange {
        try console.throwIfInterrupted()
        touched.append(trial)
        do { try await change(trial) } catch { throw CommandFailure("\(trial.node.name): \(error)") }
        console.say("\(trial.node.name): applied")
      }
      try await settleCluster()
      try console.throwIfInterrupted()
    } catch {
      console.say("\(error)\nRolling back.")
      for trial in touched.reversed() {
        do {
          try await restore(trial)
          if trial.before.isFileInEffect { try await trial.access.removePreviousFile() }
        } catch {
          console.say("\(trial.node.name): the rollback failed: \(error)")
        }
      }
      for trial in trials { console.say("\(trial.node.name) \(await outcome(of: trial, touched: touched))") }
      throw CommandFailure("the file was not applied (see above; it is safe to run this command again)")
    }
    // A leftover copy does no harm, and is as private as the file.
    for trial in trials where !trial.hasForeignEdit { try? await trial.access.removePreviousFile() }
  }

  private var staying: [Trial] { trials.filter { $0.node.stays && $0.before.status != nil } }

  private func change(_ trial: Trial) async throws {
    try await trial.access.install()
    guard let before = trial.before.status else { return }
    try await trial.access.reload(force: isForced)
    if trial.node.role == .removed { return try await awaitAddresses(without: trial.node.name) }
    try await settle(trial) { now in
      guard now.configuration.digest == newDigest else { return "vipd runs another file" }
      return isForced ? nil : Settling.obstacle(onNode: now, before: before)
    }
  }

  private func settleCluster() async throws {
    try await awaitAddresses()
    // A failback and the first result of `verify` come later. `wait` cannot succeed in a degraded cluster.
    guard !isForced, let observer = staying.last, let before = observer.before.status else { return }
    let wasReady = before.health.isHealthy && before.drain == nil && before.summary.addresses.allSatisfy(\.isReady)
    guard wasReady, staying.count > 1 else { return }
    if let obstacle = try await poll({ try await observer.access.requireReadiness() }) {
      console.say("The cluster is not ready for maintenance yet: \(obstacle)")
    }
    try await awaitAddresses()
  }

  private func awaitAddresses(without removed: String? = nil) async throws {
    guard let observer = staying.last, let before = observer.before.status?.summary else { return }
    try await settle(observer) { now in
      // With --force, whatever is broken now counts as intended.
      Settling.obstacle(inCluster: now.summary, before: isForced ? now.summary : before, removed: removed)
    }
  }

  private func settle(_ trial: Trial, obstacle: (NodeStatus) -> String?) async throws {
    let failure = try await poll {
      guard let status = try await trial.access.inspect().status else { throw CommandFailure("vipd is not running") }
      if let reason = obstacle(status) { throw CommandFailure(reason) }
    }
    if let failure { throw CommandFailure("not settled after \(timeout.inWords): \(failure)") }
  }

  /// Repeats a test until it passes.
  ///
  /// - Returns: Its last failure if the time is up.
  private func poll(_ test: () async throws -> Void) async throws -> (any Error)? {
    let deadline = ContinuousClock.now + timeout
    while true {
      try console.throwIfInterrupted()
      do {
        try await test()
        return nil
      } catch {
        if ContinuousClock.now >= deadline { return error }
      }
      try await Task.sleep(for: Self.pollInterval)
    }
  }

  /// Restores what vipd ran, and what was on disk. The two differ if the admin has edited the node's file in place.
  /// The running file then comes from another node, and the edit is kept.
  private func restore(_ trial: Trial) async throws {
    let copy = trial.runningFile(among: trials)
    if let copy {
      try await put(copy, on: trial)
      do {
        try await trial.access.reload(force: true)
      } catch {
        if copy != trial.before.file { try await put(trial.before.file, on: trial) }
        throw error
      }
    }
    if copy == nil || copy != trial.before.file { try await put(trial.before.file, on: trial) }
    if trial.before.status != nil, copy == nil { throw CommandFailure("no node has a copy of the file that it ran") }
  }

  private func put(_ file: [UInt8]?, on trial: Trial) async throws {
    guard let file else { return try await trial.access.removeFile() }
    try await trial.access.stage(file)
    try await trial.access.install()
  }

  private func outcome(of trial: Trial, touched: [Trial]) async -> String {
    if let now = try? await trial.access.inspect() { return now.description(since: trial.before, newDigest: newDigest) }
    let wasTouched = touched.contains { $0.node == trial.node }
    return "does not respond, and " + (wasTouched ? "may have the old or the new file" : "was not changed")
  }
}
