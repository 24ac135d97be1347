import Dispatch

/// Runs one test's or one measurement's tasks on their own thread. They block while they wait for programs. On the
/// shared pool, which has one thread for each processor, they would delay each other.
public final class OwnThreadExecutor: TaskExecutor {
  private let queue = DispatchQueue(label: "test")

  public init() {}

  public func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }
}
