import Failover
import HostTools
import NetworkTypes
import RouterTypes
import TextOutput

/// Follows the handovers that one command has started, until they have succeeded or failed. It changes nothing.
struct HandoverObserver {
  let driver: NodeDriver
  /// When the command began. Earlier failures do not count.
  let begin = Instant.now()

  /// Waits until `successor` holds these virtual routers.
  ///
  /// - Returns: Why it does not; nil on success.
  nonisolated(nonsending) func waitForTakeover(of routers: [VirtualRouterConfiguration], by successor: String) async
    -> String?
  {
    while true {
      let remaining = routers.filter { !driver.checks.isHolder(successor, of: $0.vrid) }
      guard let timeLimit = remaining.map(\.maxHandoverTime).max() else { return nil }
      if let failure = failure(in: remaining) { return failure }
      guard .now() < begin + timeLimit else {
        return "\(remaining.names): \(successor) did not take over (`vipctl status` on \(successor) says why)"
      }
      await driver.nextEvent(before: begin + timeLimit)
    }
  }

  /// Waits until none of these virtual routers is in a handover.
  ///
  /// - Returns: Why a handover cannot go on; nil if all have ended, with or without success.
  nonisolated(nonsending) func waitForEnd(of routers: [VirtualRouterConfiguration]) async -> String? {
    while let deadline = routers.compactMap(handoverDeadline).min() {
      if let failure = failure(in: routers) { return failure }
      await driver.nextEvent(before: deadline)
    }
    return nil
  }

  /// Why the handover of one of these virtual routers has failed; nil if none has.
  func failure(in routers: [VirtualRouterConfiguration]) -> String? {
    for router in routers {
      guard let cause = driver.checks.handoverFailure(in: router.vrid, since: begin) else { continue }
      return "\([router].names) stays where it is: \(cause)"
    }
    return nil
  }

  func hasSuccessor(_ router: VirtualRouterConfiguration) -> Bool {
    driver.checks.hasSuccessor(in: router.vrid, since: begin)
  }

  /// When a virtual router's handover is over at the latest; nil if it is over.
  private func handoverDeadline(of configuration: VirtualRouterConfiguration) -> Instant? {
    driver.checks.isHandingOver(configuration.vrid) ? .now() + configuration.maxHandoverTime : nil
  }
}

extension [VirtualRouterConfiguration] {
  /// Their names, with commas in between.
  var names: String { map(\.name).uniqued.joined(separator: ", ") }
}
