// The events of a node, which `GET /v1/events` streams.

import NetworkTypes
import RouterTypes

/// One event. `message` is for people; the other keys are for programs.
public struct ControlEvent: Codable, Sendable, Hashable {
  /// The wall-clock time in UTC, as in RFC 3339: `2026-03-01T12:00:00.250Z`.
  public var time: String
  public var kind: Kind
  /// One sentence: `ingress: backup → active: swarm1 (10.0.10.31) released the role`.
  public var message: String
  public var virtualRouter: String?
  public var family: IPFamily?
  /// For transitions: the previous state.
  public var from: StateName?
  /// For transitions: the new state.
  public var to: StateName?
  public var tracker: String?
  /// For trackers: the new state.
  public var up: Bool?
  /// The node that reported it; nil for this node.
  public var node: String?

  public init(
    time: String, kind: Kind, message: String, virtualRouter: String? = nil,
    family: IPFamily? = nil, from: StateName? = nil, to: StateName? = nil,
    tracker: String? = nil, up: Bool? = nil, node: String? = nil
  ) {
    self.time = time
    self.kind = kind
    self.message = message
    self.virtualRouter = virtualRouter
    self.family = family
    self.from = from
    self.to = to
    self.tracker = tracker
    self.up = up
    self.node = node
  }

  /// The kind of event. Not an enum, because a newer daemon may send kinds that an older vipctl does not know.
  public struct Kind: RawRepresentable, Codable, Sendable, Hashable {
    public var rawValue: String

    public init(rawValue: String) { self.rawValue = rawValue }

    /// A virtual router changed its state.
    public static let transition = Kind(rawValue: "transition")
    /// A tracker went up or down.
    public static let tracker = Kind(rawValue: "tracker")
    /// A cluster file was applied or rejected.
    public static let configuration = Kind(rawValue: "configuration")
    /// An address could not be added, another program removed it, or another host claims it.
    public static let address = Kind(rawValue: "address")
    /// A peer's configuration differs from this node's, its advertisements are lost, or it is Active at the same time.
    public static let peer = Kind(rawValue: "peer")
    /// A hook has failed, or has recovered from a failure.
    public static let hook = Kind(rawValue: "hook")
    /// The daemon started or is stopping, a drain began or ended, or the host's clock was set.
    public static let daemon = Kind(rawValue: "daemon")
  }

  enum CodingKeys: String, CodingKey {
    case time, kind, message, family, from, to, tracker, up, node
    case virtualRouter = "virtual_router"
  }
}

/// The response of `GET /v1/history`.
public struct TransitionRecord: Codable, Sendable, Hashable {
  /// This node's transitions, the oldest first.
  public var transitions: [ControlEvent]
  /// The latest transitions that other nodes have reported, each with its `node`.
  public var others: [ControlEvent] = []
  /// When the addresses moved, the oldest first.
  public var moves: [HistoryEntry] = []
  /// Changes in a holder's health, split brains, and the outages that `verify` has measured; the oldest first.
  public var outages: [HistoryEntry] = []
  /// When addresses lost and regained their ready standby, the oldest first.
  public var standbyChanges: [HistoryEntry] = []
  /// When a cluster file took effect, each with its `node` and what it has changed; the oldest first.
  public var files: [ControlEvent]?

  enum CodingKeys: String, CodingKey {
    case transitions, others, moves, outages, files
    case standbyChanges = "standby_changes"
  }
}
