// After the settling time, each virtual router that any node can hold has exactly one Active Router, and it is a valid one. If
// differences between the cluster files split the nodes into groups, this holds for each group. Groups that differ only in the
// transport have one holder together.

import NetworkTypes
import Simulator
import VRRP

struct AgreementChecker: Checker {
  /// The last disturbance after which the settled cluster was checked.
  private var examined: Instant?

  mutating func observe(_ step: Step, _ picture: ClusterPicture) -> [String] {
    guard picture.isSettled else { return [] }
    // Without a new disturbance, only a transition can change the result.
    guard examined != picture.lastDisturbance || step.trace.contains(where: \.isTransition) else { return [] }
    examined = picture.lastDisturbance
    return picture.vrids.flatMap { complaints(about: $0, picture) }
  }

  private func complaints(about vrid: VRID, _ picture: ClusterPicture) -> [String] {
    let electorates = picture.electorates(vrid)
    let active = picture.active(vrid)
    let valid = picture.validHolders(vrid)
    // A node that has only lost the interface that VRRP uses may hold the addresses, or may have left them to another host.
    if picture.nodes.contains(where: { node in
      picture.isIsolated(node, vrid) && !picture.nodes.allSatisfy { $0.name == node.name || picture.haveMet($0, node) }
    }) {
      return []
    }
    // An owner always has the addresses, even if the other files no longer name it.
    if active.contains(where: {
      picture[$0].map { picture.effectivePriority($0, vrid) == 255 && !picture.isNamedByAll($0, vrid) } ?? false
    }) {
      return []
    }
    // A holder that another file no longer names has a minute to read that file.
    if active.count == 1, let holder = picture[active[0]], !picture.isNamedByAll(holder, vrid) { return [] }
    if picture.hasOutcast(vrid) { return [] }
    let isHeldWithoutVRRP = active.isEmpty && picture.nodes.contains(where: \.hasManualAddresses)
    if active.count == 1 || isHeldWithoutVRRP, picture.nodes.contains(where: { picture.isIsolated($0, vrid) }) {
      return []
    }
    if electorates.isEmpty {
      return active.isEmpty ? [] : ["VRID \(vrid): no node can hold the addresses, but \(active) are Active"]
    }
    let outsiders = active.filter { name in !electorates.contains { $0.contains(name) } }
    if !outsiders.isEmpty { return ["VRID \(vrid): \(outsiders) are Active, but do not participate"] }
    return electorates.compactMap { electorate in
      let others = electorates.filter { $0 != electorate && picture.understandDirectly($0[0], electorate[0], vrid) }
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
