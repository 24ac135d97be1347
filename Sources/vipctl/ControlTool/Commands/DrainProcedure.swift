import Status
import TextOutput

/// Decides the steps of `vipctl drain` after vipd has drained the node: it checks the new holders, takes a harmful drain
/// back, and waits for the old connections. It is a value without a clock or I/O.
///
/// Old connections are those that were open on this node when its addresses moved. The new holder forwards their packets
/// to this node.
struct DrainProcedure: Sendable {
  /// What the caller must do next.
  enum Step: Sendable, Equatable {
    case checkNewHolders(of: [AddressSummary])
    case readHistory
    case readStatus
    /// End the drain, and leave the time for a failback.
    case resume
    case moveBack([String])
    case succeed
    case fail(String)
  }

  /// How a step has ended.
  enum Outcome: Sendable {
    case checked(NewHolderCheck.Failure?)
    case history([HistoryEntry])
    case status(NodeStatus)
    case resumed
    /// What vipd has said about the move, in words that follow the cause of the failure.
    case movedBack(String)
  }

  private(set) var step: Step
  /// The old connections that the command waits for, or has given up on.
  private(set) var remainingConnections: ConnectionsStatus?
  /// Why the drain is being taken back.
  private var harm: NewHolderCheck.Failure?
  private var waitBegin: Duration?

  private let before: NodeStatus
  private let moved: [AddressSummary]
  private let isForced: Bool
  private let waitLimit: Duration?

  /// - Parameters:
  ///   - before: the status from just before the drain.
  ///   - first: the status from the start of the command, which may have waited since.
  ///   - waitLimit: nil without --wait.
  init(after before: NodeStatus, first: NodeStatus, isForced: Bool, waitLimit: Duration?) {
    self.before = before
    self.isForced = isForced
    self.waitLimit = waitLimit
    moved = before.summary.addresses.filter { $0.holders.contains(before.node) }.map { address in
      // A failure that shows only during that wait may be the successor's own, if it was the only observer.
      var address: AddressSummary = address
      let earlier: AddressSummary? = first.summary.addresses.first { $0.virtualRouter == address.virtualRouter }
      address.state = max(address.state, earlier?.state ?? address.state)
      return address
    }
    step = .succeed
    if moved.contains(where: { $0.outsideView != nil }) {
      step = .checkNewHolders(of: moved)
    } else if moved.isEmpty, !isForced, !unreachableAddresses.isEmpty {
      step = .readHistory
    } else {
      step = lastStep
    }
  }

  /// Why `drain --wait` must not begin: a successor cannot forward the packets of the old connections.
  static func obstacleToWaiting(in status: NodeStatus) -> String? {
    let successors: [String?] = status.summary.addresses.filter { $0.holders == [status.node] }.map(\.next)
    let problem = status.summary.problems.first { successors.contains($0.node) && $0.kind == .connections }
    return problem.map {
      "\(status.node) was not drained: \($0). If your clients can reconnect, run `vipctl drain` without --wait"
    }
  }

  /// - Parameter now: the time since any fixed moment.
  mutating func record(_ outcome: Outcome, at now: Duration) {
    switch outcome {
    // Checking takes seconds, in which another admin may have resumed this node.
    case .checked(nil): step = .readStatus
    case .checked(let failure?) where isForced || failure.harmed.isEmpty:
      let remedy: String =
        "if clients cannot either, run `vipctl resume` on \(node) to end the drain, "
        + "and then `vipctl move \(node)` unless the address has returned"
      step = .fail("\(failure.cause) (\(remedy))")
    case .checked(let failure?):
      harm = failure
      step = .resume
    case .resumed: step = .readStatus
    case .movedBack(let result): step = failureOfTakenBackDrain(result)
    case .history(let entries): step = dependence(given: entries.filter(\.isMove)).map(Step.fail) ?? lastStep
    case .status(let status):
      step = harm.map { stepAfterResume(of: $0.harmed, in: status) } ?? stepWhileDrained(in: status, at: now)
    }
  }

  private var node: String { before.node }
  private var lastStep: Step { waitLimit == nil ? .succeed : .readStatus }

  // MARK: Taking a drain back

  private func stepAfterResume(of routers: [String], in status: NodeStatus) -> Step {
    let away: [AddressSummary] = status.summary.addresses.filter {
      routers.contains($0.virtualRouter) && !$0.holders.contains(node)
    }
    guard away.isEmpty else { return .moveBack(away.map(\.virtualRouter)) }
    return failureOfTakenBackDrain("\(node) holds \(routers.inWords) again")
  }

  private func failureOfTakenBackDrain(_ result: String) -> Step {
    .fail("\(node) was not drained: " + [harm?.cause, result].compactMap(\.self).joined(separator: "; "))
  }

  // MARK: A drain that has moved nothing

  private var unreachableAddresses: [AddressSummary] {
    before.summary.addresses.filter { address in
      if address.state == .unreachable { return true }
      // The state of an unreachable holder says only that it is unhealthy, once its checks fail too.
      let isUnreachable: Bool = address.outsideView?.state == .unreachable
      let couldServe: Bool = before.role(of: node, in: address)?.checks == .passing
      return isUnreachable && couldServe
    }
  }

  /// The failure if an earlier drain may have left an address on a node where it is unreachable. Clients may depend on
  /// this node then, so `until vipctl drain; do :; done; reboot` must not go on.
  private func dependence(given moves: [HistoryEntry]) -> String? {
    for address in unreachableAddresses {
      guard let holder = before.nodes.first(where: { address.holders == [$0.node] }) else { continue }
      let isDemoted: Bool = before.role(of: holder.node, in: address)?.isDemoted == true
      // A standby that reaches nothing calls every holder unreachable, but its drain has moved nothing.
      let formerHolders: [String?] = moves.filter { $0.virtualRouter == address.virtualRouter }.map(\.from)
      let mayHaveLeftHere: Bool = formerHolders.isEmpty || formerHolders.contains(node)
      let isRepeated: Bool = before.drain != nil && mayHaveLeftHere && !before.summary.isOnlyUnverified(address)
      let isStuck: Bool = isDemoted && !address.isReady
      guard isRepeated || isStuck else { continue }
      return "\(node) is drained, but \(address.affectedTitle) is unreachable on \(holder.node) "
        + "(if clients get no answer either, run `vipctl resume` on \(node))"
    }
    return nil
  }

  // MARK: The old connections

  private mutating func stepWhileDrained(in status: NodeStatus, at now: Duration) -> Step {
    remainingConnections = nil
    if let held = status.virtualRouters.first(where: { $0.state == .active }) {
      return .fail("\(held.name): this node holds it again (`vipctl status` says why)")
    }
    guard let waitLimit else { return .succeed }
    let connections: ConnectionsStatus = status.connections
    if !connections.isKeeping, let problem = connections.problem {
      return .fail("\(problem); \(ConnectionsStatus.consequence)")
    }
    // Connections that still count as open, not as old, mean that the status does not reflect the move yet.
    guard connections.isKeeping || connections.open > 0 else { return loss(in: connections).map(Step.fail) ?? .succeed }
    remainingConnections = connections
    let begin: Duration = waitBegin ?? now
    waitBegin = begin
    guard now - begin >= waitLimit else { return .readStatus }
    return .fail(
      "\(counted(connections.old, "connection")) left after \(waitLimit.inWords); \(node) stays drained"
        + " (run this again to wait longer, or stop the service to close them)")
  }

  private func loss(in connections: ConnectionsStatus) -> String? {
    let lost: Int = connections.abandoned - before.connections.abandoned
    guard lost > 0 else { return nil }
    let cause: String =
      connections.fileCause(since: before.connections)
      ?? "the holder does not forward packets (run `vipctl doctor` there)"
    return "\(counted(lost, "connection")) lost: \(cause)"
  }
}
