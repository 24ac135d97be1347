// Which node should hold the addresses: priorities and preemption, calculated from the cluster files alone.

import NetworkTypes
import RouterTypes
import Simulator
import VRRP

extension ClusterModel {
  /// The priority in the election, calculated from the cluster file; nil if the node does not participate.
  public func effectivePriority(_ node: NodeModel, _ vrid: VRID) -> Int? {
    guard node.isRunning, node.knowsLink || isIsolated(node, vrid), let configuration = node.configuration(of: vrid)
    else { return nil }
    if node.drain == true { return nil }
    let base = Int(configuration.priority.rawValue)
    if base == 255 { return node.drain == nil ? base : 1 }
    var sum = base
    for tracker in configuration.trackers {
      let isUp = node.trackers[tracker.tracker] ?? (node.active[vrid] != nil)
      if !isUp, tracker.weight == 0 || tracker.weight < 0 && configuration.releasesWhenUnhealthy { return nil }
      if (tracker.weight > 0) == isUp { sum += tracker.weight }
    }
    if node.pinned.contains(vrid), sum >= healthyPriority(configuration) { sum = 254 }
    return node.drain == nil ? Swift.min(Swift.max(sum, 1), 254) : 1
  }

  /// The nodes that no other node may preempt once they are Active. Empty if no node can hold the addresses. Several if
  /// the result depends on which one was Active first, because of Preempt_Mode or a tie.
  public func validHolders(_ vrid: VRID) -> [String] {
    let contenders = nodes.compactMap { node in
      effectivePriority(node, vrid).flatMap { isNamedByAll(node, vrid) ? (node: node, priority: $0) : nil }
    }
    return contenders.filter { holder in
      let others = contenders.filter { areCompatible($0.node, holder.node, vrid) && $0.priority > holder.priority }
      let rivals = others.filter { mayPreempt($0.node, $0.priority, holder.node, holder.priority, vrid) }
      // The holder stays valid if it is as healthy as each rival, and a node at least as good as that rival is still
      // waiting for its failback delay. Otherwise the addresses would move twice.
      return rivals.allSatisfy { rival in
        !isWorseOff(holder.node, holder.priority, than: rival.node, rival.priority, vrid)
          && others.contains {
            $0.priority >= rival.priority && $0.node.name != rival.node.name && isDamped($0.node, vrid)
          }
      }
    }
    .map(\.node.name)
  }

  /// Whether every other participating node has this node configured as a peer. Nodes do not accept an unconfigured
  /// host as their holder.
  public func isNamedByAll(_ node: NodeModel, _ vrid: VRID) -> Bool {
    nodes.allSatisfy { other in
      guard other.name != node.name, effectivePriority(other, vrid) != nil, let file = other.configuration(of: vrid)
      else {
        return true
      }
      return file.families.contains { $0.peers.contains { $0.node == node.name } }
    }
  }

  /// Whether some holder is both cut off from the VRRP network and missing from a peer's configuration. That peer has
  /// no way to learn of the holder.
  func hasOutcast(_ vrid: VRID) -> Bool {
    nodes.contains { node in node.active[vrid] != nil && isIsolated(node, vrid) && !isNamedByAll(node, vrid) }
  }

  /// Whether every configuration of this virtual router lists all nodes that run it, or ran it before a reload.
  func filesNameAll(_ vrid: VRID) -> Bool {
    let candidates = nodes.filter { $0.configuration(of: vrid) != nil || $0.removed.contains { $0.vrid == vrid } }
    return nodes.allSatisfy { node in
      guard let peers = node.configuration(of: vrid)?.families.flatMap(\.peers) else { return true }
      return candidates.allSatisfy { candidate in
        candidate.name == node.name || peers.contains { $0.node == candidate.name }
      }
    }
  }

  /// Whether `node` eventually takes over from `holder`, if there are no other nodes.
  private func mayPreempt(_ node: NodeModel, _ priority: Int, _ holder: NodeModel, _ theirs: Int, _ vrid: VRID)
    -> Bool
  {
    guard priority > theirs, let configuration = node.configuration(of: vrid) else { return false }
    if isOnlyDrained(holder: holder, vrid), !isHealthy(node, at: priority, vrid) { return false }
    if priority == 255 || node.pinned.contains(vrid) { return true }
    switch configuration.preemption {
    case .immediate, .after, .standard:
      let awaitsFile =
        priority < 254 && holder.configuration(of: vrid).map { hasAnotherFile(node, than: $0, vrid) } ?? false
      let failsBack = !isDamped(node, vrid) && !awaitsFile && !node.mayWithholdFailback(vrid)
      return failsBack || isWorseOff(holder, theirs, than: node, priority, vrid)
    case .never: return isWorseOff(holder, theirs, than: node, priority, vrid)
    }
  }

  /// Whether a node is Active with an unforced drain, and has no failed tracker.
  private func isOnlyDrained(holder: NodeModel, _ vrid: VRID) -> Bool {
    guard holder.drain == false, holder.active[vrid] != nil, let file = holder.configuration(of: vrid) else {
      return false
    }
    return file.trackers.allSatisfy { holder.trackers[$0.tracker] != false }
  }

  /// The nodes with the highest priority among those that are healthier than the holder. If none outranks the holder,
  /// all of them, because a comparison with any one keeps the addresses from the nodes that are no healthier.
  func bestRivals(of holder: NodeModel, _ vrid: VRID) -> [NodeModel] {
    guard let theirs = effectivePriority(holder, vrid) else { return [] }
    let rivals = nodes.filter { node in
      guard let priority = effectivePriority(node, vrid) else { return false }
      return isHealthy(node, at: priority, vrid) || isWorseOff(holder, theirs, than: node, priority, vrid)
    }
    let highest = rivals.compactMap { effectivePriority($0, vrid) }.max()
    guard let highest, highest > theirs else { return rivals }
    return rivals.filter { effectivePriority($0, vrid) == highest }
  }

  private func isDamped(_ node: NodeModel, _ vrid: VRID) -> Bool { node.dampedUntil[vrid].map { time < $0 } ?? false }

  /// Whether trackers have taken more from a holder's priority than from another node's.
  private func isWorseOff(_ holder: NodeModel, _ theirs: Int, than node: NodeModel, _ priority: Int, _ vrid: VRID)
    -> Bool
  {
    guard let its = holder.configuration(of: vrid), let own = node.configuration(of: vrid) else { return false }
    return healthyPriority(its) - theirs > healthyPriority(own) - priority
  }

  /// Whether a node with this priority is healthy, as its hellos say.
  public func isHealthy(_ node: NodeModel, at priority: Int, _ vrid: VRID) -> Bool {
    node.configuration(of: vrid).map { priority >= healthyPriority($0) } ?? true
  }

  private func healthyPriority(_ configuration: VirtualRouterConfiguration) -> Int {
    let gains = configuration.trackers.map(\.weight).filter { $0 > 0 }.reduce(0, +)
    return min(Int(configuration.priority.rawValue) + gains, 254)
  }

  /// Whether the node's own configuration and `file` disagree about the node's priority, or the node has only a part of
  /// the addresses, as happens during a rollout.
  func hasAnotherFile(_ node: NodeModel, than file: VirtualRouterConfiguration, _ vrid: VRID) -> Bool {
    let known = file.families.flatMap(\.peers).first { $0.node == node.name }?.healthyPriority
    guard let known, let its = node.configuration(of: vrid) else { return false }
    let addresses = [its, file].map { Set($0.addresses.map(\.ip).filter { !$0.isLinkLocal }) }
    return Int(known.rawValue) != healthyPriority(its) || addresses[0].isStrictSubset(of: addresses[1])
  }
}
