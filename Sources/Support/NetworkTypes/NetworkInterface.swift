// Interfaces, addresses, and received packets: the types that LinuxNetwork, which talks to the kernel, shares with the
// modules that make the decisions.

/// One network interface as the kernel reports it.
public struct NetworkInterface: Sendable, Hashable {
  public var index: Int
  public var name: String
  /// The MAC address; nil if the link layer does not have six-byte addresses, as in a tunnel.
  public var hardwareAddress: MACAddress?
  /// Whether the interface is administratively up, with carrier, and operational: `IFF_UP`, `IFF_LOWER_UP`, and
  /// `IFF_RUNNING`. The last one matters just after carrier returns, while the kernel still drops everything that is
  /// sent.
  public var isUp: Bool
  public var addresses: [HeldAddress]
  /// Whether it belongs to a VRF, which has routing tables of its own.
  public var isInVRF = false
  /// Whether it is a dummy interface, or a VRF's own device. Like `lo`, these only hold addresses.
  public var isPlaceholder = false

  /// Whether nothing that is sent on it leaves this host.
  public var isLocalOnly: Bool { name == "lo" || isPlaceholder }

  /// Whether vipd may choose this interface for a virtual address by itself. No client reaches `lo`, a dummy, or a
  /// bridge of Docker. Other bridges for containers, such as lxdbr0, can be real networks.
  public var mayReachClients: Bool { !isLocalOnly && !Self.isDockerBridge(name) }

  public init(index: Int, name: String, hardwareAddress: MACAddress?, isUp: Bool, addresses: [HeldAddress] = []) {
    self.index = index
    self.name = name
    self.hardwareAddress = hardwareAddress
    self.isUp = isUp
    self.addresses = addresses
  }

  /// Whether an interface with this name connects containers or virtual machines on this host.
  public static func isForContainers(_ name: String) -> Bool {
    let prefixes = ["veth", "virbr", "cni", "flannel", "cali", "lxc", "lxd", "incus", "podman"]
    return isDockerBridge(name) || prefixes.contains(where: name.hasPrefix)
  }

  private static func isDockerBridge(_ name: String) -> Bool {
    // Docker names the bridge of a network `br-` and 12 hex digits. The prefix is not enough: a gateway's bridge may be
    // called br-lan.
    let hasNetworkID = name.hasPrefix("br-") && name.count == 15 && name.dropFirst(3).allSatisfy(\.isHexDigit)
    return hasNetworkID || name.hasPrefix("docker")
  }

  /// The host's own addresses that an admin has chosen. Only they show which network the interface belongs to, because
  /// any host can send a router advertisement.
  public var configuredAddresses: [InterfaceAddress] {
    addresses.filter { !$0.isOurs && !$0.isAutoconfigured }.map(\.address)
  }

  /// Whether the interface has the address and can use it.
  public func holds(_ address: IPAddress) -> Bool {
    addresses.contains { $0.ip == address && $0.isUsable }
  }
}

/// An address of an interface.
public struct HeldAddress: Sendable, Hashable {
  public var address: InterfaceAddress
  /// The address without its prefix length.
  public var ip: IPAddress { address.ip }
  /// Whether vipd installed it, as its metric shows.
  public var isOurs: Bool
  /// Whether the host can use the address. False during duplicate address detection, and after it has failed: the host
  /// neither answers for the address nor sends from it. RFC 4862 §5.4
  public var isUsable: Bool
  /// Whether duplicate address detection has failed: another host answered for it, and it stays unusable.
  public var isDuplicate: Bool
  /// IPv4: whether the interface already had another address in the same network. The host sends from that one.
  public var isSecondary: Bool
  /// Whether the kernel removes it at the end of its lifetime.
  public var isLeased: Bool
  /// IPv6: whether it comes from a router advertisement or from DHCPv6. Any host on the link can cause such an address.
  public var isAutoconfigured: Bool

  public init(
    address: InterfaceAddress, isOurs: Bool, isUsable: Bool = true, isDuplicate: Bool = false,
    isSecondary: Bool = false, isLeased: Bool = false, isAutoconfigured: Bool = false
  ) {
    self.isAutoconfigured = isAutoconfigured
    self.isLeased = isLeased
    self.isSecondary = isSecondary
    self.address = address
    self.isOurs = isOurs
    self.isUsable = isUsable
    self.isDuplicate = isDuplicate
  }
}

/// The payload of an IP datagram, with the header fields that the receive checks need. RFC 9568 §7.1
public struct ReceivedDatagram: Sendable, Hashable {
  public var payload: [UInt8]
  public var source: IPAddress
  public var destination: IPAddress
  /// The TTL (IPv4) or hop limit (IPv6) that it arrived with.
  public var hopLimit: UInt8
  /// The interface that it arrived on.
  public var interfaceIndex: Int

  public init(
    payload: [UInt8], source: IPAddress, destination: IPAddress, hopLimit: UInt8, interfaceIndex: Int
  ) {
    self.payload = payload
    self.source = source
    self.destination = destination
    self.hopLimit = hopLimit
    self.interfaceIndex = interfaceIndex
  }
}

/// One virtual address on one interface, to be installed or removed.
public struct AddressPlacement: Sendable, Hashable {
  public var address: InterfaceAddress
  /// The address without its prefix length.
  public var ip: IPAddress { address.ip }
  public var interfaceIndex: Int
  /// The address's label (IFA_LABEL); nil for none. It does not tell addresses apart, and the kernel sets it only when
  /// it adds one.
  public var label: String?

  public init(address: InterfaceAddress, interfaceIndex: Int, label: String? = nil) {
    self.address = address
    self.interfaceIndex = interfaceIndex
    self.label = label
  }

  public static func == (one: Self, other: Self) -> Bool {
    one.address == other.address && one.interfaceIndex == other.interfaceIndex
  }

  public func hash(into hasher: inout Hasher) {
    hasher.combine(address)
    hasher.combine(interfaceIndex)
  }
}
