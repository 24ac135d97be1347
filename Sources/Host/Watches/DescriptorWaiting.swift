// Lets trackers wait for the end of a process without their own thread.

import Dispatch
import HostTools
import NetworkTypes

/// Waits until a file descriptor can be read.
public protocol DescriptorWaiting: Sendable {
  /// Returns when `descriptor` is readable. A pidfd is readable when its process has ended. Throws `CancellationError`
  /// immediately if the task is cancelled.
  ///
  /// Several tasks may wait at the same time, each for a different descriptor. When the call returns or throws, the
  /// descriptor is no longer in use and can be closed.
  func untilReadable(_ descriptor: CInt) async throws
}

extension DescriptorWaiting {
  /// Returns once one of the descriptors is readable, at `deadline`, or as soon as the task is cancelled.
  ///
  /// - Returns: whether one is readable.
  public func untilReadable(_ descriptors: [CInt], or deadline: Instant) async -> Bool {
    await withTaskGroup(of: Bool.self) { group in
      for descriptor in descriptors {
        group.addTask {
          do {
            try await untilReadable(descriptor)
            return true
          } catch {
            // The descriptor cannot be watched. The next check finds the change.
            await sleep(until: deadline)
            return false
          }
        }
      }
      group.addTask {
        await sleep(until: deadline)
        return false
      }
      defer { group.cancelAll() }
      return await group.next() ?? false
    }
  }
}

/// Waits for descriptors with libdispatch.
public struct DispatchWaiting: DescriptorWaiting {
  private static let queue = DispatchQueue(label: "vipd.descriptors")

  public init() {}

  /// Dispatch sources are thread-safe, but not marked as such.
  private struct Source: @unchecked Sendable {
    let source: any DispatchSourceRead
  }

  public func untilReadable(_ descriptor: CInt) async throws {
    let reader = Source(source: DispatchSource.makeReadSource(fileDescriptor: descriptor, queue: Self.queue))
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        reader.source.setEventHandler { reader.source.cancel() }
        // The cancel handler runs when libdispatch no longer uses the descriptor.
        reader.source.setCancelHandler { continuation.resume() }
        reader.source.activate()
      }
    } onCancel: {
      reader.source.cancel()
    }
    try Task.checkCancellation()
  }
}
