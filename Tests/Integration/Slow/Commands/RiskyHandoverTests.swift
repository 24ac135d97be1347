import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// `drain` and `move` refuse a successor that the status warns about, and still work after faults that look alike.
@Suite("Planned moves to a node that clients may not reach", .secondTier, .runsClusters, .printsDaemonLogs)
struct RiskyHandoverTests {
  private static let failingOver = ClusterFile(more: ["verify: {tcp: 80, failover: true}"])

  @Test("A successor with a closed port is refused before the status warns, and the remedy works")
  func closedPort() async throws {
    try await Cluster.withReachableAddress(Self.failingOver) { cluster in
      try cluster["n2"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "OK, ", "n2, not ready: port 80 is closed")
      let advice = try cluster.expectRefusals(on: ["n1"], saying: "is closed on n2 (repair n2", "remove `failover`")
      #expect(advice == [["`vipctl drain` on n2"], []])
      try await cluster.waitForProblems([.closedPort], on: "n1")
      try await cluster.drainSuccessorAndHolder()
    }
  }

  @Test("In a pair, a closed port is refused without naming a command, and a drain proceeds as soon as it is open")
  func portOpens() async throws {
    try await Cluster.withReachableAddress(Self.failingOver, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].filterInput("tcp dport 80 reject with tcp reset")
      try await cluster.awaitStatus(on: "n1", saying: "n2, not ready")
      #expect(try cluster.expectRefusals(on: ["n2"], saying: "waiting until", "repair n2") == [[], []])
      try await cluster.expectMove {
        let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
        try await cluster.wait(until: "it waits") { drain.log.contains("waiting until port 80 is open on n2") }
        #expect(try cluster.status("n1").drain == nil)
        try cluster["n2"].openInput()
        #expect(try await drain.wait().isSuccess, "\(drain.log)")
      }
    }
  }

  @Test("A command also waits for a successor that has demoted itself", arguments: [["drain"], ["move", "n2"]])
  func demotedSuccessor(command: [String]) async throws {
    let file = ClusterFile(trackers: ["proxy": "tcp: 80, timeout: 10s"], more: ["verify: {tcp: 80, failover: true}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "n2: demoted, because no other node can connect to port 80")
      try await cluster.expectMove {
        let vipctl = try cluster["n1"].spawn(Programs.beside("vipctl"), command)
        try await cluster.wait(until: "it waits") { vipctl.log.contains("waiting until port 80 is open on n2") }
        try cluster["n2"].openInput()
        #expect(try await vipctl.wait().isSuccess, "\(vipctl.log)")
      }
    }
  }

  @Test("Without `failover`, a drain to a holder that seems unreachable fails, stays, and says how to return")
  func unconfirmedDrain() async throws {
    try await Cluster.withReachableAddress(.verifying, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].filterInput("iifname eth0 tcp dport 80 drop")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("run `vipctl resume` on n1"), "\(drain)")
      #expect(try cluster["n2"].holds(Cluster.address) && cluster.status("n1").drain != nil)
      #expect(try cluster.vipctl("drain", on: "n1").status == .exited(1), "a retry must not let a reboot follow")
      #expect(try cluster.vipctl("move", "n2", on: "n1").status == .exited(1), "the address is there, but unreachable")
    }
  }

  @Test("A resume does not send the address to a port that was closed a moment ago")
  func resumeAfterClosing() async throws {
    let file = ClusterFile(trackers: ["app": "tcp: '127.0.0.1:80'"], more: Self.failingOver.routers[0].more)
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster.command("drain", on: "n1")
      try cluster["n1"].filterInput("iifname eth0 tcp dport 80 drop")
      #expect(try cluster.vipctl("resume", on: "n1").output.contains("it stays demoted"))
      #expect(cluster["n2"].holds(Cluster.address))
    }
  }

  @Test("Taking a drain back ends no demotion in another virtual router")
  func otherDemotion() async throws {
    var file = Self.failingOver
    file.routers.append(.init(name: "two", vrid: 13, addresses: ["10.0.10.40/24"], more: file.routers[0].more))
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster["n1"].filterInput("ip daddr 10.0.10.40 tcp dport 80 drop")
      try await cluster.holder(of: "two", is: "n2")
      try cluster["n2"].filterInput("ip daddr 10.0.10.39 tcp dport 80 drop")
      #expect(try cluster.vipctl("drain", on: "n1").output.contains("n1 was not drained"))
      #expect(try cluster.status("n1").nodes[0].report?.roles.map(\.isDemoted) == [false, true])
    }
  }

  @Test("With `failover`, a drain that makes the address unreachable is taken back, also without `preempt`")
  func failedDrain() async throws {
    let file = ClusterFile(more: ["verify: {tcp: 80, failover: true}", "preempt: false"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].filterInput("ip daddr 10.0.10.39 tcp dport 80 drop")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("n1 was not drained"), "\(drain)")
      #expect(try cluster["n1"].holds(Cluster.address) && cluster.status("n1").drain == nil)

      let forced = try cluster.vipctl("drain", "--force", on: "n1")
      #expect(try forced.status == .exited(1) && cluster.status("n1").drain != nil, "\(forced)")
    }
  }

  @Test("A repeated drain fails while the first one has left the address unreachable")
  func repeatedDrain() async throws {
    try await Cluster.withReachableAddress(Self.failingOver, on: .lan(nodes: 2)) { cluster in
      try cluster.command("drain", on: "n1")
      try cluster["n2"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "CRITICAL", "n2: demoted")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("is unreachable on n2"), "\(drain)")
    }
  }

  @Test("A repeated drain still fails when the new holder's check fails too, unless this node cannot serve either")
  func repeatedDrainBesideUnhealthyHolder() async throws {
    let file = ClusterFile(
      trackers: ["app": "script: [/usr/bin/test, '!', -e, /run/broken]"], more: ["verify: {tcp: 80}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster.command("drain", on: "n1")
      try cluster["n2"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "is unreachable")
      try cluster["n2"].perform("touch /run/broken")
      try await cluster.awaitStatus(on: "n1", saying: "is unhealthy")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("is unreachable on n2"), "\(drain)")

      try cluster["n1"].perform("touch /run/broken")
      try await cluster.wait(until: "the check fails on n1") { try cluster.status("n1").trackers[0].up == false }
      try cluster.command("drain", on: "n1")
    }
  }

  @Test("A node that cannot reach the holder fails a repeated drain only if it has given the address away")
  func repeatedDrainOfObserver() async throws {
    try await Cluster.withReachableAddress(ClusterFile(more: ["verify: {tcp: 80}"]), on: .lan(nodes: 2)) { cluster in
      try cluster["n1"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n2", saying: "is unreachable")
      for _ in 0..<2 { try cluster.command("drain", on: "n2") }
      try cluster.command("resume", on: "n2")
      try cluster["n1"].openInput()
      try cluster.command("wait", on: "n1")

      try cluster.command("drain", on: "n1")
      try cluster["n2"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "is unreachable")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("is unreachable on n2"), "\(drain)")
    }
  }

  @Test("A repeated drain also fails if the address has gone on to an unreachable third node")
  func repeatedDrainAfterSecondMove() async throws {
    try await Cluster.withReachableAddress(ClusterFile(more: ["verify: {tcp: 80}"])) { cluster in
      try cluster.command("drain", on: "n1")
      try await cluster.stop("n2")
      try await cluster.holder(is: "n3")
      try cluster["n3"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "is unreachable")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("is unreachable on n3"), "\(drain)")
    }
  }

  @Test("A drain waits for the new holder's hook, which may open the way for clients")
  func slowHook() async throws {
    let file = ClusterFile(more: ["verify: {tcp: 80}", "notify: {run: [/bin/sleep, '15'], when: active}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].filterInput("tcp dport 80 drop")
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
      try await Task.sleep(for: .seconds(11))
      try cluster["n2"].openInput()
      #expect(try await drain.wait().isSuccess, "\(drain.log)")
      #expect(cluster["n2"].holds(Cluster.address))
    }
  }

  @Test("Only `resume --force` overrules the survey of a closed standby, and says so")
  func overruledSurvey() async throws {
    let file = ClusterFile(trackers: ["proxy": "tcp: 80, timeout: 10s"], more: ["verify: {tcp: 80, failover: true}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].filterInput("iifname eth0 tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n1", saying: "n2: demoted, because no other node can connect to port 80")
      #expect(try cluster.vipctl("resume", on: "n2").output.contains("it stays demoted"))
      let reply = try cluster.vipctl("resume", "--force", on: "n2").output
      #expect(reply.contains("no longer demoted; it may now get the address, although no other node can connect"))
    }
  }

  @Test("A plain `resume` keeps a former holder back until its port is open")
  func earlyResume() async throws {
    try await Cluster.withReachableAddress(Self.failingOver, on: .lan(nodes: 2)) { cluster in
      try cluster["n1"].filterInput("iifname eth0 tcp dport 80 drop")
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "n1 knows both ports") {
        let surveys = try cluster.status("n1").nodes.map { $0.report?.roles[0].reachability?.portSurvey }
        return surveys[0]?.openNodes == ["n2"] && surveys[1]?.closedNodes == ["n1"]
      }
      #expect(try cluster.vipctl("resume", on: "n1").output.contains("it stays demoted"))
      try cluster["n1"].openInput()
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A successor whose own IP packets are lost is refused")
  func muteStandby() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.filterAtSwitch(table: "mute", ["iifname \(cluster["n2"].ports()[0]) ether type ip drop"])
      for node in ["n1", "n3"] {
        try await cluster.awaitStatus(on: node, saying: "n2, not ready: no IP packets from it reach n1")
      }
      #expect(try cluster.expectRefusals(on: ["n3"], saying: "repair n2") == [["`vipctl drain` on n2"], []])
      try await cluster.drainSuccessorAndHolder()
    }
  }

  @Test("A successor whose file lacks an address is refused, but not one whose file has one more")
  func missingAddress() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24"]))
      try cluster.command("reload", on: "n1")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24", "10.0.10.41/24"]))
      try cluster.command("reload", on: "n3")
      try await cluster.awaitStatus(on: "n1", saying: "n2, not ready: its cluster file lacks 10.0.10.40")
      let advice = try cluster.expectRefusals(on: ["n1"], saying: "n2 would drop 10.0.10.40")
      #expect(advice == [["`vipctl edit`", "`vipctl drain` on n2"], ["`vipctl edit`"]])
      try await cluster.drainSuccessorAndHolder()
      #expect(cluster["n3"].holds("10.0.10.40"))
    }
  }

  @Test("The last open node is not drained, although the address has failed back to a closed one")
  func lastOpenNode() async throws {
    try await Cluster.withReachableAddress(Self.failingOver, on: .lan(nodes: 2)) { cluster in
      try cluster.command("drain", on: "n1")
      try cluster["n1"].filterInput("tcp dport 80 drop")
      try await cluster.awaitStatus(on: "n2", saying: "port 80 is closed there", "when its maintenance is over")
      try cluster.command("resume", on: "n1")
      try await cluster.wait(until: "the address fails back") { try cluster.router(on: "n2").state == .backup }
      let drain = try cluster.vipctl("drain", on: "n2")
      #expect(drain.status == .exited(1) && drain.output.contains("waiting until port 80 is open on n1"), "\(drain)")
      #expect(try cluster.status("n2").drain == nil)
      try await cluster.holder(is: "n2")
    }
  }

  @Test("Behind an allow-list, drain and move succeed with a note")
  func allowList() async throws {
    try await Cluster.with(Self.failingOver, on: .lan(nodes: 2), daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.filterInput("tcp dport 80 ip saddr 10.0.10.31-10.0.10.32 drop") }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "on all nodes; if clients do get answers", "or remove `verify`")
      for result in try [cluster.vipctl("move", "n2", on: "n1"), cluster.vipctl("drain", on: "n2")] {
        #expect(result.status.isSuccess && result.output.contains("note: `verify` has never succeeded"), "\(result)")
      }
    }
  }

  @Test("A drained holder waits for the service of a node that has rebooted, and the status says so")
  func startingSuccessor() async throws {
    let file = ClusterFile(trackers: ["service": "file: /run/started"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.perform("touch /run/started") }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      try cluster.command("drain", on: "n1")
      try await cluster.stop("n2")
      try cluster["n2"].perform("rm /run/started")
      try cluster.start("n2")
      try await cluster.awaitStatus(
        on: "n2", saying: "until another node is healthy, it keeps ingress")
      #expect(try cluster.router(on: "n2").reason.hasSuffix("takes over once it is healthy"))
      #expect(try cluster.vipctl("drain", on: "n1").output.contains("its successor is not healthy"))
      try await cluster.expectMove { try cluster["n2"].perform("touch /run/started") }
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
      let advice = try cluster.expectRefusals(on: ["n1", "n2", "n3"], saying: warning, "repair n2")
      #expect(advice == [["`vipctl drain` on n2"], [], [], []])
      try await cluster.drainSuccessorAndHolder()
    }
  }

  @Test("In a pair, either node may be at fault, and a forced drain works")
  func pair() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove {
        try await cluster.inject(.portDropsIP, on: "n1")
        try await cluster.awaitStatus(on: "n1", saying: "n2, not ready")
        let advice = try cluster.expectRefusals(
          on: ["n1"], saying: "either node may be at fault", "if only n2 answers", "cut off all clients")
        #expect(advice.allSatisfy { $0 == ["`vipctl drain --force` on n1"] })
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
  ///
  /// - Returns: The commands that each refusal suggests.
  fileprivate func expectRefusals(on nodes: [String], saying texts: String...) throws -> [[Substring]] {
    let transitions = try router(on: "n1").transitions
    let results = try [vipctl("drain", on: "n1")] + nodes.map { try vipctl("move", "n2", on: $0) }
    for result in results {
      #expect(result.status == .exited(1) && texts.allSatisfy(result.output.contains), "\(result)")
    }
    #expect(try router(on: "n1").transitions == transitions && status("n1").drain == nil)
    return results.map { $0.output.matches(of: /`vipctl [^`]*`(?: on n\d)?/).map(\.output) }
  }

  /// Follows a refusal's advice, and expects that n3 takes over.
  fileprivate func drainSuccessorAndHolder() async throws {
    try command("drain", on: "n2")
    try await expectMove(to: "n3") { try command("drain", on: "n1") }
  }

  /// Drains n1 once the nodes have had the time to notice lost packets.
  fileprivate func drainAfterDetection() async throws {
    try await Task.sleep(for: .seconds(7))
    let result = try vipctl("drain", on: "n1")
    #expect(result.status.isSuccess && !result.output.contains(/waiting|no other node can take over/), "\(result)")
  }
}
