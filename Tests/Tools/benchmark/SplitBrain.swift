// Failures in which advertisements are lost although all nodes work: how long two nodes have the address at the same time.
//
// VRRP uses eth0, and the address is on eth1, which always works.

import HostTools
import NetworkTypes
import Testbed

struct SplitBrainMeasurement: Sendable, Codable {
  var contender: Contender
  var cause: Cause
  /// In milliseconds.
  var twoHolders: Double

  enum Cause: String, Sendable, Codable, CaseIterable {
    case networkDown = "the network that VRRP uses fails"
    case firewall = "a firewall on the Backup drops VRRP"
    case oneWay = "VRRP from the holder is lost on one of two Backups"
    case newNode = "a better node starts before the others have the file that names it"
    case kill = "the daemon is killed, and not restarted, at 100 ms"

    fileprivate var interval: Int { self == .kill ? 100 : 300 }
  }

  enum CodingKeys: String, CodingKey {
    case contender, cause
    case twoHolders = "two_holders_ms"
  }

  private static let address = "10.0.20.39"

  /// - Parameter duration: how long the cause lasts.
  init(_ contender: Contender, _ cause: Cause, for duration: Duration) async throws {
    self.contender = contender
    self.cause = cause
    let testbed = try Testbed(Self.layout)
    defer { testbed.close() }
    let watch = try HolderWatch(testbed)
    let first = cause == .newNode ? Array(testbed.nodes.dropFirst()) : testbed.nodes
    let configuration = Self.daemon(contender, interval: cause.interval, among: first)
    for node in first { _ = try configuration.start(node) }
    try await eventually(within: .seconds(20), "\(first[0].name) holds the address") {
      testbed.holders(of: Self.address).map(\.name) == [first[0].name]
    }
    // The others become Backups.
    try await Task.sleep(for: .milliseconds(cause.interval * 5))
    let begin = Instant.now()
    try Self.happen(cause, testbed, contender)
    try await Task.sleep(for: duration)
    twoHolders = watch.timeWithTwoHolders(of: Self.address, from: begin, to: .now()) / .milliseconds(1)
  }

  private static func happen(_ cause: Cause, _ testbed: Testbed, _ contender: Contender) throws {
    switch cause {
    case .networkDown: for node in testbed.nodes { try drop("iifname eth0", on: node) }
    case .firewall: try drop("ip protocol 112", on: testbed["n2"])
    case .oneWay: try drop("ip saddr 10.0.10.31 ip protocol 112", on: testbed["n2"])
    case .newNode: _ = try daemon(contender, interval: cause.interval, among: testbed.nodes).start(testbed["n1"])
    case .kill: try testbed["n1"].require("pkill", ["-KILL", "-x", contender.rawValue])
    }
  }

  private static func drop(_ packets: String, on node: TestbedNode) throws {
    let rules = "table inet fault { chain input { type filter hook input priority 0; \(packets) drop; }; }"
    let result = try node.run("nft", ["-f", "-"], input: rules)
    guard result.status.isSuccess else { throw TestbedError("nft on \(node.name)", cause: result.output) }
  }

  private static let layout = TestbedLayout(
    "n", client: .init(network: "public", addresses: ["10.0.20.50/24"])
  ) { number in
    [
      .init("eth0", network: "private", addresses: ["10.0.10.3\(number)/24"]),
      .init("eth1", network: "public", addresses: ["10.0.20.3\(number)/24"]),
    ]
  }

  /// - Parameter nodes: those that the configuration names.
  private static func daemon(_ contender: Contender, interval: Int, among nodes: [TestbedNode]) -> DaemonUnderTest {
    let priorities = ["n1": 200, "n2": 150, "n3": 100]
    switch contender {
    case .vipd:
      let list = nodes.map {
        "  - {name: \($0.name), address: 10.0.10.3\($0.name.dropFirst()), priority: \(priorities[$0.name] ?? 1)}\n"
      }
      return .vipd(
        file: """
          cluster: benchmark
          nodes:
          \(list.joined())
          virtual_routers:
            - {name: public, vrid: 12, addresses: [{address: \(address)/24, interface: eth1}], interval: \(interval)ms}

          """)
    case .keepalived:
      return .keepalived { node in
        var instance = KeepalivedInstance(priorities: priorities, addresses: ["\(address)/24 dev eth1"])
        instance.interval = "0.\(interval / 10)"
        return instance.configuration(for: node, among: nodes)
      }
    }
  }
}
