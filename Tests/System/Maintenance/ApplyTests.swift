import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// `vipctl apply` with real daemons, and a stand-in for ssh. `BootedApplyTests` has the real one.
@Suite("Applying a file to all nodes", .runsClusters, .printsDaemonLogs)
struct ApplyTests {
  private static let path: String = "/run/rehearsal/vipd.yaml"
  private static let old: String = ClusterFile().text(for: .lan())
  private static let new: String = ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24"]).text(for: .lan())
  private static let draft: String = "it's $(new).yaml"

  private func withCluster(_ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.with(text: Self.old) { cluster in
      for node in cluster.testbed.nodes { try await node.startRemoteShell() }
      try cluster["n2"].write(Self.new, toRun: Self.draft)
      try await cluster.holder(is: "n1")
      try cluster.command("wait", on: "n2")
      try await body(cluster)
    }
  }

  private func start(_ options: [String], file: String = "/run/\(draft)", on node: TestbedNode) throws -> NodeProcess {
    let path = "/run/remote-shell:\(try Programs.directory()):/usr/sbin:/usr/bin:/sbin:/bin"
    return try node.spawn(
      Programs.beside("vipctl"), ["apply", "--path", Self.path, file] + options, environment: ["PATH": path])
  }

  private func apply(_ options: String..., in cluster: Cluster) throws -> CommandResult {
    try start(options, on: cluster["n2"]).result()
  }

  /// Runs shell commands on a node in place of its next real reload. `reload` is the real one.
  private func replaceReload(on node: String, in cluster: Cluster, with commands: String) throws {
    let real = try Programs.beside("vipctl").shellWord
    try cluster.doctor.standIn(
      "vipctl", on: node,
      """
      reload() { \(real) reload; }
      if [ "$*" = reload ]; then rm /run/bin/vipctl; \(commands); else exec \(real) "$@"; fi
      """)
  }

  /// All nodes have the text on disk and in effect, and nothing else is left.
  private func expect(_ text: String, in cluster: Cluster, at place: SourceLocation = #_sourceLocation) throws {
    for node in cluster.testbed.nodes {
      #expect(try node.shell("cat \(Self.path)") == text, "\(node.name)", sourceLocation: place)
      #expect(try cluster.vipctl("reload", "--dry-run", on: node.name).status.isSuccess, sourceLocation: place)
      #expect(try !node.shell("ls /run /run/rehearsal").contains(/staged|previous|apply/), sourceLocation: place)
    }
  }

  @Test("Nothing changes without consent, the holder changes last, and a second run changes nothing")
  func consent() async throws {
    try await withCluster { cluster in
      let unasked = try apply(in: cluster)
      #expect(unasked.status == .exited(1) && unasked.output.contains("add --yes"), "\(unasked)")
      let plan = try apply("--dry-run", in: cluster)
      #expect(plan.status.isSuccess && plan.output.contains("10.0.10.40"), "\(plan)")
      try expect(Self.old, in: cluster)

      // This alias leads to the holder, so n3 must be found by its address.
      try cluster["n2"].write(Cluster.address, toRun: "remote-shell/n3")
      let first = try apply("--yes", in: cluster)
      #expect(first.status.isSuccess && first.output.contains("n3: applied\nn2: applied\nn1: applied\n"), "\(first)")
      try expect(Self.new, in: cluster)
      let second = try apply("--yes", in: cluster)
      #expect(second.status.isSuccess && !second.output.contains("applied"), "\(second)")
    }
  }

  @Test("A second run is refused, and an interruption restores the old file")
  func interruption() async throws {
    try await withCluster { cluster in
      try replaceReload(
        on: "n3", in: cluster, with: "reload; touch /run/held; while [ -e /run/held ]; do sleep 0.1; done")
      let first = try start(["--yes"], on: cluster["n2"])
      try await eventually(within: .seconds(60), "n3 has reloaded") {
        try cluster["n3"].shell("ls /run").contains("held")
      }
      for node in ["n1", "n2"] {
        let second = try start(["--yes"], file: Self.path, on: cluster[node]).result()
        #expect(second.status == .exited(1) && second.output.contains("apply is running on n2"), "\(second)")
      }
      try cluster["n2"].perform("kill -TERM $(cut -d ' ' -f 2 /run/vipd-apply.lock)")
      try cluster["n3"].perform("rm /run/held")
      let result = first.result()
      #expect(result.status == .exited(1) && result.output.contains("interrupted"), "\(result)")
      try expect(Self.old, in: cluster)
    }
  }

  @Test("A run that was killed can be repeated, and its successor can still roll back")
  func killed() async throws {
    try await withCluster { cluster in
      try replaceReload(on: "n1", in: cluster, with: "touch /run/held; while [ -e /run/held ]; do sleep 0.1; done")
      let first = try start(["--yes"], on: cluster["n2"])
      try await eventually(within: .seconds(60), "n1 has the file") {
        try cluster["n1"].shell("ls /run").contains("held")
      }
      try cluster["n2"].perform("kill -KILL $(cut -d ' ' -f 2 /run/vipd-apply.lock)")
      _ = try await first.wait()
      try cluster["n1"].perform("rm /run/held")
      try replaceReload(on: "n1", in: cluster, with: "reload; exit 255")
      let failed = try apply("--yes", in: cluster)
      #expect(failed.output.contains("n1 runs the old file") && !failed.output.contains("rollback failed"), "\(failed)")
      let second = try apply("--yes", in: cluster)
      #expect(second.status.isSuccess, "\(second)")
      try expect(Self.new, in: cluster)
    }
  }

  @Test("A rollback keeps an edit of the node's own file on disk, but takes it out of effect")
  func editedInPlace() async throws {
    try await withCluster { cluster in
      let digest = try cluster.status("n2").configuration.digest
      try cluster["n2"].write(Self.new, toRun: "rehearsal/vipd.yaml")
      try replaceReload(on: "n1", in: cluster, with: "reload; exit 255")
      let result = try start(["--yes"], file: Self.path, on: cluster["n2"]).result()
      let statement = "n3 has the old file\nn2 runs the old file, but has the new file on disk"
      #expect(result.status == .exited(1) && result.output.contains(statement), "\(result)")
      #expect(try cluster["n2"].shell("cat \(Self.path)") == Self.new)
      for node in ["n1", "n2", "n3"] { #expect(try cluster.status(node).configuration.digest == digest, "\(node)") }
    }
  }

  @Test("The holder is removed only if a node that stays can take over")
  func removedHolder() async throws {
    try await withCluster { cluster in
      try cluster["n2"].write(Self.old.replacing(/.*name: n1.*\n/, with: ""), toRun: Self.draft)
      for node in ["n2", "n3"] { try cluster.command("drain", on: node) }
      try await cluster.awaitStatus(on: "n2", saying: "n2 and n3 are drained")
      let refused = try apply("--yes", in: cluster)
      #expect(refused.status == .exited(1) && refused.output.contains("no node of the new file is ready"), "\(refused)")
      try expect(Self.old, in: cluster)
      try cluster.command("resume", on: "n2")
      #expect(try apply("--yes", in: cluster).status.isSuccess)
      try await cluster.wait(until: "n2 has taken over") { cluster["n2"].holds(Cluster.address) }
    }
  }

  @Test("A node that is lost halfway is named, and can be skipped or removed")
  func lostNode() async throws {
    try await withCluster { cluster in
      try replaceReload(on: "n3", in: cluster, with: "kill $(pgrep -o -x perl); exit 255")
      let lost = try apply("--yes", in: cluster)
      let statement = "n3 does not respond, and may have the old or the new file\nn2 has the old file\nn1 has the old"
      #expect(lost.status == .exited(1) && lost.output.contains(statement), "\(lost)")
      let skipping = try apply("--yes", "--skip", "n3", in: cluster)
      #expect(skipping.status.isSuccess && skipping.output.contains("The file is on n1 and n2."), "\(skipping)")

      try cluster["n2"].write(Self.new.replacing(/.*name: n3.*\n/, with: ""), toRun: Self.draft)
      #expect(try apply("--yes", in: cluster).status == .exited(1), "a live node must learn that it is removed")
      try await cluster.stop("n3")
      try await cluster.wait(until: "n2 misses n3") { try cluster.status("n2").nodes.last?.isAlive == false }
      let removal = try apply("--yes", in: cluster)
      #expect(removal.status.isSuccess && removal.output.contains("n3:\n  is down"), "\(removal)")
    }
  }

  @Test("A hook that the change breaks causes a rollback, unless the change is forced")
  func brokenHook() async throws {
    try await withCluster { cluster in
      let file = ClusterFile(more: ["notify: [{run: [/bin/false], retry: true}]"]).text(for: .lan())
      try cluster["n2"].write(file, toRun: Self.draft)
      let result = try apply("--yes", "--timeout", "5s", in: cluster)
      #expect(result.status == .exited(1) && result.output.contains("n3: not settled"), "\(result)")
      try expect(Self.old, in: cluster)
      #expect(try apply("--yes", "--force", in: cluster).status.isSuccess)
      try expect(file, in: cluster)

      try cluster["n2"].write(Self.old, toRun: Self.draft)
      let repair = try apply("--yes", in: cluster)
      #expect(repair.status.isSuccess, "\(repair)")
      try expect(Self.old, in: cluster)
    }
  }
}
