import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// `drain` and `move` refuse a successor that the status warns about, and still work after faults that look alike.
@Suite("Planned moves to a node that clients may not reach", .secondTier, .runsClusters, .printsDaemonLogs)
struct RiskyHandoverTests {
  @Test("A successor with a closed port is refused for as long as the status warns")
  func closedPort() async throws {
    try await Cluster.withReachableAddress(ClusterFile(more: ["verify: {tcp: 80, failover: true}"])) { cluster in
      try cluster["n2"].filterInput("tcp dport 80 drop")
      try await cluster.wait(within: .seconds(150), until: "n1 warns") {
        try cluster.status("n1").summary?.problems.map(\.kind) == [.closedPort]
      }
      try cluster.expectRefusals(on: ["n1"], saying: "port 80 is closed on n2", "`vipctl move n3`")
      try cluster["n2"].openInput()
      try await cluster.waitForProblems([], on: "n1")
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
    }
  }

  private static let cutOffStandbys: [ClusterEvent] = [
    .init("at the switch") { try await $0.inject(.portDropsIP, on: "n2") },
    .init("in its firewall") { try $0["n2"].filterInput("drop") },
  ]

  @Test("A successor without IP packets is refused on every node, and the remedy works", arguments: cutOffStandbys)
  func cutOffStandby(_ fault: ClusterEvent) async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await fault.happen(cluster)
      let warning = "no IP packets pass between n1 and n2, and n2 is likely at fault"
      for node in ["n1", "n2", "n3"] { try await cluster.awaitStatus(on: node, saying: warning, "n2, not ready") }
      try cluster.expectRefusals(on: ["n1", "n2", "n3"], saying: warning, "`vipctl move n3`")
      try await cluster.expectMove(to: "n3") { try cluster.command("move", "n3", on: "n1") }
      // Neither holds anything.
      for node in ["n1", "n2"] { try cluster.command("drain", on: node) }
    }
  }

  @Test("In a pair, either node may be at fault, and a forced drain works")
  func pair() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove {
        try await cluster.inject(.portDropsIP, on: "n1")
        try await cluster.awaitStatus(on: "n1", saying: "n2, not ready")
        try cluster.expectRefusals(on: ["n1"], saying: "either node may be at fault", "`vipctl drain --force` on n1")
        try cluster.command("drain", "--force", on: "n1")
      }
    }
  }

  private static let lookalikes: [ClusterEvent] = [
    .init("the holder is cut off") { cluster in
      try await cluster.inject(.portDropsIP, on: "n1")
      for node in ["n1", "n3"] {
        try await cluster.awaitStatus(on: node, saying: "n2 and n3, and n1 is likely at fault")
      }
      let doctor = try cluster.vipctl("doctor", "--listen", "0", "--json", on: "n1").output
      #expect(doctor.contains("n1 is likely at fault") && !doctor.contains("do not receive"), "\(doctor)")
    },
    .init("only frames pass") { try $0.testbed.filterAtSwitch(table: "ours", ["ip protocol { 17, 112 } drop"]) },
    .init("only VRRP is blocked") { try $0["n2"].filterInput("ip protocol 112 drop") },
    .init("only UDP is blocked") { try $0["n2"].filterInput("udp dport 9112 drop") },
    .init("a stateful firewall") { try $0["n2"].filterInput("meta l4proto != tcp ct state != established drop") },
    .init("the successor runs keepalived") { cluster in
      try await cluster.stop("n3")
      try await cluster.stop("n2")
      try cluster.startKeepalived(on: "n2", priority: 150)
    },
  ]

  @Test("A drain still works", arguments: lookalikes)
  func lookalike(_ event: ClusterEvent) async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove {
        try await event.happen(cluster)
        try await cluster.drainAfterDetection()
      }
    }
  }

  @Test("A drain still works after the private network has failed")
  func privateNetwork() async throws {
    let layout = TestbedLayout("n", count: 2, client: .init(addresses: ["10.0.10.250/24"])) { number in
      [
        .init(network: "private", addresses: ["10.0.20.3\(number)/24"]),
        .init("eth1", addresses: ["10.0.10.3\(number)/24"]),
      ]
    }
    try await Cluster.with(ClusterFile(), on: layout) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.partition(cluster["n2"], interface: "eth0")
      try await cluster.expectMove { try await cluster.drainAfterDetection() }
    }
  }

  @Test("move fails if the address comes back", arguments: [[], [Cluster.address]])
  func returningAddress(selection: [String]) async throws {
    try await Cluster.withReachableAddress(on: .lan(nodes: 2)) { cluster in
      // The closed port keeps the command waiting.
      try cluster["n2"].filterInput("tcp dport 80 drop")
      let move = try cluster["n1"].spawn(Programs.beside("vipctl"), ["move", "n2"] + selection)
      try await cluster.wait(until: "n1 has handed over") { move.log.contains("n2 holds") }
      try cluster.filter("input", "tcp dport 80 reject with tcp reset", on: "n2")
      let status = try await move.wait(within: .seconds(60))
      #expect(status == .exited(1) && move.log.contains("has left n2 again"), "\(move.log)")
    }
  }
}

extension Cluster {
  /// Expects that a drain of n1, and a move to n2 on each of `nodes`, fail with these texts, and change nothing.
  fileprivate func expectRefusals(on nodes: [String], saying texts: String...) throws {
    let transitions = try router(on: "n1").transitions
    for result in try [vipctl("drain", on: "n1")] + nodes.map({ try vipctl("move", "n2", on: $0) }) {
      #expect(result.status == .exited(1) && texts.allSatisfy(result.output.contains), "\(result)")
    }
    #expect(try router(on: "n1").transitions == transitions && status("n1").drain == nil)
  }

  /// Drains n1 once the nodes have had the time to notice lost packets.
  fileprivate func drainAfterDetection() async throws {
    try await Task.sleep(for: .seconds(7))
    try command("drain", on: "n1")
  }
}
