import Failover
import HostTools
import Logging
import NetworkTypes
import Status

/// A drain as it is saved for a restart. All times are nil if it has no time limit.
///
/// The expiry is saved on two clocks: `until` survives a boot, and `end` survives a step of the host's clock.
struct DrainOrder: Codable, Sendable, Hashable {
  var isForced: Bool
  /// When it ends, by the host's clock, in seconds since 1970.
  var until: Double?
  /// When it ends, by the boot clock, which cannot be set. Nil after a boot, when that clock starts again.
  var end: Instant?
  /// The time limit that the admin gave. The remaining time is never longer, even if the host's clock is wrong.
  var length: Duration?

  /// The keys in the state file, which never change.
  private enum CodingKeys: String, CodingKey { case isForced, until, end, length }

  init(_ request: DrainRequest, at now: Instant) {
    isForced = request.isForced
    length = request.duration
    until = request.duration.map { (Duration.wallClock + $0) / .seconds(1) }
    end = request.duration.map { now + $0 }
  }

  /// The drain for the election, with its end on the boot clock. After a boot, that end is computed from `until`.
  func drain(at now: Instant) -> Drain {
    if let end { return Drain(isForced: isForced, end: end) }
    // A drain that ends on neither clock has no time limit.
    guard let until, let length else { return Drain(isForced: isForced, end: nil) }
    let rest = max(Duration.seconds(until) - .wallClock, .zero)
    return Drain(isForced: isForced, end: now + min(rest, length))
  }
}

/// Keeps a drain across restarts of vipd, and across steps of the host's clock.
///
/// A drain with a time limit ends after that time, whatever happens to the host and its clock. A drain without one ends
/// with the host's next boot. `vipctl resume` ends both.
struct DrainStore {
  let context: NodeContext

  /// The drain that is in effect; nil if this node is not drained.
  var current: DrainOrder? { context.store.state.drain }

  func begin(_ order: DrainOrder, at now: Instant) -> SaveReceipt {
    let receipt = context.store.updateWithReceipt { $0.drain = order }
    context.driver.submit(.drain(order.drain(at: now)), at: now)
    return receipt
  }

  /// Ends the drain, and also this node's demotions as a holder, and the pins that `vipctl move` has set on it.
  func resume() -> SaveReceipt {
    if current != nil { context.reporter.announce(.daemon, "an admin has ended the drain") }
    // The node comes first, so that the receipt also covers the demotions and pins that it removes from the state.
    context.driver.submit(.drain(nil))
    return context.store.updateWithReceipt { $0.drain = nil }
  }

  /// Takes back a drain whose handover has failed.
  func undo(restoring earlier: DrainOrder?, because failure: String) -> SaveReceipt {
    context.reporter.announce(.daemon, "the drain has failed: \(failure)")
    let receipt = context.store.updateWithReceipt { $0.drain = earlier }
    context.driver.submit(.drainFailed(restoring: earlier?.drain(at: .now())))
    return receipt
  }

  /// Ends the drain, and nothing else, because the new holder does not answer.
  func takeBack() -> SaveReceipt { undo(restoring: nil, because: "the other nodes cannot connect to the new holder") }

  /// Waits for the disk, and returns the end of a sentence about a failure; empty if the change is saved.
  nonisolated(nonsending) func saveWarning(_ receipt: SaveReceipt) async -> String {
    guard let failure = await receipt.failure() else { return "" }
    guard current == nil else { return "; the drain is not saved and ends if vipd restarts: \(failure)" }
    return "; this is not saved, and the node is drained or demoted again if vipd restarts: \(failure)"
  }

  /// Announces and saves that the node has ended the drain at its time limit.
  func recordExpiry() {
    context.reporter.announce(.daemon, "the drain has expired")
    context.store.update { $0.drain = nil }
  }

  /// Continues the drain of the previous vipd, if it is not over.
  func restore(at now: Instant) {
    let order = survivingOrder(at: now)
    context.store.update { $0.drain = order }
    guard let order else { return }
    context.reporter.logger.notice("still drained by an admin, as before the restart")
    context.driver.submit(.drain(order.drain(at: now)), at: now)
  }

  /// The saved drain, with its times corrected for this start; nil if there is none, or if it has ended meanwhile.
  private func survivingOrder(at now: Instant) -> DrainOrder? {
    guard var order = current else { return nil }
    if !context.store.isFromThisBoot {
      guard order.until != nil else { return nil }
      order.end = nil
    } else if let end = order.end {
      // The clock may have been set while vipd did not run.
      order.until = (Duration.wallClock + (end - now)) / .seconds(1)
    }
    if let end = order.drain(at: now).end, end <= now { return nil }
    return order
  }

  /// Keeps the end of a drain correct when the host's clock is set.
  ///
  /// - Parameter step: nil if the clock was not set since the last call.
  func followClock(step: Duration?, at now: Instant) {
    guard var order = current, let until = order.until else { return }
    // Once the host's clock has settled after a boot, the expiry that the election uses is saved as final.
    if order.end == nil, now.sinceBoot > ClockSteps.settlingTime {
      order.end = context.driver.node.conditions.drain?.end
    }
    let isEndFinal = order.end != nil
    if let step, isEndFinal {
      order.until = until + step / .seconds(1)
    } else if step != nil {
      // The drain is from before the boot, so its expiry is computed again from `until` and the corrected clock.
      context.driver.submit(.drain(order.drain(at: now)), at: now)
    }
    if order != current { context.store.update { $0.drain = order } }
  }
}
