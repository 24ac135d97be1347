// Parses rtnetlink's messages about links, neighbors, and addresses. Dumps and notifications use the same messages.

import CLibnl
import Glibc
import NetworkTypes

/// An address on an interface, as a message reports it.
struct ReportedAddress {
  var interfaceIndex: Int
  /// The address with its flags, as an entry of ``NetworkInterface/addresses``.
  var entry: HeldAddress
  /// Whether duplicate address detection prevents the use of the address: it is still running, or it has failed.
  var awaitsDetection: Bool
  /// Whether the address is on the loopback interface only for its old connections.
  var isOnlyForOldConnections: Bool
}

extension NetworkInterface {
  /// IFF_LOWER_UP: there is carrier. Glibc does not define this flag.
  private static let lowerUp: UInt32 = 1 << 16

  /// Parses RTM_NEWLINK or RTM_DELLINK. Nil for a bridge's messages about its ports, which do not describe a change of
  /// the link.
  init?(_ message: NetlinkSocket.Message) {
    func attribute(_ type: Int) -> NetlinkAttribute? { NetlinkAttribute(type, in: message, after: ifinfomsg.self) }
    guard let header = familyHeader(of: message, as: ifinfomsg.self) else { return nil }
    guard CInt(header.ifi_family) == AF_UNSPEC, let name = attribute(IFLA_IFNAME)?.text else { return nil }
    let hardware = attribute(IFLA_ADDRESS).flatMap { MACAddress(bytes: $0.bytes) }
    let needed = UInt32(IFF_UP) | UInt32(IFF_RUNNING) | Self.lowerUp
    self.init(
      index: Int(header.ifi_index), name: name, hardwareAddress: hardware, isUp: header.ifi_flags & needed == needed)
    let info = attribute(IFLA_LINKINFO)
    isInVRF = info?[IFLA_INFO_SLAVE_KIND]?.text == "vrf"
    isPlaceholder = ["dummy", "vrf"].contains(info?[IFLA_INFO_KIND]?.text)
  }
}

/// How many packets an interface has received, except multicast: switches send that even if a VLAN is missing.
struct ReceivedPackets {
  var interfaceIndex: Int
  var count: UInt64

  /// The position of `multicast`, the ninth counter of `rtnl_link_stats64`. The first one is `rx_packets`.
  private static let multicastOffset = 8 * MemoryLayout<UInt64>.size

  /// Parses RTM_NEWLINK.
  init?(_ message: NetlinkSocket.Message) {
    guard let header = familyHeader(of: message, as: ifinfomsg.self),
      let counters = NetlinkAttribute(IFLA_STATS64, in: message, after: ifinfomsg.self),
      let all = counters.value(UInt64.self), let multicast = counters.value(UInt64.self, at: Self.multicastOffset)
    else { return nil }
    interfaceIndex = Int(header.ifi_index)
    // Some drivers do not count multicast.
    count = all &- multicast
  }
}

/// An entry in a neighbor table for which the kernel still waits for an answer.
struct UnresolvedNeighbor {
  var header: ndmsg
  var address: [UInt8]

  /// Parses RTM_NEWNEIGH. Nil for other entries.
  init?(_ message: NetlinkSocket.Message) {
    guard let header = familyHeader(of: message, as: ndmsg.self), CInt(header.ndm_state) == NUD_INCOMPLETE,
      let destination = NetlinkAttribute(NDA_DST, in: message, after: ndmsg.self)
    else { return nil }
    self.header = header
    address = destination.bytes
  }
}

extension ReportedAddress {
  /// Parses RTM_NEWADDR or RTM_DELADDR.
  init?(_ message: NetlinkSocket.Message) {
    guard let header = familyHeader(of: message, as: ifaddrmsg.self) else { return nil }
    func attribute(_ type: Int) -> NetlinkAttribute? { NetlinkAttribute(type, in: message, after: ifaddrmsg.self) }
    // On a point-to-point link, IFA_ADDRESS is the other end's address. The interface's own is in IFA_LOCAL, if the
    // message has that.
    guard [AF_INET, AF_INET6].contains(CInt(header.ifa_family)),
      let value = attribute(IFA_LOCAL) ?? attribute(IFA_ADDRESS),
      let address = IPAddress(bytes: value.bytes),
      let withPrefix = InterfaceAddress(address: address, prefixLength: Int(header.ifa_prefixlen))
    else { return nil }
    let flags = attribute(IFA_FLAGS)?.number(UInt32.self) ?? UInt32(header.ifa_flags)
    let metric = attribute(IFA_RT_PRIORITY)?.number(UInt32.self)
    let lifetime = attribute(IFA_CACHEINFO)?.value(ifa_cacheinfo.self)?.ifa_valid ?? RouteRequest.endlessLifetime
    let isLeased = lifetime != RouteRequest.endlessLifetime
    self.init(withPrefix, interfaceIndex: Int(header.ifa_index), flags: flags, metric: metric, isLeased: isLeased)
  }

  /// Interprets the flags (IFA_F_*) and the metric of an address.
  private init(_ address: InterfaceAddress, interfaceIndex: Int, flags: UInt32, metric: UInt32?, isLeased: Bool) {
    func has(_ flag: CInt) -> Bool { flags & UInt32(flag) != 0 }
    // If another program replaces an IPv6 address, the metric stays, but vipd's flags do not.
    let hasOurFlags = has(IFA_F_NODAD) && has(IFA_F_DEPRECATED)
    let isReplaced = address.family == .ipv6 && !hasOurFlags
    let mark = isReplaced ? nil : metric.flatMap(AddressMark.init)
    let awaitsDetection = has(IFA_F_TENTATIVE) || has(IFA_F_DADFAILED)
    // An optimistic address is tentative, but can already be used. RFC 4429 §3.1
    let isUsable = !awaitsDetection || has(IFA_F_OPTIMISTIC)
    // For IPv6, the bit of IFA_F_SECONDARY means a temporary address.
    let isSecondary = address.family == .ipv4 && has(IFA_F_SECONDARY)
    // If a prefix has no time limit, network managers add its address as a permanent one, with IFA_F_MANAGETEMPADDR.
    let isDynamic = !has(IFA_F_PERMANENT) || has(IFA_F_MANAGETEMPADDR)
    let isAutoconfigured = address.family == .ipv6 && mark == nil && isDynamic
    let entry = HeldAddress(
      address: address, isOurs: mark == .held, isUsable: isUsable, isDuplicate: has(IFA_F_DADFAILED),
      isSecondary: isSecondary, isLeased: isLeased, isAutoconfigured: isAutoconfigured)
    self.init(
      interfaceIndex: interfaceIndex, entry: entry, awaitsDetection: awaitsDetection,
      isOnlyForOldConnections: mark == .kept)
  }
}

/// The structure between the netlink header and the attributes; nil if the message is too short.
private func familyHeader<Header: BitwiseCopyable>(of message: NetlinkSocket.Message, as type: Header.Type) -> Header? {
  guard nlmsg_valid_hdr(message, CInt(MemoryLayout<Header>.size)) != 0 else { return nil }
  return nlmsg_data(message)?.loadUnaligned(as: type)
}
