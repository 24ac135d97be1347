import ControlAPI
import Failover
import RouterTypes
import Status
import VRRP

/// `vipctl resume`: returns this node to normal operation, as far as the evidence or `--force` allows.
struct ResumeHandler {
  let context: NodeContext
  let drains: DrainStore
  let monitor: SharedMonitor
  let readiness: [VRID: Readiness]

  private var driver: NodeDriver { context.driver }

  /// Returns a message for the admin.
  nonisolated(nonsending) func resume(_ scope: ResumeScope) async throws(ControlFailure) -> String {
    if scope == .onlyDrain {
      return drains.current == nil ? notDrained : try await confirm(drainOutcome, once: drains.takeBack())
    }
    var effects: [String] = [drainOutcome]
    let pinned: [VirtualRouterConfiguration] = routers { $0.isPinned }
    if !pinned.isEmpty {
      effects.append("\(pinned.names): no longer pinned to this node; normal priorities apply again")
    }

    if scope == .usual { keepDemotionsOfClosedPorts() }
    let ended: [VirtualRouterConfiguration] = routers { participation in
      guard let demotion = participation.lastDemotion else { return false }
      return scope == .forced || demotion.endsWithResume
    }
    if !ended.isEmpty {
      effects.append("\(ended.names): \(context.name) is no longer demoted")
      context.reporter.announce(.daemon, "\(ended.names): an admin has ended the demotion")
    }
    if driver.node.routers.contains(where: { $0.routeGaps.values.contains(.lasting) }) {
      effects.append(scope == .forced ? "it may now hold addresses without a default route" : Self.lostRouteHint)
    }
    if scope == .forced { effects += overrule() }

    let hasEffect: Bool = drains.current != nil || !pinned.isEmpty || !ended.isEmpty
    let receipt: SaveReceipt? = hasEffect ? drains.resume() : nil
    let closed: [VirtualRouterConfiguration] = routers { $0.demotion != nil }
    if !closed.isEmpty {
      let remedy: String = "if it serves only the virtual address, run `vipctl resume --force`"
      effects.append("\(closed.names): it stays demoted until another node can connect to it (\(remedy))")
    }
    // That the node was not drained is news only if there is nothing else to say.
    if effects.count > 1 { effects.removeAll { $0 == notDrained } }
    guard let receipt else { return effects.joined(separator: "; ") + pinHint }
    return try await confirm(effects.joined(separator: "; "), once: receipt)
  }

  private static let lostRouteHint: String =
    "it does not fail back without its default route (if that is gone on purpose, run `vipctl resume --force`)"

  private var notDrained: String { "\(context.name) was not drained" }
  private var drainOutcome: String { drains.current == nil ? notDrained : "\(context.name) rejoined the election" }

  private var pinHint: String {
    guard let target = driver.checks.pinnedNode else { return "" }
    return " (an admin has moved addresses to \(target): if the reason for that is gone, run this there)"
  }

  private func routers(where isIncluded: (Participation) -> Bool) -> [VirtualRouterConfiguration] {
    driver.node.routers.filter { isIncluded($0.participation) }.map(\.configuration)
  }

  private func ownConcerns(in vrid: VRID) -> [Concern] { readiness[vrid]?[context.name.rawValue] ?? [] }

  /// A former holder whose port may still be closed becomes a closed standby. That demotion ends as soon as the port opens.
  private func keepDemotionsOfClosedPorts() {
    for router in routers(where: { $0.lastDemotion?.endsWithResume == true }) {
      for concern in ownConcerns(in: router.vrid) {
        switch concern {
        case .closedPort(let port), .unsurveyedPort(let port):
          driver.submit(.demotion(.closedStandby(port: port), in: router.vrid))
        default: continue
        }
      }
    }
  }

  /// Overrules the surveys and the lost routes, and returns a warning if the surveys find the port closed.
  private func overrule() -> [String] {
    monitor.change { $0.overruleClosedPorts() }
    driver.submit(.overrule)
    let concerns: [Concern] = driver.node.configurations.flatMap { ownConcerns(in: $0.vrid) }
    guard let port = concerns.compactMap(\.closedPort).first else { return [] }
    let remedy: String = "if clients cannot either, run `vipctl drain`"
    return ["it may now get the address, although no other node can connect to \(port) here (\(remedy))"]
  }

  private nonisolated(nonsending) func confirm(_ outcome: String, once receipt: SaveReceipt)
    async throws(ControlFailure) -> String
  {
    let warning: String = await drains.saveWarning(receipt)
    guard warning.isEmpty else { throw ControlFailure(outcome + warning) }
    return outcome
  }
}
