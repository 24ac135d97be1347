import Glibc

/// A temporary cluster on this machine, for `Packaging/rehearse`, the system tests, and the benchmarks. Each node is a
/// set of namespaces, bridges connect them, and a client sends traffic.
///
/// The host's own network is not used, and everything is removed at the end: see TestbedDirectory.swift.
public final class Testbed: Sendable {
  public let layout: TestbedLayout
  public let nodes: [TestbedNode]
  /// The node that sends the traffic.
  public let client: TestbedNode
  /// The host with the bridges, one for each network.
  public let wire: TestbedNode

  private var networks: [String] { layout.networks }

  /// Creates the namespaces and connects them. First removes what test beds of ended processes left behind.
  public init(_ layout: TestbedLayout) throws(TestbedError) {
    // vipd's helpers run as other users, and must be able to read the hosts' files. The hosts inherit this mask.
    umask(0o022)
    let directory = try TestbedDirectory()
    let hosts = (layout.nodes + [layout.client, .init("wire", [])]).enumerated().map {
      TestbedNode($1, index: $0, in: directory)
    }
    self.layout = layout
    nodes = hosts.dropLast(2)
    client = hosts[nodes.count]
    wire = hosts[nodes.count + 1]
    do throws(TestbedError) {
      try wire.powerOn()
      // A switch's ports send nothing of their own.
      try wire.require("sh", ["-c", "s=/proc/sys/net/ipv6/conf/default/disable_ipv6; [ ! -e $s ] || echo 1 >$s"])
      try onWire(
        networks.indices.flatMap {
          ["link add br\($0) type bridge stp_state 0 forward_delay 0 mcast_snooping 0", "link set br\($0) up"]
        })
      for node in nodes + [client] {
        try node.powerOn()
        try connect(node, isBooting: true)
      }
      for node in nodes + [client] { try node.finishBoot() }
    } catch {
      close()
      throw error
    }
  }

  deinit { close() }

  /// Runs `body` with a test bed, and removes the test bed afterwards, also after an error.
  @discardableResult
  public static func with<Result>(
    _ layout: TestbedLayout, _ body: (Testbed) async throws -> Result
  ) async throws -> Result {
    let testbed = try Testbed(layout)
    defer { testbed.close() }
    return try await body(testbed)
  }

  /// A node by its name, which must be one of the layout's.
  public subscript(_ name: String) -> TestbedNode {
    guard let node = (nodes + [client]).first(where: { $0.name == name }) else {
      preconditionFailure("the test bed has no node \(name)")
    }
    return node
  }

  /// Kills all processes and removes everything. May be called again.
  public func close() {
    for node in nodes { node.scanServiceLogs() }
    for node in [client] + nodes + [wire] { node.powerOff() }
    Files.remove(client.directory.path)
  }

  /// Connects all interfaces of a node to the bridges, and adds the addresses of its layout.
  ///
  /// - Parameter isBooting: shortens duplicate address detection until the boot is finished.
  func connect(_ node: TestbedNode, isBooting: Bool = false) throws(TestbedError) {
    var wireCommands: [String] = []
    var nodeCommands = ["link set lo up"]
    if isBooting, node.hasIPv6 { nodeCommands += node.retransTimerCommands(milliseconds: 20) }
    let process = try node.living().first.processIdentifier
    for (number, (interface, port)) in zip(node.layout.interfaces, try node.ports()).enumerated() {
      let network = networks.firstIndex(of: interface.network) ?? 0
      let hardwareAddress = hardwareAddress(of: node, interface: number)
      wireCommands += [
        "link add \(port) type veth peer name \(interface.name) address \(hardwareAddress) netns \(process)",
        "link set \(port) master br\(network) up",
      ]
      nodeCommands += interface.addresses.map { "addr add \($0) dev \(interface.name)" }
      nodeCommands.append("link set \(interface.name) up")
    }
    try onWire(wireCommands)
    try node.require("ip", ["-batch", "-"], input: nodeCommands.joined(separator: "\n"))
  }

  /// The MAC address of a node's interface, which is counted from 0.
  func hardwareAddress(of node: TestbedNode, interface number: Int) -> String {
    let network = networks.firstIndex(of: node.layout.interfaces[number].network) ?? 0
    return "02:00:00" + [network, node.index, number].map { ":" + String($0, radix: 16) }.joined()
  }

  /// Runs commands of `ip` on the host with the bridges. They can name processes of this machine.
  private func onWire(_ commands: [String]) throws(TestbedError) {
    try wire.require("ip", ["-batch", "-"], input: commands.joined(separator: "\n"), onlyNetwork: true)
  }
}

// Faults of a host and its links. If no interface is named, all of the node's interfaces are meant.
extension Testbed {
  /// Pulls the cable: carrier is lost.
  public func cutLink(of node: TestbedNode, interface: String? = nil) throws(TestbedError) {
    try onWire(node.ports(interface).map { "link set \($0) down" })
  }

  public func restoreLink(of node: TestbedNode, interface: String? = nil) throws(TestbedError) {
    try onWire(node.ports(interface).map { "link set \($0) up" })
  }

  /// Cuts the node off from all others while its carrier stays.
  public func partition(_ node: TestbedNode, interface: String? = nil) throws(TestbedError) {
    try setForwarding(of: node, interface, false)
  }

  public func heal(_ node: TestbedNode, interface: String? = nil) throws(TestbedError) {
    try setForwarding(of: node, interface, true)
  }

  private func setForwarding(of node: TestbedNode, _ interface: String?, _ isOn: Bool) throws(TestbedError) {
    for port in try node.ports(interface) {
      try wire.require("bridge", ["link", "set", "dev", port, "state", isOn ? "3" : "0"])
    }
  }

  /// Cuts the power: first the link, then all processes. Otherwise the kernel could still answer for the host.
  public func killHost(_ node: TestbedNode) throws(TestbedError) {
    node.scanServiceLogs()
    // Links go down one after another. The daemon must not notice the first, and hand over through another one.
    let ports = try node.ports()
    let silenceOthers = ports.dropFirst().map { "link set \($0) nomaster" }
    try onWire(silenceOthers + ports.map { "link set \($0) down" })
    node.powerOff(leavesNetwork: true)
  }

  /// Starts the host again with its own addresses, an empty `/run`, new links, and no processes.
  public func bootHost(_ node: TestbedNode) throws(TestbedError) {
    guard !node.isAlive else { throw TestbedError(node.name, cause: "this host is already up") }
    try node.powerOn()
    try connect(node, isBooting: true)
    try node.finishBoot()
  }
}

extension TestbedNode {
  fileprivate var hasIPv6: Bool { layout.interfaces.flatMap(\.addresses).contains { $0.contains(":") } }

  /// The commands for `ip` that set RetransTimer, which is how long duplicate address detection waits. RFC 4862 §5.1
  fileprivate func retransTimerCommands(milliseconds: Int) -> [String] {
    layout.interfaces.map { "ntable change name ndisc_cache dev \($0.name) retrans \(milliseconds)" }
  }

  /// Waits for the host's addresses, and restores the default RetransTimer, so that daemons see an ordinary host.
  fileprivate func finishBoot() throws(TestbedError) {
    guard hasIPv6 else { return }
    try waitForAddresses()
    try require("ip", ["-batch", "-"], input: retransTimerCommands(milliseconds: 1000).joined(separator: "\n"))
  }

  /// Blocks until duplicate address detection is over, as a host does before it starts its services. RFC 4862 §5.4
  ///
  /// - Throws: If an address has failed it.
  public func waitForAddresses() throws(TestbedError) {
    guard hasIPv6 else { return }
    for _ in 0..<1200 {
      let pending = try run("ip", ["-oneline", "-6", "address", "show", "tentative"]).output
      if pending.isEmpty { return }
      if pending.contains("dadfailed") { throw TestbedError(name, cause: "has given up an address: \(pending)") }
      usleep(50_000)
    }
    throw TestbedError(name, cause: "duplicate address detection does not end")
  }
}
