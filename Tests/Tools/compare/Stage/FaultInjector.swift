// Causes a fault on one node and repairs it, at the times that its length gives. It does the same for both daemons.

import CTestTools
import Glibc
import HostTools
import NetworkTypes
import Testbed

struct FaultInjector: Sendable {
  private static let helpers = "vipd-(launcher|checks|root)"
  private static let publicInterface = Subnet.public.interface

  private let fault: Fault
  private let node: StageNode
  private let stage: Stage
  /// Only for `port-queue`.
  private let slowLink: SlowLink?

  private var host: TestbedNode { node.host }
  private var testbed: Testbed { stage.testbed }

  init(_ fault: Fault, on node: StageNode, of stage: Stage) throws {
    self.fault = fault
    self.node = node
    self.stage = stage
    slowLink = fault == .portQueue ? try SlowLink(of: node.host, in: stage.testbed) : nil
  }

  /// Returns after the last repair, or at `end` if the fault lasts for good.
  func play(_ length: Length, from begin: Instant, until end: Instant) async throws {
    for period in length.periods {
      try await Task.sleep(until: begin + period.begin)
      try await cause()
      guard let repairTime = period.end else { return try await sustain(until: end) }
      try await sustain(until: begin + repairTime)
      try await repair()
    }
  }

  private func cause() async throws {
    switch fault {
    case .hostCrash: try testbed.killHost(host)
    case .hostPause:
      try testbed.partition(host)
      try await host.freeze()
    case .linkDown: try testbed.cutLink(of: host, interface: Self.publicInterface)
    case .privateLinkDown: try testbed.cutLink(of: host, interface: Subnet.private.interface)
    case .portSilent: try testbed.partition(host, interface: Self.publicInterface)
    case .portQueue: slowLink?.setDelay(.seconds(3600))
    case .portBlocked:
      // Outside of its bridge, a port has carrier and forwards nothing.
      try setPublicPort("down nomaster")
      try await Task.sleep(for: .milliseconds(100))
      try setPublicPort("up")
    case .firewall:
      try drop(#"iifname "eth*""#, at: "prerouting")
      try drop(#"oifname "eth*""#, at: "postrouting")
    case .firewallVRRP: try drop("meta l4proto 112", at: "input")
    case .daemonKill:
      // keepalived has two processes. Neither may live long enough to clean up after the other.
      try node.signal(SIGSTOP, to: node.daemon.rawValue)
      try node.signal(SIGKILL, to: node.daemon.rawValue)
    case .daemonStall: try node.signal(SIGSTOP, to: node.daemon.rawValue)
    case .helperKill: try node.signal(SIGKILL, to: Self.helpers)
    case .helperStall: try node.signal(SIGSTOP, to: Self.helpers)
    case .serviceCrash: try node.signal(SIGKILL, to: Service.processName)
    case .serviceStall: try node.signal(SIGSTOP, to: Service.processName)
    case .userlandStall: try node.signal(SIGSTOP, to: "\(Service.processName)|\(Self.helpers)")
    case .unitFailure:
      try node.service.preventStarts()
      try node.signal(SIGKILL, to: Service.processName)
    case .start: try node.startDaemon()
    case .restart: try await node.restartDaemon()
    case .stop: node.stopDaemon()
    case .reload: node.reloadDaemon()
    }
  }

  private func sustain(until end: Instant) async throws {
    // Spanning tree's Hello Time is 2 s.
    while fault == .portBlocked, .now() < end {
      try sendBPDU()
      try await Task.sleep(until: min(.now() + .seconds(2), end))
    }
    try await Task.sleep(until: end)
  }

  private func repair() async throws {
    switch fault {
    case .hostCrash:
      try node.boot(in: testbed)
      try stage.holders.begin(host)
      try node.startDaemon()
    case .hostPause:
      try testbed.heal(host)
      try host.thaw()
    case .linkDown, .privateLinkDown: try testbed.restoreLink(of: host)
    case .portSilent: try testbed.heal(host)
    case .portQueue: slowLink?.setDelay(.zero)
    case .portBlocked: try setPublicPort("master br0")
    case .firewall, .firewallVRRP: try host.require("nft", ["delete table inet firewall"])
    case .daemonKill, .stop: try await node.startDaemonAgain()
    case .daemonStall, .helperStall, .serviceStall, .userlandStall: try node.signal(SIGCONT, to: ".*")
    case .serviceCrash, .unitFailure: try node.service.repair()
    case .helperKill, .start, .restart, .reload: break
    }
  }

  // MARK: - Firewall and switch

  private func drop(_ packets: String, at hook: String) throws {
    let chain = "chain \(hook) { type filter hook \(hook) priority 0; \(packets) drop; }"
    try host.require("nft", ["table inet firewall { \(chain); }"])
  }

  private func setPublicPort(_ settings: String) throws {
    try testbed.wire.perform("ip link set \(host.ports(Self.publicInterface)[0]) \(settings)")
  }

  /// Sends a configuration BPDU to the node, which only counts it. IEEE 802.1D §9.3.1
  private func sendBPDU() throws {
    let bridgeGroup: [UInt8] = [0x01, 0x80, 0xc2, 0, 0, 0]
    let source: [UInt8] = [0x02, 0, 0, 0, 0, 0xff]
    let lengthAndLLC: [UInt8] = [0, 38, 0x42, 0x42, 0x03]
    let frame = bridgeGroup + source + lengthAndLLC + [UInt8](repeating: 0, count: 43)
    let port = try host.ports(Self.publicInterface)[0]
    let socket = try Descriptor(testbed.wire.living().inNetwork { vipd_open_frame_socket(port) }, for: port)
    guard send(socket.number, frame, frame.count, 0) == frame.count else { throw TestbedError(port, errno: errno) }
  }
}

extension Task<Never, Never> {
  /// - Throws: `CancellationError`, so that an interrupted run causes no further faults.
  static func sleep(until moment: Instant) async throws {
    await HostTools.sleep(until: moment)
    try checkCancellation()
  }
}
