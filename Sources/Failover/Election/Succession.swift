// Which node should hold the addresses. No times and no state, so a test can list all cases.
//
// The holder asks these functions whom to name. `vipctl status` asks them who is next and why not this node, and `vipctl plan` what a fault
// would do.

import NetworkTypes
import VRRP

/// A node that could take over.
public struct Candidate: Sendable, Hashable {
  /// Its primary address, which breaks ties. RFC 9568 §6.4.3
  public var address: IPAddress
  public var fitness: Fitness

  public init(address: IPAddress, fitness: Fitness) {
    self.address = address
    self.fitness = fitness
  }
}

/// The node to which a holder hands over; nil if it stays. For a holder that is ``Fitness/absent``, that is the node which is next.
public func successor(of holder: Fitness, among candidates: [Candidate]) -> Candidate? {
  let ranking = candidates.sorted { one, other in
    (one.fitness.priority, one.address) > (other.fitness.priority, other.address)
  }
  if let best = ranking.first(where: { $0.fitness.shouldReplace(holder) }), best.fitness.rescues(from: holder) {
    return best
  }
  // Nothing is wrong with the holder, so it waits for the best node's delay. Otherwise the addresses would move twice.
  let best = ranking.first { [nil, .delay].contains($0.fitness.obstacle(toReplacing: holder)) }
  return best?.fitness.shouldReplace(holder) == true ? best : nil
}

extension Fitness {
  /// Why a node does not take the addresses from a holder.
  public enum Obstacle: Sendable, Hashable {
    /// Its priority is not higher. RFC 9568 §6.4.2
    case priority
    /// See ``Fitness/isEligible``.
    case ineligible
    case noFailback
    /// It has not been healthy for long enough.
    case delay
  }

  /// Nil if the addresses should move here. `preempt` protects only a holder that is as healthy as this node.
  public func obstacle(toReplacing holder: Fitness) -> Obstacle? {
    guard priority > holder.priority else { return .priority }
    guard isEligible else { return .ineligible }
    guard loss >= holder.loss else { return nil }
    return switch failback {
    case .atOnce: nil
    case .later: .delay
    case .never: .noFailback
    }
  }

  public func shouldReplace(_ holder: Fitness) -> Bool { obstacle(toReplacing: holder) == nil }

  /// Whether the addresses should move here because the holder is less healthy, and not only because of a preference.
  func rescues(from holder: Fitness) -> Bool { shouldReplace(holder) && loss < holder.loss }
}
