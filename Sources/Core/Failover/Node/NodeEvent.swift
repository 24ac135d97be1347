import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The input of ``Node``: everything that can happen to it.
public enum NodeEvent: Sendable {
  /// vipd has started. Contains the host's links and addresses.
  /// If the previous vipd has left addresses with a lease, this node continues as the holder.
  case start([NetworkInterface])
  /// Hand over all addresses, and stop participating.
  case stop
  /// ``Node/nextDeadline`` is due. Harmless if it is not.
  case deadline
  case datagram(ReceivedDatagram)
  /// A packet that the kernel's filter rejected. The kernel keeps only a sample of them. The packet is counted
  /// and otherwise ignored.
  case rejected(ReceivedDatagram)
  /// The number of packets that each interface has received: the answer to ``KernelDirective/countTraffic``.
  case traffic([Int: UInt64])
  /// The answer to ``KernelDirective/lookUpRoutes(_:)``.
  case defaultRoutes([Uplink: DefaultRoute])
  /// A command needs a new lookup, because the kernel does not announce each change of a route.
  case recheckRoutes
  /// Another host's ARP message or neighbor advertisement about a watched address.
  case frame(ReceivedFrame)
  case envelope(ReceivedEnvelope)
  /// This node has a new status to send to the members. The value is an encoded `Status` of peers.proto.
  case status([UInt8])
  /// The key file was read again; nil if there is none.
  case keys(ClusterKeys?)
  /// The kernel has reported its links and addresses. The reconciler has received the same report. A change of a
  /// default route also causes this event.
  case interfaces([NetworkInterface])
  /// A tracker was checked for the first time or on request, or its result changed.
  case tracker(String, TrackerResult)
  /// The cluster file was read again. New trackers have already been checked.
  case reconfigure([VirtualRouterConfiguration], trackers: [String: TrackerResult] = [:])
  /// These static addresses of this host have become virtual ones. It gives each up once the holder has it.
  case cede(Set<IPAddress>)
  /// An admin drains this node, or wants it to participate like the others again (nil).
  case drain(Drain?)
  /// A drain has failed, so the previous drain state is restored. Unlike `vipctl resume`, this changes nothing else.
  case drainFailed(restoring: Drain?)
  /// `vipctl resume --force`: an admin says that this node can serve, whatever the evidence is.
  case overrule
  /// ``DemotionPolicy`` demotes this node in a virtual router, or ends the demotion (nil).
  case demotion(Demotion?, in: VRID)
  /// An admin wants these virtual routers on the node with this name.
  case move(Set<VRID>, to: String)
  /// vipd is about to exit without releasing its addresses. Advertise and renew the leases now, so that the next vipd
  /// has as much time as possible to start.
  case refresh

  // MARK: Results of directives

  /// The reconciler's report. It follows each ``KernelDirective/want(_:)``, unless a later desired state has replaced
  /// that one.
  case confirmed(KernelReport)
  case hooks(VRID, HookProgress)
  /// An advertisement could not be sent.
  ///
  /// - Parameter isTotal: whether no copy left this host.
  case notSent(VRID, IPFamily, reason: String, isFiltered: Bool = false, isTotal: Bool)
  /// This host's firewall has begun or ceased to refuse the UDP datagrams of ``SocketDirective/sendEnvelopes(_:)``.
  case udpRefused(Bool)
  /// The error message for each group that could not be joined. It follows each ``KernelDirective/join(_:sampled:)``.
  case notJoined([GroupMembership: String])
}

/// A request to move this node's addresses to other nodes and to keep it out of elections.
public struct Drain: Sendable, Hashable {
  /// Whether the node releases its addresses even if no other node can hold them.
  public var isForced: Bool
  /// Nil if the drain lasts until an admin ends it.
  public var end: Instant?

  public init(isForced: Bool, end: Instant? = nil) {
    self.isForced = isForced
    self.end = end
  }
}
