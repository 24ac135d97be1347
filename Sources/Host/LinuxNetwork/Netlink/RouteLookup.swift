// Where this host would send a packet, as `ip route get` shows it. That needs no privileges.

import CLibnl
import Glibc
import NetworkTypes

/// The kind of route that the kernel has to an address.
public enum RouteLookup: Sendable {
  /// This host has the address itself, on any interface.
  case local
  case otherHost
  /// The kernel has no route to the address, or cannot be asked.
  case noRoute

  /// Asks the kernel, on a new netlink socket.
  public init(to address: IPAddress) {
    guard let socket = try? NetlinkSocket(queueBytes: 1 << 16) else {
      self = .noRoute
      return
    }
    self.init(to: address, asking: socket)
  }

  init(to address: IPAddress, asking socket: NetlinkSocket) {
    let request: [UInt8] = RouteRequest.lookUp(address, from: nil)
    let types = try? socket.dump(request) { nlmsg_data($0)?.loadUnaligned(as: rtmsg.self).rtm_type }
    switch types?.first {
    case UInt8(RTN_LOCAL): self = .local
    case UInt8(RTN_UNICAST): self = .otherHost
    default: self = .noRoute
    }
  }
}

extension NextHop {
  /// Asks the kernel, on a new netlink socket; nil if it has no route, or cannot be asked.
  public init?(to destination: IPAddress, from source: IPAddress) {
    guard let hop = try? NetlinkSocket(queueBytes: 1 << 16).nextHop(to: destination, from: source) else { return nil }
    self = hop
  }
}

extension NetlinkSocket {
  func nextHop(to destination: IPAddress, from source: IPAddress?) throws(HostNetworkFailure) -> NextHop? {
    let hops: [NextHop] = try dump(RouteRequest.lookUp(destination, from: source)) { message in
      let interface: UInt32? = NetlinkAttribute(RTA_OIF.rawValue, in: message, after: rtmsg.self)?.number(UInt32.self)
      let attribute: NetlinkAttribute? = NetlinkAttribute(RTA_GATEWAY.rawValue, in: message, after: rtmsg.self)
      let gateway: IPAddress? = attribute.flatMap { IPAddress(bytes: $0.bytes) }
      return interface.map { NextHop(interfaceIndex: Int($0), gateway: gateway) }
    }
    return hops.first
  }
}

extension RouteRequest {
  static func lookUp(_ destination: IPAddress, from source: IPAddress?, flags: UInt32 = 0) -> [UInt8] {
    let family: IPFamily = destination.family
    var header = rtmsg()
    header.rtm_family = UInt8(family.addressFamily)
    header.rtm_dst_len = UInt8(family.addressBits)
    header.rtm_flags = flags
    header.rtm_src_len = source == nil ? 0 : header.rtm_dst_len
    return message(RTM_GETROUTE, 0, header) { message in
      nla_put(message, CInt(RTA_DST.rawValue), CInt(family.addressBytes), destination.bytes)
      if let source { nla_put(message, CInt(RTA_SRC.rawValue), CInt(family.addressBytes), source.bytes) }
    }
  }
}
