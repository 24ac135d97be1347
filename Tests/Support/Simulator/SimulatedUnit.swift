// A systemd unit that follows one virtual router on one host. It takes time to start and to stop, and it can fail.
//
// `Node` decides when it starts and stops. This type stands for the helper, which repeats a failed job, and stops the
// unit if vipd has gone: see HookRunner.swift and Helper.swift.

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
    /// Stop for a handover.
    case leave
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
  var progress: HookProgress {
    var progress = HookProgress(haveStopped: false)
    switch order {
    case .stop, .linger: progress.haveStopped = state == .stopped
    case .run: progress.areUnfinished = state != .running
    case .leave: progress.areUnfinished = state != .stopped || wasInterrupted
    }
    if order == .run {
      progress.units = hasFailed ? .failedToStart : .running
    } else if state != .stopped {
      progress.units = hasFailed ? .failedToStop : .running
    }
    return progress
  }

  private func nextDeadline(after now: Instant) -> Instant? {
    let orderEnd: Instant? =
      switch order {
      case .linger(let end): end
      case .stop, .run, .leave: nil
      }
    return [jobEnd, nextAttempt, heartbeatTimeout, orderEnd].compactMap(\.self).filter { $0 > now }.min()
  }

  // MARK: - What vipd does

  mutating func follow(isHolder: Bool) { give(isHolder ? .run : .stop) }

  mutating func stopForHandover() {
    wasInterrupted = state != .running
    give(.leave)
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
    case .work:
      defect = nil
      nextAttempt = nil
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
    if case .linger(let end) = order, end <= now { give(.stop) }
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
      hasFailed = true
      backOff(from: now)
    case (.stopping, .failToStop):
      state = .running
      guard order != .run else { return }
      hasFailed = true
      backOff(from: now)
    default:
      state = state == .starting ? .running : .stopped
      hasFailed = false
    }
  }

  private mutating func backOff(from time: Instant) {
    nextAttempt = time + backoff
    backoff = min(backoff * 2, Self.backoffRange.upperBound)
  }
}
