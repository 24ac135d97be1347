import Configuration
import ControlAPI
import Failover
import Logging
import NetworkTypes
import RouterTypes
import Status
import VRRP

/// `vipctl move`, which pins addresses to a node.
struct MoveHandler {
  let context: NodeContext
  let inquiry: InquiryDriver

  private var driver: NodeDriver { context.driver }

  /// Returns when the successor has the addresses.
  ///
  /// - Parameter words: addresses, or names of virtual routers. Empty for all that the successor can hold.
  nonisolated(nonsending) func move(_ words: [String], to successor: String) async throws(ControlFailure)
    -> ControlConfirmation
  {
    try context.requireRunning()
    let moving = try routers(called: words, for: successor)
    let command: HandoverGate.Command = .move(moving.map(\.vrid), to: successor)
    let verdict: HandoverVerdict = try await inquiry.verdict(on: command)
    guard verdict.isAdmitted else { throw ControlFailure(verdict) }

    let observer = HandoverObserver(driver: driver)
    context.reporter.logger.notice("moving \(moving.names) to \(successor)")
    context.reporter.publish(.daemon, "an admin is moving \(moving.names) to \(successor)")
    driver.submit(.move(Set(moving.map(\.vrid)), to: successor), at: observer.begin)
    if let failure = await observer.waitForTakeover(of: moving, by: successor) { throw ControlFailure(failure) }
    await driver.waitForKernel()
    let message = "\(successor) holds \(moving.names) until it fails, or until `vipctl resume` on \(successor)"
    return ControlConfirmation(message, virtualRouters: moving.map(\.name))
  }

  /// The virtual routers that a request means: at least one.
  private func routers(called words: [String], for successor: String) throws(ControlFailure)
    -> [VirtualRouterConfiguration]
  {
    let nodes = context.cluster.nodes.map(\.name.rawValue)
    guard nodes.contains(successor) else {
      throw ControlFailure("\(successor): no such node (use one of \(nodes.joined(separator: ", ")))")
    }
    let known = driver.node.routers.map(\.configuration)
    for word in words where !known.contains(where: { $0.isCalled(word) }) {
      throw ControlFailure("\(word): no such address or virtual router (`vipctl status` lists them)")
    }
    guard words.isEmpty else { return known.filter { words.contains(where: $0.isCalled) } }

    let shared = known.filter { mayHold(successor, $0) }
    guard !shared.isEmpty else { throw ControlFailure("\(successor): it shares no address with \(context.name)") }
    return shared
  }

  private func mayHold(_ node: String, _ router: VirtualRouterConfiguration) -> Bool {
    let participants = [context.name.rawValue] + router.families.flatMap(\.peers).map(\.node)
    return participants.contains(node)
  }
}

extension VirtualRouterConfiguration {
  fileprivate func isCalled(_ word: String) -> Bool {
    name == word || addresses.contains { $0.ip == IPAddress(word) }
  }
}
