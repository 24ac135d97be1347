// Summarizes a node's configuration, trackers, links, drain, pin, and flap damping in one value, by which the election
// ranks the nodes. Hellos carry it, and `Succession.swift` in the module `Failover` compares it.

import VRRP

/// How well one node could hold the addresses of one virtual router.
public struct Fitness: Sendable, Hashable {
  /// The priority, as in advertisements. 254: pinned by an admin. 1: the last resort. 0: the node must not hold the
  /// addresses, or is stopping.
  public var priority: UInt8
  /// Whether the node has no known fault. The priority alone cannot show that: a priority of 1 cannot drop any further.
  public var isHealthy: Bool
  /// How much lower the priority is than in good health. It ranks nodes that are all unhealthy.
  public var penalty: UInt8
  public var failback: Failback
  /// Whether the node could hold the addresses if it were asked to. False if a member's configuration lacks it.
  public var isEligible: Bool
  public var standing: Standing = .ordinary

  /// Whether a pin or a demotion has changed the priority. Trackers' weights can lead to the same number. The raw values
  /// are those of peers.proto.
  public enum Standing: UInt8, Sendable, Hashable {
    case ordinary = 1
    case pinned
    /// The demotion is the node's only fault.
    case onlyDemoted
    case demotedAndFaulty
  }

  /// When a node takes the addresses from a holder that has a lower priority, but is as healthy.
  public enum Failback: UInt8, Sendable, Hashable {
    case never = 0
    /// After the delay of `preempt`, or of flap damping.
    case later = 1
    case atOnce = 2
  }

  public init(priority: UInt8, penalty: UInt8 = 0, failback: Failback = .atOnce, isEligible: Bool = true) {
    self.priority = priority
    isHealthy = penalty == 0
    self.penalty = penalty
    self.failback = failback
    self.isEligible = isEligible
  }

  /// - Parameter healthy: the priority that the node has while all its trackers are up.
  public init(_ priority: Priority, of healthy: Priority, failback: Failback = .atOnce) {
    let penalty = healthy.rawValue - min(healthy.rawValue, priority.rawValue)
    self.init(priority: priority.rawValue, penalty: penalty, failback: failback)
  }

  /// Whether the node takes part in the election. Priority 0 means that it must not hold the addresses. RFC 9568 §5.2.4
  @inlinable public var participates: Bool { priority > 0 }

  /// Whether the node has the lowest priority, as after a drain, and so holds the addresses only if no other node does.
  @inlinable public var isLastResort: Bool { priority == 1 }

  public var isPinned: Bool { standing == .pinned }
  public var isOnlyDemoted: Bool { standing == .onlyDemoted }
  public var isDemoted: Bool { standing == .onlyDemoted || standing == .demotedAndFaulty }

  /// The fitness of a node that does not participate. Every node that does is better.
  public static let absent = Fitness(priority: 0, penalty: .max, failback: .never)
}

/// Why a node does not take the addresses from a holder. The raw values are those of peers.proto.
public enum HandoverObstacle: UInt8, Sendable, Hashable {
  /// The node's priority is not higher. RFC 9568 §6.4.2
  case priority = 0
  /// See ``Fitness/isEligible``.
  case ineligible
  /// The node's failback is ``Fitness/Failback/never``.
  case noFailback
  /// The node has not been healthy for long enough.
  case delay
  /// Another node is a better successor.
  case betterNode
  /// The node's configuration and the holder's disagree on the node's priority, as during a rollout.
  case otherFile
  /// The node does not receive the holder's hellos.
  case oneWayLink
  /// A handover has failed in the prepare step: the node did not become ready.
  case notReady
  /// A handover has failed in the transfer step: the node did not confirm that its kernel has the addresses.
  case noTakeover = 9

  /// Whether a handover was tried, and aborted.
  public var isFailure: Bool { [.notReady, .noTakeover].contains(self) }
}
