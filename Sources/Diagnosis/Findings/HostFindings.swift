// Checks this host's interfaces and scripts, and that keepalived does not run.

import ClusterConfiguration
import Glibc
import HostTools
import NetworkTypes

enum HostFindings {
  /// The interfaces that the file or the node's addresses refer to.
  static func interfaces(of context: DoctorContext) -> [Finding] {
    let named = Set(context.routers.flatMap { [$0.interface] + $0.addresses.map(\.interface) }.compactMap(\.self))
    let missing = named.subtracting(context.interfaces.map(\.name)).sorted().map { name in
      Finding(
        .interface, .error, name, seen: "this host does not have this interface",
        why: "the virtual routers on it do not participate", fix: ["ip -brief link"])
    }
    let used = Set(context.vrrpInterfaces + context.interfaces.filter { named.contains($0.name) })
    let lost = context.node.addresses.filter { address in !context.interfaces.contains { $0.holds(address) } }
      .map { address in
        Finding(
          .interface, .error, "\(address)", seen: "no interface of this host has this node's address",
          why: "advertisements can be neither sent from it nor received", fix: ["ip -brief address"])
      }
    return missing + lost
      + used.filter { !$0.isUp || !$0.hasCarrier }.sorted { $0.index < $1.index }.map { interface in
        Finding(
          .interface, .error, interface.name, seen: interface.isUp ? "it has no carrier" : "it is down",
          why: (interface.isUp ? "no cable is connected, and " : "") + "the virtual routers on it do not participate",
          fix: [interface.isUp ? "ethtool \(interface.name)" : "ip link set dev \(interface.name) up"])
      }
  }

  static func keepalived(beside context: DoctorContext) -> Finding? {
    guard context.status != nil,
      SmallFile.names(in: "/proc").contains(where: { process in
        // A zombie process does not have a command line.
        SmallFile.text("/proc/\(process)/comm") == "keepalived\n"
          && SmallFile.text("/proc/\(process)/cmdline")?.isEmpty == false
      })
    else { return nil }
    return Finding(
      .keepalived, .warning, "keepalived", seen: "it runs on this host beside vipd",
      why: "if both have the same virtual router, one of them removes the address while the other one holds it",
      fix: ["systemctl disable --now keepalived"])
  }

  /// KVM's clock stops while the virtual machine is paused, and the lease with it.
  static func stoppingClock(of context: DoctorContext) -> Finding? {
    let path = "/sys/devices/system/clocksource/clocksource0/current_clocksource"
    guard context.routers.contains(where: \.needsMajority), !context.node.isWitness,
      SmallFile.text(path) == "kvm-clock\n"
    else { return nil }
    return Finding(
      .clock, .note, "kvm-clock", seen: "this clock may stop while the virtual machine is paused",
      why:
        "after a pause or a snapshot with memory, two hosts may have the address for 3.3 s (or `vipctl drain` first)",
      fix: ["echo tsc >\(path)"])
  }

  /// Scripts that vipd will not be able to start.
  static func scripts(of context: DoctorContext) -> [Finding] {
    guard context.status == nil else { return [] }
    let tracked = Set(context.routers.flatMap { $0.trackers.map(\.tracker) })
    return context.configuration.trackers.filter { tracked.contains($0.name) }.compactMap { tracker in
      guard case .script(.program(let path, _)) = tracker.kind else { return nil }
      var file = stat()
      let isMissing = stat(path, &file) != 0
      // Scripts run as an unprivileged user, so the file must be executable for others.
      guard isMissing ? errno == ENOENT : file.st_mode & 0o001 == 0 else { return nil }
      let name = path.split(separator: "/").last.map(String.init) ?? "script"
      return Finding(
        .tracker, .error, tracker.name.rawValue,
        seen: "\(path) is not \(isMissing ? "on this host" : "executable for the user that vipd runs as")",
        why: "the tracker counts as failed, and this node does not take over from healthy nodes",
        fix: [(isMissing ? "install -D -m 755 \(name.shellWord) " : "chmod a+rx ") + path.shellWord])
    }
  }
}
