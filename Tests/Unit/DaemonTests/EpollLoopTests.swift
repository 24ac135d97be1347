import CLinux
import Dispatch
import Glibc
import HealthChecks
import NetworkTypes
import Synchronization
import TestTraits
import Testing
import Watches

@testable import Daemon

/// The event loop alone: order, deadlines, and tasks that wait for a descriptor.
@Suite(.usesRealTime) struct EpollLoopTests {
  /// Runs a loop on its own thread while `body` runs.
  private func withLoop(_ body: (EpollLoop) async throws -> Void) async throws {
    let loop = try EpollLoop()
    DispatchQueue(label: "loop").async { loop.run() }
    try await body(loop)
    loop.execute { loop.stop() }
  }

  @Test("Work from other threads runs in order")
  func order() async throws {
    try await withLoop { loop in
      let seen = Mutex<[Int]>([])
      for number in 0..<1000 { loop.execute { seen.withLock { $0.append(number) } } }
      try await eventually("all work is done") { seen.withLock { $0.count } == 1000 }
      #expect(seen.withLock { $0 } == Array(0..<1000))
    }
  }

  @Test("A closed loop releases the work that it will never run", arguments: [false, true])
  func lateWork(arrivesAfterClose: Bool) throws {
    weak var released: EpollLoop?
    do {
      let loop = try EpollLoop()
      released = loop
      if arrivesAfterClose { loop.close() }
      loop.execute { loop.stop() }
      if !arrivesAfterClose { loop.close() }
    }
    #expect(released == nil)
  }

  @Test("A deadline that is moved fires once, and not before its new time")
  func deadline() async throws {
    try await withLoop { loop in
      let fired = Mutex<[Instant]>([])
      let due = Instant.now() + .milliseconds(30)
      loop.execute {
        loop.onDeadline { fired.withLock { $0.append(Instant.now()) } }
        loop.setDeadline(due - .milliseconds(20))
        loop.setDeadline(due)
      }
      try await eventually("fired") { fired.withLock { !$0.isEmpty } }
      #expect(fired.withLock { $0.allSatisfy { $0 >= due } && $0.count == 1 })
    }
  }

  @Test("A deadline that is removed does not fire")
  func removedDeadline() async throws {
    try await withLoop { loop in
      let isRemoved = Mutex(false)
      let hasFired = Mutex(false)
      loop.execute {
        loop.onDeadline { hasFired.withLock { $0 = true } }
        loop.setDeadline(Instant.now() + .milliseconds(1))
        loop.setDeadline(nil)
        isRemoved.withLock { $0 = true }
      }
      try await eventually("removed") { isRemoved.withLock { $0 } }
      try await Task.sleep(for: .milliseconds(50))
      #expect(hasFired.withLock { $0 } == false)
    }
  }

  @Test("A deadline in the past fires")
  func pastDeadline() async throws {
    try await withLoop { loop in
      let hasFired = Mutex(false)
      loop.execute {
        loop.onDeadline { hasFired.withLock { $0 = true } }
        loop.setDeadline(Instant.now() - .seconds(1))
      }
      try await eventually("fired") { hasFired.withLock { $0 } }
    }
  }
}
