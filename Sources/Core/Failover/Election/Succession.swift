// Which node should hold the addresses. No times and no state, so a test can list all cases.
//
// The holder asks these functions whom to hand over to, and publishes the answer in its hellos. The status and the
// commands read that answer.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// A node that could take over.
public struct Candidate: Sendable, Hashable {
  public var fitness: Fitness
  /// Its primary address, which breaks ties. RFC 9568 §6.4.3
  public var address: IPAddress

  public init(address: IPAddress, fitness: Fitness) {
    self.address = address
    self.fitness = fitness
  }

  func outranks(_ other: Candidate) -> Bool { (fitness.priority, address) > (other.fitness.priority, other.address) }
}

/// The node to which a holder hands over; nil if it stays. For a holder that is ``Fitness/absent``, that is the node
/// which is next.
public func successor(of holder: Fitness, among candidates: [Candidate]) -> Candidate? {
  func best(where isSuitable: (Fitness) -> Bool) -> Candidate? {
    var best: Candidate?
    for candidate in candidates where isSuitable(candidate.fitness) {
      if let best, !candidate.outranks(best) { continue }
      best = candidate
    }
    return best
  }
  if let rescuer = best(where: { $0.shouldReplace(holder) }), rescuer.fitness.rescues(from: holder) { return rescuer }
  // Nothing is wrong with the holder, so it waits for the best node's delay. Otherwise the addresses would move twice.
  let preferred = best { $0.shouldReplace(holder) || $0.obstacle(toReplacing: holder) == .delay }
  return preferred?.fitness.shouldReplace(holder) == true ? preferred : nil
}

extension Fitness {
  /// Why this node does not replace the holder; nil if the addresses should move here. `preempt` protects only a holder
  /// that is as healthy as this node.
  public func obstacle(toReplacing holder: Fitness) -> Obstacle? {
    guard priority > holder.priority else { return .priority }
    guard isEligible else { return .ineligible }
    if isHealthier(than: holder) { return nil }
    return switch failback {
    case .atOnce: nil
    case .later: .delay
    case .never: .noFailback
    }
  }

  public func shouldReplace(_ holder: Fitness) -> Bool { obstacle(toReplacing: holder) == nil }

  /// Whether the addresses should move here because the holder is less healthy, and not only because of a preference.
  func rescues(from holder: Fitness) -> Bool { shouldReplace(holder) && isHealthier(than: holder) }

  func isHealthier(than other: Fitness) -> Bool { isHealthy == other.isHealthy ? penalty < other.penalty : isHealthy }
}

extension Succession {
  /// Who is next after a holder, and why each candidate does not replace it now.
  init(of holder: Fitness, among candidates: [Candidate]) {
    self.init()
    next = successor(of: .absent, among: candidates).map { AddressDigest($0.address) }
    let chosen = successor(of: holder, among: candidates)
    for candidate in candidates where candidate != chosen {
      obstacles[AddressDigest(candidate.address)] = candidate.fitness.obstacle(toReplacing: holder) ?? .betterNode
    }
  }

  /// What a holder publishes.
  init(ofHolderIn election: Election, at now: Instant) {
    let own = election.conditions.fitness
    self.init(of: own, among: election.conditions.candidates(at: now))
    for member in election.conditions.members where member.isStandby(at: now) {
      let digest = AddressDigest(member.address)
      if !member.receivesThisNode {
        obstacles[digest] = .oneWayLink
      } else if !member.hasSameFile, obstacles[digest] == .noFailback, member.report.fitness.failback != .never {
        obstacles[digest] = .otherFile
      }
    }
    if let backoff = election.phase.tenure?.backoff, case .member(let address) = backoff.failed {
      obstacles[AddressDigest(address)] = backoff.obstacle
    }
  }
}
