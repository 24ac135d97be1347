import RouterTypes
import Status
import TextOutput
import VRRP

/// A virtual router with both address families. The daemon reports each family separately, as in VRRP; they are shown
/// as one if their state is the same. Pure.
struct RouterGroup: Sendable {
  /// The status of each family. There is at least one, and all have the same name.
  let members: [VirtualRouterStatus]
  /// The name, with the family if another group has the same name.
  let label: String
  private let node: String

  static func groups(of status: NodeStatus) -> [RouterGroup] {
    var groups: [[VirtualRouterStatus]] = []
    for router in status.virtualRouters {
      if let last = groups.last?.first, canShareRow(last, router) {
        groups[groups.count - 1].append(router)
      } else {
        groups.append([router])
      }
    }
    return groups.map { members in
      let name = members[0].name
      let isAlone = groups.count { $0[0].name == name } == 1
      let label = isAlone ? name : "\(name) (\(familyNames(members)))"
      return RouterGroup(members: members, label: printable(label), node: status.node)
    }
  }

  private static func canShareRow(_ left: VirtualRouterStatus, _ right: VirtualRouterStatus) -> Bool {
    left.name == right.name && left.vrid == right.vrid && left.family != right.family && left.state == right.state
      && left.priority == right.priority && left.effectivePriority == right.effectivePriority
      && left.reason == right.reason && left.activeRouter?.node == right.activeRouter?.node
  }

  private static func familyNames(_ members: [VirtualRouterStatus]) -> String {
    members.map { $0.family == .ipv4 ? "IPv4" : "IPv6" }.joined(separator: " + ")
  }

  private var first: VirtualRouterStatus { members[0] }
  var state: StateName { first.state }
  var reason: String { first.reason }
  var vrid: Int { first.vrid }
  var since: Duration { members.map(\.since).min() ?? .zero }
  var families: String { Self.familyNames(members) }
  var interfaces: [String] { members.compactMap(\.interface).uniqued }

  /// Whether no holder is known, although this node listens. In `initialize` it does not listen.
  var lacksHolder: Bool { state == .backup && members.contains { $0.activeRouter == nil } }

  var addresses: [VirtualAddressStatus] { members.flatMap(\.addresses) }

  /// Discarded packets by reason, most frequent first.
  var discarded: [(reason: String, count: Int)] {
    let counts = Dictionary(members.flatMap(\.discarded).map { ($0.key, $0.value) }, uniquingKeysWith: +)
    let entries = counts.filter { $0.value > 0 }.map { (reason: $0.key, count: $0.value) }
    return entries.sorted { one, other in
      if one.count == other.count { return one.reason < other.reason }
      return one.count > other.count
    }
  }

  /// The holder with its priority: `this node`, `swarm2 (150)`
  var holder: String {
    if state == .active { return "this node" }
    guard let active = first.activeRouter else { return lacksHolder ? "no node known" : "unknown" }
    return active.node == node
      ? "this node (\(active.priority))" : "\(active.node ?? active.address) (\(active.priority))"
  }

  /// The effective priority, and how it comes about: `200`, `80 (200 − 120 docker)`
  var priority: String {
    let adjustments = first.adjustments.filter { $0.amount != 0 }
    guard first.effectivePriority != first.priority || !adjustments.isEmpty else { return "\(first.priority)" }
    guard !adjustments.isEmpty else { return "\(first.effectivePriority) (of \(first.priority))" }
    let terms = adjustments.map { "\($0.amount < 0 ? "−" : "+") \($0.amount.magnitude) \($0.tracker)" }
    // The numbers come from the network, so an overflow must not trap.
    let sum = adjustments.reduce(first.priority) { $0 &+ $1.amount }
    let bounds = sum == first.effectivePriority ? "" : ", kept within 1–254"
    return "\(first.effectivePriority) (\(first.priority) \(terms.joined(separator: " "))\(bounds))"
  }
}
