// The host's links and how they are stacked, for `vipctl`. Reading them needs no privileges.

import CLibnl
import Glibc
import NetworkTypes

/// An interface, with its place among the host's VLANs, bridges, and bonds.
public struct HostLink: Sendable, Hashable {
  /// The interface with its addresses, except those that are only there for old connections.
  public var interface: NetworkInterface
  /// IFF_UP: whether an admin has turned it on, with or without carrier.
  public var isEnabled: Bool
  /// The index of the link that a VLAN or a macvlan is on.
  public var parent: Int?
  /// The index of the bridge, bond, or VRF that it belongs to.
  public var master: Int?
  /// The link's settings as a bond; nil for other kinds of links.
  public var bond: Bond?
  /// The routing table of the VRF that it belongs to.
  var vrfTable: Int?

  /// How a bond notices that a port has failed. Linux, bonding.rst
  public struct Bond: Sendable, Hashable {
    /// `miimon`: the time between two looks at the carrier. Zero if it does not look.
    public var carrierInterval: Duration
    /// `downdelay`: how long it still uses a port without carrier.
    public var downDelay: Duration
    /// `arp_interval`: the time between two ARP requests. Zero if it sends none.
    public var arpInterval: Duration
  }
}

extension HostLink {
  /// All links of this network namespace, sorted by index.
  ///
  /// - Throws: If netlink cannot be used.
  public static func all() throws(HostNetworkFailure) -> [HostLink] {
    try all(asking: NetlinkSocket(queueBytes: 1 << 20))
  }

  static func all(asking socket: NetlinkSocket) throws(HostNetworkFailure) -> [HostLink] {
    var byIndex: [Int: HostLink] = [:]
    for link in try socket.dump(RouteRequest.listLinks, parse: HostLink.init) { byIndex[link.interface.index] = link }
    let addresses = try socket.dump(RouteRequest.listAddresses, parse: ReportedAddress.init)
    for address in addresses where !address.isOnlyForOldConnections {
      byIndex[address.interfaceIndex]?.interface.addresses.append(address.entry)
    }
    return byIndex.values.sorted(by: { one, other in one.interface.index < other.interface.index })
  }

  /// Parses RTM_NEWLINK; nil if the message does not describe a link.
  private init?(_ message: NetlinkSocket.Message) {
    func attribute(_ type: Int) -> NetlinkAttribute? { NetlinkAttribute(type, in: message, after: ifinfomsg.self) }
    guard let interface = NetworkInterface(message) else { return nil }
    self.interface = interface
    isEnabled = nlmsg_data(message).loadUnaligned(as: ifinfomsg.self).ifi_flags & UInt32(IFF_UP) != 0
    // An index of another namespace means nothing here.
    let isParentInThisNamespace = attribute(IFLA_LINK_NETNSID) == nil
    if isParentInThisNamespace { parent = attribute(IFLA_LINK)?.number(UInt32.self).map(Int.init) }
    master = attribute(IFLA_MASTER)?.number(UInt32.self).map(Int.init)
    guard let info = attribute(IFLA_LINKINFO) else { return }
    if interface.isInVRF {
      vrfTable = info[IFLA_INFO_SLAVE_DATA]?[IFLA_VRF_PORT_TABLE]?.number(UInt32.self).map(Int.init)
    } else if info[IFLA_INFO_KIND]?.text == "vrf" {
      vrfTable = info[IFLA_INFO_DATA]?[IFLA_VRF_TABLE]?.number(UInt32.self).map(Int.init)
    }
    guard info[IFLA_INFO_KIND]?.text == "bond" else { return }
    func setting(_ type: Int) -> Duration { .milliseconds(info[IFLA_INFO_DATA]?[type]?.number(UInt32.self) ?? 0) }
    bond = Bond(
      carrierInterval: setting(IFLA_BOND_MIIMON), downDelay: setting(IFLA_BOND_DOWNDELAY),
      arpInterval: setting(IFLA_BOND_ARP_INTERVAL))
  }
}
