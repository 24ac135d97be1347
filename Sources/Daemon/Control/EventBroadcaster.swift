// Passes events from the VRRP thread to clients. The last few hundred are kept, so that publishing never waits for a
// client. A client that reads too slowly misses events and is disconnected.

import Glibc
import Status
import Synchronization

/// The latest events of this daemon.
public final class EventBroadcaster: Sendable {
  /// An event with its number for `Last-Event-ID`.
  typealias Numbered = (number: UInt64, event: ControlEvent)

  private struct State {
    var recent: [Numbered] = []
    var nextNumber: UInt64
    var listeners: [UInt64: Listener] = [:]
    var nextListener: UInt64 = 0
  }

  private struct Listener {
    var isWoken = false
    let wake: @Sendable () -> Void
  }

  private let state: Mutex<State>
  private let capacity: Int

  /// - Parameters:
  ///   - capacity: Number of events that are kept for slow clients.
  ///   - firstNumber: The first event's number. Default: based on the wall clock, so that numbers also increase after a
  ///     restart, and a client that reconnects then gets all new events.
  public init(capacity: Int = 256, firstNumber: UInt64? = nil) {
    self.capacity = max(1, capacity)
    let clockBasedNumber = UInt64(max(1, time(nil))) * 1000
    state = Mutex(State(nextNumber: firstNumber ?? clockBasedNumber))
  }

  /// Publishes an event to all listeners. Never blocks for longer than it takes to append to an array.
  func publish(_ event: ControlEvent) {
    state.withLock { state in
      if state.recent.count == capacity { state.recent.removeFirst() }
      state.recent.append((state.nextNumber, event))
      state.nextNumber += 1
    }
    wakeListeners()
  }

  /// Wakes all listeners, also after a change of the status that has no event.
  func wakeListeners() {
    let wakes = state.withLock { state in
      var wakes: [@Sendable () -> Void] = []
      for (id, listener) in state.listeners where !listener.isWoken {
        state.listeners[id]?.isWoken = true
        wakes.append(listener.wake)
      }
      return wakes
    }
    for wake in wakes { wake() }
  }

  /// The number of the next event.
  var nextNumber: UInt64 { state.withLock { $0.nextNumber } }

  /// The current number of listeners.
  var listenerCount: Int { state.withLock { $0.listeners.count } }

  /// The events from `number` on, at most `limit` of them.
  ///
  /// - Returns: Nil if some of them are no longer kept.
  func events(from number: UInt64, limit: Int) -> [Numbered]? {
    state.withLock { state in
      guard let first = state.recent.first?.number, number < state.nextNumber else { return [] }
      guard number >= first else { return nil }
      return Array(state.recent.dropFirst(Int(number - first)).prefix(limit))
    }
  }

  /// Where a client continues after the event `last`: at the next one, or at the oldest that is still kept.
  func resumption(after last: UInt64) -> UInt64 {
    state.withLock { state in
      let oldest = state.recent.first?.number ?? state.nextNumber
      let following = last == .max ? last : last + 1
      return min(max(oldest, following), state.nextNumber)
    }
  }

  /// Calls `wake` when there may be new events: once, and again only after ``rearm(_:)``.
  ///
  /// - Parameter wake: Runs on the publisher's thread, so it must return immediately.
  /// - Returns: The listener's ID.
  func listen(_ wake: @escaping @Sendable () -> Void) -> UInt64 {
    state.withLock { state in
      state.nextListener += 1
      state.listeners[state.nextListener] = Listener(wake: wake)
      return state.nextListener
    }
  }

  /// Lets the next event wake the listener again. A listener that rearms first and then reads misses no event.
  func rearm(_ listener: UInt64) {
    state.withLock { $0.listeners[listener]?.isWoken = false }
  }

  func removeListener(_ listener: UInt64) {
    state.withLock { _ = $0.listeners.removeValue(forKey: listener) }
  }
}
