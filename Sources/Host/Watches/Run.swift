// An operation that may hang. Callers stop waiting for it at the timeout.

import HostTools
import NetworkTypes
import Synchronization

/// An operation that runs independently of its caller, and its outcome once it has ended.
public final class Run<Outcome: Sendable>: Sendable {
  private struct State {
    var outcome: Outcome?
    /// The task that runs the operation; nil if the operation has its own thread.
    var task: Task<Void, Never>?
  }
  private let state = Mutex(State())
  private let ended = WakeSignal()
  private let started = Instant.now()

  /// Creates a run whose operation is given later, with ``start(on:_:)``.
  public init() {}

  /// Starts `body` in a new task.
  public convenience init(_ body: @escaping @Sendable () async -> Outcome) {
    self.init()
    start(body)
  }

  /// Starts `body` on a ``HostThread``, where it may block. It cannot be cancelled.
  public convenience init(blocking body: @escaping @Sendable () -> Outcome) {
    self.init()
    HostThread.run { self.end(body()) }
  }

  /// Starts the operation of a run that was created without one.
  ///
  /// - Parameter executor: nil for the shared thread pool.
  public func start(on executor: (any TaskExecutor)? = nil, _ body: @escaping @Sendable () async -> Outcome) {
    // Not a child task: its parent would have to wait for it, even if it cannot be cancelled.
    let task = Task(executorPreference: executor) { self.end(await body()) }
    state.withLock { $0.task = task }
  }

  /// The time since the run was created.
  public var age: Duration { started.duration(to: .now()) }

  /// Cancels the operation's task, without waiting for its end.
  public func cancel() { state.withLock { $0.task }?.cancel() }

  /// For the operation's blocking parts, which run outside its task.
  public var isCancelled: Bool { state.withLock { $0.task }?.isCancelled == true }

  private func end(_ outcome: Outcome) {
    state.withLock { $0.outcome = outcome }
    ended.raise()
  }

  /// Returns when the operation has ended, at the timeout, or when the task is cancelled. Only one task can wait at a
  /// time.
  ///
  /// Time during which the host is suspended does not count, because the checked service is suspended too.
  ///
  /// - Returns: Nil if the operation continues.
  public func outcome(within timeout: Duration) async -> Outcome? {
    let end = SuspendingClock.now + timeout
    await ended.interrupting {
      while SuspendingClock.now < end, !Task.isCancelled {
        await CheckLoop.shared.sleep(until: .now() + SuspendingClock.now.duration(to: end))
      }
    }
    // An outcome that arrived with the timeout counts: on a busy host, the timeout may be noticed late.
    return state.withLock { $0.outcome }
  }
}

/// A request that is sent again and again, but never while an earlier one is unanswered. After a timeout, the next
/// check continues to wait for the same response. Otherwise requests would pile up at a stalled service, such as
/// dockerd, which later has to process all of them.
public struct OpenRequest<Response: Sendable>: Sendable {
  private let timeout: Duration
  private let send: @Sendable () -> Run<Response>
  private var pending: Run<Response>?

  /// - Parameters:
  ///   - timeout: how long each call of ``response()`` waits.
  ///   - send: starts a new request.
  public init(timeout: Duration, _ send: @escaping @Sendable () -> Run<Response>) {
    self.timeout = timeout
    self.send = send
  }

  /// How long the open request has been without a response; zero if none is open.
  public var age: Duration { pending?.age ?? .zero }

  /// Sends a request unless one is open, and waits for the response. Returns nil if there is none at the timeout.
  public mutating func response() async -> Response? {
    let run = pending ?? send()
    pending = run
    guard let response = await run.outcome(within: timeout) else { return nil }
    pending = nil
    return response
  }

  /// Cancels the open request. The next call of ``response()`` still waits for its outcome.
  public func cancel() { pending?.cancel() }

  /// Cancels and forgets the open request, so that the next call of ``response()`` sends a new one.
  public mutating func abandon() { pending.take()?.cancel() }
}
