import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The election's lines for `--log-level debug`: what the members say, and the steps of a handover.
///
/// `DebugLog` only reads the node, so it costs nothing unless debug logging is on. It never logs text received from a
/// member, because that text may contain a check's output.
public struct DebugLog: Sendable {
  private var lastLines: Set<String> = []

  public init() {}

  /// A line for each fact that has changed since the last call.
  public mutating func changes(in node: Node, at now: Instant) -> [String] {
    let lines = node.routers.flatMap { router in
      let facts = [Self.ownState(in: router)] + router.members.states.map { Self.state(of: $0, at: now) }
      return facts.map { "\(router.configuration.name): \($0)" }
    }
    let known = exchange(&lastLines, with: Set(lines))
    return lines.filter { !known.contains($0) }
  }

  private static func ownState(in router: RouterController) -> String {
    var parts = ["this node is \(router.role.rawValue)", words(for: router.participation.fitness)]
    if router.health.comparison.request != 0 { parts.append("has asked all nodes to repeat their checks") }
    if router.heldAddresses.kernel == .ready { parts.append("is ready to take over") }
    if router.heldAddresses.kernel == .installing { parts.append("is installing the addresses") }
    if let handover = router.election.phase.handover { parts.append(words(for: handover, in: router)) }
    return parts.joined(separator: ", ")
  }

  private static func state(of member: MemberState, at now: Instant) -> String {
    guard member.isAlive(at: now) else { return "\(member.node) is silent" }
    let report = member.report
    var parts = ["\(member.node) is \(member.role.rawValue)", words(for: report.fitness)]
    if member.hearing != .members { parts.append("hears no other node") }
    if report.request == .prepare { parts.append("asks whether this node is ready") }
    if report.request == .takeOver { parts.append("asks this node to take over") }
    if report.isReady { parts.append("is ready to take over") }
    if report.isInstalling { parts.append("is installing the addresses") }
    return parts.joined(separator: ", ")
  }

  private static func words(for fitness: Fitness) -> String {
    "\(fitness.isHealthy ? "healthy" : "drained or unhealthy"), priority \(fitness.priority)"
  }

  private static func words(for handover: Handover, in router: RouterController) -> String {
    let successor =
      switch handover.successor {
      case .member(let address): router.name(of: address)
      case .plainVRRP: "any VRRP router"
      }
    return handover.isTransferring
      ? "handover step 2: waits until \(successor) has the addresses"
      : "handover step 1: waits until \(successor) is ready"
  }
}
