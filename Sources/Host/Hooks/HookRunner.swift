// Brings the hooks of one virtual router to its newest role, one at a time. A hook is a systemd unit or a program, and
// a program is a script or an HTTP request. Units, requests, and scripts with `retry` are repeated until they succeed.
// Other scripts run once for each role, because few were written to be repeated.
//
// A newer role waits for the running step, unless it interrupts that step: see `HookAssignment.interrupts`. Roles in
// between are skipped.

import Configuration
import HealthChecks
import Synchronization

/// Runs the hooks of one virtual router in a helper. Any thread may call its methods.
package final class HookRunner: Sendable {
  /// The range of the backoff after a failure. The backoff doubles each time.
  private static let backoffRange = Duration.seconds(1) ... .seconds(60)
  /// The time between two checks whether a started unit has failed.
  private static let watchInterval = Duration.seconds(3)
  private static let maxReportedCauses = 4

  private let state = Mutex(State())

  /// What the running task does.
  private enum Activity {
    case sleeping
    case checkingUnits
    case performing(HookAssignment.Step, of: HookOrder)

    var isSleeping: Bool {
      guard case .sleeping = self else { return false }
      return true
    }

    func isInterrupted(by assignment: HookAssignment) -> Bool {
      switch self {
      case .sleeping, .checkingUnits: true
      case .performing(let step, let order): assignment.interrupts(step, of: order)
      }
    }
  }

  private struct State {
    /// The newest assignment, until the worker begins with it.
    var next: HookAssignment?
    /// Whether the assignment that is being worked on is out of date.
    var isSuperseded = false
    /// The task that runs now, which a newer assignment may cancel.
    var running: (task: Task<StepFailure?, Never>, activity: Activity)?
    /// Whether a task is working through the assignments.
    var hasWorker = false
    /// The progress of the scripts that run once; nil before the first assignment.
    var scripts: ScriptLog?
    /// The failed requests, and when their `Retry-After` ends. That delay outlasts a change of the role.
    var deferred: [ClusterConfiguration.Request: (until: ContinuousClock.Instant, cause: String)] = [:]
  }

  /// What has become of the scripts that run once, in the newest role.
  private struct ScriptLog {
    let role: ClusterConfiguration.Role
    var started: Set<ClusterConfiguration.Program> = []
    var failures: [ClusterConfiguration.Program: String] = [:]
  }

  package init() {}

  /// Whether a program runs, or is about to.
  package var isBusy: Bool {
    state.withLock { state in
      guard state.hasWorker else { return false }
      // A worker that has a waiting assignment, or is between two tasks, is about to run something.
      guard state.next == nil, let running = state.running else { return true }
      return !running.activity.isSleeping
    }
  }

  /// Starts to bring the hooks to an assignment's role, in place of any earlier assignment. Returns immediately.
  ///
  /// An order is what vipd asks for. An assignment is this helper's share of that order.
  package func follow(_ assignment: HookAssignment) {
    state.withLock { state in
      let order = assignment.order
      if state.scripts?.role != order.role {
        // An earlier helper may have completed the whole order, or only its scripts.
        let haveScriptsRun = order.isDone || order.haveScriptsRun == true
        let isFirstAssignment = state.scripts == nil
        let continuesEarlierHelper = isFirstAssignment && haveScriptsRun
        state.scripts = ScriptLog(role: order.role, started: continuesEarlierHelper ? Set(assignment.programs) : [])
      }
      state.next = assignment
      state.isSuperseded = true
      if let running = state.running, running.activity.isInterrupted(by: assignment) { running.task.cancel() }
      guard !state.hasWorker else { return }
      state.hasWorker = true
      Task {
        while let next = dequeue() { await work(on: next) }
      }
    }
  }

  /// Ends a running program, and leaves everything else as it is.
  package func cancel() {
    state.withLock { state in
      state.next = nil
      state.isSuperseded = true
      state.running?.task.cancel()
    }
  }

  /// Whether the assignment that is being worked on is still the newest one.
  private var isCurrent: Bool { state.withLock { !$0.isSuperseded } }

  /// Removes and returns the waiting assignment; nil if there is none, which ends the worker.
  private func dequeue() -> HookAssignment? {
    state.withLock { state in
      state.hasWorker = state.next != nil
      state.isSuperseded = false
      return state.next.take()
    }
  }

  private func work(on assignment: HookAssignment) async {
    var backoff = Self.backoffRange.lowerBound
    if !assignment.order.isDone { await complete(assignment.steps, of: assignment, &backoff) }
    guard isCurrent else { return }
    reportOutcome(of: assignment)
    await superviseUnits(of: assignment, &backoff)
  }

  /// Restarts the units that fail after their start, until there is a newer assignment.
  private func superviseUnits(of assignment: HookAssignment, _ backoff: inout Duration) async {
    var hasCrashed = false
    while !assignment.startedUnits.isEmpty, await wait(Self.watchInterval) {
      let failure = await run(.checkingUnits) {
        await assignment.failedUnit().map(StepFailure.init)
      }
      guard isCurrent else { return }
      guard let failure else {
        // All units run. This report replaces that of an earlier crash, if there was one.
        reportOutcome(of: assignment)
        hasCrashed = false
        backoff = Self.backoffRange.lowerBound
        continue
      }
      // Only `unitFailed` can move the addresses. After a single crash, a restart on this host is faster than a move.
      assignment.report(hasCrashed ? .unitFailed(failure.cause) : .failed(failure.cause))
      hasCrashed = true
      if await sleepAndDouble(&backoff) {
        await complete(assignment.startedUnits.map(HookAssignment.Step.start), of: assignment, &backoff)
      }
    }
  }

  /// Performs the steps, and repeats those that fail. Returns when each has succeeded once, or at a newer assignment.
  private func complete(_ steps: [HookAssignment.Step], of assignment: HookAssignment, _ backoff: inout Duration) async
  {
    var pending = steps
    var failures: [StepFailure]
    repeat {
      var stepsToRetry: [HookAssignment.Step] = []
      failures = []
      for step in pending {
        // A database must not start without its disk, or before its fencing.
        if step.isStart, !stepsToRetry.isEmpty {
          stepsToRetry.append(step)
          continue
        }
        let failure = await run(.performing(step, of: assignment.order)) {
          await self.perform(step, of: assignment)
        }
        if let failure {
          stepsToRetry.append(step)
          failures.append(failure)
        }
      }
      guard isCurrent, !stepsToRetry.isEmpty else { return }
      let text = Self.summary(of: failures.map(\.cause))
      assignment.report(stepsToRetry.allSatisfy(\.isProgram) ? .failed(text) : .unitFailed(text))
      // The next round is due when the first step may be retried. `send` holds back requests that must wait longer.
      pending = stepsToRetry
    } while await sleepAndDouble(&backoff, atLeast: failures.map(\.retryAfter).min() ?? .zero)
  }

  private func reportOutcome(of assignment: HookAssignment) {
    let failures = state.withLock { state in assignment.programs.compactMap { state.scripts?.failures[$0] } }
    assignment.report(failures.isEmpty ? .done : .scriptFailed(Self.summary(of: failures)))
  }

  private static func summary(of causes: [String]) -> String {
    causes.prefix(maxReportedCauses).joined(separator: "; ")
  }

  /// - Returns: A failure only if the step must be repeated.
  private func perform(_ step: HookAssignment.Step, of assignment: HookAssignment) async -> StepFailure? {
    guard case .program(let program) = step else { return await assignment.perform(step) }
    if let request = program.request { return await send(request, as: step, of: assignment) }
    guard program.runsOnce else { return await assignment.perform(step) }
    await runOnce(program, of: assignment)
    return nil
  }

  private func runOnce(_ script: ClusterConfiguration.Program, of assignment: HookAssignment) async {
    let role = assignment.order.role
    let isDue = state.withLock { state in
      guard state.scripts?.role == role else { return false }
      let insertion = state.scripts?.started.insert(script)
      return insertion?.inserted == true
    }
    guard isDue else { return }
    let failure = await assignment.perform(.program(script))
    state.withLock { state in
      guard state.scripts?.role == role else { return }
      if failure != nil, Task.isCancelled {
        // A handover has interrupted the script. If the handover fails, the script's work is still to be done.
        state.scripts?.started.remove(script)
      } else {
        // If the role has left and returned during an earlier run, a success replaces that run's failure.
        state.scripts?.failures[script] = failure?.cause
      }
    }
  }

  /// Sends an HTTP request. Before the time in an earlier `Retry-After`, it sends nothing, and repeats that failure.
  private func send(
    _ request: ClusterConfiguration.Request, as step: HookAssignment.Step, of assignment: HookAssignment
  ) async
    -> StepFailure?
  {
    let deferred = state.withLock { state in
      state.deferred = state.deferred.filter { _, entry in entry.until > .now }
      return state.deferred[request]
    }
    if let deferred {
      var failure = StepFailure(deferred.cause)
      failure.retryAfter = deferred.until - .now
      return failure
    }
    guard let failure = await assignment.perform(step) else { return nil }
    // Without `Retry-After`, the delay is zero, and the entry expires immediately.
    state.withLock { $0.deferred[request] = (.now + failure.retryAfter, failure.cause) }
    return failure
  }

  /// Sleeps for the backoff, and then doubles it. Returns false, immediately, at a newer assignment.
  private func sleepAndDouble(_ backoff: inout Duration, atLeast minDelay: Duration = .zero) async -> Bool {
    defer { backoff = min(backoff * 2, Self.backoffRange.upperBound) }
    return await wait(max(backoff, minDelay))
  }

  /// Sleeps. Returns false, immediately, at a newer assignment.
  private func wait(_ duration: Duration) async -> Bool {
    _ = await run(.sleeping) {
      try? await Task.sleep(for: duration)
      return nil
    }
    return isCurrent
  }

  /// Runs `body` as the task that a newer assignment can cancel. Does nothing if there is a newer assignment already.
  ///
  /// - Returns: Nil both if `body` has succeeded and if it was skipped. Check ``isCurrent`` before relying on success.
  private func run(_ activity: Activity, _ body: @escaping @Sendable () async -> StepFailure?) async -> StepFailure? {
    let task = state.withLock { state in
      if !state.isSuperseded { state.running = (Task { await body() }, activity) }
      return state.running?.task
    }
    defer { state.withLock { $0.running = nil } }
    return await task?.value
  }
}
