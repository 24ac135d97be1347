// A false alarm costs nothing: real daemons and real connections while a host, a link, or the switch stands still.
//
// A busy machine can stretch any pause, so most of these tests allow a longer one than the default file. The comparison with keepalived has the defaults.

import ControlAPI
import NetworkTypes
import TestTraits
import Testbed
import Testing

@Suite("A takeover after silence is provisional", .runsClusters, .printsDaemonLogs)
struct ProvisionalTests {
  private static let addresses = ConnectionTests.addresses
  private static let notify = #"notify: {run: [/bin/sh, -c, 'echo $VIPD_ROLE >>/run/roles'], root: true}"#

  private static func file(interval: String? = nil, _ more: String...) -> ClusterFile {
    ClusterFile(interval: interval, addresses: ConnectionTests.file.routers[0].addresses, more: more)
  }

  @Test(
    "The holder keeps the address and its connections beside a better standby, and no program runs",
    arguments: [
      ("300ms", false, [Pause.holder, .holdersLink, .standbysPort, .switchWithQueue]),
      ("30ms", true, [.holderWithQueue, .holdersPort, .standbysQueue, .wholeSwitch]),
    ])
  func pauses(interval: String, isBehindNAT: Bool, pauses: [Pause]) async throws {
    let file = Self.file(interval: interval, "preempt: false", "provisional_for: 30s", Self.notify)
    try await ConnectionTests.withCluster(file, isBehindNAT: isBehindNAT) { cluster in
      for node in ["n1", "n3"] { try cluster.command("drain", "--force", on: node) }
      try await cluster.holder(is: "n2")
      for node in ["n1", "n3"] { try cluster.command("resume", on: node) }
      try await cluster.wait(until: "the programs have run") {
        try ["n1", "n2", "n3"].map { node in try cluster.roles(on: node).last } == ["backup", "active", "backup"]
      }
      let nodes = try PausableNodes(holder: "n2", standby: "n1", in: cluster.testbed)
      let holder = try cluster.daemon("n2")
      let before = try ["n1", "n2", "n3"].map(cluster.roles)
      let (transitions, entries) = try (cluster.router(on: "n2").transitions, cluster.moves(on: "n2").count)

      try await withKnownIssue("A pause right after a forced drain is taken for a one-way link", isIntermittent: true) {
        for pause in pauses {
          let connections = try TenConnections(from: cluster["client"], to: Self.addresses)
          try await nodes.cause(pause) {
            try await cluster.wait(until: "n1 has taken over") { cluster["n1"].holds(Cluster.address) }
            // Until each busy client has repeated a segment; once also beyond the lease, and beyond the patience of the helper.
            try await Task.sleep(for: .milliseconds(pause == .holder ? 2700 : 700))
          }
          try await cluster.holder(is: "n2")
          #expect(connections.countBroken() == 0, "\(pause.rawValue)")
        }

        #expect(try ["n1", "n2", "n3"].map(cluster.roles) == before)
        #expect(try cluster.router(on: "n2").transitions == transitions)
        try await expectSilences(after: entries, in: cluster)
      } matching: { _ in
        holder.log.contains(/does not receive (the advertisements|this node)/)
      }
    }
  }

  private func expectSilences(after entries: Int, in cluster: Cluster) async throws {
    try await cluster.wait(until: "n3 knows of the silences") {
      try cluster.status("n3").silences?.first?.count ?? 0 >= 3
    }
    let history = try cluster.moves(on: "n3").dropFirst(entries)
    #expect(history.allSatisfy { $0.silence != nil && $0.from == $0.to }, "\(history)")
    #expect(history.contains { $0.cause.contains(/^n2 was silent for .*s; n[13] served meanwhile$/) }, "\(history)")
    #expect(try cluster["n3"].ask("/metrics").text.contains(/vipd_longest_silence_seconds\{.*\} [0.]*[1-9]/))
    let doctor = try cluster["n3"].run(Programs.beside("vipctl"), ["doctor", "--listen", "0", "--json"]).output
    #expect(doctor.contains("the longest silences:") && doctor.contains("with `interval: "), "\(doctor)")
    let log = try cluster.daemon("n2").log
    #expect(!log.contains(/CPU|is Active too|also claimed|does not receive the/))
  }

  @Test("With the default file, connections outlive a pause, a death refuses them, and no rule is left")
  func defaults() async throws {
    try await Cluster.with(Self.file(Self.notify), services: false) { cluster in
      for node in cluster.testbed.nodes { try node.startEchoService() }
      try await cluster.holder(is: "n1")
      let paused = try TenConnections(from: cluster["client"], to: Self.addresses)
      let begin = Instant.now()
      try await cluster.testbed.pause(cluster["n1"]) { try await Task.sleep(for: .milliseconds(1800)) }
      let wasTooLong = Instant.now() - begin > .milliseconds(2300)
      try await cluster.holder(is: "n1")
      #expect(paused.countBroken() == 0 || wasTooLong)

      let lost = try TenConnections(from: cluster["client"], to: Self.addresses)
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.wait(until: "the busy connections are refused") { lost.refusals != nil }
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "the takeover is final") {
        try cluster.roles(on: "n2").last == "active" && cluster.moves(on: "n3").last?.to == "n2"
          && cluster["n2"].shell("nft list ruleset").isEmpty
      }
    }
  }

  @Test("A provisional holder serves and has its routes, refuses only new clients, and its rules end with vipd")
  func provisionalHolder() async throws {
    let route = "routes: [{to: 10.99.0.0/24, via: 10.0.10.250}]"
    try await Cluster.with(Self.file("provisional_for: 60s", route, Self.notify), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n2 knows n1") { try cluster.status("n2").nodes?.allSatisfy(\.isCurrent) == true }
      // n2 may have been the first holder.
      try await cluster.wait(until: "n2's program has run") { try cluster.roles(on: "n2").last == "backup" }
      try await cluster.expectMove { try cluster.testbed.killHost(cluster["n1"]) }
      #expect(try cluster.router(on: "n2").reason.contains(/provisional for .*, in case n1 returns/))
      #expect(
        try cluster["n2"].shell("ip route").contains("10.99.0.0/24") && cluster.roles(on: "n2").last == "backup")
      #expect(try !cluster["n2"].shell("nft list ruleset").contains("ct state"))

      func answer(to target: String) throws -> String {
        try cluster["client"].run("bash", ["-c", "exec 3<>/dev/\(target)/9 && echo >&3 && read -t 1 <&3"]).output
      }
      for address in Self.addresses {
        #expect(try answer(to: "tcp/\(address)").contains("refused"))
        #expect(try !answer(to: "udp/\(address)").contains("refused"))
      }
      #expect(try answer(to: "udp/10.0.10.32").contains("refused"), "the host's own address is not concerned")

      try cluster.daemon("n2").kill()
      try await cluster.wait(until: "the rules are gone") { try cluster["n2"].shell("nft list ruleset").isEmpty }
    }
  }

  @Test(
    "With `connections: keep`, connections that began on the provisional holder continue", arguments: [false, true])
  func keptConnections(isBehindNAT: Bool) async throws {
    try await ConnectionTests.withCluster(
      Self.file("connections: keep", "provisional_for: 30s"), isBehindNAT: isBehindNAT
    ) { cluster in
      var all = [try TenConnections(from: cluster["client"], to: Self.addresses)]
      try await cluster.testbed.pause(cluster["n1"]) {
        try await cluster.wait(until: "n2 has taken over") { Self.addresses.allSatisfy(cluster["n2"].holds) }
        all.append(try TenConnections(from: cluster["client"], to: Self.addresses))
        // Longer than n1's list is valid.
        try await Task.sleep(for: .seconds(3))
      }
      try await cluster.holder(is: "n1")
      try await Task.sleep(for: .seconds(1))
      #expect(all.map { $0.countBroken() } == [0, 0])
    }
  }

  @Test("Without nftables, vipd says so once, and the old holder still gets the address back")
  func withoutNftables() async throws {
    try await Cluster.with(Self.file("provisional_for: 30s"), on: .lan(nodes: 2), services: false, daemons: false) {
      cluster in
      try cluster["n2"].perform("mount --bind /dev/null $(readlink -f /usr/lib/*/libnftables.so.1)")
      for node in ["n1", "n2"] { try cluster.start(node) }
      for _ in 1...2 {
        try await cluster.holder(is: "n1")
        try await cluster.testbed.pause(cluster["n1"]) {
          try await cluster.wait(until: "n2 has taken over") { cluster["n2"].holds(Cluster.address) }
        }
      }
      try await cluster.holder(is: "n1")
      #expect(try cluster.daemon("n2").log.split(separator: "\n").count { $0.contains("libnftables") } == 1)
    }
  }
}

extension Cluster {
  /// Those for which the node's program has run.
  fileprivate func roles(on node: String) throws -> [String] {
    try self[node].shell("cat /run/roles 2>/dev/null || true").split(separator: "\n").map(String.init)
  }
}
