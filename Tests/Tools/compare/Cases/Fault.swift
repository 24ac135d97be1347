// What fails, where, and for how long. `FaultInjector` causes it.

enum Fault: String, CaseIterable, Sendable {
  case hostCrash = "host-crash"
  case hostPause = "host-pause"
  case linkDown = "link-down"
  case privateLinkDown = "private-link-down"
  case portSilent = "port-silent"
  case portQueue = "port-queue"
  case portBlocked = "port-blocked"
  case firewall
  case firewallVRRP = "firewall-vrrp"
  case daemonKill = "daemon-kill"
  case daemonStall = "daemon-stall"
  case helperKill = "helper-kill"
  case helperStall = "helper-stall"
  case serviceCrash = "service-crash"
  case serviceStall = "service-stall"
  case userlandStall = "userland-stall"
  case unitFailure = "unit-failure"
  case start
  case restart
  case stop
  case reload

  var meaning: String {
    switch self {
    case .hostCrash: "the host loses power, and boots afterwards"
    case .hostPause: "all processes stand still and frames are lost, as in a paused virtual machine"
    case .linkDown: "the link to the clients has no carrier"
    case .privateLinkDown: "the link to the private network has no carrier"
    case .portSilent: "the switch port loses all frames, and keeps its carrier"
    case .portQueue: "the switch port holds all frames back, and delivers them afterwards"
    case .portBlocked: "the link bounces, and spanning tree blocks the port: only BPDUs arrive"
    case .firewall: "the host's firewall drops all IP packets from and to the network"
    case .firewallVRRP: "the host's firewall drops incoming VRRP"
    case .daemonKill: "the daemon gets SIGKILL, and is started afterwards"
    case .daemonStall: "only the daemon stands still"
    case .helperKill: "vipd's helpers and their launcher get SIGKILL; keepalived has none"
    case .helperStall: "vipd's helpers stand still; keepalived has none"
    case .serviceCrash: "the service gets SIGKILL, and is started afterwards"
    case .serviceStall: "the service stands still"
    case .userlandStall: "the service and vipd's helpers stand still, as without memory"
    case .unitFailure: "the unit crashes if it runs, and does not start"
    case .start: "the daemon starts for the first time; `holder` is the preferred node"
    case .restart: "`systemctl restart` of the daemon"
    case .stop: "`systemctl stop` of the daemon, and a start afterwards"
    case .reload: "`systemctl reload` of the daemon, with an unchanged file"
    }
  }

  /// An event that is over at once has no length of its own, but may be repeated.
  var lengths: [Length] {
    switch self {
    case .start: [.moment]
    case .restart, .reload, .helperKill: [.moment, .repeated]
    default: Length.allCases
    }
  }

  /// Whether the daemon does not run while the fault lasts.
  var endsDaemon: Bool { [.hostCrash, .daemonKill, .stop].contains(self) }

  /// Why this cannot happen in a set-up; nil if it can.
  func obstacle(in setup: Setup) -> String? {
    switch self {
    case .privateLinkDown: setup.has(.twoNetworks) ? nil : "needs two-networks"
    case .unitFailure: setup.has(.unit) ? nil : "needs unit"
    case .helperKill, .helperStall: setup.has(.script) || setup.has(.unit) ? nil : "needs script or unit"
    case .serviceCrash, .serviceStall, .userlandStall: setup.has(.gateway) ? "needs a service on the nodes" : nil
    default: nil
    }
  }
}

/// The nodes that a fault hits. A repeated fault stays on its node when the address moves.
enum Place: String, CaseIterable, Sendable {
  /// n1
  case holder
  /// n2
  case standby
  case all

  func includes(node number: Int) -> Bool {
    switch self {
    case .holder: number == 1
    case .standby: number == 2
    case .all: true
    }
  }
}

enum Length: String, CaseIterable, Sendable {
  case moment
  case twoSeconds = "2s"
  case fiveSeconds = "5s"
  case forGood = "for-good"
  /// For 2 s of every 3 s, eight times.
  case repeated

  /// When the fault begins and ends, counted from its first beginning. The end is nil if there is none.
  var periods: [(begin: Duration, end: Duration?)] {
    switch self {
    case .moment: [(.zero, .milliseconds(300))]
    case .twoSeconds: [(.zero, .seconds(2))]
    case .fiveSeconds: [(.zero, .seconds(5))]
    case .forGood: [(.zero, nil)]
    case .repeated: (0..<8).map { round in (.seconds(3 * round), .seconds(3 * round + 2)) }
    }
  }
}
