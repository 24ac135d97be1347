import NetworkTypes

/// When this node renews its connection list and the kernel's rules, and how long they then last.
struct Renewals: Sendable {
  static let interval = Duration.milliseconds(500)
  /// How long a node may be silent before its connections are reset. Virtual machines stall for up to this time,
  /// and keepalived waits as long.
  static let validity = Duration.seconds(3)
  /// The time from a node's last message until its connections are reset.
  static let maxGap = interval + validity
  /// The validity while vipd restarts.
  static let restartValidity = Duration.seconds(15)
  /// How much longer the kernel's rules last than the list.
  static let leaseMargin = Duration.seconds(1)

  private(set) var lastWork: Instant
  private var next: Instant
  /// By how much an idle node postpones its wake-up; zero on a busy node.
  private var slack = Duration.zero
  private var suspensionEnd: Instant?

  init(at now: Instant) {
    lastWork = now
    next = now
  }

  var deadline: Instant { next + slack }
  func isDue(at now: Instant) -> Bool { next <= now }
  func isSuspended(at now: Instant) -> Bool { suspensionEnd != nil && !suspensionEnd.isDue(at: now) }
  func hasStalled(at now: Instant) -> Bool { now - lastWork > Self.interval + slack + Connections.tick * 2 }

  mutating func makeDue(at now: Instant) { next = now }
  mutating func suspend(at now: Instant) { suspensionEnd = now + Self.validity }

  mutating func finishWork(slack: Duration, at now: Instant) {
    if isDue(at: now) { next = now + Self.interval }
    lastWork = now
    self.slack = slack
  }
}
