import Configuration
import LinuxNetwork
import ProblemTypes
import TextOutput

/// Checks how fast bonds change ports. A bond loses all frames from the failure of a port until it changes to another
/// one. If that takes longer than VRRP waits, the other nodes take over from a host that works.
struct BondFindings {
  let context: DoctorContext

  var findings: [Problem] {
    guard let interval = context.routers.map(\.interval.duration).min() else { return [] }
    let underlyingInterfaces = context.vrrpInterfaces.flatMap { interface in stack(below: interface) }.uniqued
    return underlyingInterfaces.compactMap { interface in
      // With one port, there is nothing to change to.
      guard let bond = interface.link.bond, ports(of: interface).count > 1 else { return nil }
      return finding(for: bond, named: interface.name, interval: interval)
    }
  }

  /// The interface, and those that carry its frames: a VLAN's parent, the ports of a bridge, and so on.
  ///
  /// - Parameter depth: ends the search, because the two ends of a veth name each other as their parent.
  private func stack(below interface: HostInterface, depth: Int = 8) -> [HostInterface] {
    guard depth > 0 else { return [] }
    let lower = context.interfaces.filter { $0.index == interface.link.parent } + ports(of: interface)
    return [interface] + lower.flatMap { next in stack(below: next, depth: depth - 1) }
  }

  private func ports(of master: HostInterface) -> [HostInterface] {
    context.interfaces.filter { $0.link.master == master.index }
  }

  private func finding(for bond: HostLink.Bond, named name: String, interval: Duration) -> Problem? {
    let fix = ["cat /proc/net/bonding/\(name.shellWord)"]
    guard let (silence, settings) = bond.maxSilence else {
      return Problem(
        .bond, .warning, name, seen: "miimon and arp_interval are 0, so the bond does not notice a failed port",
        why: "a failed port cuts this host off, although it has another one", advice: "set miimon to 100", fix: fix)
    }
    // The last advertisement before the silence may be an interval old, and Backups wait for three. RFC 9568 §6.1
    let tolerated = interval * 2
    guard silence >= tolerated else { return nil }
    return Problem(
      .bond, .warning, name, seen: "it may need \(silence.written) to leave a failed port (\(settings))",
      why:
        "an interval of \(interval.written) tolerates less than \(tolerated.written), so a port change may cause a failover",
      advice: "lower the bond's times, or set `interval` to more than \((silence / 2).written)", fix: fix)
  }
}

extension HostLink.Bond {
  /// The time from a port's failure until the bond leaves it, and the settings that cause that. Nil if it never does.
  fileprivate var maxSilence: (time: Duration, settings: String)? {
    func milliseconds(_ time: Duration) -> Int { Int(time / .milliseconds(1)) }
    // A port fails after two intervals without a reply, and the bond notices that in the third.
    if arpInterval > .zero { return (arpInterval * 3, "arp_interval \(milliseconds(arpInterval))") }
    guard carrierInterval > .zero else { return nil }
    return (
      carrierInterval + downDelay, "miimon \(milliseconds(carrierInterval)), downdelay \(milliseconds(downDelay))"
    )
  }
}
