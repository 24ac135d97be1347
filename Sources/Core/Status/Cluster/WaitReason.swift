/// Why the next node must not be taken away yet. `vipctl wait` returns once there is no such reason.
public enum WaitReason: Sendable, Hashable {
  case drained
  /// It is not known yet whether this node is alive and healthy.
  case noReport(from: String)
  case oldVersion
  /// The addresses have no single holder that is known to serve clients.
  case notServed(AddressSummary.State)
  case unfinishedHooks
  /// The asked node has this fault. After a repair, it could take the addresses back at any time.
  case ownFault(String)
  case noStandby(SuccessorStatus)
  case failback(to: String)
  case probation(of: String)
  case unverified

  public var sentence: String {
    switch self {
    case .drained: "this node is drained (`vipctl resume` when its maintenance is over)"
    case .noReport(let node): "\(node) has not reported its health yet"
    case .oldVersion: "this vipd is too old to report a pending failback (upgrade and restart it)"
    case .notServed(let state): "its state is \(state.rawValue.replacing("_", with: " ")) (`vipctl status` shows why)"
    case .unfinishedHooks: "a hook has not finished on the holder"
    case .ownFault(let fault): "this node is not ready: \(fault)"
    case .noStandby(let successor) where successor.isUnknown:
      "\(successor.sentenceWithCause) (for a node that runs keepalived, use --assume-ready)"
    case .noStandby(let successor): successor.sentenceWithCause
    case .failback(let node): "a failback to \(node) is pending"
    case .probation(let node): "\(node) is next, but has not been healthy for long enough"
    case .unverified: "no other node has verified it yet"
    }
  }
}

extension NodeStatus {
  /// What `vipctl wait` waits for, each with its address unless it concerns a node. Another node that is drained or
  /// known to be down is no reason while each address has a ready successor.
  ///
  /// - Parameters:
  ///   - maxAge: older hellos do not count, because their sender may have died since.
  ///   - plainNodes: the nodes that the admin vouches for, because they run another VRRP daemon.
  public func waitReasons(maxAge: Duration, plainNodes: [String]) -> [(address: String?, reason: WaitReason)] {
    if drain != nil { return [(nil, .drained)] }
    let awaited = nodes.filter { !plainNodes.contains($0.node) && isAwaited($0, maxAge: maxAge) }
    let ofAddresses: [(String?, WaitReason)] = summary.addresses.compactMap { address in
      waitReason(for: address, plainNodes: plainNodes).map { (address.affectedTitle, $0) }
    }
    return awaited.map { (nil, .noReport(from: $0.node)) } + ofAddresses
  }

  private func isAwaited(_ member: ClusterNodeStatus, maxAge: Duration) -> Bool {
    guard member.isAlive, let report = member.report, let age = member.lastReport else {
      // A node's silence becomes a problem once its first report is overdue.
      return !summary.problems.contains { $0.node == member.node }
    }
    return age > maxAge || report.roles.contains { $0.impact == .unknown }
  }

  private func waitReason(for address: AddressSummary, plainNodes: [String]) -> WaitReason? {
    guard let outlook = address.outlook else { return .oldVersion }
    // A plain holder sends no report, so its advertisements are all the evidence that there can be.
    let hasPlainHolder = address.state == .unknown && address.holders.contains(where: plainNodes.contains)
    guard address.holders.count == 1, address.state >= .held || hasPlainHolder else { return .notServed(address.state) }
    if address.areHooksUnfinished { return .unfinishedHooks }
    if let fault = ownFault(in: address.virtualRouter) { return .ownFault(fault) }
    // Waiting cannot give a virtual router with a single node a successor, or an observer.
    if outlook.peers.isEmpty { return nil }

    let standbys = (outlook.peers + [node]).filter { !address.holders.contains($0) }
    let reliesOnPlainNode = address.successor.isUnknown && standbys.contains(where: plainNodes.contains)
    guard address.isReady || reliesOnPlainNode else { return .noStandby(address.successor) }
    if let node = outlook.failback { return .failback(to: node) }
    if let node = address.next, outlook.isSuccessorOnProbation { return .probation(of: node) }
    let canBeVerified = address.outsideView != nil && !standbys.allSatisfy(plainNodes.contains)
    return canBeVerified && address.state != .reachable ? .unverified : nil
  }

  /// This node's fault in a virtual router; nil also on a replica, or if the service is meant to run on other nodes.
  private func ownFault(in router: String) -> String? {
    let tracked = virtualRouters.first { $0.name == router }?.trackers ?? []
    let down = trackers.filter { tracked.contains($0.name) && !$0.up }
    if !down.isEmpty, !down.contains(where: \.isFailing) { return nil }
    return nodes.first { $0.node == node }?.report?.roles.first { $0.name == router }?.fault
  }
}
