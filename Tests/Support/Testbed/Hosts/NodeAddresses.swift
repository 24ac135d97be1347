// The addresses of a node, as reported by its kernel. They decide which node holds a virtual address.

import Glibc

/// An address on an interface of a node.
public struct NodeAddress: Sendable, Hashable {
  public var interface: String
  /// Canonical text, without zone and prefix length.
  public var address: String
  public var prefixLength: Int

  /// Those in the calling thread's network namespace, except on loopback.
  static func all() -> [NodeAddress] {
    var list: UnsafeMutablePointer<ifaddrs>?
    guard getifaddrs(&list) == 0 else { return [] }
    defer { freeifaddrs(list) }
    return sequence(first: list, next: { $0?.pointee.ifa_next }).prefix { $0 != nil }.compactMap { entry in
      guard let entry = entry?.pointee, let address = entry.ifa_addr, let mask = entry.ifa_netmask else { return nil }
      let interface = String(cString: entry.ifa_name)
      let isIPv6 = address.pointee.sa_family == AF_INET6
      let size = isIPv6 ? MemoryLayout<sockaddr_in6>.size : MemoryLayout<sockaddr_in>.size
      var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
      // Fails for link-layer addresses.
      guard interface != "lo",
        getnameinfo(address, socklen_t(size), &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) == 0
      else { return nil }
      let plain = text.lazy.map(UInt8.init(truncatingIfNeeded:)).prefix { $0 != 0 && $0 != UInt8(ascii: "%") }
      let maskBytes = UnsafeRawBufferPointer(start: mask, count: size).dropFirst(isIPv6 ? 8 : 4).prefix(isIPv6 ? 16 : 4)
      return NodeAddress(
        interface: interface, address: String(decoding: plain, as: UTF8.self),
        prefixLength: maskBytes.reduce(0) { $0 + $1.nonzeroBitCount })
    }
  }
}

extension TestbedNode {
  /// The addresses of all interfaces except loopback. Empty if the host is off.
  public var addresses: [NodeAddress] { (try? living().inNetwork { NodeAddress.all() }) ?? [] }
}
