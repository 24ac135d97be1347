// Compares a node's configurations before and after a reload: matches new virtual routers with old ones, and describes
// what has changed.

import RouterTypes
import VRRP

extension VirtualRouterConfiguration {
  /// The index of the old virtual router whose state this one inherits at a reload; nil if it is new. They are matched
  /// by VRID or, if the VRID has changed, by name.
  public func predecessor(in old: [VirtualRouterConfiguration], new: [VirtualRouterConfiguration]) -> Int? {
    if let index = old.firstIndex(where: { $0.vrid == vrid }) { return index }
    return old.firstIndex { candidate in
      let isVRIDStillUsed = new.contains { $0.vrid == candidate.vrid }
      return candidate.name == name && !isVRIDStillUsed
    }
  }
}

extension [VirtualRouterConfiguration] {
  /// Describes for an admin how this configuration differs from `old`, such as "web added, db changed".
  ///
  /// - Parameters:
  ///   - changedJobs: the virtual routers whose hooks or `verify` have changed.
  ///   - changedTrackers: the names of the trackers that have changed.
  ///   - haveAlertsChanged: whether the alerts have changed.
  public func changes(
    since old: Self, changedJobs: [VRID] = [], changedTrackers: [String] = [], haveAlertsChanged: Bool = false
  ) -> String {
    let predecessors = map { $0.predecessor(in: old, new: self) }
    let kept = zip(self, predecessors).compactMap { new, index in index.map { (old: old[$0], new: new) } }
    let added = indices.filter { predecessors[$0] == nil }.map { "\(self[$0].name) added" }
    let removed = old.indices.filter { !predecessors.contains($0) }.map { "\(old[$0].name) removed" }
    let differing = kept.filter { old, new in old != new || changedJobs.contains(new.vrid) }
    let changed = differing.map { "\($0.new.name) changed" }
    var all = added + removed + changed + changedTrackers.map { "tracker \($0) changed" }
    if haveAlertsChanged { all.append("alerts changed") }
    let secrets = kept.filter { $0.old.password != $0.new.password }.map {
      "; if another node still has the old password of \($0.new.name), reload it too: until then, both discard each other's packets"
    }
    return (all.isEmpty ? "no virtual router changed" : all.joined(separator: ", ")) + secrets.joined()
  }
}
