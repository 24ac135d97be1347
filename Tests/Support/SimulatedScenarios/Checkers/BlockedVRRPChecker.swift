// Checks that the nodes still agree on one valid holder if VRRP is blocked or the VRRP interface has failed, as long as
// they reach each other on the network of the addresses. An unhealthy holder must still hand over to a healthy node.

import NetworkTypes
import Simulator
import VRRP

struct BlockedVRRPChecker: Checker {
  /// The last disturbance after which each virtual router was checked.
  private var examined: [VRID: Instant] = [:]

  mutating func observe(_ step: Step, _ picture: ClusterPicture) -> [String] {
    guard !picture.carriesVRRP || picture.nodes.contains(where: { !$0.hasLink }) else { return [] }
    return picture.vrids.compactMap { vrid in
      guard examined[vrid] != picture.lastDisturbance, picture.isSettledDirectly(vrid) && !picture.hasOutcast(vrid)
      else { return nil }
      examined[vrid] = picture.lastDisturbance
      return complaint(about: vrid, picture)
    }
  }

  private func complaint(about vrid: VRID, _ picture: ClusterPicture) -> String? {
    let participants = picture.nodes.filter { picture.effectivePriority($0, vrid) != nil }
    if participants.contains(where: { node in
      picture.isIsolated(node, vrid)
        && !(picture.knowsOthers(node)
          // An isolated node must have exchanged hellos with every booted peer. Otherwise it has to assume that the
          // peer runs another VRRP implementation, and the check is skipped.
          && picture.nodes.allSatisfy { $0.name == node.name || !$0.hasBooted || picture.haveMet($0, node) })
    }) {
      return nil
    }
    guard let first = participants.first, participants.allSatisfy({ picture.speakAlike($0, first, vrid) }) else {
      return nil
    }
    let active = picture.active(vrid)
    // Accept a sole holder that was removed from a peer's configuration. The peers give it a minute to reload before
    // they replace it.
    if active.count == 1, let holder = picture[active[0]], !picture.isNamedByAll(holder, vrid) { return nil }
    // Skip the check if an address owner (priority 255) was removed from a peer's configuration. It stays Active
    // regardless of whom the peers elect.
    if participants.contains(where: { picture.effectivePriority($0, vrid) == 255 && !picture.isNamedByAll($0, vrid) }) {
      return nil
    }
    let valid = picture.validHolders(vrid)
    return active.count == 1 && valid.contains(active[0])
      ? nil : "VRID \(vrid): \(active) are Active instead of one of \(valid)"
  }
}
