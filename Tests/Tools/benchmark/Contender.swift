import FoundationEssentials
import Repository
import Testbed

/// The daemons that are compared, and the same setup in the configuration format of each.
enum Contender: String, Sendable, CaseIterable, Codable {
  case vipd
  case keepalived

  /// How each node checks dockerd and its proxy. Except with `readme`, it does so once a second.
  enum Checks: String, Sendable, Codable {
    case none
    /// vipd uses its trackers `process` and `http`. keepalived runs scripts, as in the published set-ups: its own
    /// `vrrp_track_process` needs process events, which Linux sends only to the first network namespace.
    case typical
    /// Both daemons run the same scripts.
    case scripts
    /// vipd runs the example swarm.yaml. keepalived runs its two scripts at that file's intervals.
    case readme
  }

  /// The keepalived of the comparison, which `fetch-keepalived` unpacks.
  private static let keepalivedPath = "\(Repository.root)/.build/keepalived/keepalived"

  private static let scripts = [
    (name: "docker", command: ["/usr/bin/pgrep", "dockerd"]),
    (name: "proxy", command: ["/usr/bin/curl", "--silent", "--fail", "http://127.0.0.1/"]),
  ]

  /// With hundreds of virtual routers on a small machine, one late advertisement starts elections that keep keepalived
  /// too busy to ever finish them. These settings make an election cheaper, and do not affect a stable cluster.
  private static let settingsForManyRouters = [
    "vrrp_rx_bufs_policy MTU", "vrrp_lower_prio_no_advert true", "vrrp_garp_lower_prio_repeat 0",
    "vrrp_garp_master_repeat 1", "max_auto_priority -1",
  ]

  /// One cluster's configuration, independent of the daemon.
  struct Setup: Sendable, Encodable {
    var intervalMs = 1000
    var virtualRouters = 1
    var checks = Checks.none
    /// The number of idle connections. If there are any, clients also open 500 a second, and vipd has `connections: keep`.
    var connections = 0

    static let readme = Setup(intervalMs: 300, checks: .readme)

    var isHeavy: Bool { virtualRouters > 1 || connections > 0 }

    var name: String {
      if checks == .readme { return "`swarm.yaml`" }
      if virtualRouters > 1 { return "\(intervalMs) ms, \(virtualRouters) virtual routers" }
      if connections > 0 { return "\(intervalMs) ms, \(connections) connections" }
      return "\(intervalMs) ms, checks: \(checks)"
    }

    /// The priorities of n1, n2, and n3: vipd's defaults.
    static let priorities = [250, 240, 230]

    /// The virtual address of a virtual router, counted from 0, without the prefix length.
    func address(_ number: Int = 0) -> String {
      switch virtualRouters {
      case 1: "10.0.10.39"
      case ...100: "10.0.10.\(101 + number)"
      default: "10.0.20.\(1 + number)"
      }
    }

    /// The same with its prefix length. Hundreds of addresses do not fit into the nodes' network.
    func interfaceAddress(_ number: Int) -> String {
      address(number) + (virtualRouters <= 100 ? "/24" : "/32")
    }
  }

  /// Starts three nodes with their services, and returns when n1 holds all addresses.
  func startCluster(_ setup: Setup, in testbed: Testbed) async throws -> Cluster {
    let nodes = testbed.layout.nodes
    let daemon: DaemonUnderTest =
      switch self {
      case .vipd: .vipd(file: try Self.clusterFile(setup))
      case .keepalived:
        .keepalived(executable: Self.keepalivedPath) { Self.keepalivedFile(setup).text(for: $0.name, among: nodes) }
      }
    let cluster = try await Cluster(on: testbed) { _ in
      daemon
    } services: { node in
      try await node.startHTTPService()
      if setup.connections > 0 { try node.startEchoService() }
      switch setup.checks {
      case .none: break
      case .typical, .scripts: try node.startProcess(named: "dockerd")
      case .readme where self == .keepalived: try node.startProcess(named: "dockerd")
      case .readme:
        try await node.startEngine()
        try await node.startHTTPService(port: 443)
      }
    }
    // One node after another. Otherwise hundreds of virtual routers of keepalived compete without end.
    let addresses = [setup.address(), setup.address(setup.virtualRouters - 1)]
    for node in nodes {
      try cluster.start(node.name)
      try await cluster.waitForHolders(of: addresses, for: .seconds(1)) { $0 == ["n1"] }
    }
    if self == .vipd, setup.checks == .readme {
      try await eventually("all checks pass, and the standbys reach the address") {
        try cluster["n1"].run(Programs.beside("vipctl"), ["probe"]).status.isSuccess
      }
    }
    return cluster
  }

  func version() throws -> String {
    try Programs.version(of: self == .vipd ? Programs.beside("vipd") : Self.keepalivedPath)
  }

  /// The README's file and its optional lines, with the test bed's node names and subnet.
  private static func swarmExample() throws -> String {
    try String(contentsOfFile: "\(Repository.root)/Packaging/examples/swarm.yaml", encoding: .utf8)
      .replacing("name: swarm", with: "name: n")
      .replacing("192.168.20.", with: "10.0.10.")
  }

  static func clusterFile(_ setup: Setup) throws -> String {
    if setup.checks == .readme { return try swarmExample() }
    let names = ["n1", "n2", "n3"]
    let nodes = names.indices.map {
      "  - {name: \(names[$0]), address: 10.0.10.3\($0 + 1), priority: \(Setup.priorities[$0])}"
    }
    let trackers = trackers(for: setup.checks)
    let routers = (0..<setup.virtualRouters).map { number in
      var fields = [
        "name: router\(number)", "vrid: \(number + 1)", "addresses: [\(setup.interfaceAddress(number))]",
        "interval: \(setup.intervalMs)ms",
      ]
      if setup.connections > 0 { fields.append("connections: keep") }
      if !trackers.isEmpty { fields.append("track: [docker, proxy]") }
      return "  - {\(fields.joined(separator: ", "))}"
    }
    return """
      cluster: benchmark
      nodes:
      \(nodes.joined(separator: "\n"))
      trackers: {\(trackers.joined(separator: ", "))}
      virtual_routers:
      \(routers.joined(separator: "\n"))

      """
  }

  private static func trackers(for checks: Checks) -> [String] {
    switch checks {
    case .none, .readme: []
    case .typical: ["docker: {process: dockerd}", "proxy: {http: 'http://127.0.0.1/'}"]
    case .scripts: scripts.map { "\($0.name): {script: \($0.command)}" }
    }
  }

  private static func keepalivedFile(_ setup: Setup) -> KeepalivedFile {
    let priorities = Dictionary(uniqueKeysWithValues: zip(["n1", "n2", "n3"], Setup.priorities))
    let instances = (0..<setup.virtualRouters).map { number in
      var instance = KeepalivedInstance(priorities: priorities, addresses: [setup.interfaceAddress(number)])
      instance.vrid = number + 1
      instance.interval = "\(Double(setup.intervalMs) / 1000)"
      if setup.checks != .none {
        instance.scripts = scripts.map { name, command in
          let seconds = setup.checks == .readme && name == "docker" ? "5" : "1"
          return KeepalivedInstance.Script(
            name: name, command: command.joined(separator: " "), interval: seconds, weight: 0)
        }
      }
      return instance
    }
    var file = KeepalivedFile(instances)
    if setup.virtualRouters > 1 { file.globals = settingsForManyRouters }
    return file
  }
}
