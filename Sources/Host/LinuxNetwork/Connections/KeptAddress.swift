import CLibnl
import Glibc
import NetworkTypes

/// The rtnetlink requests for an address whose old connections this host keeps. As commands, they are:
///
///     ip address add ADDRESS dev lo metric 112113 valid_lft 4
///     ip route add local ADDRESS dev lo table 9112
///     ip rule add pref 112 to ADDRESS fwmark 0x40000000/0x40000000 lookup 9112
///     ip route del local ADDRESS dev lo table local
struct KeptAddress {
  /// The kept address, as a /32 or /128.
  private let address: InterfaceAddress
  /// The interface on which the address's clients arrive; nil if it is unknown.
  private let interface: ConnectionRules.AddressInterface?

  private static let table: UInt32 = 9112
  private static let rulePriority: UInt32 = 112
  private static let trialPriority: UInt32 = 113

  init(_ address: IPAddress, on interface: ConnectionRules.AddressInterface?) {
    self.address = InterfaceAddress(host: address)
    self.interface = interface
  }

  /// The requests that add the address, its route, and its routing rule. They are repeated with each renewal, because
  /// network managers remove rules that they do not know.
  func installation(lease: Duration) -> [[UInt8]] {
    [
      RouteRequest.add(placement, lifetime: lease, mark: .kept),
      localRoute(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL, in: Self.table), rule(RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL),
    ]
  }

  /// The requests that add a routing rule and remove it again. They show whether the kernel has routing rules.
  var trial: [[UInt8]] {
    [
      rule(RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, priority: Self.trialPriority),
      rule(RTM_DELRULE, 0, priority: Self.trialPriority),
    ]
  }

  /// The request that removes the kernel's own route for the address, so that only marked packets are delivered here.
  var localRouteRemoval: [UInt8] { localRoute(RTM_DELROUTE, 0, in: RT_TABLE_LOCAL.rawValue) }

  /// The requests that let this host reach the address on its new holder.
  ///
  /// - Parameter isNew: true if this host begins to keep the address on this interface; false for a renewal.
  func pathToHolder(isNew: Bool, lease: Duration) -> [[UInt8]] {
    var requests: [[UInt8]] = []
    if let sourceRoute { requests.append(RouteRequest.add(sourceRoute, on: interface?.index, lifetime: lease)) }
    if isNew { requests.append(neighborRemoval) }
    return requests
  }

  /// The requests that remove the routing rule and the routes, but not the address.
  var removal: [[UInt8]] {
    var requests = [rule(RTM_DELRULE, 0), localRoute(RTM_DELROUTE, 0, in: Self.table)]
    if let sourceRoute { requests.append(RouteRequest.remove(sourceRoute, on: interface?.index)) }
    return requests
  }

  /// The request that removes the address. Send it only if the kernel's entry has vipd's mark `.kept`, because an admin
  /// may have put the same address on the loopback interface.
  var addressRemoval: [UInt8] { RouteRequest.remove(placement) }

  private var placement: AddressPlacement { AddressPlacement(address: address, interfaceIndex: RouteRequest.loopback) }
  private var family: UInt8 { UInt8(address.family.addressFamily) }

  /// IPv6: a route to the kept address, whose source is the interface's own IP. Without that route, this host's
  /// programs would use the kept address as both source and destination. RFC 6724 §5, rule 1
  private var sourceRoute: Route? {
    guard address.family == .ipv6, let interface else { return nil }
    var route = Route(to: address)
    route.interface = interface.name
    route.source = interface.ownAddress
    return route
  }

  /// The request that removes the address from the neighbor table, where its entry may still name an earlier holder.
  /// Without an entry, packets wait until the successor announces itself.
  private var neighborRemoval: [UInt8] {
    var header = ndmsg()
    header.ndm_family = family
    header.ndm_ifindex = CInt(clamping: interface?.index ?? 0)
    return message(RTM_DELNEIGH, 0, header, addressAttribute: NDA_DST, numbers: [:])
  }

  private func localRoute(_ type: Int, _ flags: CInt, in table: UInt32) -> [UInt8] {
    var header = rtmsg()
    header.rtm_family = family
    header.rtm_dst_len = UInt8(address.prefixLength)
    header.rtm_type = UInt8(RTN_LOCAL)
    header.rtm_scope = UInt8(RT_SCOPE_HOST.rawValue)
    header.rtm_protocol = UInt8(RTPROT_KERNEL)
    return message(
      type, flags, header, addressAttribute: Int(RTA_DST.rawValue),
      numbers: [Int(RTA_TABLE.rawValue): table, Int(RTA_OIF.rawValue): UInt32(RouteRequest.loopback)])
  }

  private func rule(_ type: Int, _ flags: CInt, priority: UInt32 = Self.rulePriority) -> [UInt8] {
    var header = fib_rule_hdr()
    header.family = family
    header.dst_len = UInt8(address.prefixLength)
    header.action = UInt8(FR_ACT_TO_TBL)
    return message(
      type, flags, header, addressAttribute: FRA_DST,
      numbers: [
        FRA_PRIORITY: priority, FRA_FWMARK: RuleScript.deliveryBit, FRA_FWMASK: RuleScript.deliveryBit,
        FRA_TABLE: Self.table,
      ])
  }

  /// A message with the kept address in `addressAttribute`, and then `numbers` by attribute type.
  private func message(
    _ type: Int, _ flags: CInt, _ header: some BitwiseCopyable, addressAttribute: Int,
    numbers: KeyValuePairs<Int, UInt32>
  ) -> [UInt8] {
    RouteRequest.message(type, flags, header) { message in
      nla_put(message, CInt(addressAttribute), CInt(address.family.addressBytes), address.ip.bytes)
      for (attribute, number) in numbers { nla_put_u32(message, CInt(attribute), number) }
    }
  }
}
