import Glibc
import HostTools
import NetworkTypes

/// Waits until a file descriptor can be read.
public protocol DescriptorWaiting: Sendable {
  /// Returns once one of the descriptors is readable, at `deadline`, or as soon as the task is cancelled. A pidfd is
  /// readable when its process has ended.
  ///
  /// Several tasks may wait at the same time, each for different descriptors. When the call returns or throws, the
  /// descriptors are no longer in use and can be closed.
  ///
  /// - Returns: Whether one is readable.
  /// - Throws: If a descriptor cannot be watched.
  func wait(for descriptors: [CInt], until deadline: Instant?) async throws -> Bool
}

extension DescriptorWaiting {
  /// Like ``wait(for:until:)``, but sleeps if a descriptor cannot be watched. The next check then finds the change.
  public func untilReadable(_ descriptors: [CInt], or deadline: Instant) async -> Bool {
    if let isReadable = try? await wait(for: descriptors, until: deadline) { return isReadable }
    await CheckLoop.shared.sleep(until: deadline)
    return false
  }
}

/// The thread on which health checks wait, and on which those run that never block.
///
/// A check takes a dozen small steps. In Swift's shared thread pool, and with `Task.sleep`, each step wakes one or two
/// other threads, which costs more CPU time than the check itself.
public actor CheckLoop: DescriptorWaiting {
  /// Starts with its first use, which must come after the process has dropped its privileges.
  public static let shared: CheckLoop = {
    guard let loop = try? EpollLoop() else { exitForShortage() }
    let checkLoop = CheckLoop(loop)
    loop.onDeadline { checkLoop.assumeIsolated { $0.endDueWaits() } }
    guard HostThread(named: "vipd-loop", loop.run) != nil else { exitForShortage() }
    return checkLoop
  }()

  /// For the preference of tasks that never block.
  public nonisolated let executor: EpollLoop
  private var waits: [Int: Wait] = [:]
  private var waitCount: Int = 0
  private var nextDeadline: Instant? {
    didSet { executor.setDeadline(nextDeadline) }
  }

  private struct Wait {
    let descriptors: [CInt]
    let deadline: Instant?
    let continuation: CheckedContinuation<Bool, Never>
  }

  private init(_ executor: EpollLoop) { self.executor = executor }

  private static func exitForShortage() -> Never {
    Terminal.report("cannot run health checks: the host has reached its limit on threads or open files")
    exit(EX_OSERR)
  }

  public nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

  /// Returns at `deadline`, or as soon as the task is cancelled.
  public func sleep(until deadline: Instant) async {
    if deadline > .now() { _ = try? await wait(for: [], until: deadline) }
  }

  public func wait(for descriptors: [CInt], until deadline: Instant?) async throws -> Bool {
    waitCount += 1
    let id = waitCount
    for (index, descriptor) in descriptors.enumerated() {
      do {
        try executor.watch(descriptor) { self.end(id, isReadable: true) }
      } catch {
        descriptors[..<index].forEach(executor.unwatch)
        throw error
      }
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        waits[id] = Wait(descriptors: descriptors, deadline: deadline, continuation: continuation)
        nextDeadline = earliest(nextDeadline, deadline)
        if Task.isCancelled { end(id, isReadable: false) }
      }
    } onCancel: {
      executor.execute { self.assumeIsolated { $0.end(id, isReadable: false) } }
    }
  }

  private func end(_ id: Int, isReadable: Bool) {
    guard let wait = waits.removeValue(forKey: id) else { return }
    wait.descriptors.forEach(executor.unwatch)
    if wait.deadline != nil, wait.deadline == nextDeadline { nextDeadline = waits.values.compactMap(\.deadline).min() }
    wait.continuation.resume(returning: isReadable)
  }

  private func endDueWaits() {
    let now = Instant.now()
    for (id, wait) in waits where wait.deadline.isDue(at: now) { end(id, isReadable: false) }
  }
}
