// A systemd unit that follows one virtual router on one host. It takes time to start and to stop, and it can fail.
//
// `Node` decides only half of "stop the units, then move". The other half is in the daemon and its helper, which do I/O.
// So this type repeats their rules: see Followers.swift, Follower.swift, and Helper.swift in Sources/Daemon.

import Failover
import NetworkTypes

public struct UnitTimes: Sendable, Hashable {
  public var start: Duration
  public var stop: Duration

  public init(start: Duration, stop: Duration) {
    precondition(start > .zero && stop > .zero, "a unit takes time")
    self.start = start
    self.stop = stop
  }
}

/// In each state except `stopped`, the unit may use a disk that it shares with other hosts.
public enum UnitState: String, Sendable {
  case stopped, starting, running, stopping
}

/// What happens to a host's units from outside.
public enum UnitEvent: String, Sendable {
  /// Those that run end now. The next start works as it would have before.
  case crash
  case failToStart = "fail-to-start"
  case failToStop = "fail-to-stop"
  /// Starts and stops succeed again.
  case work
}

struct SimulatedUnit: Sendable {
  private static let backoffRange = Duration.seconds(1) ... .seconds(60)
  /// The helper asks systemd this often whether the unit still runs.
  private static let watchInterval = Duration.seconds(3)

  /// What vipd last asked for.
  private enum Order: Equatable {
    case stop
    case run
    /// Stop for a handover, and run again at this time if the node is still the holder.
    case leave(until: Instant)
    /// vipd has ended. The unit runs until the lease is over, unless a new vipd gives another order.
    case linger(until: Instant)
  }

  private(set) var state = UnitState.stopped
  /// When ``advance(to:)`` has something to do next.
  private(set) var deadline: Instant?

  private let times: UnitTimes
  private var defect: UnitEvent?
  private var order = Order.stop
  /// When the start or the stop is over.
  private var jobEnd: Instant?
  /// Whether an attempt to follow the order has failed.
  private var hasFailed = false
  private var nextAttempt: Instant?
  private var backoff = backoffRange.lowerBound
  /// Whether a handover began before the unit had started.
  private var wasInterrupted = false
  /// Set while vipd is frozen: when the helper stops the unit.
  private var heartbeatTimeout: Instant?

  init(_ times: UnitTimes) { self.times = times }

  /// What the daemon tells the node.
  var progress: FollowerProgress {
    var progress = FollowerProgress(haveStopped: false)
    switch order {
    case .stop, .linger:
      progress.haveStopped = state == .stopped
    case .run:
      progress.areUnfinished = state != .running
      progress.mustStop = true
    case .leave:
      progress.areUnfinished = state != .stopped || wasInterrupted
      // A unit that fails to stop does not keep the addresses here.
      progress.mustStop = state != .stopped && !hasFailed
    }
    return progress
  }

  private func nextDeadline(after now: Instant) -> Instant? {
    let orderEnd: Instant? =
      switch order {
      case .leave(let end), .linger(let end): end
      case .stop, .run: nil
      }
    return [jobEnd, nextAttempt, heartbeatTimeout, orderEnd].compactMap(\.self).filter { $0 > now }.min()
  }

  // MARK: - What vipd does

  mutating func follow(isHolder: Bool) { give(isHolder ? .run : .stop) }

  /// - Parameter patience: how long vipd waits for a successor. It repeats its order until the unit has stopped.
  mutating func stopForHandover(patience: Duration, at now: Instant) {
    let stopEnd = state == .stopping ? jobEnd : nil
    let end = (stopEnd ?? now + times.stop) + patience
    switch order {
    case .run:
      wasInterrupted = state != .running
      give(.leave(until: end))
    case .leave: order = .leave(until: end)
    case .stop, .linger: break
    }
  }

  mutating func vipdFroze(timeout: Instant) { heartbeatTimeout = heartbeatTimeout ?? timeout }

  mutating func vipdThawed() { heartbeatTimeout = nil }

  mutating func vipdEnded(leaseEnd: Instant) {
    switch order {
    case .run: order = .linger(until: min(leaseEnd, heartbeatTimeout ?? leaseEnd))
    case .leave: order = .stop
    case .stop, .linger: break
    }
    heartbeatTimeout = nil
  }

  private mutating func give(_ newOrder: Order) {
    order = newOrder
    hasFailed = false
    nextAttempt = nil
    backoff = Self.backoffRange.lowerBound
  }

  // MARK: - Faults

  mutating func handle(_ event: UnitEvent, at now: Instant) {
    switch event {
    case .failToStart, .failToStop: defect = event
    case .work: defect = nil
    case .crash:
      guard state == .running else { return }
      state = .stopped
      backOff(from: now + Self.watchInterval)
    }
  }

  mutating func losePower() {
    give(.stop)
    state = .stopped
    jobEnd = nil
  }

  // MARK: - Time

  mutating func advance(to now: Instant) {
    defer { deadline = nextDeadline(after: now) }
    if let jobEnd, jobEnd <= now { finishJob(at: now) }
    let isVipdFrozen = heartbeatTimeout != nil
    switch order {
    case .leave(let end) where end <= now && !isVipdFrozen: give(.run)
    case .linger(let end) where end <= now: give(.stop)
    default: break
    }
    if let nextAttempt, now < nextAttempt { return }

    // As in systemd, a stop cancels a start, and a start waits for a stop.
    switch (state, shouldRun(at: now)) {
    case (.stopped, true):
      state = .starting
      jobEnd = now + times.start
    case (.starting, false), (.running, false):
      state = .stopping
      jobEnd = now + times.stop
    default: break
    }
  }

  private func shouldRun(at now: Instant) -> Bool {
    if let heartbeatTimeout, heartbeatTimeout <= now { return false }
    return switch order {
    case .run, .linger: true
    case .stop, .leave: false
    }
  }

  private mutating func finishJob(at now: Instant) {
    jobEnd = nil
    switch (state, defect) {
    case (.starting, .failToStart):
      state = .stopped
      backOff(from: now)
    case (.stopping, .failToStop):
      state = .running
      backOff(from: now)
    default:
      state = state == .starting ? .running : .stopped
    }
  }

  private mutating func backOff(from time: Instant) {
    hasFailed = true
    nextAttempt = time + backoff
    backoff = min(backoff * 2, Self.backoffRange.upperBound)
  }
}
