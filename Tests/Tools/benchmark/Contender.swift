// The daemons that are compared, and the same setup in the configuration format of each.

import Testbed

enum Contender: String, Sendable, CaseIterable, Codable {
  case vipd
  case keepalived

  /// One cluster's configuration, independent of the daemon.
  struct Setup: Sendable {
    /// In milliseconds.
    var interval: Int
    /// With more than one, their addresses begin at 10.0.10.101.
    var virtualRouters = 1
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
    let routers = (0..<setup.virtualRouters).map { number in
      "  - {name: router\(number), vrid: \(number + 1), addresses: [\(setup.address(number))/24], "
        + "interval: \(setup.interval)ms, connections: \(setup.keepsConnections ? "keep" : "ignore")}"
    }
    return """
      cluster: benchmark
      nodes:
      \(nodes.joined(separator: "\n"))
      virtual_routers:
      \(routers.joined(separator: "\n"))

      """
  }

  /// Repeats the `vrrp_instance` block for each virtual router. What comes before the first one is written only once.
  static func keepalivedConfiguration(_ setup: Setup, for node: TestbedNode, among nodes: [TestbedNode])
    -> String
  {
    let priorities = Dictionary(uniqueKeysWithValues: zip(nodes.map(\.name), Setup.priorities))
    let blocks = (0..<setup.virtualRouters).map { number in
      var instance = KeepalivedInstance(priorities: priorities, addresses: ["\(setup.address(number))/24"])
      instance.vrid = number + 1
      instance.interval =
        "\(setup.interval / 1000).\(setup.interval % 1000 / 10 < 10 ? "0" : "")\(setup.interval % 1000 / 10)"
      return instance.configuration(for: node, among: nodes).replacing("VI_1", with: "VI_\(number + 1)")
    }
    return blocks.enumerated().map { number, text in
      number == 0 ? text : "vrrp_instance" + (text.split(separator: "vrrp_instance", maxSplits: 1).last ?? "")
    }.joined()
  }
}
