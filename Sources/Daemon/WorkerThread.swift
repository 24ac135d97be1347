// The threads that do slow work for the VRRP thread. They start with vipd, and never end.
//
// Swift's shared thread pool cannot do this work. It ends idle threads, and whoever submits the next job must start a
// new one. On a host that has reached its limit on threads, libdispatch then blocks the caller until that succeeds.
// So the VRRP thread must not use a `DispatchQueue`. And a task that leaves its actor, or waits for a continuation,
// needs an executor preference (SE-0417), or it passes through the pool.

import ControlAPI
import Dispatch
import HostTools
import Synchronization

/// A thread that runs closures in the order of their submission.
final class WorkerThread: TaskExecutor {
  /// Writes to standard error, whose reader may stall.
  static let log = WorkerThread(named: "vipd-log")
  /// Writes the state and the history, whose disk may hang.
  static let writer = WorkerThread(named: "vipd-writer")
  /// Reads the cluster file and the keys, which may be on another disk. Also probes for a file's new addresses.
  static let reader = WorkerThread(named: "vipd-reader")
  /// Runs the `ClusterMonitor`, formats the status, and reads the kernel's tables. All of that must work while a disk hangs.
  static let status = WorkerThread(named: "vipd-status")

  private let queue = Queue()
  private let isRunning: Bool

  private final class Queue: Sendable {
    let jobs = Mutex<[@Sendable () -> Void]>([])
    let submissions = DispatchSemaphore(value: 0)

    func runForever() {
      while true {
        submissions.wait()
        let batch = jobs.withLock { exchange(&$0, with: []) }
        for job in batch { job() }
      }
    }
  }

  private init(named name: String) {
    isRunning = HostThread(named: name, queue.runForever) != nil
  }

  /// Starts the threads now, instead of at their first use. They inherit the caller's privileges.
  static func startAll() throws(ControlFailure) {
    guard [log, writer, reader, status].allSatisfy(\.isRunning) else {
      throw ControlFailure("cannot start a thread: the host has reached a limit, such as TasksMax or kernel.pid_max")
    }
  }

  /// Returns at once.
  func submit(_ job: @escaping @Sendable () -> Void) {
    queue.jobs.withLock { $0.append(job) }
    queue.submissions.signal()
  }

  func enqueue(_ job: UnownedJob) {
    submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }

  /// Returns the result of `job`, on the caller's actor.
  nonisolated(nonsending) func run<Value: Sendable, Failure>(
    _ job: @escaping @Sendable () throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    try await withTaskExecutorPreference(self) { @Sendable () async throws(Failure) in try job() }
  }

  /// Blocks until all earlier jobs are done, but not beyond the deadline.
  func flush(until deadline: DispatchTime = .distantFuture) {
    let done = DispatchSemaphore(value: 0)
    submit { done.signal() }
    _ = done.wait(timeout: deadline)
  }
}
