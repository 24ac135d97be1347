import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Checks that a running node has all addresses of a virtual router while it is Active, and none otherwise, and that it
/// announces addresses only after installing them. If vipd is frozen, was killed, or has stopped without a successor,
/// the addresses may stay until their lease expires. A holder omits the addresses of a second network that has no link.
struct AddressChecker: Checker {
  /// One for each comparison of a node's addresses with its role.
  private(set) var verdicts = 0
  /// The installed addresses, updated with each trace event of a step.
  private var installed: [Place: Set<IPAddress>] = [:]

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    guard step.trace.contains(where: \.concernsAddresses) else { return [] }
    return step.trace.compactMap { prematureAnnouncement($0, model) } + differences(model)
  }

  private mutating func prematureAnnouncement(_ event: TraceEvent, _ model: ClusterModel) -> String? {
    switch event {
    case .installed(let node, let vrid, let addresses):
      installed[Place(node: node, vrid: vrid), default: []].formUnion(addresses.map(\.address.ip))
    case .removed(let node, let vrid, let addresses), .expired(let node, let vrid, let addresses),
      .taken(let node, let vrid, let addresses):
      installed[Place(node: node, vrid: vrid), default: []].subtract(addresses.map(\.address.ip))
    case .incident(.crash(let node)):
      for place in installed.keys where place.node == node { installed[place] = [] }
    case .announced(let announcement):
      let place = Place(node: announcement.node, vrid: announcement.vrid)
      let isHeld = installed[place]?.contains(announcement.address) == true
      let isManual = model[announcement.node]?.hasManualAddresses == true
      // Exempt a node that resumes after a stall: it announces its addresses before it notices that their lease has
      // expired.
      let isAbsent = model[announcement.node].map(model.isAbsent) ?? false
      if announcement.holder == announcement.node, !isHeld, !isManual, !isAbsent {
        return "\(announcement.node) announces \(announcement.address), which it does not hold"
      }
      if announcement.holder != announcement.node, isHeld {
        return "\(announcement.node) announces \(announcement.address) for \(announcement.holder), but holds it"
      }
    case .incident, .noticed, .sent, .named, .moved, .discarded, .transition, .learned, .spinning, .polled, .followed,
      .handover, .script:
      break
    }
    return nil
  }

  private mutating func differences(_ model: ClusterModel) -> [String] {
    var violations: [String] = []
    for node in model.nodes {
      for vrid in model.vrids {
        var installed = node.installed[vrid] ?? []
        let isActive = node.active[vrid] != nil
        let configuration = node.configuration(of: vrid) ?? node.removed.first { $0.vrid == vrid }
        let due = isActive ? dueAddresses(among: configuration?.addresses ?? [], on: node, model) : []
        if isActive && !node.isRunning && !node.isStopping {
          violations.append("\(node.name) is not running, but is Active for VRID \(vrid)")
        }
        if model.isAbsent(node) { continue }
        verdicts += 1
        // Ignore addresses that a killed vipd left behind and that are no longer configured. They expire with their
        // lease.
        if node.abandoned.contains(vrid) { installed.formIntersection(configuration?.addresses ?? []) }
        // If an admin has added addresses manually, vipd need not have installed them all itself.
        let isRight = node.hasManualAddresses ? installed.isSubset(of: due) : installed == due
        if !isRight {
          violations.append(
            "\(node.name), VRID \(vrid), \(isActive ? "Active" : "not Active"): holds \(text(installed)), not \(text(due))"
          )
        }
      }
    }
    return violations
  }

  /// The addresses that an Active node must have. A lost link is no excuse for being Active without any.
  private func dueAddresses(among all: [VirtualAddress], on node: NodeModel, _ model: ClusterModel) -> Set<
    VirtualAddress
  > {
    let linked = all.filter { $0.interface == nil || model.hasLink(node, on: $0.interface) }
    return Set(linked.isEmpty ? all : linked)
  }

  private func text(_ addresses: Set<VirtualAddress>) -> String {
    "\(addresses.map(\.address).sorted().map(\.description))"
  }
}

extension TraceEvent {
  fileprivate var concernsAddresses: Bool {
    switch self {
    case .transition, .installed, .removed, .expired, .taken, .announced, .noticed, .incident: true
    case .sent, .named, .moved, .discarded, .learned, .spinning, .polled, .followed, .handover, .script: false
    }
  }
}
