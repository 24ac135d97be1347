import HostTools
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// What else happens on a host must not cost vipd its addresses: a disk that hangs, files that others empty, too few
/// descriptors or threads.
@Suite("A host in trouble", .secondTier, .runsClusters, .printsDaemonLogs)
struct HostTroubleTests {
  @Test(
    "The address stays if the disk with vipd's files and its log hangs, and if another program empties these files")
  func disk() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      let node = cluster["n1"]
      let script = try node.script(
        """
        truncate --size=16M /run/disk && mkfs.ext4 -q /run/disk && mkdir /run/disk.d &&
        mount -o loop /run/disk /run/disk.d && exec \(Programs.beside("vipd").shellWord) "$@" --control /run/disk.d/vipd.sock 2>/run/disk.d/log
        """)
      try cluster.start("n1", executable: script)
      let client = try await cluster.client()
      for other in ["n2", "n3"] { try cluster.start(other) }

      // Lines of any length are whole.
      let name = String(repeating: "ü", count: 5000)
      let refused = try node.run(
        Programs.beside("vipd"),
        ["--config", "/run/rehearsal/vipd.yaml", "--control", "/run/other/vipd.sock", "--node", name])
      #expect(refused.output.contains("--node \(name): the file has no such node"))

      try #require(
        node.run("sh", ["-c", "cd /run/disk.d && for file in *; do [ ! -f $file ] || : >$file; done"]).status.isSuccess)
      try await client.waitForAnswer(from: "n1", for: .seconds(1))

      try #require(node.run("fsfreeze", ["--freeze", "/run/disk.d"]).status.isSuccess)
      defer { _ = try? node.run("fsfreeze", ["--unfreeze", "/run/disk.d"]) }
      // Backups that leave and return are reported in the log.
      try await cluster.stop("n3")
      try await client.waitForAnswer(from: "n1", for: .seconds(4))
      cluster.expectUndisturbed(client)
    }
  }

  @Test("While no host can create a thread, the address stays, commands work, and a failover succeeds")
  func threadLimit() async throws {
    try await Cluster.with(ClusterFile(trackers: ["proxy": "tcp: 80, timeout: 10s"])) { cluster in
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      for node in cluster.testbed.nodes { try node.exhaustThreads() }
      // Idle threads of Swift's pool end after 5 s, and vipd looks for edits of its file every 10 s.
      try await client.waitForAnswer(from: "n1", for: .seconds(20))
      try cluster.command("reload", on: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "10.0.10.39")
      cluster.expectUndisturbed(client)

      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
      try await cluster.awaitLog(of: "n2", saying: "an admin drained n1")
      try await cluster.expectMove(from: "n2", to: "n3") { try cluster.testbed.killHost(cluster["n2"]) }
      try await cluster.expectMove(from: "n3", to: "n1") { try cluster.command("resume", on: "n1") }
    }
  }

  /// When the virtual router gets a hook.
  enum HookStart: CaseIterable { case never, beforeTheLimit, atTheLimit }

  @Test("While a host cannot create a thread, its vipd still stops", arguments: HookStart.allCases)
  func stopAtThreadLimit(hook: HookStart) async throws {
    let withHook = ClusterFile(more: ["notify: [{run: [/bin/true]}]"])
    try await Cluster.with(hook == .beforeTheLimit ? withHook : ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      try cluster["n1"].exhaustThreads()
      // Idle threads of Swift's pool end after 5 s.
      try await client.waitForAnswer(from: "n1", for: .seconds(8))
      if hook == .atTheLimit {
        try cluster.write(withHook)
        try cluster.command("reload", on: "n1")
      }
      try await cluster.expectMove { try cluster.daemon("n1").terminate() }
      #expect(try await cluster.daemon("n1").wait().isSuccess)
    }
  }

  @Test("vipd does not start with too few descriptors, and says how many it needs", arguments: [52, 127])
  func tooFewDescriptors(limit: Int) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let script = try cluster["n1"].script(
        "exec prlimit --nofile=\(limit) \(Programs.beside("vipd").shellWord) \"$@\"")
      let daemon = try cluster.start("n1", executable: script)
      #expect(try await daemon.wait() == .exited(78))
      #expect(daemon.log.contains("the hard limit on open files is \(limit), but vipd needs at least 128"))
    }
  }

  @Test("With the lowest limit, clients and scripts can neither use up vipd's descriptors nor move its address")
  func descriptors() async throws {
    let script = "script: [/bin/true], interval: 200ms, timeout: 5s"
    let file = ClusterFile(trackers: ["one": script, "two": script, "three": script])
    try await Cluster.with(file, daemons: false) { cluster in
      let node = cluster["n1"]
      // Only the hard limit counts, because vipd raises the soft one.
      let script = try node.script("exec prlimit --nofile=20:128 \(Programs.beside("vipd").shellWord) \"$@\"")
      for node in cluster.testbed.nodes {
        try cluster.start(node.name, executable: node.name == "n1" ? script : nil)
      }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watchers = try (0..<40).map { _ in try node.spawn(Programs.beside("vipctl"), ["watch"]) }
      defer { for watcher in watchers { watcher.kill() } }
      try await eventually("vipd rejects some clients") { watchers.contains { $0.log.contains("too many") } }
      let idleClients = try node.spawn(
        "bash", ["-ec", "for _ in {1..70}; do exec {socket}</dev/tcp/127.0.0.1/9112; done; echo open; exec sleep 60"])
      try await eventually("the idle clients are connected") { idleClients.log == "open\n" }
      try await client.waitForAnswer(from: "n1", for: .seconds(3))
      cluster.expectUndisturbed(client)

      // Without a free descriptor, vipd would crash only now and then. So it is not enough that it still runs.
      let daemon = try cluster.daemon("n1")
      let descriptors = SmallFile.names(in: "/proc/\(daemon.processIdentifier)/fd")
      try #require(daemon.isRunning && !descriptors.isEmpty)
      let freeCount = 128 - descriptors.count
      #expect(freeCount >= 32)
    }
  }
}
