import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// Which node holds the address in a healthy cluster, and the daemons' status.
@Suite("Election", .runsClusters, .printsDaemonLogs)
struct ElectionTests {
  @Test(
    "Only the node with the highest priority holds the address", arguments: [[200, 150, 100], nil, [90, 90, 120]])
  func highestWins(priorities: [Int]?) async throws {
    var file = ClusterFile()
    file.priorities = priorities
    let best = priorities?.last == 120 ? "n3" : "n1"
    try await Cluster.with(file) { cluster in
      try await cluster.holder(is: best)
      let holder = try cluster.router(on: best)
      #expect(holder.state == .active)
      #expect(holder.addresses == [VirtualAddressStatus(address: "10.0.10.39/24", installed: true, interface: "eth0")])
      #expect(cluster[best].addresses.first { $0.address == "10.0.10.39" }?.prefixLength == 24)
      #expect(holder.activeRouter?.node == best)
      for other in cluster.testbed.nodes where other.name != best {
        let router = try cluster.router(on: other.name)
        #expect(router.state == .backup)
        #expect(router.activeRouter == holder.activeRouter)
        #expect(router.addresses.map(\.installed) == [false])
        #expect(
          router.reason.contains("\(best) (\(holder.activeRouter?.address ?? "?")) is Active"), "\(router.reason)")
      }
      _ = try await cluster.client(answeredBy: best)
    }
  }

  @Test("With equal priorities, only one node holds the address, and keeps it")
  func equals() async throws {
    var file = ClusterFile()
    file.priorities = [100, 100, 100]
    try await Cluster.with(file) { cluster in
      let holder = try await cluster.holder()
      let sent = try cluster.router(on: holder).advertisementsSent
      try await cluster.wait(until: "\(holder) has sent 20 more advertisements") {
        try cluster.router(on: holder).advertisementsSent >= sent + 20
      }
      #expect(try await cluster.holder() == holder)
    }
  }

  @Test("The status has the documented keys")
  func statusKeys() async throws {
    try await Cluster.with(ClusterFile(trackers: ["docker": "process: dockerd, weight: -120"])) { cluster in
      for node in cluster.testbed.nodes { try node.startProcess(named: "dockerd") }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      let text = try cluster["n1"].ask("/v1/status").text
      let keysByPrefix = [
        "": ["cluster", "node", "version", "uptime_seconds"],
        "virtual_routers.": [
          "name", "family", "vrid", "interface", "state", "since_seconds", "priority", "effective_priority", "reason",
          "active_router.address", "addresses.installed", "transitions", "advertisements_sent",
          "advertisements_received", "discarded.ttl", "discarded.checksum",
        ],
        "trackers.": ["name", "kind", "up", "weight", "detail"],
        "peers.": ["node", "address", "last_heard_seconds"],
      ]
      let paths = try JSON.decode(JSONKeyPaths.self, from: text.utf8).paths
      for (prefix, keys) in keysByPrefix {
        #expect(keys.filter { !paths.contains(prefix + $0) } == [], "\(text)")
      }

      let status = try cluster.status("n1")
      #expect(status.cluster == "system-test" && status.node == "n1")
      #expect(status.trackers.map(\.weight) == [-120])
      #expect(status.peers.map(\.node) == ["n2", "n3"])
    }
  }

  @Test("The control API answers requests for health and metrics, and takes no commands over TCP", .needs(.curl))
  func controlAPI() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.allNodesAreHealthy()
      #expect(try cluster["n1"].ask("/metrics").text.contains("vipd_"))

      func curl(_ arguments: String...) throws -> String {
        try cluster["n1"].run("curl", ["--silent", "--write-out", "%{http_code}"] + arguments).output
      }
      #expect(try curl("http://127.0.0.1:9112/healthz").hasSuffix("200"))
      #expect(try curl("--request", "POST", "http://127.0.0.1:9112/v1/reload").hasSuffix("403"))
      #expect(try cluster["n1"].run("stat", ["-c", "%a", "/run/vipd/vipd.sock"]).output == "660\n")
    }
  }
}
