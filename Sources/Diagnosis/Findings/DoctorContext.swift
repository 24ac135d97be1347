// The input of all checks: the cluster file, this host's node and interfaces, and the status of the running vipd.

import ClusterConfiguration
import ControlAPI
import Glibc
import NetworkTypes
import VRRP

public struct DoctorContext: Sendable {
  /// The cluster file that `configuration` was read from.
  public struct File: Sendable {
    var path: String
    /// As in `ClusterFile.Outcome`.
    var digest: String

    public init(path: String, digest: String) { (self.path, self.digest) = (path, digest) }
  }

  public var configuration: ClusterConfiguration
  public var file: File
  public var node: ClusterConfiguration.Node
  public var interfaces: [HostInterface]
  /// Nil if vipd does not run.
  public var status: NodeStatus?

  public init(
    configuration: ClusterConfiguration, file: File, node: ClusterConfiguration.Node,
    interfaces: [HostInterface], status: NodeStatus? = nil
  ) {
    self.configuration = configuration
    self.file = file
    self.node = node
    self.interfaces = interfaces
    self.status = status
  }

  /// The virtual routers that have this node as a member.
  var routers: [ClusterConfiguration.VirtualRouter] {
    configuration.virtualRouters.filter { router in configuration.participants(in: router).contains(node) }
  }

  /// The other nodes of its virtual routers, in the file's order.
  public var peers: [ClusterConfiguration.Node] {
    configuration.nodes.filter { other in
      other.name != node.name && routers.contains { configuration.participants(in: $0).contains(other) }
    }
  }

  /// The interfaces for advertisements: those that the file names, or that have the node's addresses.
  var vrrpInterfaces: [HostInterface] {
    let named = Set(routers.compactMap(\.interface))
    let isImplied = routers.contains { $0.interface == nil }
    return interfaces.filter { interface in
      named.contains(interface.name) || isImplied && node.addresses.contains(where: interface.holds)
    }
  }

  /// The interface for a virtual address.
  func interface(of address: VirtualAddress, in router: ClusterConfiguration.VirtualRouter) -> HostInterface? {
    let usual = interface(named: address.interface ?? router.interface, in: router, or: address.address.family)
    guard address.interface == nil, usual.map({ address.address.sharesNetwork(with: $0.addresses) }) != true else {
      return usual
    }
    return interfaces.first { address.address.sharesNetwork(with: $0.addresses) } ?? usual
  }

  /// The interface with this name; without a name, the one that has the node's address.
  private func interface(
    named name: String?, in router: ClusterConfiguration.VirtualRouter, or family: IPFamily
  ) -> HostInterface? {
    if let name { return interfaces.first { $0.name == name } }
    let own = configuration.address(of: node, in: router, family)
    return interfaces.first { interface in own.map(interface.holds) ?? false }
  }

  /// The virtual addresses of those virtual routers.
  var virtualAddresses: [InterfaceAddress] { routers.flatMap(\.addresses).map(\.address) }

  /// The interfaces for virtual addresses, sorted by index.
  var carryingInterfaces: [HostInterface] {
    let carriers = Set(
      routers.flatMap { router in router.addresses.compactMap { interface(of: $0, in: router) } })
    return interfaces.filter(carriers.contains)
  }
}

/// An interface of this host.
public struct HostInterface: Sendable, Hashable {
  var name: String
  var index: Int
  var isUp: Bool
  var hasCarrier: Bool
  public var addresses: [InterfaceAddress] = []
  /// Nil if it is not an Ethernet interface.
  var hardwareAddress: MACAddress?

  var isLoopback: Bool { name == "lo" }

  func holds(_ address: IPAddress) -> Bool { addresses.contains { $0.address == address } }
}

extension HostInterface {
  /// All interfaces of this host, sorted by index.
  public static func all() -> [HostInterface] {
    var list: UnsafeMutablePointer<ifaddrs>?
    guard getifaddrs(&list) == 0 else { return [] }
    defer { freeifaddrs(list) }
    var found: [String: HostInterface] = [:]
    var next = list
    while let entry = next?.pointee {
      let name = String(cString: entry.ifa_name)
      var interface =
        found[name]
        ?? HostInterface(
          name: name, index: Int(if_nametoindex(name)), isUp: entry.ifa_flags & UInt32(IFF_UP) != 0,
          hasCarrier: entry.ifa_flags & UInt32(IFF_RUNNING) != 0)
      let bytes = Self.bytes(of: entry.ifa_addr)
      if let address = IPAddress(bytes: bytes),
        let held = InterfaceAddress(
          address: address, prefixLength: Self.bytes(of: entry.ifa_netmask).reduce(0) { $0 + $1.nonzeroBitCount })
      {
        interface.addresses.append(held)
      }
      interface.hardwareAddress = MACAddress(bytes: bytes) ?? interface.hardwareAddress
      found[name] = interface
      next = entry.ifa_next
    }
    return found.values.sorted { $0.index < $1.index }
  }

  /// The IP or Ethernet address in a socket address. Empty if there is none.
  private static func bytes(of address: UnsafeMutablePointer<sockaddr>?) -> [UInt8] {
    guard let address else { return [] }
    let memory = UnsafeRawBufferPointer(start: address, count: MemoryLayout<sockaddr_in6>.size)
    return switch CInt(address.pointee.sa_family) {
    case AF_INET: Array(memory[4..<8])
    case AF_INET6: Array(memory[8..<24])
    // packet(7), sockaddr_ll: the address's length is its twelfth byte, and the address follows.
    case AF_PACKET where memory[11] == 6: Array(memory[12..<18])
    default: []
    }
  }
}
