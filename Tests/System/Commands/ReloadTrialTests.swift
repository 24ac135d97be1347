import ControlAPI
import Glibc
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// A reload tries the file before it applies it.
@Suite("The trial of a cluster file", .runsClusters, .printsDaemonLogs)
struct ReloadTrialTests {
  private static let working = ClusterFile(trackers: [
    "app": "script: [/bin/test, '!', -e, /run/broken], interval: 200ms"
  ])
  private static let failing = ClusterFile(trackers: ["app": "script: [/bin/ls, /no-such-file], interval: 200ms"])

  @Test("A check that begins to fail is refused, also by SIGHUP, and the old one survives a restart of its helper")
  func refusal() async throws {
    try await Cluster.with(Self.working, on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client(to: Cluster.address, answeredBy: "n1")
      try cluster.write(Self.failing)
      let reload = try cluster.vipctl("reload", on: "n1")
      #expect(reload.status == .exited(1))
      for text in ["tracker app now fails", "No such file", "vipctl reload --force"] {
        #expect(reload.output.contains(text), "\(reload.output)")
      }
      #expect(!reload.output.contains("root: true"))
      try cluster.daemon("n2").send(SIGHUP)
      try await cluster.awaitStatus(on: "n1", saying: "n2: the last reload was rejected", "tracker app now fails")

      try cluster["n1"].signal(SIGKILL, to: "vipd-checks")
      try await cluster.awaitLog(of: "n1", saying: "vipd-checks: it has exited")
      let checks = try cluster.tracker("app", on: "n1").checks
      try await cluster.wait(until: "the old check runs again") {
        let tracker = try cluster.tracker("app", on: "n1")
        return tracker.checks != checks && tracker.checks ?? 0 > 5
      }
      cluster.expectUndisturbed(client)
      try await cluster.expectMove { try cluster["n1"].perform("touch /run/broken") }

      // The check of n1 fails already, so the new file makes nothing worse there.
      #expect(try cluster.vipctl("reload", on: "n1").output.contains("tracker app still fails"))
      #expect(try cluster.vipctl("reload", "--force", on: "n2").status.isSuccess)
      #expect(try cluster.status("n2").configuration.rejected == nil)
    }
  }

  @Test("A reload keeps a cluster key whose file was deleted, unless it is forced or needs no key", arguments: [1, 2])
  func deletedKey(nodes: Int) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: nodes), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].removeKey()
      let reload = try cluster.vipctl("reload", on: "n1")
      if nodes > 1 {
        #expect(reload.status == .exited(1))
        #expect(reload.output.contains("the cluster key \(TestbedKey.path) is gone"))
        #expect(try cluster.status("n1").fingerprint != nil)
        try cluster.command("reload", "--force", on: "n1")
      }
      #expect(try cluster.status("n1").fingerprint == nil)
    }
  }

  @Test("A dry run changes nothing, and foresees the move that a reload then makes")
  func plan() async throws {
    try await Cluster.with(ClusterFile(more: ["preempt: true"]), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      #expect(try cluster.plan(on: "n1", exitCode: 0).verdict == .unchanged)

      try cluster.write(ClusterFile(more: ["preempt: true", "interface: eth0"]))
      #expect(try cluster.plan(on: "n1", exitCode: 1).moves.first?.hasPrefix("ingress would move from n1") == true)

      var file = ClusterFile(trackers: ["app": "script: [/bin/true]"], more: ["preempt: true"])
      try cluster.write(file)
      let harmless = try cluster.vipctl("reload", "--dry-run", on: "n2")
      #expect(harmless.output.contains("ingress: track default → [app]\ntracker app passes\nno address would move\n"))

      try cluster.write(Self.failing)
      let refused = try cluster.plan(on: "n1", exitCode: 1)
      #expect(refused.verdict == .refused && refused.checks.map(\.passes) == [false])
      #expect(refused.moves == ["ingress would move from n1 to n2, if the checks pass there"])

      file = ClusterFile(more: ["preempt: false"])
      file.priorities = [100, 200]
      try cluster.write(file)
      #expect(try cluster.plan(on: "n2", exitCode: 1).moves == [])

      let newcomer = "nodes:\n  - {name: n0, address: 10.0.10.30, priority: 250}\n"
      try cluster.write(text: ClusterFile().text(for: cluster.testbed.layout).replacing("nodes:\n", with: newcomer))
      #expect(
        try cluster.plan(on: "n2", exitCode: 1).moves == [
          "ingress would move from n1 to n0, once all nodes have this file"
        ])

      file.routers[0].more = ["preempt: true"]
      try cluster.write(file)
      #expect(try cluster.plan(on: "n1", exitCode: 1).settings.contains("node n1: priority 200 → 100"))
      for node in ["n1", "n2"] {
        #expect(
          try cluster.plan(on: node, exitCode: 1).moves == [
            "ingress would move from n1 to n2, once all nodes have this file"
          ])
        let status = try cluster.status(node)
        #expect(status.configuration.rejected == nil && status.trackers.isEmpty)
      }
      let first = try cluster.vipctl("reload", on: "n2").output
      #expect(first.contains(/stays on n1 until this file is on n1 too .*`vipctl move n2 ingress`/), "\(first)")
      try await cluster.expectMove { try cluster.command("reload", on: "n1") }
    }
  }

  @Test("A `primary` check may fail on a replica, but not on the last node that can hold the address")
  func primary() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.write(ClusterFile(trackers: ["db": "file: /run/primary, primary: true"]))
      try cluster.command("reload", on: "n2")
      try await cluster.awaitStatus(on: "n1", saying: "no standby")
      let reload = try cluster.vipctl("reload", on: "n1")
      #expect(reload.status == .exited(1) && reload.output.contains("no node is ready to take it"))
      try cluster["n1"].perform("touch /run/primary")
      try cluster.command("reload", on: "n1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A staged file is tried in place of the cluster file, but only if it has the same owner", .needsRoot)
  func staged() async throws {
    try await Cluster.with(Self.working, on: .lan(nodes: 1)) { cluster in
      try await cluster.holder(is: "n1")
      let text = cluster.fileText.replacing("/run/broken", with: "/run")
      try cluster["n1"].write(text, toRun: "rehearsal/vipd.yaml.staged")
      let result = try cluster.vipctl("reload", "--dry-run", "--staged", on: "n1")
      #expect(result.output.contains("refused: tracker app now fails: exit status 1"), "\(result.output)")
      #expect(result.output.contains("tracker app: script changed"), "arguments may be secret")
      #expect(try cluster.vipctl("reload", "--staged", on: "n1").output.contains("only a dry run"))

      try cluster["n1"].perform("chown daemon /run/rehearsal/vipd.yaml.staged")
      #expect(try cluster.vipctl("reload", "--dry-run", "--staged", on: "n1").output.contains("the same owner"))
      #expect(try cluster.plan(on: "n1", exitCode: 0).verdict == .unchanged)
    }
  }
}

extension Cluster {
  fileprivate func plan(on node: String, exitCode: Int32) throws -> ReloadPlan {
    let result = try self[node].run("sh", ["-c", "\(Programs.beside("vipctl")) reload --dry-run --json 2>/dev/null"])
    #expect(result.status == .exited(exitCode))
    return try JSON.decode(ReloadPlan.self, from: result.output.utf8)
  }
}
