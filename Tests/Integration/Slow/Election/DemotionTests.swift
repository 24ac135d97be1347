import Glibc
import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

private let verify = "verify: {tcp: 80, failover: true}"
private let closedPort = "tcp dport 80 drop"
/// Port surveys do not see this rule, so no command refuses the node.
private let closedVirtualPort = "ip daddr \(Cluster.address) tcp dport 80 drop"
private let spoofingFilter = "ip saddr \(Cluster.address) drop"
/// A fault that has reached only the holder is a reason to demote it.
private let holderLast = ["n3", "n2", "n1"]
/// Twice the time that the rule needs.
private let patience = Duration.seconds(10)

private func file(addresses: [String] = ["10.0.10.39/24"], _ more: String...) -> ClusterFile {
  ClusterFile(addresses: addresses, trackers: ["proxy": "tcp: 80, timeout: 10s"], more: [verify] + more)
}

struct ClusterEvent: Sendable, CustomTestStringConvertible {
  let testDescription: String
  let happen: @Sendable (Cluster) async throws -> Void

  init(_ description: String, happen: @escaping @Sendable (Cluster) async throws -> Void) {
    testDescription = description
    self.happen = happen
  }
}

/// `verify: {failover: true}`: a holder that clients cannot reach demotes itself, and events that look alike move
/// nothing.
@Suite("A holder that clients cannot reach", .secondTier, .runsClusters, .printsDaemonLogs)
struct DemotionTests {
  private static let outages: [ClusterEvent] = [
    .init("the switch drops its IP packets") { try await $0.inject(.portDropsIP, on: "n1") },
    .init("its firewall drops all input") { try $0["n1"].filterInput("drop") },
    .init("its firewall drops the port") { try $0["n1"].filterInput(closedPort) },
    .init("its firewall rejects the port") { try $0["n1"].filterInput("tcp dport 80 reject") },
    .init("a spoofing filter") { cluster in
      try cluster.testbed.filterAtSwitch(table: "spoofing", ["iifname \(cluster["n1"].ports()[0]) \(spoofingFilter)"])
    },
  ]

  @Test("The address moves, and every node shows the cause", arguments: outages)
  func outage(_ event: ClusterEvent) async throws {
    try await Cluster.withReachableAddress(file("connections: keep")) { cluster in
      try await cluster.expectMove { try await event.happen(cluster) }
      for node in ["n1", "n2", "n3"] {
        try await cluster.awaitStatus(
          on: node, saying: "WARNING", "n1: demoted, because 10.0.10.39 was unreachable", "`vipctl resume` on n1"
        )
      }
      #expect(try cluster.moves(on: "n2").last?.cause.hasPrefix("n1 was demoted, because") == true)
      #expect(try !(cluster.logs() + cluster["n1"].ask("/v1/status").text).contains("admin"))
    }
  }

  @Test("A move or drain to a node that is then demoted fails, but that demotion does not fail a later move")
  func moveToUnreachableNode() async throws {
    try await Cluster.withReachableAddress(file()) { cluster in
      try cluster["n3"].filterInput(closedVirtualPort)
      let move = try cluster.vipctl("move", "n3", on: "n1")
      #expect(move.status == .exited(1) && move.output.contains("n3"), "\(move.output)")
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n3: demoted", "reachable from n2")
      try cluster.command("move", "n2", on: "n1")

      try cluster["n1"].filterInput(closedVirtualPort)
      let drain = try cluster.vipctl("drain", on: "n2")
      #expect(drain.status == .exited(1) && drain.output.contains("n2 was not drained"), "\(drain.output)")
      #expect(try cluster["n2"].holds(Cluster.address) && cluster.status("n2").drain == nil)
      #expect(try !cluster.vipctl("drain", on: "n2").status.isSuccess)
    }
  }

  private static let lookalikes: [ClusterEvent] = [
    .init("a firewall reload that drops") { try $0.reloadFirewall("drop") },
    .init("a firewall reload that rejects") { try $0.reloadFirewall("tcp dport 80 reject") },
    .init("a standby without IP") { try await $0.inject(.portDropsIP, on: "n2") },
    .init("both standbys are closed") { for node in ["n2", "n3"] { try $0[node].filterInput("drop") } },
    .init("the port is closed everywhere") { for node in holderLast { try $0[node].filterInput(closedPort) } },
    .init("only clients may connect") { cluster in
      for node in holderLast { try cluster[node].filterInput("ip saddr 10.0.10.31-10.0.10.33 \(closedPort)") }
    },
    .init("the service fails everywhere") { cluster in
      for node in holderLast { try cluster.filter("input", "tcp dport 80 reject with tcp reset", on: node) }
    },
    .init("a pause") { try await $0.testbed.pause($0["n1"]) { try await Task.sleep(for: .milliseconds(2500)) } },
    .init("the switch reboots") { cluster in
      for node in cluster.testbed.nodes { try cluster.testbed.partition(node) }
      try await Task.sleep(for: .seconds(6))
      for node in cluster.testbed.nodes { try cluster.testbed.heal(node) }
    },
  ]

  @Test("No node demotes itself if that would not help", arguments: lookalikes)
  func lookalike(_ event: ClusterEvent) async throws {
    try await Cluster.withReachableAddress(file()) { cluster in
      try await event.happen(cluster)
      try await cluster.expectOnlyDemotions(of: [])
    }
  }

  @Test("With an HTTP check, only a connection that fails counts")
  func http() async throws {
    try await Cluster.withReachableAddress(ClusterFile(more: ["verify: {http: 'http://example.com/', failover: true}"]))
    { cluster in
      // The handshake passes, and the request gets no response.
      try cluster["n1"].filterInput("tcp flags & psh == psh \(closedPort)")
      try await cluster.awaitStatus(on: "n1", saying: "is unreachable")
      try await cluster.expectOnlyDemotions(of: [])
      try cluster["n1"].filterInput(closedPort)
      try await cluster.holder(is: "n2")
    }
  }

  @Test("Without the key nothing moves, and a reload that adds it ends the outage")
  func reload() async throws {
    try await Cluster.withReachableAddress(ClusterFile(more: ["verify: {tcp: 80}"])) { cluster in
      try cluster["n1"].filterInput(closedPort)
      try await cluster.expectOnlyDemotions(of: [])
      try cluster.write(ClusterFile(more: [verify]))
      for node in ["n1", "n2", "n3"] {
        #expect(try cluster.vipctl("reload", on: node).output.contains("ingress changed"))
      }
      try await cluster.holder(is: "n2")
    }
  }

  @Test("A spoofing filter on all ports moves the address once around")
  func uselessMove() async throws {
    try await Cluster.withReachableAddress(file()) { cluster in
      try cluster.testbed.filterAtSwitch(table: "spoofing", [spoofingFilter])
      for node in ["n2", "n3", "n1"] { try await cluster.holder(is: node) }
      try await cluster.expectOnlyDemotions(of: ["n1", "n2", "n3"])
      #expect(cluster["n1"].holds(Cluster.address))
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("`vipctl resume` on n2"), "\(drain.output)")
    }
  }

  @Test("The demotion outlasts a restart and the next holder's death, and ends with resume")
  func lifetime() async throws {
    try await Cluster.withReachableAddress(file("preempt: true")) { cluster in
      try await cluster.expectMove { try cluster["n1"].filterInput(closedPort) }
      #expect(try !cluster.vipctl("move", "n1", on: "n2").status.isSuccess)
      try await cluster.restart("n1")
      try await cluster.awaitStatus(on: "n1", saying: "WARNING", "n1: demoted, because", "n3, ready")
      try await cluster.wait(until: "n2 has tried the other nodes' ports") {
        let survey = PortSurvey(openNodes: ["n3"], closedNodes: ["n1"]).updated(liveNodes: ["n1"])
        return try cluster.router(on: "n2").reachability?.portSurvey == survey
      }
      try await cluster.expectMove(from: "n2", to: "n3") { try cluster.testbed.killHost(cluster["n2"]) }
      try cluster["n1"].openInput()
      try await cluster.expectMove(from: "n3", to: "n1") { try cluster.command("resume", on: "n1") }
    }
  }

  @Test("After an expiry without a sign of a repair, the status says why the node waits, and resume ends that")
  func withheldFailback() async throws {
    try await Cluster.withReachableAddress(file("preempt: true")) { cluster in
      let filter = "iifname \(try cluster["n1"].ports()[0]) \(spoofingFilter)"
      try await cluster.expectMove { try cluster.testbed.filterAtSwitch(table: "spoofing", [filter]) }
      try await cluster.wait(until: "the demotion is saved") {
        try cluster["n1"].shell("cat /run/vipd/state.json").contains("unreachable_holder")
      }
      // The simulator covers the ten minutes.
      let daemon = try cluster.daemon("n1")
      daemon.kill()
      daemon.waitBlocking()
      try cluster["n1"].perform("sed -i s/unreachable_holder/expired/ /run/vipd/state.json")
      _ = try cluster.start("n1", executable: nil)
      try await cluster.awaitStatus(on: "n2", saying: "does not take 10.0.10.39 back", "`vipctl resume` on n1")
      #expect(cluster["n2"].holds(Cluster.address))
      try cluster.command("resume", on: "n1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("If the handover fails, the node stays demoted, and the address moves as soon as it can")
  func failedHandover() async throws {
    try await Cluster.withReachableAddress(file()) { cluster in
      let holder = try cluster.daemon("n1")
      try cluster.daemon("n2").whileHanging("addresses") {
        try cluster.daemon("n3").whileHanging("addresses") {
          try cluster["n1"].filterInput(closedPort)
          // Only the thread that has stopped another one can continue it, so this must not suspend.
          let deadline = Instant.now() + patience * 3
          while !holder.log.contains("ingress: the handover was aborted") {
            try #require(.now() < deadline)
            usleep(100_000)
          }
          #expect(try cluster.isDemoted("n1") && cluster["n1"].holds(Cluster.address))
        }
      }
      try await cluster.wait(until: "n1 has handed over") { !cluster["n1"].holds(Cluster.address) }
      #expect(holder.log.ranges(of: "is demoted, because").count == 1)
    }
  }

  @Test("A node that boots with a closed port gets the address only if an admin insists")
  func failback() async throws {
    try await Cluster.withReachableAddress(file("preempt: {after: 20s}", "connections: keep")) { cluster in
      try await cluster.expectMove { try cluster.testbed.killHost(cluster["n1"]) }
      try cluster.testbed.bootHost(cluster["n1"])
      try cluster["n1"].filterInput(closedPort)
      try await cluster["n1"].startHTTPService()
      try cluster.start("n1")
      try await cluster.awaitStatus(on: "n2", saying: "WARNING: port 80 is closed on n1", "n3, ready")
      try await Task.sleep(for: patience * 2)
      #expect(try cluster.moves(on: "n2").last?.to == "n2" && cluster.router(on: "n1").transitions == 1)
      try cluster.command("resume", "--force", on: "n1")
      try await cluster.wait(until: "n1 was demoted as the holder") {
        try cluster.moves(on: "n2").contains { $0.cause.hasPrefix("n1 was demoted") }
      }
    }
  }

  @Test("The rule waits for a takeover script, and the next holder's script gets the cause")
  func slowScript() async throws {
    let script = "echo \"$VIPD_REASON\" >>/run/reasons; while [ -e /run/slow ]; do sleep 0.2; done"
    try await Cluster.withReachableAddress(
      file("timeout: 2m", "notify: {run: [/bin/sh, -c, '\(script)'], when: active}")
    ) { cluster in
      try cluster["n1"].perform("install -m 666 /dev/null /run/reasons")
      try cluster.command("move", "n3", on: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "reachable from n1 and n2")
      try cluster["n2"].perform("touch /run/slow")
      try cluster["n2"].filterInput(closedVirtualPort)
      #expect(
        try cluster.vipctl("move", "n2", on: "n1").output.contains(
          "cannot reach 10.0.10.39 on n2 (if clients cannot either, "))
      try await cluster.expectOnlyDemotions(of: [])
      try cluster["n2"].perform("rm /run/slow")
      try await cluster.wait(until: "the script on n1 has the cause") {
        try cluster["n1"].shell("cat /run/reasons").contains("n2 was demoted, because 10.0.10.39 was unreachable")
      }
    }
  }

  @Test("The holder's other address stays, and connections that work are not reset")
  func twoRouters() async throws {
    var file = file()
    file.routers.append(.init(name: "mail", vrid: 13, addresses: ["10.0.10.40/24"], track: ["proxy"], more: []))
    try await Cluster.withReachableAddress(file.keepingConnections) { cluster in
      try await cluster.holder(of: "mail", is: "n1")
      try cluster["n1"].startEchoService()
      let open = try cluster["client"].converse(with: Cluster.address)
      try cluster["n1"].filterInput(closedPort)
      try await cluster.holder(of: "ingress", is: "n2")
      try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments)
      #expect(open[0].isWhole)
      #expect(cluster["n1"].holds("10.0.10.40"))
    }
  }

  @Test("Two nodes are enough. The demoted one replaces a node whose proxy is dead, which ends its demotion")
  func twoNodes() async throws {
    try await Cluster.withReachableAddress(file()) { cluster in
      try cluster.testbed.killHost(cluster["n3"])
      try await cluster.expectMove { try cluster["n1"].filterInput(closedPort) }
      try cluster["n1"].openInput()
      try await cluster.expectOnlyDemotions(of: ["n1"], among: ["n1", "n2"])
      try await cluster.expectMove(from: "n2", to: "n1") {
        try cluster.filter("input", "tcp dport 80 reject with tcp reset", on: "n2")
      }
      try await cluster.wait(until: "the demotion has ended") { try !cluster.isDemoted("n1") }
    }
  }

  @Test(
    "A port that is closed only for IPv6 moves the addresses",
    arguments: [["fd10::39/64"], ["10.0.10.39/24", "fd10::39/64"]])
  func ipv6(addresses: [String]) async throws {
    try await Cluster.withReachableAddress(file(addresses: addresses)) { cluster in
      try await cluster.expectMove(of: "fd10::39") { try cluster["n1"].filterInput("meta nfproto ipv6 \(closedPort)") }
      try await cluster.awaitStatus(on: "n1", saying: "demoted, because fd10::39 was unreachable")
    }
  }
}

extension Cluster {
  /// Closes the firewall of n1 for 1.5 s. The kernel measures that time, because a busy machine would prolong a sleep.
  fileprivate func reloadFirewall(_ rule: String) throws {
    let set = "set closed { type ifname; flags timeout; elements = { eth0 timeout 1500ms }; }"
    let chain = "chain input { type filter hook input priority 0; iifname @closed \(rule); }"
    try self["n1"].require("nft", ["table inet reload { \(set); \(chain); }"])
  }

  fileprivate func isDemoted(_ node: String) throws -> Bool {
    try status(node).health.problems.contains { $0.kind == .demoted }
  }

  /// Gives the rule its time, and then expects that exactly these nodes are demoted.
  fileprivate func expectOnlyDemotions(of nodes: [String], among live: [String] = ["n1", "n2", "n3"]) async throws {
    try await Task.sleep(for: patience)
    #expect(try live.filter(isDemoted) == nodes)
  }
}
