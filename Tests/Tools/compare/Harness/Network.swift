// The hosts and addresses of a set-up.
//
//   client ── public (eth0) ──┬── n1, n2, n3 ──┬── private (eth1), with `two-networks`
//                     the virtual address      └── beyond (eth2) ── server, with `gateway`

import NetworkTypes
import Testbed

/// An IPv4 and an IPv6 subnet with the same number: 10.0.10.0/24 and fd10::/64.
enum Subnet: Int {
  case `public` = 10
  case `private` = 20
  case beyond = 30
  /// Inside each node, with `nat`.
  case container = 40

  /// The last part of an address.
  enum Host {
    static let virtual = 39
    static let server = 80
    static let client = 250

    static func node(_ number: Int) -> Int { 30 + number }
  }

  var interface: String {
    switch self {
    case .public: "eth0"
    case .private: "eth1"
    case .beyond: "eth2"
    // vipd knows a host's containers by this name.
    case .container: "docker0"
    }
  }

  func address(of host: Int, _ family: IPFamily) -> String {
    family == .ipv4 ? "10.0.\(rawValue).\(host)" : "fd\(rawValue)::\(host)"
  }

  func addressWithPrefix(of host: Int, _ family: IPFamily) -> String {
    address(of: host, family) + (family == .ipv4 ? "/24" : "/64")
  }
}

extension Setup {
  var families: [IPFamily] { has(.dualStack) ? [.ipv4, .ipv6] : [.ipv4] }

  var vrrpSubnet: Subnet { has(.twoNetworks) ? .private : .public }

  /// One for each family.
  var virtualAddresses: [String] { families.map { Subnet.public.address(of: Subnet.Host.virtual, $0) } }

  /// Where clients connect to, in each family.
  var serviceAddresses: [String] {
    guard has(.gateway) else { return virtualAddresses }
    return families.map { Subnet.beyond.address(of: Subnet.Host.server, $0) }
  }

  /// Where a node's check script connects to.
  var checkedAddress: String {
    if has(.gateway) { return Subnet.beyond.address(of: Subnet.Host.server, .ipv4) }
    if has(.nat) { return Subnet.container.address(of: Subnet.Host.server, .ipv4) }
    return "127.0.0.1"
  }

  var layout: TestbedLayout {
    var subnets = [Subnet.public]
    if has(.twoNetworks) { subnets.append(.private) }
    if has(.gateway) { subnets.append(.beyond) }
    var hosts = nodeNumbers.map { number in host("n\(number)", Subnet.Host.node(number), on: subnets) }
    if has(.gateway) { hosts.append(host("server", Subnet.Host.server, on: [.beyond])) }
    return TestbedLayout(nodes: hosts, client: host("client", Subnet.Host.client, on: [.public]))
  }

  private func host(_ name: String, _ host: Int, on subnets: [Subnet]) -> TestbedLayout.HostLayout {
    let interfaces = subnets.map { subnet in
      let addresses = families.map { subnet.addressWithPrefix(of: host, $0) }
      return TestbedLayout.Interface(subnet.interface, network: "\(subnet)", addresses: addresses)
    }
    return TestbedLayout.HostLayout(name, interfaces)
  }
}
