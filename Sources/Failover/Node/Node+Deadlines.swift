// Handles the timers and retries that are due, in a fixed order.

import NetworkTypes
import VRRP

extension Node {
  mutating func serveDeadlines(at now: Instant) {
    renewLeases(at: now)
    // Only those that are due: there may be hundreds, and each has its own timers.
    for index in routers.indices {
      guard let next = routers[index].nextDeadline, next <= now else { continue }
      watchLease(of: index, at: now)
      if routers[index].mustAsk(at: now) { pass(.stalled, to: index, at: now) }
      if let due = routers[index].core.nextDeadline, due <= now {
        checkBlindness(of: index)
        pass(.deadline, to: index, at: now)
      }
      if let due = routers[index].nextChore, due <= now { doChores(of: index, at: now) }
      askForHolder(of: index, at: now)
    }
    if let end = conditions.drain?.end, end <= now {
      conditions.drain = nil
      output.append(.drainEnded)
      settleAll(at: now)
    }
    if removalRetry.takeIfDue(at: now) { retryRemovals() }
    // After a change of addresses, the kernel's next report triggers this check.
    if demotionRetry.takeIfDue(at: now), !hasChangedAddresses { demoteSourceAddresses(at: now) }
    if groups.retry.takeIfDue(at: now) { output.append(.join(groups.wanted, sampled: groups.sampled)) }
    reviewClaims(at: now)
  }

  private mutating func doChores(of index: Int, at now: Instant) {
    if routers[index].installFailure?.retry.takeIfDue(at: now) == true { setHostBlocker(of: index, at: now) }
    endRetreat(of: index, at: now)
    if routers[index].ownAddressDeadline.takeIfDue(at: now) { setHostBlocker(of: index, at: now) }
    if let end = routers[index].handoverEnd, end <= now { routers[index].handoverEnd = nil }
    endSplitBrain(of: index, at: now)
    endBlindness(of: index, at: now)
    // A chosen node that never took over is not chosen any more.
    if routers[index].choiceEnd.takeIfDue(at: now) { endChoice(of: index, at: now) }
    repeatPrograms(of: index, at: now)
    if let due = routers[index].routes.nextReview, due <= now { reviewRoutes(of: index, at: now) }
  }
}

extension Instant? {
  /// Clears this deadline if it is due, and returns whether it was.
  mutating func takeIfDue(at now: Instant) -> Bool {
    guard let deadline = self, deadline <= now else { return false }
    self = nil
    return true
  }
}
