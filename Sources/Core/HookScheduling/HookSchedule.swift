import Configuration
import NetworkTypes
import RouterTypes

/// Decides when the hooks (scripts and HTTP requests) of one virtual router run in one helper process. It is a value
/// without a clock or I/O: the helpers and the simulator both pass it events, and perform its actions.
///
/// - The uninterruptible queue has the scripts without `retry` and the requests with `retry: false`. They run once per
///   role, and again if the addresses were reinstalled. A role change never kills them, because a script may be halfway
///   through restarting a service.
/// - The interruptible queue has all other hooks. They are retried until they succeed, and killed if the node gains or
///   loses the addresses. The queue is separate so that a hung script cannot delay the move of a cloud address.
///
/// Each queue runs one hook at a time. If the role changes several times while a hook runs, only the hooks of the
/// latest role run afterward.
public struct HookSchedule: Sendable {
  public enum QueueKind: Sendable, CaseIterable {
    case uninterruptible
    case interruptible
  }

  public enum Event: Sendable {
    /// vipd has sent a target role. `hooks` lists all of the virtual router's hooks that this helper is responsible for
    /// on this node, regardless of their roles.
    case target(TargetRole, hooks: [Hook])
    /// vipd has sent a target role for a virtual router whose definition the helper cannot find in the cluster file.
    case refusedTarget
    /// A periodic message that shows that vipd's VRRP thread is still running.
    case heartbeat
    case daemonExited
    /// The helper process itself was stalled, for example because the host was paused.
    case pause
    /// ``HookSchedule/deadline`` may have passed. The caller must deliver all pending messages from vipd first, because
    /// they may renew the lease.
    case timer
    /// The running hook of a queue has finished, or was killed.
    case finished(QueueKind, HookFailure?)
    /// Kill all running hooks, and discard the queued ones.
    case cancel
  }

  public enum Action: Sendable {
    case start(Hook, for: TargetRole, in: QueueKind)
    case kill(QueueKind)
  }

  private struct Run {
    let hook: Hook
    let target: TargetRole
    let isFirstAttempt: Bool
    /// False if the queue was rebuilt for a newer target role after this hook started. The hook's result must then not
    /// advance the queue.
    var isInQueue = true
  }

  private var lease = HookLease()
  private var hooks: [Hook] = []
  private var queues: [QueueKind: HookQueue] = [:]
  private var runs: [QueueKind: Run] = [:]
  /// The target role that is passed to the hooks of the uninterruptible queue. If vipd repeats a role while that queue
  /// is busy, this stays unchanged, so that the waiting scripts still see the original transition.
  private var scriptTarget: TargetRole?
  /// The scripts without `retry` that have started for the current role, and why some have failed.
  private var startedScripts: Set<Hook> = []
  private var scriptFailures: [Hook: String] = [:]
  /// The failed requests, and when their `Retry-After` ends. That delay outlasts a change of the role.
  private var deferredRequests: [Hook: (until: Instant, cause: String)] = [:]

  public init() {}

  /// Handles an event that happened at `now`. Returns what the caller must do, in order.
  public mutating func handle(_ event: Event, at now: Instant) -> [Action] {
    let oldTarget = lease.effectiveTarget
    var isTargetNew = false
    switch event {
    case .target(let target, let hooks):
      self.hooks = hooks
      isTargetNew = true
      lease.receive(target, at: now)
    case .refusedTarget: lease.refuseTarget()
    case .heartbeat: lease.receiveHeartbeat(at: now)
    case .daemonExited: lease.daemonExited(at: now)
    case .pause: lease.excusePause(at: now)
    case .timer: lease.expireIfDue(at: now)
    case .finished(let queueKind, let failure): finishRun(in: queueKind, with: failure, at: now)
    case .cancel:
      lease = HookLease()
      queues = [:]
      return QueueKind.allCases.filter { runs[$0] != nil }.map(Action.kill)
    }

    guard let target = lease.effectiveTarget else { return [] }
    var actions: [Action] = []
    if isTargetNew || target.role != oldTarget?.role {
      begin(target, after: oldTarget)
      if let run = runs[.interruptible], run.target.isHolding != target.isHolding {
        actions.append(.kill(.interruptible))
      }
    }
    for queueKind in QueueKind.allCases {
      let target = queueKind == .uninterruptible ? scriptTarget ?? target : target
      if let hook = startRun(in: queueKind, for: target, at: now) {
        actions.append(.start(hook, for: target, in: queueKind))
      }
    }
    return actions
  }

  // MARK: - What others read

  /// When ``Event/timer`` is due.
  public var deadline: Instant? { earliest(lease.deadline, queues[.interruptible]?.nextRound) }

  /// The hooks' progress toward vipd's target role; nil if there is no target role, or its lease has expired.
  public var progress: HookProgress? {
    guard let target = lease.effectiveTarget, lease.substitute == nil else { return nil }
    var progress = HookProgress(
      isRunning: queues.values.contains(where: \.isInFirstRound) || runs.values.contains { !$0.isInQueue },
      failure: HookProgress.summary(of: queues[.interruptible]?.causes ?? []),
      warning: HookProgress.summary(of: hooks.compactMap { scriptFailures[$0] }))
    progress.isTakeoverScriptRunning = runs.values.contains { run in
      target.isHolding && run.target.isTakeover && run.isFirstAttempt && run.hook.request == nil
    }
    return progress
  }

  public var isRunningHook: Bool { !runs.isEmpty }

  /// Whether a hook is running, or hooks will have to run when the lease ends.
  public var hasWork: Bool { isRunningHook || lease.deadline != nil }

  // MARK: - Target roles

  private mutating func begin(_ target: TargetRole, after old: TargetRole?) {
    if target.role != old?.role || target.reinstallations != old?.reinstallations {
      let haveScriptsRun = target.isDone || target.haveScriptsRun == true
      let continuesEarlierHelper = old == nil && haveScriptsRun
      startedScripts = continuesEarlierHelper ? Set(hooks.filter(\.runsOnce)) : []
      scriptFailures = [:]
      scriptTarget = target
    } else if runs[.uninterruptible] == nil {
      scriptTarget = target
    }
    let due = target.isDone ? [] : hooks.filter { $0.roles.contains(target.role) && !startedScripts.contains($0) }
    for queueKind in QueueKind.allCases {
      queues[queueKind] = HookQueue(due.filter { self.queueKind(of: $0) == queueKind })
      runs[queueKind]?.isInQueue = false
    }
  }

  private func queueKind(of hook: Hook) -> QueueKind { hook.runsOnce ? .uninterruptible : .interruptible }

  // MARK: - Runs

  /// - Returns: The hook to start; nil if the queue is busy, or nothing is due.
  private mutating func startRun(in queueKind: QueueKind, for target: TargetRole, at now: Instant) -> Hook? {
    guard runs[queueKind] == nil else { return nil }
    while let hook = queues[queueKind]?.dueHook(at: now) {
      if let failure = deferral(of: hook, at: now) {
        queues[queueKind]?.finishTurn(with: failure, at: now)
        continue
      }
      if hook.runsOnce { startedScripts.insert(hook) }
      runs[queueKind] = Run(hook: hook, target: target, isFirstAttempt: queues[queueKind]?.isInFirstRound == true)
      return hook
    }
    return nil
  }

  private mutating func finishRun(in queueKind: QueueKind, with failure: HookFailure?, at now: Instant) {
    guard let run = runs.removeValue(forKey: queueKind) else { return }
    if startedScripts.contains(run.hook) { scriptFailures[run.hook] = failure?.cause }
    deferredRequests = deferredRequests.filter { _, entry in now < entry.until }
    if let failure, failure.retryAfter > .zero, !run.hook.runsOnce {
      deferredRequests[run.hook] = (now + failure.retryAfter, failure.cause)
    }
    if run.isInQueue { queues[queueKind]?.finishTurn(with: run.hook.runsOnce ? nil : failure, at: now) }
  }

  /// Returns a request's previous failure while its `Retry-After` delay forbids another attempt; otherwise nil.
  private func deferral(of hook: Hook, at now: Instant) -> HookFailure? {
    guard let deferred = deferredRequests[hook], now < deferred.until else { return nil }
    var failure = HookFailure(deferred.cause)
    failure.retryAfter = deferred.until - now
    return failure
  }
}
