import NetworkTypes
import Peers
import RouterTypes
import TextOutput
import VRRP

/// Predicts which addresses a new cluster file moves once all nodes have it, if the other nodes' checks keep their
/// results.
public struct MoveForecast {
  /// A virtual router that loses its holder.
  public enum Move: Sendable, Hashable, CustomStringConvertible {
    case handover(String, from: String, to: String, Condition? = nil)
    /// The holder runs another VRRP daemon, and so its health is unknown.
    case possible(String, from: String)
    /// The holder cannot apply the change in place, as for another `interface`.
    case restart(String, on: String)
    /// No node would hold the addresses.
    case loss(String, from: String)

    public var isLoss: Bool { if case .loss = self { true } else { false } }

    /// What this move waits for, in words for the admin who has reloaded one node; nil if it waits for no file.
    public func advice(whileFileLacksOn nodes: [String]) -> String? {
      guard case .handover(let router, let holder, let next, .sameFiles?) = self, !nodes.isEmpty else { return nil }
      return "\(router) stays on \(holder) until this file is on \(nodes.inWords) too "
        + "(`vipctl edit` puts it there; if you only want to pin it to \(next), run `vipctl move \(next) \(router)`)"
    }

    public var description: String {
      switch self {
      case .handover(let router, let holder, let next, let condition):
        "\(router) would move from \(holder) to \(next)" + (condition.map { ", \($0.rawValue)" } ?? "")
      case .possible(let router, let holder): "\(router) may move from \(holder), whose state is unknown"
      case .restart(let router, let holder): "\(router) would move from \(holder), which must rejoin its election"
      case .loss(let router, let holder): "\(router) would leave \(holder), and no node is ready to take it"
      }
    }
  }

  public enum Condition: String, Sendable {
    /// A check fails on the holder, and may fail on the successor too.
    case healthySuccessor = "if the checks pass there"
    /// No failback happens while the priorities in two files differ.
    case sameFiles = "once all nodes have this file"
  }

  private let node: Node
  private let trackers: [String: TrackerResult]
  private let now: Instant

  /// - Parameter trackers: the results of the new file's trackers on this node.
  public init(of node: Node, trackers: [String: TrackerResult], at now: Instant) {
    self.node = node
    self.trackers = trackers
    self.now = now
  }

  /// - Parameters:
  ///   - configurations: this node's virtual routers in the new file.
  ///   - remaining: the names of all virtual routers in the new file.
  public func moves(under configurations: [VirtualRouterConfiguration], remaining: [String]) -> [Move] {
    let old = node.configurations
    let predecessors = configurations.map { $0.predecessor(in: old, new: configurations) }
    let moved = zip(configurations, predecessors).compactMap { new, index -> Move? in
      guard let index, let router = node.routers[old[index].vrid] else { return nil }
      return move(of: router, under: new)
    }
    let left = old.indices.filter { !predecessors.contains($0) }.map { old[$0] }
    let handedOver = left.filter { remaining.contains($0.name) && node.routers[$0.vrid]?.isActive == true }
    return moved + handedOver.map { .handover($0.name, from: node.conditions.name, to: "another node") }
  }

  private func move(of router: RouterController, under new: VirtualRouterConfiguration) -> Move? {
    guard let holder = router.holders(at: now).first, let family = new.families.first else { return nil }
    let present = router.election.conditions.fitness
    let own = ownFitness(under: new, now: present)
    var candidates = [node.conditions.name: Candidate(address: family.primaryAddress, fitness: own)]
    for peer in family.peers {
      guard let member = router.members[peer.node], member.isAlive(at: now) else { continue }
      candidates[peer.node] = Candidate(address: peer.address, fitness: fitness(of: member, as: peer, under: new))
    }
    let isPlainHolder = candidates[holder] == nil && family.peers.contains { $0.node == holder }
    if isPlainHolder {
      return own.priority > present.priority ? .possible(new.name, from: holder) : nil
    }
    let held = candidates.removeValue(forKey: holder)?.fitness ?? .absent
    // A node that the file adds may take the addresses once it runs, but cannot be relied on.
    let oldPeers = router.configuration.families.flatMap(\.peers).map(\.node)
    for peer in family.peers where held.participates && !oldPeers.contains(peer.node) {
      guard let priority = peer.healthyPriority else { continue }
      let fitness = Fitness(priority, of: priority, failback: new.finalFailback)
      candidates[peer.node] = Candidate(address: peer.address, fitness: fitness)
    }
    let next = successor(of: held, among: Array(candidates.values))
    if let name = candidates.first(where: { $0.value == next })?.key {
      let isForFault: Bool = holder == node.conditions.name && !own.isHealthy
      let priorities: [[Priority?]] = [router.configuration, new].map { configuration in
        [configuration.healthyPriority] + configuration.families.flatMap(\.peers).map(\.healthyPriority)
      }
      let awaitsFiles: Bool = held.participates && held.isHealthy && priorities[0] != priorities[1]
      return .handover(
        new.name, from: holder, to: name, isForFault ? .healthySuccessor : awaitsFiles ? .sameFiles : nil)
    }
    guard held.participates else { return .loss(new.name, from: holder) }
    return new.canReconfigureInPlace(from: router.configuration) ? nil : .restart(new.name, on: holder)
  }

  private func ownFitness(under new: VirtualRouterConfiguration, now present: Fitness) -> Fitness {
    var health = EffectivePriority(
      of: new, trackers: trackers.mapValues(\.isUp), dynamicWeights: trackers.compactMapValues(\.weight))
    guard health.blocker == nil else { return .absent }
    if present.isPinned || present.isLastResort || node.conditions.drain != nil { return present }
    if present.isDemoted, let step = new.demotionStep { health.demote(by: step) }
    return Fitness(health.priority, of: new.healthyPriority, failback: new.finalFailback)
  }

  private func fitness(of member: MemberState, as peer: Peer, under new: VirtualRouterConfiguration) -> Fitness {
    let present = member.report.fitness
    let ignoresPriority = present.isPinned || present.isLastResort || !present.participates
    guard !ignoresPriority, let healthy = peer.healthyPriority else { return present }
    let priority = Priority(clamping: Int(healthy.rawValue) - Int(present.penalty))
    return Fitness(priority, of: healthy, failback: new.finalFailback)
  }
}

extension VirtualRouterConfiguration {
  /// What a node does after any delay of `preempt` has passed.
  fileprivate var finalFailback: Fitness.Failback { self.preemption == .never ? .never : .atOnce }
}
