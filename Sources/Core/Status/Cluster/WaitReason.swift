import Failover

/// Why the addresses cannot do without another node yet. `vipctl wait` returns once there is no such reason.
public enum WaitReason: Sendable, Hashable {
  case drained
  /// It is not known yet whether this node is alive and healthy.
  case noReport(from: String)
  /// The addresses have no single holder that is known to serve clients.
  case notServed(AddressSummary.State)
  case unfinishedHooks
  /// The asked node has this fault. After a repair, it could take the addresses back at any time.
  case ownFault(String)
  /// Something speaks against the successor, the holder, or the asked node.
  case concern(Concern, of: String, isNext: Bool)
  case noStandby(SuccessorStatus)
  case failback(to: String)
  case unverified
  /// A reboot would not bring the same vipd back on that node; nil for the asked one.
  case restartObstacle(String, on: String?)
  case unexaminedFiles
  /// This node's good results may be older than the command.
  case oldEvidence(of: String)

  public var sentence: String {
    switch self {
    case .drained: "this node is drained (`vipctl resume` when its maintenance is over)"
    case .noReport(let node): "\(node) has not reported its health yet"
    case .notServed(let state): "its state is \(state.rawValue.replacing("_", with: " ")) (`vipctl status` shows why)"
    case .unfinishedHooks: "a hook has not finished on the holder"
    case .ownFault(let fault): "this node is not ready: \(fault) (see `vipctl status`)"
    case .concern(let concern, let node, let isNext): Self.sentence(about: node, concern.words(about: node), isNext)
    case .noStandby(let successor) where successor.isUnknown:
      "\(successor.sentenceWithCause) (for a node that runs keepalived, use --assume-ready)"
    case .noStandby(let successor): successor.sentenceWithCause
    case .failback(let node): "a failback to \(node) is pending"
    case .unverified: "no other node has verified it yet"
    case .restartObstacle(let obstacle, let node): node.map { "on \($0), \(obstacle)" } ?? obstacle
    case .unexaminedFiles: "vipd has not read the cluster file on disk again yet"
    case .oldEvidence(let node): "the checks of \(node) have not all passed again yet"
    }
  }

  private static func sentence(about node: String, _ words: Concern.Words, _ isNext: Bool) -> String {
    let remedy: String = words.remedy.map { " (\($0))" } ?? ""
    return "\(node) is \(isNext ? "next, but " : "")not ready: \(words.cause)\(remedy)"
  }
}

extension NodeStatus {
  /// What `vipctl wait` waits for, each with its address unless it concerns a node. Another node that is drained or
  /// known to be down is no reason while each address has a ready successor.
  ///
  /// - Parameters:
  ///   - begin: the uptime in the first status that the command has got from this vipd. Older evidence does not count.
  ///   - plainNodes: the nodes that the admin vouches for, because they run another VRRP daemon.
  public func waitReasons(since begin: Duration, plainNodes: [String]) -> [(address: String?, reason: WaitReason)] {
    if drain != nil { return [(nil, .drained)] }
    if let obstacle = configuration.restartObstacle { return [(nil, .restartObstacle(obstacle, on: nil))] }
    let members: [ClusterNodeStatus] = nodes.filter { !plainNodes.contains($0.node) && !isInMaintenance($0) }
    let awaited = members.filter { isAwaited($0, maxAge: uptime - begin) }
    let live: [ClusterNodeStatus] = members.filter(\.isAlive)
    // Any of them may be the next one to reboot.
    let ofFiles: [(String?, WaitReason)] = live.compactMap { member in
      member.report?.restartObstacle.map { (nil, .restartObstacle($0, on: member.node)) }
    }
    let ofAddresses: [(String?, WaitReason)] = summary.addresses.compactMap { address in
      waitReason(for: address, plainNodes: plainNodes).map { (address.affectedTitle, $0) }
    }
    let known: [(String?, WaitReason)] = awaited.map { (nil, .noReport(from: $0.node)) } + ofFiles + ofAddresses
    guard known.isEmpty else { return known }
    if freshness.filesExaminedAt < begin { return [(nil, .unexaminedFiles)] }
    return live.filter { !hasNewEvidence($0, since: begin) }.map { (nil, .oldEvidence(of: $0.node)) }
  }

  /// Whether a node is this one, a holder, or a successor. Of any other node, the health checks do not matter.
  private func mayServe(_ name: String) -> Bool {
    name == node || summary.addresses.contains { $0.holders.contains(name) || $0.next == name }
  }

  /// Whether a node is a drained third one, which delays nobody.
  private func isInMaintenance(_ member: ClusterNodeStatus) -> Bool {
    member.isAlive && member.report?.isDrained == true && !mayServe(member.node)
  }

  private func hasNewEvidence(_ member: ClusterNodeStatus, since begin: Duration) -> Bool {
    let mayServe: Bool = mayServe(member.node)
    let isStalled: Bool = mayServe && member.report?.health.problems.contains { $0.kind == .stalledTracker } == true
    let reportedAt: Duration? = isStalled ? nil : member.lastReport.map { uptime - $0 }
    return freshness.isNew(mayServe ? .all : .probes, of: member.node, since: begin, reportedAt: reportedAt)
  }

  /// Whether this node's checks that are up have all passed after a recheck at this uptime, or later.
  public func hasOwnEvidence(since begin: Duration) -> Bool {
    freshness.isNew(.all, of: node, since: begin) && !trackers.contains(where: \.isFalling)
  }

  /// What `vipctl resume` waits for: whether a survey of this node's port may be older than `begin`, or is about to
  /// change its demotion. An address in an outage is not worth waiting for, because this node may be its rescue.
  func awaitsPortSurvey(since begin: Duration) -> Bool {
    summary.addresses.contains { address in
      let mayRescue: Bool = address.isOutage && role(of: node, in: address)?.checks != .failing
      guard !mayRescue else { return false }
      var surveys: [PortSurvey] = []
      for member in nodes where !isInMaintenance(member) {
        guard let survey = role(of: member.node, in: address)?.reachability?.portSurvey else { continue }
        guard freshness.isNew(.probes, of: member.node, since: begin) else { return true }
        surveys.append(survey)
      }

      guard let own = role(of: node, in: address), own.checks == .passing else { return false }
      let isHolderOpen: Bool = address.holders.contains { PortState(of: $0, in: surveys) == .open }
      switch PortState(of: node, in: surveys) {
      case .open: return own.isClosed
      case .closed: return drain != nil && !own.isDemoted && isHolderOpen
      case .unknown: return false
      }
    }
  }

  private func isAwaited(_ member: ClusterNodeStatus, maxAge: Duration) -> Bool {
    guard member.isAlive, let report = member.report, let age = member.lastReport else {
      // A node's silence becomes a problem once its first report is overdue.
      return !summary.problems.contains { $0.node == member.node }
    }
    return age > maxAge || report.roles.contains { $0.impact == .unknown }
  }

  private func waitReason(for address: AddressSummary, plainNodes: [String]) -> WaitReason? {
    let outlook: AddressSummary.Outlook = address.outlook
    // A plain holder sends no report, so its advertisements are all the evidence that there can be.
    let hasPlainHolder = address.state == .unknown && address.holders.contains(where: plainNodes.contains)
    guard address.holders.count == 1, address.state >= .held || hasPlainHolder else { return .notServed(address.state) }
    if address.areHooksUnfinished { return .unfinishedHooks }
    if let fault = ownFault(in: address.virtualRouter) { return .ownFault(fault) }
    for name in [node] + address.holders {
      // A port is closed on purpose where the service is not meant to run.
      let shouldServe: Bool = role(of: name, in: address)?.checks != .failing
      let obstacles: [Concern] = address.readiness.obstacles(of: name, to: .waitOnOthers)
      let obstacle: Concern? = obstacles.first { shouldServe || $0.closedPort == nil }
      if let obstacle { return .concern(obstacle, of: name, isNext: name == address.next) }
    }
    // Waiting cannot give a virtual router with a single node a successor, or an observer.
    if outlook.peers.isEmpty { return nil }

    let standbys = (outlook.peers + [node]).filter { !address.holders.contains($0) }
    let reliesOnPlainNode = address.successor.isUnknown && standbys.contains(where: plainNodes.contains)
    let next: [WaitReason] = [address.next].compactMap(\.self).flatMap { name in
      address.readiness.obstacles(of: name, to: .wait).map { .concern($0, of: name, isNext: true) }
    }
    guard address.isReady || reliesOnPlainNode else { return next.first ?? .noStandby(address.successor) }
    if let node = outlook.failback { return .failback(to: node) }
    if let reason = next.first { return reason }
    // While `verify` is rolled out, only the holder may have it.
    let hasObserver: Bool = standbys.contains { role(of: $0, in: address)?.reachability != nil }
    let canBeVerified: Bool = hasObserver && address.outsideView?.wasNeverPossible == false
    return canBeVerified && address.state != .reachable ? .unverified : nil
  }

  /// What a live node reports about its part in a virtual router.
  public func role(of name: String, in address: AddressSummary) -> NodeReport.Role? {
    nodes.first { $0.node == name && $0.isAlive }?.report?.roles.first { $0.name == address.virtualRouter }
  }

  /// This node's fault in a virtual router; nil also on a replica, or if the service is meant to run on other nodes.
  private func ownFault(in router: String) -> String? {
    let tracked = virtualRouters.first { $0.name == router }?.trackers ?? []
    let down = trackers.filter { tracked.contains($0.name) && !$0.up }
    if !down.isEmpty, !down.contains(where: \.isFailing) { return nil }
    return nodes.first { $0.node == node }?.report?.roles.first { $0.name == router }?.fault
  }
}
