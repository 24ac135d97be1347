import NetworkTypes
import Testbed

/// What a node does for clients: it runs an echo service, on the host or behind NAT, or it forwards to one.
struct Service {
  let host: TestbedNode
  let setup: Setup

  /// Sets up a host that has just booted. The service starts now, unless it is a unit that follows the address.
  func install() throws {
    let unit = EchoUnit(on: host)
    try unit.install(checking: setup.checkedAddress, wrapper: setup.has(.nat) ? Self.inContainer : "")
    if setup.has(.gateway) { return try becomeGateway() }
    if setup.has(.nat) { try publishPort() }
    if !setup.has(.unit) { try unit.start() }
  }

  // MARK: - NAT

  private static let inContainer = "nsenter --net=/run/netns/container"

  private func publishPort() throws {
    let subnet = Subnet.container
    try host.perform(
      "ip netns add container",
      "ip link add \(subnet.interface) up type veth peer name eth0 netns container",
      "\(Self.inContainer) ip link set eth0 up")
    var rules = ["type nat hook prerouting priority -100"]
    for family in setup.families {
      let (nftFamily, flags) = family == .ipv4 ? ("ip", "") : ("ip6", "nodad")
      try host.perform(
        "ip address add \(subnet.addressWithPrefix(of: 1, family)) dev \(subnet.interface) \(flags)",
        "\(Self.inContainer) ip address add \(subnet.addressWithPrefix(of: Subnet.Host.server, family)) dev eth0 \(flags)",
        "\(Self.inContainer) ip route add default via \(subnet.address(of: 1, family))")
      let container = subnet.address(of: Subnet.Host.server, family)
      rules.append("fib daddr type local tcp dport \(EchoConnection.port) dnat \(nftFamily) to \(container)")
    }
    try forward(with: rules)
  }

  private func becomeGateway() throws {
    try forward(with: ["type nat hook postrouting priority 100", "oifname \(Subnet.beyond.interface) masquerade"])
  }

  private func forward(with rules: [String]) throws {
    try host.perform("sysctl -w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")
    try host.require("nft", ["table inet service { chain translate { \(rules.joined(separator: "; ")); }; }"])
  }
}
