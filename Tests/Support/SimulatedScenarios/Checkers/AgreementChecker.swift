import NetworkTypes
import Simulator
import VRRP

/// Checks that a settled cluster agrees on the right holder: each virtual router that some node can hold has exactly
/// one Active Router, and no other node is entitled to preempt it.
///
/// While a change of wire settings, such as the VRRP version, is rolled out, the nodes form *electorates*: groups that
/// accept each other's advertisements. Electorates that share a virtual address still coordinate through hellos, so
/// they must have exactly one holder between them. Any other electorate must have a valid holder of its own.
///
/// The check is skipped in some cases in which a node is cut off from the VRRP network, or is missing from a peer's
/// configuration, because the model cannot predict the holder there.
struct AgreementChecker: Checker {
  /// One for each check of a virtual router's Active nodes.
  private(set) var verdicts = 0
  /// The last disturbance after which the settled cluster was checked.
  private var checkedDisturbanceAt: Instant?

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    guard model.isSettled else { return [] }
    // Without a new disturbance, only a transition can change the result.
    guard checkedDisturbanceAt != model.lastDisturbance || step.trace.contains(where: \.isTransition) else { return [] }
    checkedDisturbanceAt = model.lastDisturbance
    return model.vrids.flatMap { violations(about: $0, model) }
  }

  private mutating func violations(about vrid: VRID, _ model: ClusterModel) -> [String] {
    let electorates = model.electorates(vrid)
    let active = model.active(vrid)
    let valid = model.validHolders(vrid)
    // Skip the check if a node has lost the VRRP network before exchanging hellos with all peers. They cannot recognize
    // each other on other networks, so that node may or may not hold the addresses.
    if model.nodes.contains(where: { node in
      model.isIsolated(node, vrid) && !model.nodes.allSatisfy { $0.name == node.name || model.haveMet($0, node) }
    }) {
      return []
    }
    if model.lacksOnlySuspiciousNodes(vrid) { return [] }
    // Skip the check if an address owner (priority 255) was removed from a peer's configuration. It stays Active
    // regardless of whom the peers elect.
    if active.contains(where: {
      model[$0].map { model.effectivePriority($0, vrid) == 255 && !model.isNamedByAll($0, vrid) } ?? false
    }) {
      return []
    }
    // Accept a sole holder that was removed from a peer's configuration. The peers give it a minute to reload before
    // they replace it.
    if active.count == 1, let holder = model[active[0]], !model.isNamedByAll(holder, vrid) { return [] }
    if model.hasOutcast(vrid) { return [] }
    let isHeldWithoutVRRP = active.isEmpty && model.nodes.contains(where: \.hasManualAddresses)
    if active.count == 1 || isHeldWithoutVRRP, model.nodes.contains(where: { model.isIsolated($0, vrid) }) {
      return []
    }
    verdicts += 1
    if electorates.isEmpty {
      return active.isEmpty ? [] : ["VRID \(vrid): no node can hold the addresses, but \(active) are Active"]
    }
    let outsiders = active.filter { name in !electorates.contains { $0.contains(name) } }
    if !outsiders.isEmpty { return ["VRID \(vrid): \(outsiders) are Active, but do not participate"] }
    return electorates.compactMap { electorate in
      let others = electorates.filter { $0 != electorate && model.understandDirectly($0[0], electorate[0], vrid) }
      if !others.isEmpty {
        let together = active.filter((electorate + others.joined()).contains)
        return together.count == 1 ? nil : "VRID \(vrid): \(together) are Active instead of one node"
      }
      let mine = active.filter(electorate.contains)
      let due = valid.filter(electorate.contains)
      return mine.count == 1 && due.contains(mine[0])
        ? nil : "VRID \(vrid): \(mine) are Active instead of one of \(due)"
    }
  }
}
