import Glibc
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Commands judge the successor by evidence that is newer than they are.
@Suite("New evidence before a planned move", .secondTier, .runsClusters, .printsDaemonLogs)
struct NewEvidenceTests {
  /// A check that only a recheck runs, and that fails while /run/broken exists.
  private static let rare = ClusterFile(
    trackers: ["app": "script: [/usr/bin/test, '!', -e, /run/broken], interval: 1h, timeout: 10s, fall: 3"],
    more: ["preempt: false"])

  /// Likewise, and a run lasts while /run/hold exists.
  private static let holding = ClusterFile(trackers: [
    "app":
      "script: [/bin/sh, -c, 'while [ -e /run/hold ]; do touch /run/held; sleep 0.1; done; [ ! -e /run/broken ]'], "
      + "root: true, interval: 1h, timeout: 10m, fall: 30"
  ])

  @Test("A successor that has just broken is awaited")
  func failedRun() async throws {
    try await Cluster.with(Self.rare, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster["n2"].perform("touch /run/broken")
      let move = try cluster["n1"].ask("/v1/move?to=n2", method: "POST")
      #expect(move.status == 422 && move.text.contains("the last run of app has failed"), "\(move)")
      try await cluster.expectMove {
        let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
        try await cluster.wait(until: "it waits") { drain.log.contains("waiting until app passes on n2") }
        try cluster["n2"].perform("rm /run/broken")
        #expect(try await drain.wait().isSuccess && !drain.log.contains("and ready"), "\(drain.log)")
      }
    }
  }

  @Test(
    "A holder that has just broken leaves, also if the successor shares its fault", arguments: [["n1"], ["n1", "n2"]])
  func failedRunOfHolder(broken: [String]) async throws {
    try await Cluster.with(Self.rare, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      for node in broken { try cluster[node].perform("touch /run/broken") }
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
    }
  }

  @Test("The holder's timeout excuses the successor's timeout, but not its failure")
  func timeoutOfHolder() async throws {
    let file = ClusterFile(
      trackers: [
        "app": "script: [/bin/sh, -c, 'if [ -e /run/busy ]; then sleep 5; fi; [ ! -e /run/broken ]'], "
          + "interval: 1h, timeout: 1s, fall: 30"
      ], more: ["preempt: false"])
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster["n1"].perform("touch /run/busy")
      try cluster["n2"].perform("touch /run/broken")
      // Only the second request can know of the holder's timeout from its beginning.
      for _ in 1...2 {
        let drain = try cluster["n1"].ask("/v1/drain", method: "POST")
        #expect(drain.status == 422 && drain.text.contains("the last run of app has failed"), "\(drain)")
        try await cluster.wait(until: "n1's run has timed out") { try cluster.status("n1").trackers[0].isFalling }
      }
      try cluster["n2"].perform("touch /run/busy")
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
    }
  }

  @Test("A port that has closed since the last survey stops a drain")
  func closedSinceSurvey() async throws {
    let file = ClusterFile(more: ["verify: {tcp: 80, failover: true}", "preempt: false"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster["n2"].filterInput("iifname eth0 tcp dport 80 drop")
      let drain = try cluster["n1"].ask("/v1/drain", method: "POST")
      #expect(drain.status == 422 && drain.text.contains("port 80 is closed on n2"), "\(drain)")
    }
  }

  @Test(
    "A later command cancels a drain, whether vipd awaits a check or vipctl repeats it",
    arguments: [("hold", ["resume"]), ("broken", ["resume"]), ("hold", ["drain", "--force"])])
  func cancellation(obstacle: String, command: [String]) async throws {
    try await Cluster.with(Self.holding, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster["n2"].perform("touch /run/\(obstacle)")
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
      try await cluster.wait(until: "it waits") {
        try drain.log.contains("waiting until") || cluster["n2"].shell("ls /run").contains("held")
      }
      try cluster["n1"].require(Programs.beside("vipctl"), command)
      try cluster["n2"].perform("rm /run/\(obstacle)")
      #expect(try await drain.wait() == .exited(1))
      #expect(drain.log.contains("canceled by `vipctl \(command.joined(separator: " "))`"), "\(drain.log)")
      #expect(try cluster.status("n1").drain?.forced == (command == ["resume"] ? nil : true))
    }
  }

  @Test("`resume` cancels a drain before it awaits the port test, and no time in a request harms vipd")
  func cancellationBeforeSurvey() async throws {
    var file = Self.holding
    file.routers[0].more = ["verify: {tcp: 80, failover: true}"]
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster["n2"].perform("touch /run/hold")
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
      try await cluster.wait(until: "the check runs") { try cluster["n2"].shell("ls /run").contains("held") }
      let resume = try cluster["n1"].spawn(Programs.beside("vipctl"), ["resume"])
      #expect(try await drain.wait() == .exited(1) && drain.log.contains("canceled"), "\(drain.log)")
      #expect(try await resume.wait().isSuccess)
      try await cluster.awaitLog(of: "n1", saying: "asked to resume")
      #expect(try cluster.daemon("n1").log.ranges(of: "asked to resume").count > 1)

      try cluster["n2"].perform("touch /run/broken; rm /run/hold")
      #expect(try cluster["n1"].ask("/v1/drain?first_request=\(UInt64.max)", method: "POST").status == 422)
    }
  }

  @Test("A drain that is interrupted while it awaits a check changes nothing, and a forced one awaits nothing")
  func interruption() async throws {
    try await Cluster.with(Self.holding, on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      try cluster["n2"].perform("touch /run/hold")
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
      try await cluster.wait(until: "the check runs") { try cluster["n2"].shell("ls /run").contains("held") }
      drain.send(SIGINT)
      try await cluster.wait(until: "vipd has given the drain up") {
        try cluster["n1"].ask("/v1/drain?wait=true", method: "POST").status == 422
      }
      #expect(try cluster.status("n1").drain == nil)
      try await cluster.expectMove { try cluster.command("drain", "--force", on: "n1") }
    }
  }

  @Test("A file removes the holder only if its successor is ready")
  func removal() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      for node in cluster.testbed.nodes { try node.perform("ip route add default via 10.0.10.1") }
      try await cluster.wait(until: "n2 has saved its route") {
        try cluster["n2"].shell("cat /run/vipd/state.json").contains("uplinks")
      }
      try cluster["n2"].perform("ip route del default")
      try cluster["n1"].write(cluster.fileText.replacing(/.*name: n1.*\n/, with: ""), toRun: "rehearsal/vipd.yaml")
      let refused = try cluster.vipctl("reload", on: "n1")
      #expect(refused.status == .exited(1) && refused.output.contains("has lost its default route"), "\(refused)")
      #expect(!refused.output.contains("reload --force"), "\(refused)")
      try cluster["n2"].perform("ip route add default via 10.0.10.1")
      try await cluster.expectMove { try cluster.command("reload", on: "n1") }
    }
  }

  @Test("An invalid file stops `wait` on the other nodes, and `drain` names --force only beside a ready successor")
  func invalidFile() async throws {
    try await Cluster.with(Self.rare, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n2")
      try cluster["n1"].write(cluster.fileText + "nonsense: [\n", toRun: "rehearsal/vipd.yaml")
      let wait = try cluster.vipctl("wait", "--timeout", "4s", on: "n2")
      #expect(wait.status == .exited(1) && wait.output.contains(/on n1, .* is invalid/), "\(wait)")
      #expect(try cluster.vipctl("drain", on: "n1").output.contains(/if you will correct .*--force/))
      try cluster["n2"].perform("touch /run/broken")
      let drain = try cluster.vipctl("drain", on: "n1").output
      #expect(drain.contains(/has failed.*is invalid/) && !drain.contains("--force"), "\(drain)")
    }
  }

  @Test("A plain `resume` keeps the demotion of a node that is both closed and cut off")
  func resumeWithTwoConcerns() async throws {
    try await Cluster.withReachableAddress(ClusterFile(more: ["verify: {tcp: 80, failover: true}"])) { cluster in
      try await cluster.inject(.portDropsIP, on: "n1")
      try await cluster.holder(is: "n2")
      try await cluster.awaitStatus(on: "n1", saying: "n1 is likely at fault")
      #expect(try cluster.vipctl("resume", on: "n1").output.contains("it stays demoted"))
    }
  }

  @Test("An outage of one address does not spare another one the port test of `resume`")
  func resumeBesideOutage() async throws {
    var file = ClusterFile(trackers: ["app": "tcp: '127.0.0.1:80'"], more: ["verify: {tcp: 80, failover: true}"])
    file.routers.append(.init(name: "db", vrid: 13, addresses: ["10.0.10.40/24"], more: ["verify: {tcp: 80}"]))
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      func waitFor(_ states: [AddressSummary.State]) async throws {
        try await cluster.wait(until: "n1 sees \(states)") {
          try cluster.status("n1").summary.addresses.map(\.state) == states
        }
      }
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster.command("drain", on: "n1")
      try await waitFor([.reachable, .reachable])
      try cluster["n2"].filterInput("ip daddr 10.0.10.40 tcp dport 80 drop")
      try await waitFor([.reachable, .unreachable])
      try cluster["n1"].filterInput("tcp dport 80 drop")
      let resume = try cluster.vipctl("resume", on: "n1")
      #expect(resume.output.contains("ingress: it stays demoted"), "\(resume)")
    }
  }

  @Test("A check that only another virtual router tracks blocks nothing")
  func checkOfOtherRouter() async throws {
    var file = Self.rare
    file.routers[0].track = []
    file.routers.append(.init(name: "db", vrid: 13, addresses: ["10.0.10.40/24"], track: ["app"]))
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster["n2"].perform("touch /run/broken")
      try await cluster.expectMove { try cluster.command("move", "n2", "ingress", on: "n1") }
      let other = try cluster["n1"].ask("/v1/move?to=n2&only=db", method: "POST")
      #expect(other.status == 422 && other.text.contains("db: n2 is not ready"), "\(other)")
    }
  }
}
