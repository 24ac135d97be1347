// One set-up in the language of each daemon, side by side. Timers and weights are left to each daemon's defaults,
// except that `web-proxy` has what vipd's examples advise.
//
// keepalived gets vipd's priorities, and speaks version 3 to unicast peers as vipd does, so that a cluster can have both.

import NetworkTypes
import Testbed

extension Setup {
  private static let vrid = 39

  var vipdFile: String {
    var lines = ["cluster: comparison", "nodes:"]
    for number in nodeNumbers {
      let addresses = families.map { address(ofNode: number, $0) }
      lines.append("  - {name: n\(number), address: \(addresses)}")
    }
    if has(.script) { lines.append("trackers: {service: {script: [\(Service.checkPath)]}}") }

    let addresses = families.map { family in
      let address = "'\(Subnet.public.addressWithPrefix(of: Subnet.Host.virtual, family))'"
      return has(.twoNetworks) ? "{address: \(address), interface: \(Subnet.public.interface)}" : address
    }
    var keys = ["name: service", "vrid: \(Self.vrid)", "addresses: [\(addresses.joined(separator: ", "))]"]
    if has(.script) { keys.append("track: [service]") }
    // A gateway has no service on the virtual address.
    if !has(.gateway) { keys.append("verify: {tcp: \(Conversation.port)}") }
    if has(.unit) { keys.append("units: [echo.service]") }
    if has(.noPreempt) { keys.append("preempt: false") }
    if has(.webProxy) { keys += ["interval: 300ms", "connections: keep"] }
    lines.append("virtual_routers: [{\(keys.joined(separator: ", "))}]")
    return lines.joined(separator: "\n") + "\n"
  }

  /// keepalived needs an instance for each family, and a group to move them together.
  func keepalivedFile(forNode number: Int) -> String {
    var lines = block("global_defs", ["vrrp_version 3", "script_user root", "enable_script_security"])
    if has(.script) { lines += block("vrrp_script service", ["script \(Service.checkPath)"]) }
    if has(.dualStack) { lines += block("vrrp_sync_group both", block("group", families.map(\.rawValue))) }
    for family in families { lines += keepalivedInstance(forNode: number, family) }
    return lines.joined(separator: "\n") + "\n"
  }

  private func keepalivedInstance(forNode number: Int, _ family: IPFamily) -> [String] {
    let peers = nodeNumbers.filter { $0 != number }.map { address(ofNode: $0, family) }
    let virtualAddress = Subnet.public.addressWithPrefix(of: Subnet.Host.virtual, family)
    var lines = [
      "interface \(vrrpSubnet.interface)",
      "virtual_router_id \(Self.vrid)",
      "priority \(260 - 10 * number)",
      "unicast_src_ip \(address(ofNode: number, family))",
      "unicast_ttl 255",
    ]
    lines += block("unicast_peer", peers)
    lines += block("virtual_ipaddress", ["\(virtualAddress) dev \(Subnet.public.interface)"])
    if has(.script) { lines += block("track_script", ["service"]) }
    if has(.noPreempt) { lines.append("nopreempt") }
    if has(.unit), family == .ipv4 {
      lines.append("notify_master \"\(Service.systemctlPath) start\"")
      lines += ["backup", "fault", "stop"].map { role in "notify_\(role) \"\(Service.systemctlPath) stop\"" }
    }
    return block("vrrp_instance \(family.rawValue)", lines)
  }

  private func address(ofNode number: Int, _ family: IPFamily) -> String {
    vrrpSubnet.address(of: Subnet.Host.node(number), family)
  }

  private func block(_ title: String, _ lines: [String]) -> [String] {
    ["\(title) {"] + lines.map { "  \($0)" } + ["}"]
  }
}
