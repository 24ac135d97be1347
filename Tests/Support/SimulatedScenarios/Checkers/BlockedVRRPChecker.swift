import NetworkTypes
import Simulator
import VRRP

/// Checks that the nodes still agree on one valid holder if VRRP is blocked or the VRRP interface has failed, as long
/// as they reach each other on the network of the addresses. An unhealthy holder must still hand over to a healthy
/// node.
struct BlockedVRRPChecker: Checker {
  /// One for each check of a virtual router's Active nodes.
  private(set) var verdicts = 0
  /// The last disturbance after which each virtual router was checked.
  private var checkedDisturbanceAt: [VRID: Instant] = [:]

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    guard isBlocked(model) else { return [] }
    return model.vrids.compactMap { vrid in
      guard checkedDisturbanceAt[vrid] != model.lastDisturbance, isJudgeable(vrid, model) else { return nil }
      checkedDisturbanceAt[vrid] = model.lastDisturbance
      return violation(about: vrid, model)
    }
  }

  private func isBlocked(_ model: ClusterModel) -> Bool { !model.carriesVRRP || model.nodes.contains { !$0.hasLink } }

  private func isJudgeable(_ vrid: VRID, _ model: ClusterModel) -> Bool {
    model.isSettledDirectly(vrid) && !model.hasOutcast(vrid)
  }

  private mutating func violation(about vrid: VRID, _ model: ClusterModel) -> String? {
    let participants = model.nodes.filter { model.effectivePriority($0, vrid) != nil }
    if participants.contains(where: { node in
      model.isIsolated(node, vrid)
        && !(model.knowsOthers(node)
          // An isolated node must have exchanged hellos with every booted peer. Otherwise it has to assume that the
          // peer runs another VRRP implementation, and the check is skipped.
          && model.nodes.allSatisfy { $0.name == node.name || !$0.hasBooted || model.haveMet($0, node) })
    }) {
      return nil
    }
    if model.lacksOnlySuspiciousNodes(vrid) { return nil }
    guard let first = participants.first, participants.allSatisfy({ model.areCompatible($0, first, vrid) }) else {
      return nil
    }
    let active = model.active(vrid)
    // Accept a sole holder that was removed from a peer's configuration. The peers give it a minute to reload before
    // they replace it.
    if active.count == 1, let holder = model[active[0]], !model.isNamedByAll(holder, vrid) { return nil }
    // Skip the check if an address owner (priority 255) was removed from a peer's configuration. It stays Active
    // regardless of whom the peers elect.
    if participants.contains(where: { model.effectivePriority($0, vrid) == 255 && !model.isNamedByAll($0, vrid) }) {
      return nil
    }
    verdicts += 1
    let valid = model.validHolders(vrid)
    return active.count == 1 && valid.contains(active[0])
      ? nil : "VRID \(vrid): \(active) are Active instead of one of \(valid)"
  }
}
