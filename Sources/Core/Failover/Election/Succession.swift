// Decides which node should hold the addresses. The choice depends only on the nodes' fitness and addresses, not on
// time or state, so a test can enumerate all cases.
//
// The holder picks its successor with these functions, and publishes the result in its hellos, where the status and the
// commands read it.

import NetworkTypes
import Peers
import RouterTypes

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

/// Returns the node to which a holder should hand over; nil if it should keep the addresses. Pass ``Fitness/absent`` as
/// the holder to learn which node would take over if the holder failed.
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
  // This is a failback, which is not urgent. If the best node is still in its failback delay, wait for it. Handing over
  // to the second-best node now would move the addresses twice.
  let preferred = best { $0.shouldReplace(holder) || $0.obstacle(toReplacing: holder) == .delay }
  return preferred?.fitness.shouldReplace(holder) == true ? preferred : nil
}

extension Fitness {
  /// Why this node does not replace the holder; nil if the addresses should move here. `preempt` protects only a holder
  /// that is as healthy as this node.
  public func obstacle(toReplacing holder: Fitness) -> HandoverObstacle? {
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
  /// Computes which node would take over if the holder failed, and why each candidate does not replace it now.
  init(of holder: Fitness, among candidates: [Candidate]) {
    self.init()
    next = successor(of: .absent, among: candidates).map { AddressDigest($0.address) }
    let chosen = successor(of: holder, among: candidates)
    for candidate in candidates where candidate != chosen {
      obstacles[AddressDigest(candidate.address)] = candidate.fitness.obstacle(toReplacing: holder) ?? .betterNode
    }
  }

  /// Computes the succession for a holder's hellos. It includes the obstacles that fitness alone does not show: one-way
  /// links, differing configurations, and an aborted handover.
  init(ofHolderIn election: Election, at now: Instant) {
    let own = election.conditions.fitness
    self.init(of: own, among: election.conditions.candidates(at: now))
    for member in election.conditions.members where member.isStandby(at: now) {
      let digest = AddressDigest(member.address)
      if !member.receivesThisNode {
        obstacles[digest] = .oneWayLink
      } else if member.hasOtherFile, obstacles[digest] == .noFailback, member.report.fitness.failback != .never {
        obstacles[digest] = .otherFile
      }
    }
    if let backoff = election.phase.tenure?.backoff, case .member(let address) = backoff.failed {
      obstacles[AddressDigest(address)] = backoff.obstacle
    }
  }
}
