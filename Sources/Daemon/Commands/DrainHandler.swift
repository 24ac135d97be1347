import Configuration
import Connections
import ControlAPI
import Failover
import HostTools
import LinuxNetwork
import Logging
import NetworkTypes
import RouterTypes
import Status
import TextOutput

/// `vipctl drain`. A drained node hands its addresses over, and holds them only if no other node
/// can. With --force, it holds none.
struct DrainHandler {
  private static let pollInterval: Duration = .milliseconds(100)

  let context: NodeContext
  let drains: DrainStore
  let arbiter: DrainArbiter
  /// The thread that keeps connections alive across a move; nil if addresses move without their connections.
  let connections: ConnectionWorker?
  let inquiry: InquiryDriver
  let disk: DiskWatch

  private var driver: NodeDriver { context.driver }

  /// Returns a message for the admin when other nodes have the addresses. A drain that fails is taken back.
  nonisolated(nonsending) func drain(_ request: DrainRequest) async throws(ControlFailure) -> ControlConfirmation {
    try await requirePossible(request)
    if request.isForced { arbiter.cancelWaitingDrains(for: "vipctl drain --force") }
    arbiter.isHandingOver = true
    defer { arbiter.isHandingOver = false }
    let observer = HandoverObserver(driver: driver)
    let held = driver.node.routers.filter(\.isActive).map(\.configuration)
    let earlierDrain = drains.current
    announce(request)
    var receipt = drains.begin(DrainOrder(request, at: observer.begin), at: observer.begin)

    if let failure = await waitForHandover(held, observer) {
      // An admin may have resumed the node meanwhile.
      if drains.current != nil { receipt = drains.undo(restoring: earlierDrain, because: failure) }
      throw refusal(failure + (await drains.saveWarning(receipt)))
    }
    await driver.waitForKernel()
    let withoutHolder = held.filter { !observer.hasSuccessor($0) }
    let warning = await drains.saveWarning(receipt)
    guard withoutHolder.isEmpty else {
      throw ControlFailure(
        "\(withoutHolder.names): no node holds it now, so clients get no answer (`vipctl resume` here, or on another node)"
          + warning)
    }
    let outcome = confirmation(of: request, handedOver: held) + leftoverWarning
    // The drain stays in effect, but `vipctl drain --for 1h && reboot` must not go on.
    guard warning.isEmpty else { throw ControlFailure(outcome + warning) }
    return ControlConfirmation(outcome, virtualRouters: held.map(\.name))
  }

  // MARK: Steps of a drain

  private nonisolated(nonsending) func requirePossible(_ request: DrainRequest) async throws(ControlFailure) {
    let begin: Instant = min(request.firstRequest ?? .now(), .now())
    if request.waits, let cause = await obstacleToWaiting() {
      throw refusal("\(cause). If your clients can reconnect, run `vipctl drain` without --wait")
    }
    while arbiter.isHandingOver {
      await driver.nextEvent(before: .now() + Self.pollInterval)
      try context.requireUninterrupted()
      try arbiter.requireNoOverride(since: begin)
    }
    try context.requireRunning()
    guard !request.isForced else { return }
    disk.request()
    await disk.examine()
    var verdict: HandoverVerdict = try await inquiry.verdict(on: .drain) { () throws(ControlFailure) in
      try arbiter.requireNoOverride(since: begin)
    }
    if let obstacle = context.ledger.restartObstacle { verdict.add(restartObstacle: obstacle) }
    guard !verdict.isAdmitted else { return }
    var failure = ControlFailure(verdict, prefix: refusalPrefix)
    if failure.awaitedCondition != nil { failure.firstRequest = Int(begin.sinceBoot / .microseconds(1)) }
    throw failure
  }

  /// Waits until this node has handed over the virtual routers in `held`. Returns why that has failed; nil on success.
  private nonisolated(nonsending) func waitForHandover(
    _ held: [VirtualRouterConfiguration], _ observer: HandoverObserver
  ) async -> String? {
    if let failure = await observer.waitForEnd(of: held) { return failure }
    let kept = held.filter { driver.node.routers.isActive($0.vrid) }
    guard !kept.isEmpty else { return nil }
    guard drains.current != nil else { return "the drain was canceled before the handover completed" }
    return observer.failure(in: kept) ?? "\(kept.names): no other node took over"
  }

  /// Why connections would break that `vipctl drain --wait` cannot wait for; nil if there are none.
  private nonisolated(nonsending) func obstacleToWaiting() async -> String? {
    if let setting = missingSettingForWaiting { return "--wait needs \(setting)" }
    if let problem = connections?.status.problem { return "its connections would break: \(problem)" }
    guard let scope = driver.connectionObserver.settings?.scope, !scope.addresses.isEmpty else { return nil }
    // Reading the kernel's tables blocks.
    do {
      return try await WorkerThread.status.run { try UnkeptConnections(in: scope) }.sentence
    } catch {
      return "\(error)"
    }
  }

  /// The setting that --wait needs in order to keep connections, as words for the admin; nil if none is missing.
  private var missingSettingForWaiting: String? {
    let all = driver.node.configurations
    let unkept = all.filter { !$0.keepsConnections }
    let keepsNone = unkept.count == all.count
    let concerned = keepsNone ? unkept : unkept.filter { driver.node.routers.isActive($0.vrid) }
    return concerned.isEmpty ? nil : "`connections: keep` for \(concerned.names)"
  }

  // MARK: Messages

  private func announce(_ request: DrainRequest) {
    let limit = request.duration.map { " for \($0.inWords)" } ?? ""
    context.reporter.logger.notice("draining\(limit)")
    context.reporter.publish(.daemon, "drained by an admin\(limit)")
  }

  private var refusalPrefix: String { "\(context.name) was not drained: " }

  private func refusal(_ cause: String) -> ControlFailure { ControlFailure(refusalPrefix + cause) }

  private func confirmation(of request: DrainRequest, handedOver: [VirtualRouterConfiguration]) -> String {
    let end = request.duration.map { "for \($0.inWords)" } ?? "until `vipctl resume` or its next boot"
    let handover = handedOver.isEmpty ? "had no address to hand over" : "has handed over \(handedOver.names)"
    let lastResort = "It takes an address only if no node holds it, so it will not replace an unhealthy holder"
    let effect = request.isForced ? "It takes no address, even if no node holds it" : lastResort
    return "\(context.name) is drained \(end), and \(handover). \(effect)"
  }

  /// The end of a sentence about virtual addresses that vipd cannot remove; empty if there are none.
  private var leftoverWarning: String {
    let addresses = Diagnosis(of: driver.node, at: .now()).unmanagedAddresses.map(\.description)
    guard !addresses.isEmpty else { return "" }
    return
      "; but clients may still reach this host: it has \(addresses.joined(separator: ", ")), which vipd did not add"
  }

}

extension UnkeptConnections {
  /// A sentence with the number of connections of each kind that would break; nil if none would.
  fileprivate var sentence: String? {
    let kinds = [
      (count: untracked, text: "that connection tracking does not know (is there a `notrack` rule?)"),
      (count: balanced, text: "that IPVS balances"),
      (count: passedOn, text: "that NAT passes to another host"),
    ]
    let present = kinds.filter { $0.count > 0 }
    guard !present.isEmpty else { return nil }
    let phrases = present.map { kind in "\(counted(kind.count, "connection")) \(kind.text)" }
    return "vipd cannot see or keep \(phrases.joined(separator: ", and "))"
  }
}
