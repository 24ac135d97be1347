import NetworkTypes
import RouterTypes
import TextOutput
import VRRP

/// An entry of the history.
public struct Move: Sendable, Hashable {
  public var virtualRouter: String
  /// The previous holder's name; nil if no node held the addresses before.
  public var from: String?
  /// The new holder's name; nil if no node holds the addresses now.
  public var to: String?
  /// Why the addresses moved, for example `proxy failed on web1: connection refused`.
  public var cause: String
  /// How long a node was stalled. Set only in entries about a stall, in which `from` and `to` are both the holder.
  public var silence: Duration?
  /// How long a second node was Active. Set only in entries about a split brain, in which `from` and `to` are both the
  /// winner.
  public var splitBrain: Duration?
  /// The address by which the status names the virtual router at this moment.
  public var address: IPAddress?
}

extension RouterInputs {
  fileprivate func move(from: String?, to: String?, cause: String) -> Move {
    let addresses: [IPAddress] = configuration.addresses.map(\.ip)
    let address: IPAddress? = addresses.first { !$0.isLinkLocal } ?? addresses.first
    return Move(virtualRouter: configuration.name, from: from, to: to, cause: cause, address: address)
  }
}

/// Writes each move of the addresses into the history, on only one of the nodes.
///
/// Normally the node that takes over records the move, with the cause that its predecessor gave. If the new holder
/// cannot know of a move, because it has been Active all the time or does not run vipd, the node that yields records
/// it.
struct MoveRecorder: Sendable {
  /// Why the addresses moved in this node's last transition, in the history's words; nil if they did not move, or if
  /// this node has not seen why. The log and the hooks show it too.
  private(set) var cause: String?
  /// The members that were standbys while this node was the holder. If one of them takes over, it records the move
  /// itself.
  private var standbys: Set<String> = []
  /// The handover that was in progress at the end of the previous event.
  private var handover: Handover.Progress?
  /// How long this node was stalled. Set when it steps down after the stall, and cleared when it knows the holder
  /// again.
  private var stall: Duration?
  /// This node's last period as the holder. It is kept until the next holder's hello shows whether the two overlapped.
  private var lastTenure: (begin: Instant, end: Instant?)?

  mutating func recordStandby(_ node: String) {
    if !standbys.contains(node) { standbys.insert(node) }
  }

  /// Forgets a member that has left the election. If its host still takes over, another program such as keepalived runs
  /// there, so this node must record the move.
  mutating func recordDeparture(of node: String) {
    if standbys.contains(node) { standbys.remove(node) }
  }

  mutating func recordHandover(_ progress: Handover.Progress?, _ inputs: RouterInputs) {
    guard progress != handover else { return }
    handover = progress
    if case .member(let successor) = progress?.successor { recordStandby(inputs.name(of: successor)) }
  }

  /// Sets ``cause``, and returns the history's entry; nil if nothing has moved, or another node records the move.
  ///
  /// - Parameter election: its state after the transition.
  mutating func record(_ transition: Transition, _ election: Election, _ causes: MoveCauses, isLeftToLease: Bool)
    -> Move?
  {
    defer { standbys = [] }
    if transition.to == .active { lastTenure = (causes.now, nil) }
    if transition.from == .active { lastTenure?.end = causes.now }
    // After a stall, the kernel may have removed the addresses long ago, so no overlap can be computed.
    if case .absence(let duration) = transition.reason {
      lastTenure = nil
      stall = duration
    }

    guard transition.from == .active else {
      let move = moveForTakeover(transition, causes)
      cause = move?.cause
      return move
    }
    let move = moveForRelease(transition, election, causes, isLeftToLease: isLeftToLease)
    cause = move?.cause ?? causes.cause(ofRelease: transition.reason, endsHandover: handover != nil)
    return move
  }

  /// Returns the history's entry for a stall, once this node knows the holder again. The stalled node writes that
  /// entry, because only it knows how long the stall was.
  mutating func takeStallEntry(_ inputs: RouterInputs, _ election: Election) -> Move? {
    guard let duration = stall else { return nil }
    let other = election.holder.map { inputs.name(of: $0.address) }
    guard let holder = election.phase.role == .active ? inputs.nodeName : other else { return nil }
    stall = nil
    let cause = "\(inputs.nodeName) had been stalled for \(duration.inWords)"
    var entry: Move = inputs.move(from: holder, to: holder, cause: cause)
    entry.silence = duration
    return entry
  }

  /// Returns the history's entry for a split brain that this node has lost, once the winner's hello shows how long both
  /// were Active.
  mutating func takeSplitBrainEntry(_ inputs: RouterInputs) -> Move? {
    guard let tenure = lastTenure, let end = tenure.end,
      let holder = inputs.members.states.first(where: { $0.isActive && $0.time >= end })
    else { return nil }
    lastTenure = nil
    let length = end - max(tenure.begin, holder.roleBegin)
    guard length > Timing.maxOverlap else { return nil }
    let cause = "\(holder.node) and \(inputs.nodeName) were both Active for \(length.inWords)"
    var entry: Move = inputs.move(from: holder.node, to: holder.node, cause: cause)
    entry.splitBrain = length
    return entry
  }

  private func moveForTakeover(_ transition: Transition, _ causes: MoveCauses) -> Move? {
    // If this node has found no other holder after its stall, the addresses have not moved.
    let isBackAfterStall = stall != nil && transition.reason == .noAdvertisement
    guard transition.to == .active, !isBackAfterStall, let cause = causes.cause(ofTakeover: transition.reason)
    else { return nil }
    let inputs = causes.inputs
    let from = transition.reason.otherRouter.map { inputs.name(of: $0.address) }
    return inputs.move(from: from, to: inputs.nodeName, cause: cause)
  }

  private func moveForRelease(_ transition: Transition, _ election: Election, _ causes: MoveCauses, isLeftToLease: Bool)
    -> Move?
  {
    let inputs = causes.inputs
    func move(to node: String?, because cause: String?) -> Move? {
      cause.map { inputs.move(from: inputs.nodeName, to: node, cause: $0) }
    }
    if let holder = election.holder {
      let node = inputs.name(of: holder.address)
      guard !standbys.contains(node) else { return nil }
      return move(to: node, because: causes.ownFault ?? causes.cause(ofYieldingTo: holder))
    }
    // If this node has failed in the transfer step of a handover, the addresses are back with its predecessor, which
    // never released them.
    let predecessor = inputs.members.states.first { $0.report.request == .takeOver && $0.isAlive(at: causes.now) }
    if let predecessor { return move(to: predecessor.node, because: causes.ownFault) }

    // Record that no node has the addresses only if that is certain. A node without a network cannot know, and a
    // standby or a plain peer may be about to take over.
    guard case .blocker(let blocker) = transition.reason, !blocker.isCutOff, !isLeftToLease else { return nil }
    let mayPlainPeerTakeOver = !blocker.allowsHandover && election.conditions.hasPlainPeer
    guard !inputs.members.hasStandby(at: causes.now), !mayPlainPeerTakeOver else { return nil }
    return move(to: nil, because: causes.ownFault)
  }
}
