// What a node does for clients: it runs an echo service, on the host or behind NAT, or it forwards to one.
//
// The hosts have no systemd. A script with the name `systemctl` starts and stops the service, for both daemons.

import NetworkTypes
import Testbed

struct Service {
  static let checkPath = "/usr/local/sbin/check-service"
  static let systemctlPath = "/usr/local/sbin/systemctl"
  static let processName = "stub"

  let host: TestbedNode
  let setup: Setup

  /// Sets up a host that has just booted. The service starts now, unless it is a unit that follows the address.
  func install() throws {
    try host.write(checkScript, toRun: "sbin/check-service")
    try host.write(systemctlScript(), toRun: "sbin/systemctl")
    try host.write("#!/bin/sh\n", toRun: "sbin/journalctl")
    try host.perform("chmod 755 /run/sbin/*", "mount --bind /run/sbin /usr/local/sbin")
    if setup.has(.gateway) { return try becomeGateway() }
    if setup.has(.nat) { try publishPort() }
    if !setup.has(.unit) { try host.perform("systemctl start") }
  }

  /// Makes each start fail until ``repair()``.
  func preventStarts() throws { try host.write("", toRun: "service.broken") }

  /// Starts the service again unless it was stopped on purpose, as `Restart=always` does.
  func repair() throws { try host.perform("rm -f /run/service.broken", "systemctl recover") }

  // MARK: - Scripts

  private var checkScript: String {
    """
    #!/bin/bash
    exec 3<>/dev/tcp/\(setup.checkedAddress)/\(Conversation.port) && echo >&3 && read <&3

    """
  }

  /// Like systemd, it does one job at a time.
  private func systemctlScript() throws -> String {
    """
    #!/bin/sh
    exec 9>/run/service.lock && flock 9
    control() { \(setup.has(.nat) ? Self.inContainer : "") start-stop-daemon --quiet --pidfile /run/service.pid "$@" 9>&-; }
    start() {
      [ ! -e /run/service.broken ] &&
        control --start --oknodo --background --make-pidfile --startas '\(try Programs.beside("stub"))' -- echo
    }
    case $1 in
      start) touch /run/service.wanted && start ;;
      stop) rm -f /run/service.wanted && control --stop --oknodo --retry KILL/5 ;;
      recover) [ ! -e /run/service.wanted ] || start ;;
      show) control --status && echo active || echo failed ;;
      is-system-running) echo running ;;
    esac

    """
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
      rules.append("fib daddr type local tcp dport \(Conversation.port) dnat \(nftFamily) to \(container)")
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
