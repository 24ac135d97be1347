// A problem as `vipctl doctor` prints it: what was seen, why it matters, and what to do.

import ProblemTypes

extension Problem {
  /// A finding of the doctor.
  ///
  /// - Parameters:
  ///   - subject: the title: an interface, a node, a virtual router, or a setting.
  ///   - seen: what the doctor has observed.
  ///   - why: the consequence.
  ///   - advice: the change that solves it, if no harmless command can make it.
  ///   - commands: harmless commands, to run on `host`.
  ///   - host: nil for this host.
  public init(
    _ kind: Kind, _ severity: Severity, _ subject: String, seen: String, why: String, advice: String? = nil,
    fix commands: [String], on host: String? = nil
  ) {
    self.init(kind, severity: severity, subject: subject, seen, advice: advice)
    consequence = why
    fix.commands = commands
    fix.host = host
  }
}

/// The kinds that only the doctor finds. Each such finding has its own consequence and commands.
extension Problem.Kind {
  public static let interface: Self = "interface"
  public static let bond: Self = "bond"
  public static let capabilities: Self = "capabilities"
  public static let nonlocalBind: Self = "ip_nonlocal_bind"
  public static let reversePathFilter: Self = "rp_filter"
  public static let arpFilter: Self = "arp_filter"
  public static let networkManager: Self = "network_manager"
  public static let foreignVRID: Self = "foreign_vrid"
  public static let peerUnreachable: Self = "peer_unreachable"
  public static let peerUnreadable: Self = "peer_unreadable"
  public static let peerVersion: Self = "peer_version"
  public static let peerInterval: Self = "peer_interval"
  public static let peerAddresses: Self = "peer_addresses"
  public static let peerChecksum: Self = "peer_checksum"
  public static let addressInUse: Self = "address_in_use"
  /// This host's clock was set, or stops while the host sleeps.
  public static let clock: Self = "clock"
  /// Nodes were silent for long enough that another one took over, and then returned.
  public static let silences: Self = "silences"
  public static let daemon: Self = "daemon"
  /// A check that could not run.
  public static let notChecked: Self = "not_checked"
}

extension [Problem] {
  /// The exit status: 0 if there is no problem, 2 if something may fail, 3 if something does not work.
  public var exitCode: Int32 {
    switch worstFirst.first?.severity {
    case nil, .note?: 0
    case .warning?: 2
    case .error?, .critical?: 3
    }
  }
}
