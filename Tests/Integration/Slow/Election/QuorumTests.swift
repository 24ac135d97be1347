// `when_cut_off: release` with real daemons: the kernels never have the address together, and a database never has two
// primaries.

import Glibc
import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

@Suite("One holder in any partition", .runsClusters, .printsDaemonLogs)
struct QuorumTests {
  /// n3 is a witness.
  private static func file(_ nodes: [Int] = [1, 2, 3], _ more: String = "") -> String {
    """
    cluster: db
    nodes: [\(nodes.map { "{name: n\($0), address: 10.0.10.3\($0), witness: \($0 == 3)}" }.joined(separator: ", "))]
    virtual_routers:
      - {name: ingress, vrid: 12, addresses: [10.0.10.39/24], interval: 200ms, preempt: true, when_cut_off: release, \(more)}

    """
  }

  @Test("No partition and no change of the clock gives two holders")
  func partitions() async throws {
    try await withOneHolder(Self.file()) { cluster in
      let (testbed, n1, n2, n3) = (cluster.testbed, cluster["n1"], cluster["n2"], cluster["n3"])
      try await read(["db: OK", "votes on ingress: n1 for n1, n2 for n1, n3 for n1"], on: "n3", cluster)
      try n2.write("3600", toRun: "rehearsal/offset")
      try testbed.separate(n1, n2)
      try await read(["n1 does not answer", "n3 for n1"], on: "n2", cluster)
      // n1 is heard, but hears nothing.
      try n1.write("-3600", toRun: "rehearsal/offset")
      try testbed.block(from: n3, to: n1)
      try await kernels(["n2"], cluster)
      try await read(["2 of the 3 nodes must agree, but there is no answer from n2, n3"], on: "n1", cluster)
      // Each node is alone.
      try testbed.partition(n3)
      try await kernels([], cluster)
      try testbed.reunite(n1, n2)
      try await kernels(["n1"], cluster)
      try await read(["n2 is next, but it has no majority if n1 fails"], on: "n1", cluster)
      let drain = try n2.run(Programs.beside("vipctl"), ["drain", "--timeout", "60s", "--wait"])
      #expect(!drain.status.isSuccess && drain.output.contains("no majority without n2"), "\(drain)")
      #expect(try n2.ask("/v1/resume", method: "POST").status == 200)
      try testbed.reunite(n1, n3)
      try testbed.heal(n3)
      // n1 hears, but is not heard.
      for other in [n2, n3] { try testbed.block(from: n1, to: other) }
      try await kernels(["n2"], cluster)
      for other in [n2, n3] { try testbed.unblock(from: n1, to: other) }
      try await cluster.holder(is: "n1")
      #expect(try n1.ask("/v1/drain", method: "POST").status == 200)
      try await kernels(["n2"], cluster)
    }
  }

  /// The database accepts writes while it is the primary. Each promotion has a number. A demotion takes 2 s, which is
  /// more than a promise without programs would cover.
  private static let database = """
    #!/bin/sh
    cd /run/db
    echo $VIPD_ROLE >>roles
    if [ "$VIPD_ROLE" = active ]; then
      [ -e primary ] || flock . sh -c "date +%s%N >primary"
    elif [ -e primary ]; then
      sleep 2 && flock . rm primary
    fi
    """

  /// A client on the database's own host, which no partition stops. Each write that is accepted is recorded with its
  /// time and the number of the promotion.
  private static let writer =
    "cd /run/db; while sleep 0.1; do flock . sh -c '[ -e primary ] && echo $(date +%s.%N) $(cat primary) >>writes'; done"

  @Test("No two databases accept writes, if vipd is cut off, frozen, killed, or stopped")
  func primaries() async throws {
    let hooks = "notify: [/run/database], timeout: 5s, routes: [{to: 192.0.2.0/24, via: 10.0.10.1}]"
    try await withOneHolder(Self.file([1, 2, 3], hooks)) { cluster in
      for name in ["n1", "n2"] { try cluster[name].spawn("sh", ["-c", Self.writer]) }
      func primary(_ name: String) async throws {
        try await cluster.wait(until: "\(name) is the primary") {
          access(cluster[name].runDirectory + "/db/primary", F_OK) == 0
        }
        try await cluster.wait(until: "only \(name) has the route") {
          try ["n1", "n2"].filter { try cluster[$0].shell("ip route").contains("192.0.2.0/24") } == [name]
        }
      }
      let faults: [(() throws -> Void, () throws -> Void)] = [
        ({ try cluster.testbed.partition(cluster["n1"]) }, { try cluster.testbed.heal(cluster["n1"]) }),
        ({ try cluster.daemon("n1").suspend() }, { try cluster.daemon("n1").resume() }),
        ({ try cluster.daemon("n1").kill() }, { try cluster.start("n1") }),
      ]
      try await primary("n1")
      // On a busy host, the helper may not run for longer than a vote lasts, while vipd does. vipd may have replaced it
      // by the end.
      try cluster["n1"].perform(
        "pkill -STOP -x vipd-checks", "sleep 4", "pkill -CONT -x vipd-checks || true", "sleep 1")
      let roles = try cluster["n1"].shell("cat /run/db/roles").split(separator: "\n")
      #expect(roles.last == "active" && !roles.contains("stop"), "\(roles)")
      for (fault, repair) in faults {
        try fault()
        try await primary("n2")
        try repair()
        try await primary("n1")
      }
      try await cluster.stop("n1")
      try await primary("n2")
      try await cluster.stop("n2")
      let lines = try ["n1", "n2"].flatMap { try cluster[$0].shell("cat /run/db/writes").split(separator: "\n") }
      let promotions = lines.sorted().map { $0.drop { $0 != " " } }
      #expect(Set(promotions).count >= 8 && promotions == promotions.sorted(), "\(lines.sorted())")
    }
  }

  @Test("If the helper hangs on a holder that is cut off, its program still stops before the next one starts")
  func hangingHelper() async throws {
    let hooks = "notify: {run: [/bin/sh, -c, 'echo $VIPD_ROLE >/run/role'], root: true}, timeout: 500ms"
    try await withOneHolder(Self.file([1, 2, 3], hooks)) { cluster in
      func isActive(_ node: String) -> Bool { SmallFile.text(cluster[node].runDirectory + "/role") == "active\n" }
      try await cluster.wait(until: "n1's program has run") { isActive("n1") }
      try cluster.testbed.partition(cluster["n1"])
      try cluster["n1"].perform("pkill -STOP -x vipd-root")
      try await cluster.wait(until: "n2's program has run") { isActive("n2") }
      #expect(!isActive("n1"))
      #expect(try cluster.daemon("n1").log.contains("no answer while it must stop programs"))
    }
  }

  @Test("A dead node is replaced by another one, and forgotten")
  func replacement() async throws {
    try await withOneHolder(Self.file(), hosts: 4) { cluster in
      try cluster.testbed.killHost(cluster["n2"])
      let drain = try cluster["n3"].run(Programs.beside("vipctl"), ["drain", "--wait"])
      #expect(!drain.status.isSuccess && drain.output.contains("no majority without n3"), "\(drain)")
      #expect(try cluster["n3"].ask("/v1/resume", method: "POST").status == 200)
      try cluster.write(text: Self.file([1, 3, 4]))
      for name in ["n1", "n3"] { #expect(try cluster[name].ask("/v1/reload", method: "POST").status == 200) }
      try cluster.start("n4")
      // The older list is on disk.
      try await cluster.stop("n3")
      try cluster.start("n3")
      for name in ["n1", "n3"] {
        try await read(
          [": ingress: n2 must confirm the list of nodes", "`vipctl forget n2`", "n2 does not answer"], on: name,
          cluster)
        #expect(try !cluster[name].run(Programs.beside("vipctl"), ["forget", "n4"]).status.isSuccess)
        #expect(try cluster[name].ask("/v1/forget?node=n2", method: "POST").status == 200)
      }
      try await read(["db: OK", "n4, ready"], on: "n4", cluster)
      try cluster.testbed.killHost(cluster["n1"])
      try await kernels(["n4"], cluster)
    }
  }

  @Test("A rehearsal shows the failover in a partition, and the failback")
  func rehearsal() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      try outer.client.write(Self.file(), toRun: "db.yaml")
      let command = try outer.client.spawn(
        Programs.beside("rehearse"), ["/run/db.yaml", "--only", "partition", "--svg", "/run/out.svg"])
      try await command.wait(within: .seconds(120))
      #expect(
        command.log.contains(/partitioned on n1 +moves to n2/) && command.log.contains(/healed on n1 +moves to n1/),
        "\(command.log)")
    }
  }

  private func withOneHolder(_ text: String, hosts: Int = 3, _ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.with(text: text, on: .lan(nodes: hosts), services: false, daemons: false) { cluster in
      let (watch, begin) = (try HolderWatch(cluster.testbed), Instant.now())
      let settings = try "LD_PRELOAD=\(Programs.beside("libShiftedClock.so")) VIPD_CLOCK_OFFSET=/run/rehearsal/offset"
      for node in cluster.testbed.nodes.prefix(3) {
        try node.install(Self.database, as: "database")
        try node.perform("mkdir --mode 777 /run/db")
        try cluster.start(
          node.name, executable: try node.script("exec env \(settings) \(Programs.beside("vipd")) \"$@\""))
      }
      try await cluster.holder(is: "n1")
      try await body(cluster)
      #expect(watch.timeWithTwoHolders(of: Cluster.address, from: begin, to: .now()) == .zero)
    }
  }

  private func kernels(_ names: [String], _ cluster: Cluster) async throws {
    try await cluster.wait(until: "\(names) have the address") {
      cluster.testbed.holders(of: Cluster.address).map(\.name) == names
    }
  }

  private func read(_ texts: [String], on node: String, _ cluster: Cluster) async throws {
    var page = ""
    try await cluster.wait(until: "\(node) says \(texts), not \(page)") {
      page = try cluster[node].run(Programs.beside("vipctl"), ["status"]).output.split(whereSeparator: \.isWhitespace)
        .joined(separator: " ")
      return texts.allSatisfy { page.contains($0) }
    }
  }
}
