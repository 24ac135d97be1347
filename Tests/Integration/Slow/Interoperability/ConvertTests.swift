import FoundationEssentials
import HostTools
import NetworkTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// `vipctl check` must predict for a converted file what keepalived does with the original files: which node holds the
/// address, and which one does after a check has failed on that node. Only a weight that is too small has another
/// effect: in vipd, the address moves.
@Suite("Converted keepalived files", .secondTier, .runsClusters, .printsDaemonLogs)
struct ConvertTests {
  struct Example: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var priorities: [String: Int] = ["n1": 200, "n2": 150, "n3": 100]
    var weight: Int
    var version = 3
    var interval = "0.2"
    var isMulticast = false
    var password: String?
    var more: [String] = []
    var isTooSmall: Bool { testDescription.hasSuffix("too small") }
  }

  @Test(
    "vipctl check predicts the holder that keepalived elects with the original files",
    arguments: [
      Example(testDescription: "weight that moves the address", weight: -120),
      Example(testDescription: "weight that is too small", weight: -20),
      Example(testDescription: "weight 0 (FAULT state)", weight: 0),
      Example(
        testDescription: "positive weight that moves the address", priorities: ["n1": 101, "n2": 100, "n3": 90],
        weight: 20),
      Example(
        testDescription: "positive weight that is too small", priorities: ["n1": 120, "n2": 99, "n3": 98], weight: 20),
      Example(
        testDescription: "version 2, multicast, long password", weight: -101, version: 2, interval: "1",
        isMulticast: true,
        password: "secret-12345"),
      Example(
        testDescription: "highest priority on the last node", priorities: ["n1": 50, "n2": 60, "n3": 70], weight: -15),
    ])
  func winner(_ example: Example) async throws {
    try await Testbed.with { testbed in
      let texts = configurations(example, testbed)
      let router = try convertAndCheck(texts, example, testbed)
      var daemons: [String: NodeProcess] = [:]
      for node in testbed.nodes {
        try node.write("", toRun: "ok")
        daemons[node.name] = try DaemonUnderTest.keepalived { texts[$0.name] ?? "" }.start(node)
      }
      try await holds(router.holder, testbed)

      let after = router.holderAfterFailedCheck
      try testbed[router.holder].require("rm", ["/run/ok"])
      let daemon = try #require(daemons[router.holder])
      try await eventually(within: .seconds(20), "keepalived reports the failed check: \(daemon.log)") {
        daemon.log.contains("now returning 1") || daemon.log.contains("FAULT")
      }
      #expect(after != router.holder)
      try await holds(example.isTooSmall ? router.holder : after, testbed)
    }
  }

  /// Waits until only this node's kernel has had the address for long enough that every node has advertised.
  private func holds(_ node: String, _ testbed: Testbed) async throws {
    func holders() -> [String] { testbed.holders(of: Cluster.address).map(\.name) }
    var since: Instant?
    try await eventually(within: .seconds(30), "\(node) alone holds the address with keepalived, not \(holders())") {
      guard holders() == [node] else {
        since = nil
        return false
      }
      since = since ?? .now()
      return since.map { Instant.now() - $0 > .seconds(2) } ?? false
    }
  }

  private func configurations(_ example: Example, _ testbed: Testbed) -> [String: String] {
    var instance = KeepalivedInstance(priorities: example.priorities, addresses: ["\(Cluster.address)/24"])
    instance.interval = example.interval
    instance.version = example.version
    instance.isMulticast = example.isMulticast
    instance.password = example.password
    instance.more = example.more
    // keepalived 2.3 rejects a symbolic link, such as /bin/sh, or /usr/bin/test with Rust's coreutils.
    let check = "/usr/bin/bash -c 'test -e /run/ok'"
    instance.scripts = [.init(name: "ok", command: check, interval: "1", weight: example.weight)]
    return Dictionary(
      uniqueKeysWithValues: testbed.nodes.map { ($0.name, instance.configuration(for: $0, among: testbed.nodes)) })
  }

  private func convertAndCheck(_ texts: [String: String], _ example: Example, _ testbed: Testbed) throws
    -> CheckedFailover
  {
    let client = testbed.client
    var arguments = ["convert", "--output", "/run/converted.yaml"]
    for node in testbed.nodes {
      arguments.append("\(node.name)=\(try client.write(texts[node.name] ?? "", toRun: "\(node.name).conf"))")
      if example.isMulticast {
        let address = node.layout.interfaces[0].addresses[0].prefix { $0 != "/" }
        arguments += ["--address", "\(node.name)=\(address)"]
      }
    }
    let converted = try client.run(Programs.beside("vipctl"), arguments)
    try #require(converted.status.isSuccess, "\(converted.output)")
    return try CheckedFailover(ofFile: "/run/converted.yaml", on: client)
  }
}
