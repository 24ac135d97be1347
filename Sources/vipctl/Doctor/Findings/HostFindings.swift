import Configuration
import Glibc
import HostTools
import NetworkTypes
import ProblemTypes
import Status
import TextOutput

/// Checks this host's interfaces, and that keepalived does not have the same addresses.
enum HostFindings {
  /// Problems with the interfaces that the file or the node's addresses refer to.
  static func interfaces(of context: DoctorContext) -> [Problem] {
    let used = Set(context.vrrpInterfaces + context.interfaces.filter { context.namedInterfaces.contains($0.name) })
    let lost = context.node.addresses.filter { address in !context.interfaces.contains { $0.holds(address) } }
      .map { address in
        Problem(
          .interface, .error, "\(address)", seen: "no interface of this host has this node's address",
          why: "advertisements can be neither sent from it nor received",
          advice: "correct `nodes` in the cluster file, or give the host this address", fix: ["ip -brief address"])
      }
    let withoutLink = used.sorted { $0.index < $1.index }.compactMap(linkProblem)
    return missingInterfaces(of: context, severity: .error) + lost + withoutLink + misplacedAddresses(in: context)
  }

  static func missingInterfaces(of context: DoctorContext, severity: Problem.Severity) -> [Problem] {
    context.namedInterfaces.subtracting(context.interfaces.map(\.name)).sorted().map { name in
      Problem(
        .interface, severity, name, seen: "this host does not have this interface",
        why: "the virtual routers on it do not participate", advice: "correct `interface`", fix: ["ip -brief link"])
    }
  }

  private static func misplacedAddresses(in context: DoctorContext) -> [Problem] {
    let interfaces = context.interfaces.map(\.link.interface)
    let problems = context.placedRouters.flatMap { router in
      MisplacedAddress.problems(of: router.configuration, in: router.placement, among: interfaces)
    }
    return problems.map { problem in
      var finding = problem
      finding.consequence = problem.kind.consequence
      finding.fix.commands = ["ip -brief address"]
      return finding
    }
  }

  private static func linkProblem(of interface: HostInterface) -> Problem? {
    guard interface.isUp else {
      return Problem(
        .interface, .error, interface.name, seen: "it is down", why: "the virtual routers on it do not participate",
        advice: "set the interface up, unless it is down on purpose",
        fix: ["ip -brief link show dev \(interface.name.shellWord)"])
    }
    guard !interface.hasCarrier else { return nil }
    return Problem(
      .interface, .error, interface.name, seen: "it has no carrier",
      why: "no cable is connected, and the virtual routers on it do not participate",
      fix: ["ethtool \(interface.name.shellWord)"]
    )
  }

  /// A keepalived that has one of vipd's addresses: one that runs, or one that starts at the next boot.
  static func keepalived(beside context: DoctorContext) async -> Problem? {
    guard context.status != nil else { return nil }
    let running = KeepalivedProcess.running
    let isEnabled = await Programs.run("systemctl", ["is-enabled", "keepalived"])?.isSuccess == true
    let configured = (running.isEmpty && isEnabled ? [KeepalivedProcess()] : running).flatMap(\.virtualAddresses)
    let own = context.virtualAddresses.map(\.ip)
    guard let (address, file) = configured.first(where: { own.contains($0.address) }) else { return nil }
    return Problem(
      .keepalived, .warning, "keepalived",
      seen:
        "it \(running.isEmpty ? "starts at the next boot" : "runs on this host") alongside vipd and has \(address) too",
      why: Problem.Kind.keepalived.consequence,
      advice: "remove that vrrp_instance from \(file); disable keepalived only if nothing else needs it",
      fix: ["grep -n -e vrrp_instance -e virtual_server -e \(address) \(file.shellWord)"])
  }
}
