// One set-up in the language of each daemon, side by side. vipd has its defaults, except that `web-proxy` has what its
// examples advise. keepalived has what an expert would give it to match that.
//
// keepalived gets vipd's priorities, and speaks version 3 to unicast peers as vipd does, so that a cluster can have
// both.

import NetworkTypes
import Repository
import Testbed

extension Setup {
  private static let vrid = 39

  /// Debian 13's, which `fetch-keepalived` unpacks.
  static let keepalivedPath = "\(Repository.root)/.build/keepalived/keepalived"

  func program(of contender: Contender, _ tuning: Tuning) -> DaemonUnderTest {
    guard contender != .vipd else { return .vipd(file: vipdFile) }
    return .keepalived(executable: Self.keepalivedPath) { node in
      keepalivedFile(for: node.name, tuning, isWeighted: contender == .weightedKeepalived)
    }
  }

  var vipdFile: String {
    var lines = ["cluster: comparison", "nodes:"]
    for number in nodeNumbers {
      let addresses = families.map { address(ofNode: number, $0) }
      lines.append("  - {name: n\(number), address: \(addresses)}")
    }
    if hasCheck { lines.append("trackers: {service: {script: [\(checkPath)]}}") }

    let addresses = families.map { family in
      let address = "'\(Subnet.public.addressWithPrefix(of: Subnet.Host.virtual, family))'"
      return has(.twoNetworks) ? "{address: \(address), interface: \(Subnet.public.interface)}" : address
    }
    var keys = ["name: service", "vrid: \(Self.vrid)", "addresses: [\(addresses.joined(separator: ", "))]"]
    if hasCheck { keys.append("track: [service]") }
    if canVerify { keys.append("verify: {tcp: \(EchoConnection.port), failover: \(has(.demotion))}") }
    if !vipdHooks.isEmpty { keys.append("notify: [\(vipdHooks.joined(separator: ", "))]") }
    if has(.noPreempt) { keys.append("preempt: false") }
    if has(.webProxy) { keys += ["interval: 300ms", "connections: keep"] }
    lines += ["virtual_routers:", "  - " + keys.joined(separator: "\n    ")]
    return lines.joined(separator: "\n") + "\n"
  }

  private var vipdHooks: [String] {
    func systemctl(_ verb: String, when roles: String) -> String {
      "{run: [\(EchoUnit.systemctlPath), \(verb)], when: [\(roles)], root: true}"
    }
    var hooks: [String] = []
    if has(.unit) { hooks += [systemctl("start", when: "active"), systemctl("stop", when: "backup, fault, stop")] }
    if has(.notifyRestart) { hooks.append(systemctl("restart", when: "active")) }
    if has(.notifyLog) { hooks.append("[\(EchoUnit.logScriptPath), $STATE]") }
    return hooks
  }

  /// keepalived needs an instance for each family, and a group to move them together.
  func keepalivedFile(for node: String, _ tuning: Tuning, isWeighted: Bool) -> String {
    var file = KeepalivedFile(families.map(keepalivedInstance))
    file.isSyncGroup = has(.dualStack)
    if tuning != .defaults {
      // After a split brain, the winner learns of the loser, and announces the address again.
      file.globals = ["vrrp_higher_prio_send_advert true", "vrrp_garp_master_refresh 60"]
      // vipd's VRRP thread has real-time priority too.
      if tuning == .expert { file.globals += ["vrrp_rt_priority 10", "vrrp_rlimit_rttime 1000000"] }
      for index in file.instances.indices { tune(&file.instances[index], isWeighted: isWeighted) }
    }
    return file.text(for: node, among: layout.nodes.filter { nodes.contains($0.name) })
  }

  private func keepalivedInstance(_ family: IPFamily) -> KeepalivedInstance {
    let address = Subnet.public.addressWithPrefix(of: Subnet.Host.virtual, family)
    var instance = KeepalivedInstance(
      priorities: ["n1": 250, "n2": 240, "n3": 230], addresses: ["\(address) dev \(Subnet.public.interface)"])
    instance.vrid = Self.vrid
    instance.interface = vrrpSubnet.interface
    instance.unicastTTL = 255
    if hasCheck { instance.scripts = [.init(name: "service", command: checkPath, interval: "1", weight: 0)] }
    if has(.noPreempt) { instance.more.append("nopreempt") }
    if family == .ipv4 { instance.more += keepalivedHooks }
    return instance
  }

  private func tune(_ instance: inout KeepalivedInstance, isWeighted: Bool) {
    if has(.webProxy) { instance.interval = "0.3" }
    // vipd's first failback waits as long. With a weight, this delay would be added to each failover.
    if !isWeighted, !has(.noPreempt) { instance.more.append("preempt_delay 10") }
    guard hasCheck else { return }
    // As in vipd, an error counts at once, and a hang after 2 s. `fall 2` would also delay the error.
    instance.scripts[0].timeout = 2
    if isWeighted { instance.scripts[0].weight = -50 }
  }

  private var keepalivedHooks: [String] {
    var lines: [String] = []
    if has(.unit) {
      lines.append("notify_master \"\(EchoUnit.systemctlPath) start\"")
      lines += ["backup", "fault", "stop"].map { role in "notify_\(role) \"\(EchoUnit.systemctlPath) stop\"" }
    }
    if has(.notifyRestart) { lines.append("notify_master \"\(EchoUnit.systemctlPath) restart\"") }
    if has(.notifyLog) { lines.append("notify \(EchoUnit.logScriptPath)") }
    return lines
  }

  private var checkPath: String { has(.unit) ? EchoUnit.unitCheckPath : EchoUnit.serviceCheckPath }

  private func address(ofNode number: Int, _ family: IPFamily) -> String {
    vrrpSubnet.address(of: Subnet.Host.node(number), family)
  }
}
