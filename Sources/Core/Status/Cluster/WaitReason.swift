/// Why the next node must not be taken away yet. `vipctl wait` returns once there is no such reason.
public enum WaitReason: Sendable, Hashable {
  case drained
  /// It is not known yet whether this node is alive and healthy.
  case noReport(from: String)
  /// The status has no times. ``NodeStatus/hasRegularResults(since:)`` ends this reason.
  case oldVersion
  /// The addresses have no single holder that is known to serve clients.
  case notServed(AddressSummary.State)
  case unfinishedHooks
  /// The asked node has this fault. After a repair, it could take the addresses back at any time.
  case ownFault(String)
  case lostRoute(on: String)
  case noStandby(SuccessorStatus)
  case failback(to: String)
  case probation(of: String)
  /// The successor's demotion has expired, and nothing has shown that it works.
  case unprovenRepair(of: String)
  case unverified
  /// A reboot would not bring the same vipd back, for this reason.
  case restartObstacle(String)
  case unexaminedFiles
  /// This node's good results may be older than the command.
  case oldEvidence(of: String)

  public var sentence: String {
    switch self {
    case .drained: "this node is drained (`vipctl resume` when its maintenance is over)"
    case .noReport(let node): "\(node) has not reported its health yet"
    case .oldVersion: "this vipd is too old to repeat its checks on request (if this lasts, see `vipctl status`)"
    case .notServed(let state): "its state is \(state.rawValue.replacing("_", with: " ")) (`vipctl status` shows why)"
    case .unfinishedHooks: "a hook has not finished on the holder"
    case .ownFault(let fault): "this node is not ready: \(fault) (see `vipctl status`)"
    case .lostRoute(let node):
      "\(node) has lost its default route (if it is gone on purpose, run `vipctl resume --force` on \(node))"
    case .noStandby(let successor) where successor.isUnknown:
      "\(successor.sentenceWithCause) (for a node that runs keepalived, use --assume-ready)"
    case .noStandby(let successor): successor.sentenceWithCause
    case .failback(let node): "a failback to \(node) is pending"
    case .probation(let node): "\(node) is next, but has not been healthy for long enough"
    case .unprovenRepair(let node):
      "\(node) is next, but no repair was seen since its demotion (after the repair, run `vipctl resume` on \(node))"
    case .unverified: "no other node has verified it yet"
    case .restartObstacle(let obstacle): obstacle
    case .unexaminedFiles: "vipd has not read the cluster file on disk again yet"
    case .oldEvidence(let node): "the checks of \(node) have not all passed again yet"
    }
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
    if let obstacle = configuration.restartObstacle { return [(nil, .restartObstacle(obstacle))] }
    let members: [ClusterNodeStatus] = nodes.filter { !plainNodes.contains($0.node) }
    let awaited = members.filter { isAwaited($0, maxAge: uptime - begin) }
    let ofAddresses: [(String?, WaitReason)] = summary.addresses.compactMap { address in
      waitReason(for: address, plainNodes: plainNodes).map { (address.affectedTitle, $0) }
    }
    let known: [(String?, WaitReason)] = awaited.map { (nil, .noReport(from: $0.node)) } + ofAddresses
    guard known.isEmpty else { return known }
    guard let freshness else { return [(nil, .oldVersion)] }
    if freshness.filesExaminedAt < begin { return [(nil, .unexaminedFiles)] }
    let outdated = members.filter { givesEvidence($0) && !hasNewEvidence($0, since: begin, freshness) }
    return outdated.map { (nil, .oldEvidence(of: $0.node)) }
  }

  /// Whether a vipd of version 0.12 has renewed its evidence, and could restart. Two more runs of a check show that a
  /// whole interval has passed.
  public func hasRegularResults(since first: NodeStatus) -> Bool {
    let haveChecksRun: Bool = zip(first.trackers, trackers).allSatisfy { earlier, tracker in
      guard tracker.up, let checks = tracker.checks else { return true }
      return checks >= (earlier.checks ?? 0) + 2
    }
    let mayRestart: Bool = !health.problems.contains { problem in
      [.clusterFile, .notReloaded, .unreadableFile].contains(problem.kind)
    }
    return haveChecksRun && mayRestart && uptime - first.uptime >= PortSurvey.interval + PortSurvey.maxDelay
  }

  /// Whether the verdict depends on this node's results.
  private func givesEvidence(_ member: ClusterNodeStatus) -> Bool {
    guard member.isAlive, let report = member.report else { return false }
    let mayServe: Bool = summary.addresses.contains { $0.holders.contains(member.node) || $0.next == member.node }
    return member.node == node || mayServe || report.roles.contains { $0.reachability != nil }
  }

  private func hasNewEvidence(_ member: ClusterNodeStatus, since begin: Duration, _ freshness: Freshness) -> Bool {
    if let recheckedAt = freshness.recheckedAt[member.node], recheckedAt.wrappedValue >= begin { return true }
    let owesResponse: Bool = hasRequestedRecheck(since: begin) && !freshness.olderNodes.contains(member.node)
    let isStalled: Bool = member.report?.health.problems.contains { $0.kind == .stalledTracker } == true
    guard !owesResponse, !isStalled, let age = member.lastReport else { return false }
    return uptime - age - freshness.maxRegularAge >= begin
  }

  /// Whether this node's own good results have all begun after a recheck at this uptime, or later.
  public func hasOwnEvidence(since begin: Duration) -> Bool {
    guard let recheckedAt = freshness?.recheckedAt[node] else { return false }
    return recheckedAt.wrappedValue >= begin
  }

  /// Whether vipd has asked the nodes for a recheck at this uptime, or later.
  public func hasRequestedRecheck(since begin: Duration) -> Bool {
    guard let requestedAt = freshness?.requestedAt else { return false }
    return requestedAt >= begin
  }

  /// What `vipctl resume` waits for: whether a survey of this node's port may be older than `begin`, or is about to
  /// change its demotion.
  public func awaitsPortSurvey(since begin: Duration) -> Bool {
    guard let freshness else { return false }
    return summary.addresses.contains { address in
      let surveys: [(node: String, survey: PortSurvey)] = nodes.compactMap { member in
        role(of: member.node, in: address)?.reachability?.portSurvey.map { (member.node, $0) }
      }
      let awaited: [String] = surveys.map(\.node).filter { !freshness.olderNodes.contains($0) }
      if awaited.contains(where: { freshness.recheckedAt[$0]?.wrappedValue ?? .zero < begin }) { return true }

      guard let own = role(of: node, in: address), own.checks == .passing else { return false }
      let open: [String] = surveys.flatMap(\.survey.openNodes)
      if open.contains(node) { return own.isClosed }
      let isClosed: Bool = surveys.contains { $0.survey.closedNodes.contains(node) }
      return drain != nil && isClosed && !own.isDemoted && address.holders.contains(where: open.contains)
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
    if outlook.isOwnPortClosed { return .ownFault("no other node can connect to its port") }
    if let node = outlook.nodeWithoutRoute { return .lostRoute(on: node) }
    // Waiting cannot give a virtual router with a single node a successor, or an observer.
    if outlook.peers.isEmpty { return nil }

    let standbys = (outlook.peers + [node]).filter { !address.holders.contains($0) }
    let reliesOnPlainNode = address.successor.isUnknown && standbys.contains(where: plainNodes.contains)
    guard address.isReady || reliesOnPlainNode else { return .noStandby(address.successor) }
    if let node = outlook.failback { return .failback(to: node) }
    if let node = address.next, outlook.isSuccessorOnProbation { return .probation(of: node) }
    if let next = address.next, role(of: next, in: address)?.isRepairUnproven == true {
      return .unprovenRepair(of: next)
    }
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
    if let falling = trackers.first(where: { tracked.contains($0.name) && $0.isFalling }) {
      return "the last run of \(falling.name) has failed"
    }
    let down = trackers.filter { tracked.contains($0.name) && !$0.up }
    if !down.isEmpty, !down.contains(where: \.isFailing) { return nil }
    return nodes.first { $0.node == node }?.report?.roles.first { $0.name == router }?.fault
  }
}
