// Decides when the hooks of one virtual router run in one helper. It is a value without a clock or I/O: the helpers and
// the simulator both pass it events, and perform its actions.
//
// - A script without `retry` runs once for each role, and again if the addresses were reinstalled. No change of role
//   kills it: it may be between the stop and the start of a service. A request with `retry: false` is treated alike.
// - Other requests and scripts with `retry` are repeated until they succeed. Gaining or losing the addresses kills one
//   that runs. They have a lane of their own, so that a script that hangs cannot delay the move of a cloud's address.
// - In quorum mode, the next holder waits only for a limited time. So all hooks share one lane, and all can be killed.
//
// In each lane, hooks run one after another, and roles in between are skipped.

import Configuration
import NetworkTypes
import RouterTypes

public struct HookSchedule: Sendable {
  public enum Lane: Sendable, CaseIterable {
    case uninterruptible
    case interruptible
  }

  public enum Event: Sendable {
    /// `hooks` are those of the virtual router that this helper runs on this node, for any role.
    case order(HookOrder, hooks: [Hook], needsQuorum: Bool)
    /// vipd has given an order that the helper cannot find in the cluster file.
    case refusedOrder
    /// The quorum's votes last until then.
    case votes(until: Instant)
    /// vipd's VRRP thread runs.
    case heartbeat
    case daemonExited
    /// The helper itself has not run for a while.
    case pause
    /// ``HookSchedule/deadline`` may be due. All messages that vipd has sent were handled before.
    case timer
    /// The hook that runs in a lane has ended, also if it was killed.
    case finished(Lane, HookFailure?)
    /// Kills what runs, and starts nothing more.
    case cancel
  }

  public enum Action: Sendable {
    case start(Hook, for: HookOrder, in: Lane)
    case kill(Lane)
  }

  private struct Run {
    let hook: Hook
    let order: HookOrder
    let isFirstAttempt: Bool
    /// False once its lane has the queue of a newer order.
    var isInQueue = true
  }

  private var lease = HookLease()
  private var hooks: [Hook] = []
  private var queues: [Lane: HookQueue] = [:]
  private var runs: [Lane: Run] = [:]
  /// What the uninterruptible lane works for. A repetition does not replace it while scripts wait for their first run.
  private var scriptOrder: HookOrder?
  /// The scripts without `retry` that have started for the present role, and why some have failed.
  private var startedScripts: Set<Hook> = []
  private var scriptFailures: [Hook: String] = [:]
  /// The failed requests, and when their `Retry-After` ends. That delay outlasts a change of the role.
  private var deferredRequests: [Hook: (until: Instant, cause: String)] = [:]

  public init() {}

  /// Handles an event that happened at `now`. Returns what the caller must do, in order.
  public mutating func handle(_ event: Event, at now: Instant) -> [Action] {
    let oldOrder = lease.effectiveOrder
    var isOrderNew = false
    switch event {
    case .order(let order, let hooks, let needsQuorum):
      self.hooks = hooks
      isOrderNew = true
      lease.receive(order, needsQuorum: needsQuorum, at: now)
      // The votes may have expired while the order waited.
      lease.expireIfDue(at: now)
    case .refusedOrder: lease.refuseOrder()
    case .votes(let end): lease.receiveVotes(until: end, at: now)
    case .heartbeat: lease.receiveHeartbeat(at: now)
    case .daemonExited: lease.daemonExited(at: now)
    case .pause: lease.excusePause(at: now)
    case .timer: lease.expireIfDue(at: now)
    case .finished(let lane, let failure): finishRun(in: lane, with: failure, at: now)
    case .cancel:
      lease = HookLease()
      queues = [:]
      return Lane.allCases.filter { runs[$0] != nil }.map(Action.kill)
    }

    guard let order = lease.effectiveOrder else { return [] }
    var actions: [Action] = []
    if isOrderNew || order.role != oldOrder?.role {
      begin(order, after: oldOrder)
      actions += Lane.allCases.filter { mustInterrupt($0, for: order) }.map(Action.kill)
    }
    for lane in Lane.allCases {
      let order = lane == .uninterruptible ? scriptOrder ?? order : order
      if let hook = startRun(in: lane, for: order, at: now) { actions.append(.start(hook, for: order, in: lane)) }
    }
    return actions
  }

  // MARK: - What others read

  /// When ``Event/timer`` is due.
  public var deadline: Instant? { earliest(lease.deadline, queues[.interruptible]?.nextRound) }

  /// How far the hooks are with vipd's order; nil while they do not follow one.
  public var progress: HookProgress? {
    guard let order = lease.effectiveOrder, lease.substitute == nil else { return nil }
    var progress = HookProgress(
      isRunning: queues.values.contains(where: \.isInFirstRound) || runs.values.contains { !$0.isInQueue },
      failure: HookProgress.summary(of: queues[.interruptible]?.causes ?? []),
      warning: HookProgress.summary(of: hooks.compactMap { scriptFailures[$0] }))
    progress.isTakeoverScriptRunning = runs.values.contains { run in
      order.isHolding && run.order.isTakeover && run.isFirstAttempt && run.hook.request == nil
    }
    return progress
  }

  public var isRunningHook: Bool { !runs.isEmpty }

  /// Whether a hook runs, or will have to when the lease ends.
  public var hasWork: Bool { isRunningHook || lease.deadline != nil }

  public var needsQuorum: Bool { lease.needsQuorum }

  /// Whether the next holder is waiting for a hook that runs here.
  public var isStoppingForQuorum: Bool { needsQuorum && isRunningHook && lease.effectiveOrder?.isHolding == false }

  // MARK: - Orders

  private mutating func begin(_ order: HookOrder, after old: HookOrder?) {
    if order.role != old?.role || order.reinstallations != old?.reinstallations {
      let haveScriptsRun = order.isDone || order.haveScriptsRun == true
      let continuesEarlierHelper = old == nil && haveScriptsRun
      startedScripts = continuesEarlierHelper ? Set(hooks.filter(\.runsOnce)) : []
      scriptFailures = [:]
      scriptOrder = order
    } else if runs[.uninterruptible] == nil {
      scriptOrder = order
    }
    let due = order.isDone ? [] : hooks.filter { $0.roles.contains(order.role) && !startedScripts.contains($0) }
    for lane in Lane.allCases {
      queues[lane] = HookQueue(due.filter { self.lane(of: $0) == lane })
      runs[lane]?.isInQueue = false
    }
  }

  private func lane(of hook: Hook) -> Lane { hook.runsOnce && !needsQuorum ? .uninterruptible : .interruptible }

  private func mustInterrupt(_ lane: Lane, for order: HookOrder) -> Bool {
    // A reload may have turned quorum mode on while a script runs.
    guard lane == .interruptible || needsQuorum else { return false }
    guard let run = runs[lane], run.order.isHolding != order.isHolding else { return false }
    // In quorum mode, a standby's script may finish if the takeover has nothing to run.
    let isIdleTakeover = order.isHolding && queues[.interruptible]?.isInFirstRound != true
    return !run.hook.runsOnce || !isIdleTakeover
  }

  // MARK: - Runs

  /// - Returns: The hook to start; nil if the lane is busy, or nothing is due.
  private mutating func startRun(in lane: Lane, for order: HookOrder, at now: Instant) -> Hook? {
    let isBusy = needsQuorum ? isRunningHook : runs[lane] != nil
    guard !isBusy else { return nil }
    while let hook = queues[lane]?.dueHook(at: now) {
      if let failure = deferral(of: hook, at: now) {
        queues[lane]?.finishTurn(with: failure, at: now)
        continue
      }
      if hook.runsOnce { startedScripts.insert(hook) }
      runs[lane] = Run(hook: hook, order: order, isFirstAttempt: queues[lane]?.isInFirstRound == true)
      return hook
    }
    return nil
  }

  private mutating func finishRun(in lane: Lane, with failure: HookFailure?, at now: Instant) {
    guard let run = runs.removeValue(forKey: lane) else { return }
    if startedScripts.contains(run.hook) { scriptFailures[run.hook] = failure?.cause }
    deferredRequests = deferredRequests.filter { _, entry in now < entry.until }
    if let failure, failure.retryAfter > .zero, !run.hook.runsOnce {
      deferredRequests[run.hook] = (now + failure.retryAfter, failure.cause)
    }
    if run.isInQueue { queues[lane]?.finishTurn(with: run.hook.runsOnce ? nil : failure, at: now) }
  }

  /// The earlier failure of a request, as long as its `Retry-After` lasts.
  private func deferral(of hook: Hook, at now: Instant) -> HookFailure? {
    guard let deferred = deferredRequests[hook], now < deferred.until else { return nil }
    var failure = HookFailure(deferred.cause)
    failure.retryAfter = deferred.until - now
    return failure
  }
}
