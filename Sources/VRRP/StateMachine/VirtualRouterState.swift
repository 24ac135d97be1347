// The data of the states Backup and Active.

import NetworkTypes

/// A Backup, which becomes Active when its timer expires.
public struct BackupState: Sendable, Hashable {
  /// When this node became a Backup.
  public var began: Instant
  /// When this node becomes Active, unless an advertisement moves the timer.
  public var activeDownTimer: Instant
  /// The interval in the Active Router's advertisements. RFC 9568 §6.1
  public var activeAdverInterval: AdvertisementInterval
  /// Why this node becomes Active if the timer expires.
  public var expectation: Expectation
  /// The sender of the last advertisement that counted; nil if there was none since this node became a Backup.
  public var activeRouter: ActiveRouter?
  /// Whether the Active Router has a lower priority, but another cluster file. This node then does not preempt it.
  public var awaitsFile = false
  /// Set while the Active Router has a lower priority, and its vipd can be asked.
  public var request: Request?
  /// Set while this node waits for a majority: why it would be Active otherwise.
  public var candidacy: Transition.Reason?

  public enum Expectation: Sendable, Hashable {
    case silence
    case released(ActiveRouter)
    case preemption(ActiveRouter)
  }
}

/// An Active Router, which holds the addresses.
public struct ActiveState: Sendable, Hashable {
  /// When this node became Active.
  public var began: Instant
  public var adverTimer: Instant
  public var announcements: AnnouncementSchedule
  /// When this node last answered another Active Router (FSM-10, FSM-12); nil if there was none.
  public var lastAnswer: Instant?
  /// A member of lower priority that is Active too; nil if there was none.
  public var rivalry: Rivalry?
  /// When a member last said that it is a Backup. It will take over after a release.
  var backupSeen: Instant?
  /// When this node last advertised.
  public var advertised: Instant
  /// When the lease was last renewed; nil if it must be renewed with the next advertisement.
  public var renewed: Instant?
  /// Set while this node waits for a successor before it releases the addresses.
  public var pendingRelease: PendingRelease?
  /// The last advertisement had priority 0, and this node keeps the addresses until another one takes over.
  public var awaitsSuccessor = false

  /// The state right after the first advertisement.
  init(at now: Instant, adverTimer: Instant) {
    began = now
    self.adverTimer = adverTimer
    announcements = AnnouncementSchedule(announcedAt: now)
    advertised = now
    renewed = now
  }

  /// Whether this node has asked for a successor, and still has the addresses.
  public var isLeaving: Bool { pendingRelease != nil || awaitsSuccessor }

  var nextDeadline: Instant {
    pendingRelease?.until ?? min(adverTimer, announcements.next)
  }
}

/// Another router, as its last advertisement describes it.
public struct ActiveRouter: Sendable, Hashable {
  public var address: IPAddress
  public var priority: AdvertisedPriority
  public var heard: Instant

  public init(address: IPAddress, priority: AdvertisedPriority, heard: Instant) {
    self.address = address
    self.priority = priority
    self.heard = heard
  }
}
