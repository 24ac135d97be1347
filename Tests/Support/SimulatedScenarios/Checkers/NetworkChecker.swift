import NetworkTypes
import Simulator
import VRRP

/// Checks that after a fault on one of several networks, clients soon reach exactly one holder again, provided that
/// some node can serve them. Faults that a holder cannot detect are ignored, such as being separated from the clients
/// while its link is up.
struct NetworkChecker: Checker {
  /// One for each check of a virtual router's holders after a network fault.
  private(set) var verdicts = 0
  private var faults: [VRID: Fault] = [:]
  /// Nodes that have exchanged hellos with all others.
  private var discoveredNodes: Set<String> = []

  private struct Fault {
    var words: String
    var end: Instant
  }

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    if model.isSettled { discoveredNodes = Set(model.nodes.filter { $0.isRunning && $0.hasLink }.map(\.name)) }
    guard model.lastNetworkFault != nil else { return [] }
    var violations: [String] = []
    for (vrid, fault) in faults where fault.end < step.time {
      violations.append("VRID \(vrid): \(fault.words)")
      faults[vrid]?.end = step.time + .seconds(3600)
    }
    if step.trace.contains(where: \.mayChangeHolders) {
      faults = faults.filter { model.vrids.contains($0.key) }
      for vrid in model.vrids { examine(vrid, model) }
    }
    return violations
  }

  private mutating func examine(_ vrid: VRID, _ model: ClusterModel) {
    guard isJudgeable(vrid, model), let network = model.network(of: vrid), !isAmbiguous(vrid, network, model) else {
      faults[vrid] = nil
      return
    }
    verdicts += 1
    guard let (words, patience) = fault(of: vrid, on: network, model) else {
      faults[vrid] = nil
      return
    }
    if faults[vrid]?.words != words { faults[vrid] = Fault(words: words, end: model.time + patience) }
  }

  /// Whether the check applies: the nodes have exchanged hellos, their configurations agree, and no other fault is in
  /// progress.
  private func isJudgeable(_ vrid: VRID, _ model: ClusterModel) -> Bool {
    // Skip the check during an attack, because the attacker's packets make a disconnected network appear to work.
    guard model.networks.haveCleanLinks, !model.isStalled, !model.isAttacked else { return false }
    let files = model.nodes.compactMap { $0.configuration(of: vrid) }
    return model.nodes.allSatisfy { node in
      !node.lacksControl && !node.hasManualAddresses
        && (!node.isRunning || discoveredNodes.contains(node.name)) && model.isNamedByAll(node, vrid)
    } && files.allSatisfy { Set($0.addresses) == Set(files[0].addresses) }
  }

  /// Whether another network uses the same IP prefix. Hellos identify networks by prefix, so members cannot tell the
  /// two apart.
  private func isAmbiguous(_ vrid: VRID, _ network: String, _ model: ClusterModel) -> Bool {
    func prefixes(_ vrid: VRID) -> Set<IPAddress> {
      let addresses = model.nodes.compactMap { $0.configuration(of: vrid) }.flatMap(\.addresses).map(\.address)
      return Set(addresses.filter { !$0.ip.isLinkLocal }.map(\.network))
    }
    return model.vrids.contains {
      $0 != vrid && model.network(of: $0) != network && !prefixes($0).isDisjoint(with: prefixes(vrid))
    }
  }

  /// Describes the current problem, and how long it may last before it is a violation; nil if there is none.
  private func fault(
    of vrid: VRID, on network: String, _ model: ClusterModel
  ) -> (words: String, patience: Duration)? {
    let holders = model.holders(vrid).compactMap { model[$0] }
    for (index, one) in holders.enumerated() {
      if let other = holders.dropFirst(index + 1).first(where: { model.connects(one, $0) }) {
        return ("\(one.name) and \(other.name) have the addresses at the same time", model.patienceWithTwoHolders)
      }
    }
    guard !holders.contains(where: { model.reachesClients($0, on: network) }),
      !holders.contains(where: { model.hasLink($0, on: network) })
    else { return nil }
    let candidates = model.nodes.filter { node in
      if model.suspectsKeepalived(node), !node.hasLink { return false }
      // A node with priority 1 need not take over, because it looks no better than a holder that has lost its network.
      return model.effectivePriority(node, vrid).map { $0 > 1 } ?? false && model.reachesClients(node, on: network)
    }
    guard !candidates.isEmpty else { return nil }
    return (
      "clients reach no holder, but could reach one of \(candidates.map(\.name))",
      model.networkReviewTime + model.longestInterval * 4 + .seconds(1)
    )
  }
}

extension ClusterModel {
  /// How long two holders may coexist after a partition heals. Each has to wait for the other's next advertisement or
  /// hello.
  fileprivate var patienceWithTwoHolders: Duration {
    max(.seconds(1), longestInterval) * 3 / 2 + .milliseconds(300) + worstLatency * 4
  }
}

extension TraceEvent {
  fileprivate var mayChangeHolders: Bool {
    switch self {
    case .incident, .noticed, .transition, .installed, .removed, .expired, .taken: true
    case .sent, .named, .moved, .discarded, .announced, .learned, .spinning, .polled, .followed, .handover, .script:
      false
    }
  }
}
