// If VRRP is blocked, or its own interface has failed, the nodes still have one holder together, as long as they reach each other on
// the network of the addresses. An unhealthy holder still hands over to a healthy node.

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
          // Hosts that answer, but have never sent a hello, may run another VRRP implementation.
          && picture.nodes.allSatisfy { $0.name == node.name || !$0.hasBooted || picture.haveMet($0, node) })
    }) {
      return nil
    }
    guard let first = participants.first, participants.allSatisfy({ picture.speakAlike($0, first, vrid) }) else {
      return nil
    }
    let active = picture.active(vrid)
    // A holder that another file no longer names has a minute to read that file.
    if active.count == 1, let holder = picture[active[0]], !picture.isNamedByAll(holder, vrid) { return nil }
    // An owner always has the addresses, even if the other files no longer name it.
    if participants.contains(where: { picture.effectivePriority($0, vrid) == 255 && !picture.isNamedByAll($0, vrid) }) {
      return nil
    }
    let valid = picture.validHolders(vrid)
    return active.count == 1 && valid.contains(active[0])
      ? nil : "VRID \(vrid): \(active) are Active instead of one of \(valid)"
  }
}
