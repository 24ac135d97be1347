// The daemon's interface to the host's network. `LinuxNetwork` implements it; tests use a fake.

import AddressProbing
import Failover
import LinuxNetwork
import NetworkTypes

extension LinuxHost: HostNetwork {
  func findConflicts(_ searches: [AddressSearch]) throws -> [AddressSearch.Conflict] { try searches.findConflicts() }
}

/// The host's network. The VRRP thread calls only functions that never block. Functions that change addresses, or that
/// need the kernel's network lock, are called on the worker's thread.
protocol HostNetwork: AnyObject, Sendable {
  // MARK: From both threads

  /// Sends one VRRP message with TTL or hop limit 255.
  func send(
    _ payload: [UInt8], from source: IPAddress, to destination: IPAddress, interfaceIndex: Int
  ) throws(HostNetworkFailure)
  /// Sends a whole Ethernet frame.
  func sendFrame(_ frame: [UInt8], interfaceIndex: Int) throws(HostNetworkFailure)

  /// Sends an envelope to another node. Errors are ignored, because nodes repeat their states.
  ///
  /// - Returns: False if this host's firewall has refused it.
  func send(_ envelope: OutgoingEnvelope) -> Bool

  // MARK: On the VRRP thread

  /// The descriptors that are readable while VRRP packets wait.
  var receptionDescriptors: [CInt] { get }
  /// The next waiting packet; nil when there is none.
  ///
  /// - Parameter descriptor: one of `receptionDescriptors` that is readable; nil for all.
  func nextDatagram(from descriptor: CInt?) -> ReceivedDatagram?
  /// The next packet from a sample of those that the filter rejected; nil if there is none. Only for counting.
  func nextRejectedDatagram() -> ReceivedDatagram?
  /// Number of packets that were dropped unread, because there were too many for the queue or for the sample.
  var unsampledRejections: UInt64 { get }
  /// Makes the kernel drop packets that are not for this node, so that they do not wake this thread.
  func setReceptionFilter(_ filter: ReceptionFilter) throws(HostNetworkFailure)

  /// The descriptors that are readable when another host has claimed a watched address.
  var frameDescriptors: [CInt] { get }
  /// Receives other hosts' claims to these addresses, and to no others.
  func watchNeighbors(for addresses: [WatchedAddress]) throws(HostNetworkFailure)
  /// The next frame from a sample of those that claim a watched address; nil if there is none.
  func nextFrame() -> ReceivedFrame?

  /// The descriptors that are readable while envelopes of other nodes wait.
  var envelopeDescriptors: [CInt] { get }
  /// The next waiting envelope; nil if there is none.
  ///
  /// - Parameter descriptor: one of `envelopeDescriptors` that is readable; nil for all.
  func nextEnvelope(from descriptor: CInt?) -> ReceivedEnvelope?
  /// Number of UDP datagrams that the kernel's filter has dropped.
  var droppedEnvelopes: Int { get }
  /// Binds the UDP port for envelopes, unless this process has bound it already.
  func openEnvelopePort(_ port: EnvelopePort) throws(HostNetworkFailure)
  func setEnvelopeFilter(_ filter: EnvelopeFilter) throws(HostNetworkFailure)

  // MARK: On the worker's thread

  /// All interfaces with their addresses.
  func interfaces() throws(HostNetworkFailure) -> [NetworkInterface]
  /// The number of packets that each interface has received since it exists.
  func receivedPackets() -> [Int: UInt64]
  /// Where the kernel would send a packet for a distant host. Sends nothing.
  func nextHopToDistantHosts(_ family: IPFamily, from source: IPAddress?) throws(HostNetworkFailure) -> NextHop?
  /// Whether the kernel reaches the gateway of the default route directly. Sends nothing.
  func isOnLink(defaultGateway: IPAddress, from source: IPAddress?) -> Bool
  /// Makes the kernel ask again, with the next packet, for the neighbors that have not answered yet on these
  /// interfaces.
  func forgetUnresolvedNeighbors(on interfaces: Set<Int>)
  /// The descriptor that is readable when links, addresses, or default routes have changed.
  var changeDescriptor: CInt { get }
  /// Reads the waiting notifications, and returns what they have made out of date.
  func drainChanges() -> LinuxHost.Change?

  /// Installs all addresses in one exchange with the kernel, and returns a result for each. The kernel removes
  /// addresses that are not renewed within the lease; nil for no lease.
  func install(_ placements: [AddressPlacement], lease: Duration?) -> [Result<Void, HostNetworkFailure>]
  /// Restarts the lease of installed addresses, in one exchange.
  func renew(_ placements: [AddressPlacement], lease: Duration?) -> [Result<Void, HostNetworkFailure>]
  /// Removes all addresses in one exchange. It is a success if an address is already gone.
  func remove(_ placements: [AddressPlacement]) -> [Result<Void, HostNetworkFailure>]
  /// Removes the routes `old`, and installs `new`. Returns an error for each change that has failed.
  func changeRoutes(removing old: [Route], installing new: [Route], lease: Duration?) -> [HostNetworkFailure]
  /// Joins these groups, and leaves all others. Returns those that could not be joined, and why. Packets to `sampled`
  /// groups are only returned by ``nextRejectedDatagram()``.
  func setMemberships(
    _ wanted: Set<GroupMembership>, sampled: Set<GroupMembership>
  ) -> [GroupMembership: HostNetworkFailure]
  /// Whether the kernel calls itself a router in its own neighbor advertisements on this interface.
  func isIPv6Router(interface: String) -> Bool

  // MARK: On the reader's thread

  /// Asks the network whether other hosts have new virtual addresses. Blocks for up to a few seconds.
  func findConflicts(_ searches: [AddressSearch]) throws -> [AddressSearch.Conflict]
}
