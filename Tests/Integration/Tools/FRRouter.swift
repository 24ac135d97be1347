// FRR's vrrpd on a node, for tests with FRR as a peer.
//
// FRR uses macvlan devices with the virtual router's MAC address and its addresses. It turns their carrier off while the node is
// a Backup Router.

import ControlAPI
import NetworkTypes
import Testbed

/// A VRRPv3 router with both families, using multicast on `eth0`.
struct FRRouter {
  let node: TestbedNode
  var vrid = 12
  var priority: Int
  /// In milliseconds, a multiple of 10.
  var interval = 1000
  var ipv4 = "10.0.10.39/24"
  /// The first one is link-local.
  var ipv6 = ["fe80::39/64", "fd10::39/64"]

  /// The state in `show vrrp`.
  enum State: String {
    case initialize = "Initialize"
    case backup = "Backup"
    case active = "Master"
  }

  /// Creates the devices and starts FRR.
  /// - Returns: the processes of zebra and vrrpd, which run until they are stopped.
  func start() throws -> [NodeProcess] {
    // Otherwise the kernel of a Backup answers ARP requests on eth0 for the addresses of the macvlan devices.
    try node.require("sysctl", ["-w", "net.ipv4.conf.eth0.arp_ignore=1"])
    let hex = (vrid < 16 ? "0" : "") + String(vrid, radix: 16)
    try makeDevice("vrrp4-\(vrid)", "00:00:5e:00:01:\(hex)", [ipv4])
    try makeDevice("vrrp6-\(vrid)", "00:00:5e:00:02:\(hex)", ipv6)
    let addresses = ([ipv4] + ipv6).map { $0.prefix { $0 != "/" } }
    let lines = addresses.map { " vrrp \(vrid) \($0.contains(":") ? "ipv6" : "ip") \($0)" }
    try node.write(
      """
      interface eth0
       vrrp \(vrid) version 3
       vrrp \(vrid) priority \(priority)
       vrrp \(vrid) advertisement-interval \(interval)
      \(lines.joined(separator: "\n"))
      exit

      """, toRun: "frr/vrrpd.conf")
    try node.write("\n", toRun: "frr/zebra.conf")
    try node.write("\n", toRun: "frr/vtysh.conf")
    // They run as the user frr, which creates files there.
    try node.require("chown", ["-R", "frr:frr", "/run/frr"])
    return try ["zebra", "vrrpd"].map { daemon in
      try node.spawn(
        "/usr/lib/frr/\(daemon)",
        [
          "-f", "/run/frr/\(daemon).conf", "-i", "/run/frr/\(daemon).pid",
          "-z", "/run/frr/zserv.api", "--vty_socket", "/run/frr", "--log", "stdout",
        ])
    }
  }

  /// Nil while vrrpd does not answer.
  func state(_ family: IPFamily) throws -> State? {
    let shown = try node.run(
      "vtysh", ["--vty_socket", "/run/frr", "--config_dir", "/run/frr", "-d", "vrrpd", "-c", "show vrrp \(vrid)"])
    // There is one line for each family: ` Status (v4)                              Master`.
    let label = family == .ipv4 ? "Status (v4)" : "Status (v6)"
    let line = shown.output.split(separator: "\n").first { $0.contains(label) }
    return line?.split(separator: " ").last.flatMap { State(rawValue: String($0)) }
  }

  private func makeDevice(_ name: String, _ address: String, _ addresses: [String]) throws {
    if try node.run("ip", ["link", "show", name]).status.isSuccess { return }
    try ip(["link", "add", name, "link", "eth0", "type", "macvlan", "mode", "bridge"])
    try ip(["link", "set", "dev", name, "address", address])
    for address in addresses {
      try ip(["address", "add", address, "dev", name] + (address.contains(":") ? ["nodad"] : []))
    }
    try ip(["link", "set", name, "up"])
  }

  private func ip(_ arguments: [String]) throws {
    let result = try node.run("ip", arguments)
    guard result.status.isSuccess else { throw ControlFailure("ip \(arguments): \(result.output)") }
  }
}
