// The input of ``Node``: everything that can happen to it.

import NetworkTypes
import VRRP

extension Node {
  public enum Event: Sendable {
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
    /// The number of packets that each interface has received: the answer to ``Directive/countTraffic``.
    case traffic([Int: UInt64])
    /// Another host's ARP message or neighbor advertisement about a watched address.
    case frame(ReceivedFrame)
    case envelope(ReceivedEnvelope)
    /// What members show about this node from now on.
    case status([Record])
    /// The kernel's links and addresses, after all changes that this node has requested so far.
    case interfaces([NetworkInterface])
    /// A tracker was checked for the first time, or its result changed.
    ///
    /// - Parameters:
    ///   - weight: a priority adjustment that replaces the weight in the file while the tracker is up.
    ///   - isStopping: whether its service is being stopped on purpose.
    case tracker(String, isUp: Bool, weight: Int? = nil, isStopping: Bool = false)
    /// The cluster file was read again. New trackers have already been checked.
    case file([VirtualRouterConfiguration], trackers: [String: Bool] = [:], weights: [String: Int] = [:])
    /// An admin drains this node, or wants it to participate like the others again (nil).
    case drain(Drain?)
    /// An admin wants these virtual routers on the node with this name.
    case move(Set<VRID>, to: String)
    /// An admin declares that the node with this name is gone, and will not confirm a list of voters.
    case forget(String)
    /// vipd is about to end without a release: advertise and renew the addresses now, so that the next one has time to start.
    case refresh

    // MARK: Results of directives

    /// Follows each ``Directive/install(_:lease:)``, with the error message for each address that the kernel rejected.
    case installed(VRID, failures: [IPAddress: String])
    /// Follows each ``Directive/route(_:)``.
    case routed(VRID, failures: [String])
    case followers(VRID, FollowerProgress)
    case notRemoved(AddressChange)
    /// The driver could renew a virtual router's lease only after it had ended.
    case renewedLate(VRID)
    /// - Parameter isTotal: whether no copy left this host.
    case notSent(VRID, IPFamily, reason: String, isFiltered: Bool = false, isTotal: Bool)
    /// Follows each ``Directive/join(_:sampled:)``.
    case notJoined([GroupMembership: String])
  }
}

/// An admin's request to move this node's addresses to other nodes and to keep it out of elections.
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
