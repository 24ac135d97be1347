// The rtnetlink requests that vipd sends, built with libnl: add, renew, and remove addresses and routes; list links and
// addresses.

import CLibnl
import Glibc
import NetworkTypes

/// How vipd tells its addresses from those of other programs: by their metric (IFA_RT_PRIORITY), which `ip address`
/// shows. The attribute that is meant for this, IFA_PROTO, needs Linux 5.18, and survives another program's `replace`
/// until 6.4.
///
/// The metric has one effect. If an address is the only one in its network, the route to that network gets the metric,
/// and so yields to other routes of the host.
enum AddressMark: UInt32 {
  /// A virtual address that this node holds. 112 is VRRP's protocol number.
  case held = 112_112
  /// An address that is on the loopback interface only for its old connections.
  case kept = 112_113
}

/// Complete messages except for the sequence number, which `NetlinkSocket` sets.
enum RouteRequest {
  /// The protocol of vipd's routes: VRRP's number, which no other program uses here (keepalived uses 18).
  static let routeProtocol: UInt8 = 112
  /// The lifetime of an address that the kernel never removes.
  static let endlessLifetime = UInt32.max

  /// Adds an address. If the interface already has it, marks it as vipd's and renews its lifetime.
  ///
  /// IPv6 addresses skip duplicate address detection, because the old holder may still have them for a moment. They are
  /// deprecated from the start. Clients can still connect to them, but this host does not use them as the source of its
  /// own connections, which would break when the address moves. (An IPv4 address is "secondary" if the interface
  /// already has one in the same network, with the same effect.)
  ///
  /// The kernel adds no route to the network of an IPv6 address. See ``NetworkRoutes``.
  /// - Parameter lifetime: the kernel removes the address after this time; nil for no limit.
  static func add(_ placement: AddressPlacement, lifetime: Duration?, mark: AddressMark = .held) -> [UInt8] {
    withAddress(placement) { address in
      // Rounded down, because a lease that is too short is safe and one that is too long is not. At least 1, because 0
      // is not a valid lifetime.
      let seconds = lifetime.map { UInt32(clamping: max(1, $0.components.seconds)) } ?? endlessLifetime
      let isIPv6 = placement.address.family == .ipv6
      if isIPv6 { rtnl_addr_set_flags(address, UInt32(IFA_F_NODAD | IFA_F_NOPREFIXROUTE)) }
      if let label = placement.label { require(rtnl_addr_set_label(address, label)) }
      rtnl_addr_set_valid_lifetime(address, seconds)
      rtnl_addr_set_preferred_lifetime(address, isIPv6 ? 0 : seconds)
      var message: OpaquePointer?
      require(rtnl_addr_build_add_request(address, NLM_F_CREATE | NLM_F_REPLACE, &message))
      require(nla_put_u32(message, CInt(IFA_RT_PRIORITY), mark.rawValue))
      return message
    }
  }

  static func remove(_ placement: AddressPlacement) -> [UInt8] {
    withAddress(placement) { address in
      var message: OpaquePointer?
      require(rtnl_addr_build_delete_request(address, 0, &message))
      return message
    }
  }

  /// Adds a route in front of others to the same network, and does not replace them. If the kernel has it already, the
  /// answer is EEXIST, and an IPv6 route gets the new lifetime.
  static func add(_ route: Route, on interface: Int?, lifetime: Duration?) -> [UInt8] {
    message(RTM_NEWROUTE, NLM_F_CREATE, header(of: route)) { message in
      addAttributes(of: route, on: interface, to: message)
      guard let lifetime, route.destination.family == .ipv6 else { return }
      require(nla_put_u32(message, CInt(RTA_EXPIRES.rawValue), UInt32(clamping: lifetime.components.seconds + 1)))
    }
  }

  /// Removes a route if it has vipd's ``routeProtocol``.
  static func remove(_ route: Route, on interface: Int?) -> [UInt8] {
    message(RTM_DELROUTE, 0, header(of: route)) { addAttributes(of: route, on: interface, to: $0) }
  }

  /// Turns on `promote_secondaries` for an interface, as systemd does for all. Without it, removing the first address
  /// of a network makes the kernel remove all others in that network too, including the host's own.
  static func promoteSecondaries(interfaceIndex: Int) -> [UInt8] {
    var header = ifinfomsg()
    header.ifi_index = CInt(clamping: interfaceIndex)
    return message(RTM_SETLINK, 0, header) { message in
      let nests = [CInt(IFLA_AF_SPEC), AF_INET, CInt(IFLA_INET_CONF)].map { nla_nest_start(message, $0) }
      require(nla_put_u32(message, CInt(IPV4_DEVCONF_PROMOTE_SECONDARIES), 1))
      for nest in nests.reversed() { require(nla_nest_end(message, nest)) }
    }
  }

  /// All links, without their statistics, which would be most of the answer.
  static let listLinks = message(RTM_GETLINK, NLM_F_DUMP, ifinfomsg()) { message in
    require(nla_put_u32(message, CInt(IFLA_EXT_MASK), UInt32(RTEXT_FILTER_SKIP_STATS)))
  }

  /// All links with their statistics. Newer kernels omit even the basic counters from ``listLinks``.
  static let listLinkStatistics = message(RTM_GETLINK, NLM_F_DUMP, ifinfomsg()) { _ in }

  /// The neighbor tables of both families.
  static let listNeighbors = message(RTM_GETNEIGH, NLM_F_DUMP, ndmsg()) { _ in }

  static func remove(_ neighbor: UnresolvedNeighbor) -> [UInt8] {
    message(RTM_DELNEIGH, 0, neighbor.header) { message in
      require(nla_put(message, CInt(NDA_DST), CInt(neighbor.address.count), neighbor.address))
    }
  }

  /// All addresses of both families.
  static let listAddresses = message(RTM_GETADDR, NLM_F_DUMP, ifaddrmsg()) { _ in }
}

extension RouteRequest {
  /// The loopback interface's index, in every network namespace. LOOPBACK_IFINDEX in include/net/flow.h
  static let loopback = 1

  /// The message that `build` makes for an address.
  private static func withAddress(_ placement: AddressPlacement, _ build: (OpaquePointer) -> OpaquePointer?) -> [UInt8]
  {
    let local = placement.ip
    guard let address = rtnl_addr_alloc(),
      let value = nl_addr_build(local.family.addressFamily, local.bytes, local.bytes.count)
    else { outOfMemory() }
    defer {
      rtnl_addr_put(address)
      nl_addr_put(value)
    }
    nl_addr_set_prefixlen(value, CInt(placement.address.prefixLength))
    rtnl_addr_set_ifindex(address, CInt(clamping: placement.interfaceIndex))
    if placement.interfaceIndex == loopback { rtnl_addr_set_scope(address, CInt(RT_SCOPE_HOST.rawValue)) }
    require(rtnl_addr_set_local(address, value))
    return bytes(of: build(address))
  }

  private static func header(of route: Route) -> rtmsg {
    var header = rtmsg()
    header.rtm_family = UInt8(route.destination.family.addressFamily)
    header.rtm_dst_len = UInt8(route.destination.prefixLength)
    header.rtm_protocol = routeProtocol
    header.rtm_scope = UInt8((route.gateway == nil ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE).rawValue)
    header.rtm_type = UInt8(RTN_UNICAST)
    return header
  }

  private static func addAttributes(of route: Route, on interface: Int?, to message: OpaquePointer) {
    let addresses = [(RTA_DST, route.destination.ip), (RTA_GATEWAY, route.gateway), (RTA_PREFSRC, route.source)]
    for case (let type, let address?) in addresses {
      require(nla_put(message, CInt(type.rawValue), CInt(address.bytes.count), address.bytes))
    }
    require(nla_put_u32(message, CInt(RTA_TABLE.rawValue), UInt32(route.table)))
    // For IPv6, 0 would mean 1024, the metric of the host's own routes. The kernel merges routes of the same metric.
    let minMetric = route.destination.family == .ipv6 ? 1 : 0
    require(nla_put_u32(message, CInt(RTA_PRIORITY.rawValue), UInt32(max(route.metric, minMetric))))
    if let interface { require(nla_put_u32(message, CInt(RTA_OIF.rawValue), UInt32(interface))) }
  }

  /// Builds a netlink message from the header that its type requires, and the attributes that the closure adds.
  static func message<Header: BitwiseCopyable>(
    _ type: Int, _ flags: CInt, _ header: Header, _ addAttributes: (OpaquePointer) -> Void
  ) -> [UInt8] {
    guard let message = nlmsg_alloc_simple(CInt(type), flags) else { outOfMemory() }
    var header = header
    require(nlmsg_append(message, &header, MemoryLayout<Header>.size, CInt(NLMSG_ALIGNTO)))
    addAttributes(message)
    return bytes(of: message)
  }

  /// Copies the bytes of one of libnl's messages, and frees it.
  private static func bytes(of message: OpaquePointer?) -> [UInt8] {
    defer { nlmsg_free(message) }
    guard let header = nlmsg_hdr(message) else { outOfMemory() }
    return Array(UnsafeRawBufferPointer(start: header, count: Int(header.pointee.nlmsg_len)))
  }

  /// Ends the process if libnl could not build a message. It fails only if there is no memory. Swift's own allocations
  /// end the process then, too.
  private static func require(_ status: CInt) {
    guard status == 0 else { outOfMemory() }
  }

  private static func outOfMemory() -> Never { fatalError("out of memory") }
}
