// The input of ``RouterController``: everything that can happen to one virtual router on this node.

import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes

/// An event for one virtual router.
///
/// The large cases are `indirect`, because an enum is as large as its largest case, and each advertisement copies one.
enum RouterEvent {
  // MARK: The node

  /// vipd has started, or the configuration or the host's interfaces have changed.
  indirect case setup(RouterSetup, NodeEnvironment)
  indirect case nodeEnvironment(NodeEnvironment)
  /// ``RouterController/deadline`` is due, and all packets that have arrived were handled.
  case deadline
  /// This node may have been stalled. Runs the election, so that a holder whose lease has expired steps down before it
  /// acts as the holder again.
  case wakeUp
  /// Sent once a second, to expire the states of silent members and to log one-way links.
  indirect case tick(Members)
  /// Makes a holder advertise before vipd restarts, so that the standbys' timers leave the new process time to start.
  case refresh

  // MARK: Other hosts

  case advertisement(Reception.Accepted)
  indirect case hello(Hello.RouterReport, RouterMembers.Origin)
  /// This node is sending a probe to learn whether a silent holder's kernel still has the addresses. See
  /// ``HolderProbe/recordProbe(hostRepliedAt:spacing:rank:at:)``.
  case probeSent(hostRepliedAt: Instant?, spacing: Duration)
  /// A host has replied to a probe for the addresses. `suspects` are the members that may still have them. `isAssumed`
  /// means that no reply was seen, but one may have been missed, because a flood has paused reception.
  case probeReply(suspects: [Member], isAssumed: Bool)
  /// Another host has claimed the addresses without speaking VRRP to this node.
  case addressConflict
  /// The first packet has arrived on a returned interface that has addresses, but not VRRP. Until now, its switch port
  /// may have dropped the announcements. VRRP's interface needs no such event, because the election repeats them there.
  case portForwards
  /// Another card in the addresses' network has gone down. Linux answers ARP on all cards, so clients may be using it.
  case otherCardDown

  // MARK: This host

  /// The reconciler has reported the result of updating the kernel's addresses.
  case kernel(KernelReport.Outcome?, hasAddresses: Bool)
  case hooks(HookProgress)
  /// ``DemotionPolicy`` demotes this node, or ends its demotion (nil).
  case demotion(Demotion?)
  /// Sending an advertisement has failed. `isTotal` is true if it failed for all destinations.
  indirect case notSent(Problem, IPFamily, isTotal: Bool)

  // MARK: Admin commands

  /// `vipctl move` asks to pin the addresses to the node with this name.
  case move(to: String)
  /// `vipctl resume` ends a pin, and any demotion but that of a closed standby.
  case resume
}

/// The node-wide state that a virtual router needs for its decisions.
struct NodeEnvironment: Sendable {
  var conditions: NodeConditions
  /// A fault of the host that keeps this node out of the election: it cannot receive the advertisements that it needs,
  /// or cannot keep addresses installed.
  var obstacle: ParticipationBlocker?
  /// Whether this node has not heard any other host yet, so that its switch port may be blocked. See ``PortProbation``.
  var hasHeardNobody = false
  /// The names of the peers that may run another VRRP implementation.
  var plainPeers: Set<String> = []
  /// Whether another VRRP implementation may have replaced a peer's silent vipd. See ``Persistence/hasSilentPeer``.
  var hasSilentPeer = false
}

/// The configuration of one virtual router, and the interfaces that it uses on this host.
struct RouterSetup: Sendable {
  var configuration: VirtualRouterConfiguration
  /// Whether the virtual router, or this node's part in it, was removed from the configuration.
  var isRemoved = false
  var binding = InterfaceBinding()
  /// How the binding differs from the previous one, if a holder has to react to the difference.
  var bindingChange: InterfaceBinding.Change?
  /// Whether this setup comes from loading the configuration. False if only the interfaces have changed.
  var isNewConfiguration = false

  // The state restored from the previous run of vipd.
  var savedDemotion: Demotion?
  var hasLeasedAddresses = false
  var wasPinned = false
}
