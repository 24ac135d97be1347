// The event loop of the threads for VRRP, addresses, connections, and health checks: epoll for descriptors, one timerfd
// for the next deadline, and one eventfd for work from other threads. A loop is also the executor of the actor on its
// thread, so the compiler checks what runs there.
//
// It does not use SwiftNIO or Task.sleep, because it must watch netlink sockets, which NIO cannot, and because it
// needs 2 system calls per timer instead of 14.

import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization
import TextOutput

/// A single-threaded event loop. It uses the thread that calls ``run()``.
public final class EpollLoop: SerialExecutor, TaskExecutor {
  private static let maxEventsPerRound = 64

  private let epoll: LoopDescriptor
  private let wakeUp: LoopDescriptor
  private let timer: LoopDescriptor
  private let shared = Mutex(Shared())
  /// Used only on the loop's thread.
  private nonisolated(unsafe) var local = Local()

  /// State that other threads use too.
  private struct Shared {
    var work: [Work] = []
    /// Whether the loop will look at `work` without another write to the eventfd.
    var isRoundScheduled = false
    /// The loop's thread; nil until the loop runs.
    var thread: pthread_t?
    var isClosed = false
  }

  private enum Work {
    case job(UnownedJob)
    case closure(@Sendable () -> Void)
  }

  private struct Local {
    var handlers: [CInt: () -> Void] = [:]
    var deadlineHandler: (() -> Void)?
    var deadline: Instant?
    var isStopped = false
  }

  public init() throws(EpollLoopFailure) {
    epoll = try LoopDescriptor(epoll_create1(CInt(EPOLL_CLOEXEC)), "epoll_create1")
    wakeUp = try LoopDescriptor(eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK)), "eventfd")
    // The boot clock includes time in suspend, so a deadline that passed during suspend is due on resume.
    timer = try LoopDescriptor(
      timerfd_create(CLOCK_BOOTTIME, CInt(TFD_CLOEXEC | TFD_NONBLOCK)), "timerfd_create")
    // Edge-triggered, so that they never have to be read.
    for descriptor in [wakeUp, timer] { try add(descriptor.number, EPOLLIN.rawValue | EPOLLET.rawValue) }
  }

  /// Runs until ``stop()``, on the calling thread.
  public func run() {
    local.isStopped = false
    shared.withLock { $0.thread = pthread_self() }
    var events = [epoll_event](repeating: epoll_event(), count: Self.maxEventsPerRound)
    var hasWork: Bool = true
    while !local.isStopped {
      let count = epoll_wait(epoll.number, &events, CInt(events.count), hasWork ? 0 : -1)
      guard count >= 0 else {
        precondition(errno == EINTR, "epoll_wait: \(systemError(errno))")
        continue
      }
      // The loop does not sleep while work is waiting, so it never has to wake itself.
      shared.withLock { $0.isRoundScheduled = true }
      // Packets come before expired timers. Otherwise peers would look dead after a stall of this process.
      let ready = events.prefix(Int(count))
      for event in ready { local.handlers[event.data.fd]?() }
      performWork()
      if ready.contains(where: { $0.data.fd == timer.number }) { timerExpired() }
      hasWork = shared.withLock { shared in
        shared.isRoundScheduled = !shared.work.isEmpty
        return shared.isRoundScheduled
      }
    }
  }
}

// MARK: - On the loop's thread, or before the loop runs

extension EpollLoop {
  /// Makes ``run()`` return.
  public func stop() { local.isStopped = true }

  /// Stops permanently, and releases the handlers and all work. Work that never runs would retain the loop forever.
  public func close() {
    stop()
    local.handlers = [:]
    local.deadlineHandler = nil
    _ = shared.withLock { shared in
      shared.isClosed = true
      return exchange(&shared.work, with: [])
    }
  }

  /// Calls `handler` whenever `descriptor` is readable.
  public func watch(_ descriptor: CInt, handler: @escaping () -> Void) throws(EpollLoopFailure) {
    try add(descriptor, EPOLLIN.rawValue)
    local.handlers[descriptor] = handler
  }

  public func unwatch(_ descriptor: CInt) {
    epoll_ctl(epoll.number, EPOLL_CTL_DEL, descriptor, nil)
    local.handlers[descriptor] = nil
  }

  /// Calls `handler` when the deadline has come; see ``setDeadline(_:)``.
  public func onDeadline(_ handler: @escaping () -> Void) { local.deadlineHandler = handler }

  /// Sets the deadline, or removes it (nil). A deadline in the past is due immediately.
  public func setDeadline(_ deadline: Instant?) {
    guard deadline != local.deadline else { return }
    local.deadline = deadline
    var setting = itimerspec()
    if let deadline { setting.it_value = timespec(deadline.sinceBoot) }
    timerfd_settime(timer.number, CInt(TFD_TIMER_ABSTIME), &setting, nil)
  }

  private func timerExpired() {
    // A handler in the same round may have moved the deadline.
    guard let deadline = local.deadline, deadline <= .now() else { return }
    local.deadline = nil
    local.deadlineHandler?()
  }

  /// Performs the work that is waiting now. Work that is added in the meantime waits for the next round, so that
  /// it cannot delay packets and deadlines.
  private func performWork() {
    let work = shared.withLock { exchange(&$0.work, with: []) }
    for item in work {
      switch item {
      case .job(let job):
        job.runSynchronously(isolatedTo: asUnownedSerialExecutor(), taskExecutor: asUnownedTaskExecutor())
      case .closure(let closure): closure()
      }
    }
  }

  private func wake() {
    eventfd_write(wakeUp.number, 1)
  }
}

// MARK: - From any thread

extension EpollLoop {
  public func enqueue(_ job: consuming ExecutorJob) { submit(.job(UnownedJob(job))) }

  /// Runs `closure` on the loop's thread, after all earlier work.
  public func execute(_ closure: @escaping @Sendable () -> Void) { submit(.closure(closure)) }

  public func checkIsolated() {
    precondition(isOnLoop, "not on the loop's thread")
  }

  public func isIsolatingCurrentContext() -> Bool? { isOnLoop }

  /// Whether the caller is on the loop's thread. Before the loop runs, every thread counts as that.
  private var isOnLoop: Bool {
    guard let thread = shared.withLock({ $0.thread }) else { return true }
    return pthread_equal(thread, pthread_self()) != 0
  }

  private func submit(_ work: Work) {
    let mustWake = shared.withLock { shared in
      guard !shared.isClosed else { return false }
      shared.work.append(work)
      let wasScheduled = shared.isRoundScheduled
      shared.isRoundScheduled = true
      return !wasScheduled
    }
    if mustWake { wake() }
  }

  private func add(_ descriptor: CInt, _ events: UInt32) throws(EpollLoopFailure) {
    var event = epoll_event(events: events, data: epoll_data_t(fd: descriptor))
    guard epoll_ctl(epoll.number, EPOLL_CTL_ADD, descriptor, &event) == 0 else {
      throw EpollLoopFailure(operation: "epoll_ctl", code: errno)
    }
  }
}

/// A system call that the loop needs has failed. vipd cannot run without it.
public struct EpollLoopFailure: Error, CustomStringConvertible {
  var operation: String
  var code: CInt

  public var description: String { "event loop: \(operation): \(systemError(code))" }
}

/// A file descriptor that is closed with its owner.
private final class LoopDescriptor: Sendable {
  let number: CInt

  /// - Parameter number: the result of the system call `operation`; negative if it has failed.
  init(_ number: CInt, _ operation: String) throws(EpollLoopFailure) {
    guard number >= 0 else { throw EpollLoopFailure(operation: operation, code: errno) }
    self.number = number
  }

  deinit { Glibc.close(number) }
}

extension timespec {
  /// Rounded up to the nanosecond, so that a timer never fires before its deadline.
  fileprivate init(_ duration: Duration) {
    let (seconds, attoseconds) = duration.components
    let attosecondsPerNanosecond: Int64 = 1_000_000_000
    let nanosecondsPerSecond: Int64 = 1_000_000_000
    let nanoseconds = (attoseconds + attosecondsPerNanosecond - 1) / attosecondsPerNanosecond
    self.init(
      tv_sec: Int(seconds + nanoseconds / nanosecondsPerSecond), tv_nsec: Int(nanoseconds % nanosecondsPerSecond))
  }
}
