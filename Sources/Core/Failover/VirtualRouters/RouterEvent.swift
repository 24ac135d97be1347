// The input of ``Router``: everything that can happen to one virtual router on this node.

import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// An enum is as large as its largest case, and each advertisement copies one. So the large cases are `indirect`.
enum RouterEvent {
  // MARK: The node

  /// vipd has started, or the file or the host's interfaces have changed.
  indirect case setup(RouterSetup, NodeFacts)
  indirect case nodeFacts(NodeFacts)
  /// ``Router/deadline`` is due, and all packets that have arrived were handled.
  case deadline
  /// This node may have stalled, and must not act on a right that it has lost.
  case wakeUp
  /// Once a second: what the members have said grows old.
  indirect case tick(Members)
  /// Advertise now, so that the next vipd has time to start.
  case refresh

  // MARK: Other hosts

  case advertisement(Reception.Accepted)
  indirect case hello(Hello.RouterReport, RouterMembers.Origin)
  /// The node asks a silent holder's kernel now. See ``HolderProbe/ask(hostAnswer:pause:rank:at:)``.
  case probeSent(hostAnswer: Instant?, pause: Duration)
  /// A host has answered for the addresses. `suspects` are the members that may still have them. `isAssumed` means that
  /// no answer was seen, but one may have been missed, because a flood has paused reception.
  case probeAnswered(suspects: [Member], isAssumed: Bool)
  /// Another host has claimed the addresses without speaking VRRP to this node.
  case addressConflict
  indirect case ballot(Ballot, from: Member)
  /// The ballots may be sent. `isKernelSettled`: the kernel has confirmed that it has no address but the wanted ones.
  case voting(isKernelSettled: Bool)

  // MARK: This host

  /// The reconciler has answered.
  case kernel(KernelReport.Outcome?, hasAddresses: Bool)
  case hooks(HookProgress)
  /// ``DemotionRule`` demotes this node, or ends its demotion (nil).
  case demotion(Demotion?)
  /// `isTotal`: no copy of the advertisement has left this host.
  indirect case notSent(Problem, IPFamily, isTotal: Bool)

  // MARK: An admin

  /// `vipctl move`, to the node with this name.
  case move(to: String)
  /// `vipctl resume`
  case resume
  case forget(voter: String)
}

/// What the rest of the node knows.
struct NodeFacts: Sendable {
  var conditions: NodeConditions
  /// Why this node can neither receive advertisements nor do without them, or cannot keep addresses.
  var obstacle: Blocker?
  /// See ``PortProbation``.
  var hasHeardNobody = false
  /// The members that may run another VRRP implementation.
  var plainPeers: Set<String> = []
  /// See ``Memory/hasSilentPeer``.
  var hasSilentPeer = false
}

/// One virtual router of the file, and its place on this host.
struct RouterSetup: Sendable {
  var configuration: VirtualRouterConfiguration
  /// Whether the file no longer has this virtual router, or no longer has this node in it.
  var isRemoved = false
  var binding = InterfaceBinding()
  /// What the binding means for a holder, compared with the one before.
  var bindingChange: InterfaceBinding.Change?
  /// Whether the configuration is new, or has been read again.
  var isFromFile = false

  // What an earlier vipd has left.
  var savedVoters: VoterLists?
  var savedDemotion: Demotion?
  var hasLeasedAddresses = false
  var wasPinned = false
}
