// All that the election knows about a node. The file, trackers, links, drains, moves, and flap damping end in this one value, and hellos
// carry it. `Succession.swift` in the module `Failover` compares two of them.

public struct Fitness: Sendable, Hashable {
  /// As in advertisements. 254: chosen by an admin. 1: the last resort. 0: the node must not hold the addresses, or is stopping.
  public var priority: UInt8
  /// How much lower the priority is than in good health.
  public var loss: UInt8
  public var failback: Failback
  /// False while the node could not hold the addresses if it were asked to: it cannot get a majority, or a member's file lacks it.
  public var isEligible: Bool

  /// When a node takes the addresses from a holder that has a lower priority, but is as healthy.
  public enum Failback: UInt8, Sendable, Hashable {
    case never = 0
    /// After the delay of `preempt`, or of flap damping.
    case later = 1
    case atOnce = 2
  }

  public init(priority: UInt8, loss: UInt8 = 0, failback: Failback = .atOnce, isEligible: Bool = true) {
    self.priority = priority
    self.loss = loss
    self.failback = failback
    self.isEligible = isEligible
  }

  /// - Parameter healthy: the priority that the node has while all its trackers are up.
  public init(_ priority: Priority, of healthy: Priority, failback: Failback = .atOnce) {
    self.init(
      priority: priority.rawValue, loss: healthy.rawValue - min(healthy.rawValue, priority.rawValue), failback: failback
    )
  }

  /// Of a node that does not participate. Every node that does is better.
  public static let absent = Fitness(priority: 0, loss: .max, failback: .never)
}
