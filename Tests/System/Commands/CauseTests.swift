import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Each move has one cause, which the history, the log, and the hooks share, and which vipd has seen.
@Suite("The cause of a move", .runsClusters, .printsDaemonLogs)
struct CauseTests {
  /// The check takes a moment, so a failed holder waits for the other node's result before it hands over.
  private static let file = ClusterFile(
    trackers: [
      "db": "script: 'sleep 0.4; echo s3cret; test ! -e /run/broken', shell: true, timeout: 20s, interval: 500ms"
    ],
    more: ["preempt: true", "notify: [/bin/sh, -c, 'echo \"$VIPD_ROLE: $VIPD_REASON\" >>/run/reasons']"])

  @Test("Both nodes' logs and hooks have the history's cause, and the hooks get no output of a check")
  func oneCause() async throws {
    try await Cluster.with(Self.file, on: .lan(nodes: 2), daemons: false) { cluster in
      func expect(_ cause: String, from old: String, to new: String) async throws {
        let hidden = cause.replacing("s3cret", with: "…")
        for (node, role) in [(old, "backup"), (new, "active")] {
          try await cluster.awaitLog(of: node, saying: "; cause: \(cause)")
          try await cluster.wait(until: "the hook on \(node) gets '\(hidden)'") {
            try cluster[node].shell("tail -n 1 /run/reasons") == "\(role): \(hidden)\n"
          }
        }
        #expect(try cluster.moves(on: new).last?.cause == cause)
      }
      for node in cluster.testbed.nodes { try node.perform("install -m 666 /dev/null /run/reasons") }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.allNodesAreHealthy()

      try cluster["n1"].perform("touch /run/broken")
      let user = try cluster["n1"].shell("id -un vipd-checks 2>/dev/null || echo nobody").dropLast()
      try await expect("db failed on n1: exit status 1 as user \(user): “s3cret”", from: "n1", to: "n2")
      try await cluster.awaitLog(of: "n2", saying: "backup → active: n1 (10.0.10.31) advertised priority")
      #expect(try !cluster.vipctl("history", on: "n1").output.contains("unhealthy:"))
      try cluster["n1"].perform("rm /run/broken")
      try await expect("n1 is ready, and has the higher priority", from: "n2", to: "n1")
      try cluster.command("move", "n2", on: "n1")
      try await expect("an admin moved it to n2", from: "n1", to: "n2")
      try cluster.command("drain", on: "n2")
      try await expect("an admin drained n2", from: "n2", to: "n1")

      try await cluster.awaitStatus(on: "n1", saying: "n2 is drained")
      let hint = "n2 is drained by an admin (run `vipctl resume` on n2 when its maintenance is over)"
      #expect(try cluster.vipctl("resume", on: "n1").output == "n1 was not drained\n\(hint)\n")
      let refusal = try cluster.vipctl("move", "n2", on: "n1")
      #expect(refusal.status == .exited(1) && refusal.output.contains(hint))
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains(hint))
      #expect(drain.output.contains("wait for a ready node"))
    }
  }

  @Test("Each history names all failed checks, even if their details do not fit")
  func severalChecks() async throws {
    let missing = "/run/" + String(repeating: "x", count: 100)
    let file = ClusterFile(trackers: [
      "a": "file: \(missing)a, weight: -5", "b": "file: \(missing)b, weight: -5", "c": "file: /run/up, weight: -120",
    ])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.perform("touch /run/up") }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, not ready")
      try cluster["n1"].perform("rm /run/up")
      for node in ["n1", "n2"] {
        try await cluster.wait(until: "the history of \(node) names the checks, and marks the cut") {
          try cluster.moves(on: node).contains {
            $0.cause.hasPrefix("a, b, and c failed on n1: /run/") && $0.cause.hasSuffix("…")
          }
        }
      }
    }
  }

  @Test("The debug log has the checks, the members, and the steps of a handover, but no output of a check")
  func debugLog() async throws {
    try await Cluster.with(Self.file, on: .lan(nodes: 2), daemons: false) { cluster in
      let wrapper = try cluster["n1"].script("exec \(Programs.beside("vipd").shellWord) --log-level debug \"$@\"")
      let daemon = try cluster.start("n1", executable: wrapper)
      let quiet = try cluster.start("n2")
      try await cluster.holder(is: "n1")
      try await cluster.awaitLog(
        of: "n1", saying: "tracker db: check 2 passed in", "n2 is backup, healthy, priority 150")
      try cluster["n1"].perform("touch /run/broken")
      try await cluster.awaitLog(
        of: "n1", saying: "exit status 1 as user", ": “…”", "handover step 1", "handover step 2", "n2 is active")
      #expect(!daemon.log.contains(/(db: check|ingress: (this node|n2) is).*s3cret/))
      #expect(!quiet.log.contains("db: check") && !quiet.log.contains("n1 is active"))
    }
  }

  @Test(
    "A move to keepalived is in the history, and blames neither an admin nor an equal priority", .needs(.keepalived),
    arguments: [(254, "n2 is ready, and has the higher priority"), (200, "n2 won the election")])
  func toKeepalived(priority: Int, cause: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.command("move", "n2", on: "n1")
      try await cluster.stop("n2")
      try await cluster.holder(is: "n1")
      // Among equals, keepalived takes over only if it hears no holder.
      try cluster["n2"].filterInput("ip protocol 112 drop")
      try cluster.startKeepalived(on: "n2", priority: priority)
      try await cluster.wait(until: "the history has the move") { try cluster.moves(on: "n1").last?.to == "n2" }
      #expect(try cluster.moves(on: "n1").last?.cause == cause)
      #expect(try !cluster.router(on: "n1").reason.contains("admin"))
    }
  }

  @Test(
    "If the holder dies and keepalived takes over, another node records the move without a cause", .needs(.keepalived))
  func afterDeath() async throws {
    var file = ClusterFile()
    file.priorities = [250, 240, 10]
    try await Cluster.with(file, daemons: false) { cluster in
      for node in ["n1", "n3"] { try cluster.start(node) }
      try await cluster.wait(until: "n3 knows the holder") { try cluster.moves(on: "n3").last?.to == "n1" }
      let keepalived = try cluster.startKeepalived(on: "n2", priority: 240)
      try await cluster.wait(until: "keepalived is a Backup") { keepalived.log.contains("BACKUP STATE") }
      // Both standbys must count the silence from the same advertisement.
      let sent = try cluster.router(on: "n1").advertisementsSent
      try await cluster.wait(until: "n1 has advertised") { try cluster.router(on: "n1").advertisementsSent > sent }
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.wait(until: "the history has the move") { try cluster.moves(on: "n3").last?.to == "n2" }
      #expect(try cluster.moves(on: "n3").last?.cause == "n3 found it on n2; the cause is unknown")
    }
  }
}
