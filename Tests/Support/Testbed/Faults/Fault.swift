/// What can happen to one node of a cluster. `FaultInjector` causes it.
public enum Fault: String, CaseIterable, Sendable {
  case hostCrash = "host-crash"
  case hostPause = "host-pause"
  case linkDown = "link-down"
  case privateLinkDown = "private-link-down"
  case portSilent = "port-silent"
  case portQueue = "port-queue"
  case portBlocked = "port-blocked"
  case portDropsIP = "port-drops-ip"
  case ipv6Loss = "ipv6-loss"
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
  case backendFailure = "backend-failure"
  case backendStall = "backend-stall"
  case start
  case restart
  case stop
  case drain
  case reload
  case rejectedReload = "rejected-reload"
  case nothing

  public var meaning: String {
    switch self {
    case .hostCrash: "the host loses power, and boots afterwards"
    case .hostPause: "all processes are frozen and frames are lost, as in a paused virtual machine"
    case .linkDown: "the link to the clients has no carrier"
    case .privateLinkDown: "the link to the private network has no carrier"
    case .portSilent: "the switch port loses all frames, and keeps its carrier"
    case .portQueue: "the switch port holds all frames back, and delivers them afterwards"
    case .portBlocked: "the link bounces, and spanning tree blocks the port: only BPDUs arrive"
    case .portDropsIP: "the switch drops the node's IP packets, and passes its other frames"
    case .ipv6Loss: "the host loses its own IPv6 addresses, and all clients use IPv4"
    case .firewall: "the host's firewall drops all IP packets from and to the network"
    case .firewallVRRP: "the host's firewall drops incoming VRRP"
    case .daemonKill: "the daemon gets SIGKILL, and is started afterwards"
    case .daemonStall: "only the daemon is stalled"
    case .helperKill: "vipd's helpers and their launcher get SIGKILL; keepalived has none"
    case .helperStall: "vipd's helpers are stalled; keepalived has none"
    case .serviceCrash: "the service gets SIGKILL, and is started afterwards"
    case .serviceStall: "the service is stalled"
    case .userlandStall: "the service and vipd's helpers are stalled, as without memory"
    case .unitFailure: "the unit crashes if it runs, and does not start"
    case .backendFailure: "something that the health check depends on fails, and the service works"
    case .backendStall: "something that the health check depends on hangs, and the service works"
    case .start: "the daemon starts for the first time; `holder` is the preferred node"
    case .restart: "the daemon gets the signal of `systemctl restart`, and is started again"
    case .stop: "the daemon gets SIGTERM, as from `systemctl stop`, and is started afterwards"
    case .drain: "`vipctl drain`, and `vipctl resume` afterwards. keepalived has no such command, and is stopped"
    case .reload: "the daemon gets SIGHUP, with an unchanged file"
    case .rejectedReload: "a reload of a file with a typo; a second later, vipd's helper for checks is killed"
    case .nothing: "nothing at all"
    }
  }

  /// Whether the daemon does not run while the fault lasts.
  public var endsDaemon: Bool { [.hostCrash, .daemonKill, .stop].contains(self) }
}
