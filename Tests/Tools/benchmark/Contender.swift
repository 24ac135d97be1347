import FoundationEssentials
import Repository
import Testbed

/// The daemons that are compared, and the same setup in the configuration format of each.
enum Contender: String, Sendable, CaseIterable, Codable {
  case vipd
  case keepalived

  /// The health checks of each node.
  enum Checks: String, Sendable, Codable {
    case none
    /// Both daemons run a weighted script that does nothing, once a second.
    case script
    /// vipd runs the file that `vipctl init` writes for one URL. keepalived runs curl once a second.
    case initHTTP
    /// vipd runs the example swarm.yaml. keepalived runs pgrep and curl at that file's intervals.
    case readme
  }

  /// The keepalived of the comparison, which `fetch-keepalived` unpacks.
  private static let keepalivedPath = "\(Repository.root)/.build/keepalived/keepalived"

  private static let checkedURL: String = "http://127.0.0.1/"
  private static let weight: Int = -50

  /// With hundreds of virtual routers on a small machine, one late advertisement starts elections that keep keepalived
  /// too busy to ever finish them. These settings make an election cheaper, and give keepalived a real-time priority,
  /// as vipd has. They do not change what a stable cluster does.
  private static let settingsForManyRouters = [
    "vrrp_rx_bufs_policy MTU", "vrrp_lower_prio_no_advert true", "vrrp_garp_lower_prio_repeat 0",
    "vrrp_garp_master_repeat 1", "max_auto_priority -1", "vrrp_rt_priority 10", "vrrp_rlimit_rttime 1000000",
  ]

  /// One cluster's configuration, independent of the daemon.
  struct Setup: Sendable, Hashable, Encodable {
    var intervalMs = 1000
    var virtualRouters = 1
    var checks = Checks.none
    /// The number of idle connections. If there are any, clients also open 500 a second, and vipd has `connections: keep`.
    var connections = 0

    static let readme = Setup(intervalMs: 300, checks: .readme)

    var isHeavy: Bool { virtualRouters > 1 || connections > 0 }

    var name: String {
      if virtualRouters > 1 { return "\(intervalMs) ms, \(virtualRouters) virtual routers" }
      if connections > 0 { return "\(intervalMs) ms, \(connections) connections" }
      return switch checks {
      case .none: "no checks"
      case .script: "a script each second"
      case .initHTTP: "`init`'s HTTP check"
      case .readme: "`swarm.yaml`"
      }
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
      case .vipd where setup.checks == .initHTTP: .vipd(file: try Self.fileOfInit(setup, on: testbed.client))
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
      case .none, .initHTTP: break
      case .script: try node.installTrivialScript()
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
    if self == .vipd, setup.checks != .none {
      try await eventually("all checks pass, also those of `verify`") {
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

  private static func fileOfInit(_ setup: Setup, on host: TestbedNode) throws -> String {
    let nodes = ["--nodes", "n1=10.0.10.31,n2=10.0.10.32,n3=10.0.10.33"]
    try host.require(
      Programs.beside("vipctl"),
      ["init", setup.interfaceAddress(0), "--check", checkedURL, "--directory", "/run"] + nodes)
    return try String(contentsOfFile: "\(host.runDirectory)/vipd.yaml", encoding: .utf8)
  }

  static func clusterFile(_ setup: Setup) throws -> String {
    if setup.checks == .readme { return try swarmExample() }
    let names = ["n1", "n2", "n3"]
    let nodes = names.indices.map {
      "  - {name: \(names[$0]), address: 10.0.10.3\($0 + 1), priority: \(Setup.priorities[$0])}"
    }
    let hasScript = setup.checks == .script
    let tracker = "trivial: {script: [\(TestbedNode.trivialScript)], interval: 1s, weight: \(weight)}"
    let routers = (0..<setup.virtualRouters).map { number in
      var fields = [
        "name: router\(number)", "vrid: \(number + 1)", "addresses: [\(setup.interfaceAddress(number))]",
        "interval: \(setup.intervalMs)ms",
      ]
      if setup.connections > 0 { fields.append("connections: keep") }
      if hasScript { fields.append("track: [trivial]") }
      return "  - {\(fields.joined(separator: ", "))}"
    }
    return """
      cluster: benchmark
      nodes:
      \(nodes.joined(separator: "\n"))
      trackers: {\(hasScript ? tracker : "")}
      virtual_routers:
      \(routers.joined(separator: "\n"))

      """
  }

  private static func keepalivedScripts(for checks: Checks) -> [KeepalivedInstance.Script] {
    let curl = "/usr/bin/curl --silent --fail \(checkedURL)"
    return switch checks {
    case .none: []
    case .script: [.init(name: "trivial", command: TestbedNode.trivialScript, interval: "1", weight: weight)]
    case .initHTTP: [.init(name: "http", command: curl, interval: "1", weight: weight)]
    case .readme:
      [
        .init(name: "docker", command: "/usr/bin/pgrep dockerd", interval: "5", weight: 0),
        .init(name: "proxy", command: curl, interval: "1", weight: 0),
      ]
    }
  }

  private static func keepalivedFile(_ setup: Setup) -> KeepalivedFile {
    let priorities = Dictionary(uniqueKeysWithValues: zip(["n1", "n2", "n3"], Setup.priorities))
    let instances = (0..<setup.virtualRouters).map { number in
      var instance = KeepalivedInstance(priorities: priorities, addresses: [setup.interfaceAddress(number)])
      instance.vrid = number + 1
      instance.interval = "\(Double(setup.intervalMs) / 1000)"
      instance.scripts = keepalivedScripts(for: setup.checks)
      return instance
    }
    var file = KeepalivedFile(instances)
    if setup.virtualRouters > 1 { file.globals = settingsForManyRouters }
    return file
  }
}

extension TestbedNode {
  /// The path of a health check that always passes, and costs as little as a shell script can.
  static let trivialScript: String = "/run/trivial"

  func installTrivialScript() throws {
    try write("#!/bin/sh\nexit 0\n", toRun: String(Self.trivialScript.trimmingPrefix("/run/")))
    try require("chmod", ["755", Self.trivialScript])
  }
}
