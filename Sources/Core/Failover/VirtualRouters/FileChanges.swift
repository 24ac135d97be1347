// Compares two cluster files for one node: which virtual router continues which, and what has changed.

import NetworkTypes
import RouterTypes
import VRRP

extension VirtualRouterConfiguration {
  /// The index of the virtual router that this one continues after a change of the file: the one with the same VRID or,
  /// if its VRID was changed, the one with the same name.
  func predecessor(in old: [VirtualRouterConfiguration], file: [VirtualRouterConfiguration]) -> Int? {
    if let index = old.firstIndex(where: { $0.vrid == vrid && mayInherit(from: $0) }) { return index }
    return old.firstIndex { candidate in
      let areBothFromLabels = settings.service != nil && candidate.service != nil
      guard candidate.name == name || areBothFromLabels else { return false }
      let isVRIDStillUsed = file.contains { $0.vrid == candidate.vrid }
      return !isVRIDStillUsed && mayInherit(from: candidate)
    }
  }

  /// Whether this virtual router may continue in the role of `old`. A label's virtual router is its address, so
  /// another address needs an election of its own.
  private func mayInherit(from old: VirtualRouterConfiguration) -> Bool {
    let isFromLabel = settings.service != nil || old.settings.service != nil
    return addresses.last == old.addresses.last || !isFromLabel
  }
}

extension [VirtualRouterConfiguration] {
  /// The differences between two files for one node, as text.
  ///
  /// - Parameter otherJobs: the virtual routers whose hooks or `verify` have changed.
  public func changes(
    since old: Self, otherJobs: [VRID] = [], otherTrackers: [String] = [], hasOtherAlerts: Bool = false
  ) -> String {
    let predecessors = map { $0.predecessor(in: old, file: self) }
    let kept = zip(self, predecessors).compactMap { new, index in index.map { (old: old[$0], new: new) } }
    let added = indices.filter { predecessors[$0] == nil }.map { "\(self[$0].name) added" }
    let removed = old.indices.filter { !predecessors.contains($0) }.map { "\(old[$0].name) removed" }
    let differing = kept.filter { old, new in old != new || otherJobs.contains(new.vrid) }
    let changed = differing.map { "\($0.new.name) changed" }
    var all = added + removed + changed + otherTrackers.map { "tracker \($0) changed" }
    if hasOtherAlerts { all.append("alerts changed") }
    let secrets = kept.filter { $0.old.password != $0.new.password }.map {
      "; if another node still has the old password of \($0.new.name), reload it too: until then, both discard each other's packets"
    }
    return (all.isEmpty ? "no virtual router changed" : all.joined(separator: ", ")) + secrets.joined()
  }
}
