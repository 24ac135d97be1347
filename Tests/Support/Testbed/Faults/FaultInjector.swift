import CTestTools
import Glibc
import HostTools
import NetworkTypes

/// Causes a fault on one node of a cluster, and repairs it. Only `drain` depends on the daemon that runs there.
public struct FaultInjector: Sendable {
  private static let helpers = "vipd-(launcher|checks|root)"

  private let fault: Fault
  private let node: String
  private let cluster: Cluster
  private let interface: String?
  /// Only for `port-queue`.
  private let slowLink: SlowLink?

  private var host: TestbedNode { cluster[node] }
  private var testbed: Testbed { cluster.testbed }
  private var program: DaemonUnderTest { cluster.program(on: node) }
  private var service: EchoUnit { EchoUnit(on: host) }

  /// Prepares a fault. Those of the service and its backend need an ``EchoUnit`` on the node.
  ///
  /// - Parameter interface: the one that a fault of a link or a switch port hits. Default: all.
  public init(_ fault: Fault, on node: String, of cluster: Cluster, interface: String? = nil) throws {
    self.fault = fault
    self.node = node
    self.cluster = cluster
    self.interface = interface
    slowLink = fault == .portQueue ? try SlowLink(of: cluster[node], in: cluster.testbed) : nil
  }

  public func cause() async throws {
    switch fault {
    case .hostCrash: try testbed.killHost(host)
    case .hostPause:
      try testbed.partition(host)
      try await host.freeze()
    case .linkDown, .privateLinkDown: try testbed.cutLink(of: host, interface: interface)
    case .portSilent: try testbed.partition(host, interface: interface)
    case .portQueue: slowLink?.setDelay(.seconds(3600))
    case .portBlocked:
      // Outside of its bridge, a port has carrier and forwards nothing.
      try setPort("down nomaster")
      try await Task.sleep(for: .milliseconds(100))
      try setPort("up")
    case .portDropsIP: try dropIPAtSwitch()
    case .ipv6Loss: try changeOwnIPv6Addresses("delete")
    case .firewall:
      try drop(#"iifname "eth*""#, at: "prerouting")
      try drop(#"oifname "eth*""#, at: "postrouting")
    case .firewallVRRP: try drop("meta l4proto 112", at: "input")
    case .daemonKill:
      // keepalived has two processes. Neither may live long enough to clean up after the other.
      try host.signal(SIGSTOP, to: program.name)
      try host.signal(SIGKILL, to: program.name)
    case .daemonStall: try host.signal(SIGSTOP, to: program.name)
    case .helperKill: try host.signal(SIGKILL, to: Self.helpers)
    case .helperStall: try host.signal(SIGSTOP, to: Self.helpers)
    case .serviceCrash: try service.crash()
    case .serviceStall: try host.signal(SIGSTOP, to: EchoUnit.processName)
    case .userlandStall: try host.signal(SIGSTOP, to: "\(EchoUnit.processName)|\(Self.helpers)")
    case .unitFailure:
      try service.preventStarts()
      try service.crash()
    case .backendFailure: try service.setBackend(.failing)
    case .backendStall: try service.setBackend(.hanging)
    case .start: try cluster.start(node)
    case .restart:
      try cluster.daemon(node).send(program.restartSignal)
      try await cluster.startAgain(node)
    case .drain where program.name == "vipd": try host.require(Programs.beside("vipctl"), ["drain"])
    case .stop, .drain: try cluster.daemon(node).terminate()
    case .reload: try cluster.daemon(node).send(SIGHUP)
    case .rejectedReload:
      try host.perform("echo 'typo: true' >>\(program.filePath)")
      try cluster.daemon(node).send(SIGHUP)
      try await Task.sleep(for: .seconds(1))
      try host.signal(SIGKILL, to: "vipd-checks")
    case .nothing: break
    }
  }

  /// Keeps the fault up until `end`.
  public func sustain(until end: Instant) async throws {
    // Spanning tree's Hello Time is 2 s.
    while fault == .portBlocked, .now() < end {
      try sendBPDU()
      try await Task.sleep(until: min(.now() + .seconds(2), end))
    }
    try await Task.sleep(until: end)
  }

  public func repair() async throws {
    switch fault {
    case .hostCrash: try await cluster.boot(node)
    case .hostPause:
      try testbed.heal(host)
      try host.thaw()
    case .linkDown, .privateLinkDown: try testbed.restoreLink(of: host)
    case .portSilent: try testbed.heal(host)
    case .portQueue: slowLink?.setDelay(.zero)
    case .portBlocked: try setPort("master br0")
    case .portDropsIP: try testbed.wire.require("nft", ["delete table bridge drop_\(node)"])
    case .ipv6Loss: try changeOwnIPv6Addresses("add")
    case .firewall, .firewallVRRP: try host.require("nft", ["delete table inet firewall"])
    case .drain where program.name == "vipd": try host.require(Programs.beside("vipctl"), ["resume"])
    case .daemonKill, .stop, .drain: try await cluster.startAgain(node)
    case .daemonStall, .helperStall, .serviceStall, .userlandStall: try host.signal(SIGCONT, to: ".*")
    case .serviceCrash, .unitFailure: try service.repair()
    case .backendFailure, .backendStall: try service.setBackend(.working)
    case .helperKill, .start, .restart, .reload, .rejectedReload, .nothing: break
    }
  }

  // MARK: - Firewall, addresses, and switch

  private func drop(_ packets: String, at hook: String) throws {
    let chain = "chain \(hook) { type filter hook \(hook) priority 0; \(packets) drop; }"
    try host.require("nft", ["table inet firewall { \(chain); }"])
  }

  private func changeOwnIPv6Addresses(_ command: String) throws {
    for interface in host.layout.interfaces {
      for address in interface.addresses where address.contains(":") {
        try host.require("ip", ["address", command, address, "dev", interface.name])
      }
    }
  }

  private func dropIPAtSwitch() throws {
    let ports = try host.ports(interface).joined(separator: ", ")
    let rules = ["iifname", "oifname"].map { side in "\(side) { \(ports) } ether type { ip, ip6 } drop" }
    try testbed.filterAtSwitch(table: "drop_\(node)", rules)
  }

  private func setPort(_ settings: String) throws {
    try testbed.wire.perform("ip link set \(host.ports(interface)[0]) \(settings)")
  }

  /// Sends a configuration BPDU to the node, which only counts it. IEEE 802.1D §9.3.1
  private func sendBPDU() throws {
    let bridgeGroup: [UInt8] = [0x01, 0x80, 0xc2, 0, 0, 0]
    let source: [UInt8] = [0x02, 0, 0, 0, 0, 0xff]
    let lengthAndLLC: [UInt8] = [0, 38, 0x42, 0x42, 0x03]
    let frame = bridgeGroup + source + lengthAndLLC + [UInt8](repeating: 0, count: 43)
    let port = try host.ports(interface)[0]
    let socket = try Descriptor(testbed.wire.living().inNetwork { vipd_open_frame_socket(port) }, for: port)
    guard send(socket.number, frame, frame.count, 0) == frame.count else { throw TestbedError(port, errno: errno) }
  }
}

extension Cluster {
  /// Causes a fault, and returns what repairs it.
  @discardableResult
  public func inject(_ fault: Fault, on node: String) async throws -> FaultInjector {
    let injector = try FaultInjector(fault, on: node, of: self)
    try await injector.cause()
    return injector
  }
}

extension Task<Never, Never> {
  /// - Throws: `CancellationError`, so that an interrupted run causes no further faults.
  public static func sleep(until moment: Instant) async throws {
    await HostTools.sleep(until: moment)
    try checkCancellation()
  }
}
