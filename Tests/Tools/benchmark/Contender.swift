// The daemons that are compared, and the same setup in the configuration format of each.

import Testbed

enum Contender: String, Sendable, CaseIterable, Codable {
  case vipd
  case keepalived

  /// How each node checks dockerd and its proxy, once a second.
  enum Checks: String, Sendable, Codable {
    case none
    /// vipd uses its trackers `process` and `http`. keepalived runs scripts, as in the published set-ups: its own
    /// `vrrp_track_process` needs process events, which Linux sends only to the first network namespace.
    case typical
    /// Both daemons run the same scripts.
    case scripts
  }

  private static let scripts = [
    (name: "docker", command: ["/usr/bin/pgrep", "dockerd"]),
    (name: "proxy", command: ["/usr/bin/curl", "--silent", "--fail", "http://127.0.0.1/"]),
  ]

  /// One cluster's configuration, independent of the daemon.
  struct Setup: Sendable {
    /// In milliseconds.
    var interval: Int
    var virtualRouters = 1
    var checks = Checks.none
    /// Whether vipd's file has `connections: keep`.
    var keepsConnections = false
    /// Whether vipd may use real-time scheduling.
    var isRealTime = true

    /// The priorities of n1, n2, and n3: vipd's defaults.
    static let priorities = [250, 240, 230]

    /// The Skew_Time of n2, in milliseconds. RFC 9568 §6.1
    static func skewTime(interval: Int) -> Double { Double(interval * (256 - priorities[1])) / 256 }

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

  func daemon(_ setup: Setup, for nodes: [TestbedNode]) -> DaemonUnderTest {
    switch self {
    case .vipd where setup.isRealTime: .vipd(file: Self.clusterFile(setup))
    case .vipd:
      DaemonUnderTest("vipd") { node in
        let limits = "prlimit --rtprio=0 --memlock=65536 setpriv --bounding-set -sys_nice,-sys_resource,-ipc_lock"
        let script = try node.write("#!/bin/sh\nexec \(limits) \(Programs.beside("vipd")) \"$@\"\n", toRun: "limited")
        try node.require("chmod", ["755", script])
        return try DaemonUnderTest.vipd(file: Self.clusterFile(setup), executable: script).start(node)
      }
    case .keepalived:
      .keepalived { node in Self.keepalivedConfiguration(setup, for: node, among: nodes) }
    }
  }

  func version() throws -> String {
    try Programs.version(of: self == .vipd ? Programs.beside("vipd") : "keepalived")
  }

  static func clusterFile(_ setup: Setup) -> String {
    let names = ["n1", "n2", "n3"]
    let nodes = names.indices.map {
      "  - {name: \(names[$0]), address: 10.0.10.3\($0 + 1), priority: \(Setup.priorities[$0])}"
    }
    let trackers = trackers(for: setup.checks)
    let routers = (0..<setup.virtualRouters).map { number in
      var fields = [
        "name: router\(number)", "vrid: \(number + 1)", "addresses: [\(setup.interfaceAddress(number))]",
        "interval: \(setup.interval)ms",
      ]
      if setup.keepsConnections { fields.append("connections: keep") }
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
    case .none: []
    case .typical: ["docker: {process: dockerd}", "proxy: {http: 'http://127.0.0.1/'}"]
    case .scripts: scripts.map { "\($0.name): {script: \($0.command)}" }
    }
  }

  /// Repeats the `vrrp_instance` block for each virtual router. What comes before the first one is written only once.
  static func keepalivedConfiguration(_ setup: Setup, for node: TestbedNode, among nodes: [TestbedNode]) -> String {
    let priorities = Dictionary(uniqueKeysWithValues: zip(nodes.map(\.name), Setup.priorities))
    let blocks = (0..<setup.virtualRouters).map { number in
      var instance = KeepalivedInstance(priorities: priorities, addresses: [setup.interfaceAddress(number)])
      instance.vrid = number + 1
      instance.interval = "\(Double(setup.interval) / 1000)"
      if setup.checks != .none {
        instance.scripts = scripts.map { name, command in
          KeepalivedInstance.Script(name: name, command: command.joined(separator: " "), interval: "1", weight: 0)
        }
      }
      return instance.configuration(for: node, among: nodes).replacing("VI_1", with: "VI_\(number + 1)")
    }
    return blocks.enumerated().map { number, text in
      number == 0 ? text : "vrrp_instance" + (text.split(separator: "vrrp_instance", maxSplits: 1).last ?? "")
    }.joined()
  }
}
