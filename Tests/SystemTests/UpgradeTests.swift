// vipd replaces itself while it runs. No client or peer may notice, and if the upgrade fails, the old version must keep running.

import ControlAPI
import Glibc
import Rehearsal
import TestbedTools
import Testing

@Suite("Upgrading in place", .runsClusters, .printsDaemonLogs)
struct UpgradeTests {
  /// A copy in the node, which can be replaced.
  private static let program = "/run/installed/vipd"

  private func install(_ source: String, on cluster: Cluster) throws {
    let node = cluster["n1"]
    // Writes a new file and renames it to the old name, as a package manager does.
    #expect(
      try node.run("install", ["-D", "-m", "755", source, Self.program + ".new"]).status.isSuccess
        && node.run("mv", ["-f", Self.program + ".new", Self.program]).status.isSuccess)
  }

  private func start(_ cluster: Cluster) async throws {
    try install(Programs.beside("vipd"), on: cluster)
    try cluster.start("n1", executable: Self.program)
    for node in ["n2", "n3"] { try cluster.start(node) }
    try await cluster.holder(is: "n1")
  }

  private func vipctl(_ command: String, on cluster: Cluster) throws -> CommandResult {
    try cluster["n1"].run(Programs.beside("vipctl"), [command])
  }

  @Test("The holder switches to another program in the same process, and keeps the address")
  func holder() async throws {
    // The lease lasts five seconds. On a busy machine, the new program may need two.
    let file = ClusterFile(interval: "2s", addresses: ["10.0.10.39/24", "fd10::39/64"])
    try await Cluster.with(file, daemons: false) { cluster in
      try await start(cluster)
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      let before = try ["n1", "n2", "n3"].map { try cluster.status($0) }
      for count in 1...3 {
        try install(Programs.beside("vipd"), on: cluster)
        let answer = try vipctl("upgrade", on: cluster)
        #expect(answer.status.isSuccess && answer.output.contains("takes over in process"), "\(answer)")
        #expect(try cluster.status("n1").upgrades == count)
      }
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      cluster.expectUndisturbed(client)

      let after = try ["n1", "n2", "n3"].map { try cluster.status($0) }
      #expect(after[0].pid == before[0].pid && after[0].uptime > before[0].uptime)
      // n1's counters restart at zero. The other nodes have not noticed anything.
      for (old, new) in zip(before, after).dropFirst() {
        #expect(zip(old.virtualRouters, new.virtualRouters).allSatisfy { $0.transitions == $1.transitions })
      }
      for address in ["10.0.10.39", "fd10::39"] {
        #expect(watch.holdings(of: address).map(\.node) == ["n1"], "the kernel kept \(address)")
      }

      // The new program can do everything that the old one could.
      #expect(try cluster.daemon("n1").isRunning)
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      #expect(!cluster["n1"].holds("10.0.10.39") && !cluster["n1"].holds("fd10::39"))
    }
  }

  @Test("An upgrade keeps the Backup state, the drain, and the capabilities, and applies a changed file")
  func rest() async throws {
    try await Cluster.with(ClusterFile(interval: "500ms"), daemons: false) { cluster in
      try await start(cluster)
      let process = try #require(try cluster.status("n1").pid)
      let capabilities = { try cluster["n1"].run("grep", ["^Cap\\|^NoNew\\|^Uid", "/proc/\(process)/status"]).output }
      let scheduling = { try cluster["n1"].run("chrt", ["-p", "\(process)"]).output }
      let (before, class_) = (try capabilities(), try scheduling())
      #expect(try cluster["n1"].ask("/v1/drain", method: "POST").status == 200)
      try await cluster.holder(is: "n2")
      #expect(try vipctl("upgrade", on: cluster).status.isSuccess)
      #expect(try cluster.router(on: "n1").reason.contains("vipctl resume"))
      #expect(try cluster["n1"].ask("/v1/resume", method: "POST").status == 200)
      try await cluster.holder(is: "n1")
      #expect(try capabilities() == before && scheduling() == class_)

      try cluster.write(ClusterFile(interval: "500ms", addresses: ["10.0.10.39/24", "10.0.10.38/24"]))
      #expect(try vipctl("upgrade", on: cluster).status.isSuccess)
      #expect(cluster["n1"].holds("10.0.10.38") && cluster["n1"].holds("10.0.10.39"))
      #expect(try cluster.status("n1").upgrades == 2)
    }
  }

  @Test("Another control socket in the file takes effect with the next start, not with an upgrade")
  func otherSocket() async throws {
    let text = ClusterFile(interval: "500ms").text(for: .lan())
    try await Cluster.with(text: text, daemons: false) { cluster in
      let node = cluster["n1"]
      try install(Programs.beside("vipd"), on: cluster)
      try cluster.write(text: text)
      try node.run("mkdir", ["-p", "/run/vipd"])
      // Without --control, which would override the file.
      let daemon = try node.spawn(Self.program, ["--config", "/run/rehearsal/vipd.yaml", "--node", "n1"])
      try await cluster.wait(until: "n1 is Active") { try cluster.router(on: "n1").state == .active }
      try cluster.write(text: text + "control: {socket: /run/vipd/other.sock}\n")
      for count in 1...2 {
        let answer = try vipctl("upgrade", on: cluster)
        #expect(answer.status.isSuccess, "\(answer)")
        #expect(try cluster.status("n1").upgrades == count)
      }
      #expect(daemon.isRunning && node.holds(Cluster.address))
    }
  }

  /// A hook that blocks in the first transition to Active, and records each state.
  private static let slowHook = """
    #!/bin/sh
    echo "$VIPD_STATE" >>/run/told
    [ "$VIPD_STATE" != active ] || until [ -e /run/go ]; do sleep 0.05; done
    """

  private func withSlowHook(_ body: (Cluster) async throws -> Void) async throws {
    let file = ClusterFile(interval: "500ms", more: ["notify: [/run/hook]"])
    try await Cluster.with(file, daemons: false) { cluster in
      try cluster["n1"].write(Self.slowHook, toRun: "hook")
      // The hook does not run as root.
      try cluster["n1"].run("sh", ["-c", "chmod 755 /run/hook; touch /run/told; chmod 666 /run/told"])
      try await start(cluster)
      try await cluster.wait(until: "the hook runs") { try hookStates(cluster) == ["active"] }
      // The command waits until the new program runs.
      try cluster["n1"].spawn(Programs.beside("vipctl"), ["upgrade"])
      try await cluster.wait(until: "the upgrade has begun") {
        try cluster.daemon("n1").log.contains("handing over to vipd")
      }
      try await body(cluster)
    }
  }

  private func hookStates(_ cluster: Cluster) throws -> [String] {
    try cluster["n1"].run("cat", ["/run/told"]).output.split(separator: "\n").drop { $0 == "backup" }.map(String.init)
  }

  @Test("While a slow hook delays an upgrade, the old program participates; the new one does not repeat the last hook")
  func slowHook() async throws {
    try await withSlowHook { cluster in
      // While the hook runs, the old program continues. A new role ends the hook.
      #expect(try cluster.status("n1").upgrades == 0)
      #expect(try cluster["n1"].ask("/v1/drain", method: "POST").status == 200)
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "the new program runs") { try cluster.status("n1").upgrades == 1 }
      try await cluster.wait(until: "no hook runs") { try cluster.status("n1").followers?.first?.isDone == true }
      #expect(try hookStates(cluster) == ["active", "backup"])
    }
  }

  @Test("If the file becomes invalid while an upgrade waits, the old version keeps running")
  func fileChangedMeanwhile() async throws {
    try await withSlowHook { cluster in
      let good = cluster.fileText
      try cluster.write(text: good + "nonsense: true\n")
      let refused = try vipctl("reload", on: cluster)
      #expect(!refused.status.isSuccess && refused.output.contains("being upgraded"), "\(refused)")
      try cluster["n1"].run("touch", ["/run/go"])
      try await cluster.wait(until: "the upgrade has failed, and the file was rejected") {
        let log = try cluster.daemon("n1").log
        return log.contains("the old version continues") && log.contains("keeping the current configuration")
      }
      #expect(try cluster.status("n1").upgrades == 0 && cluster["n1"].holds(Cluster.address))
      try cluster.write(text: good)
      #expect(try vipctl("reload", on: cluster).status.isSuccess)
      #expect(try vipctl("upgrade", on: cluster).status.isSuccess)
      #expect(try cluster.status("n1").upgrades == 1)
    }
  }

  @Test("vipd stops even if it receives SIGTERM during an upgrade")
  func stopped() async throws {
    try await withSlowHook { cluster in
      try cluster.daemon("n1").terminate()
      #expect(try await cluster.daemon("n1").wait() == .exited(0))
      try await cluster.holder(is: "n2")
    }
  }

  @Test("If the new program does not start or the file has errors, the old program keeps running")
  func refusals() async throws {
    try await Cluster.with(ClusterFile(interval: "500ms"), daemons: false) { cluster in
      try await start(cluster)
      let client = try await cluster.client()
      for (source, words) in [
        ("/bin/false", "would not start"), ("/etc/hostname", "/run/installed/vipd"), ("/bin/sleep", "would not start"),
      ] {
        try install(source, on: cluster)
        let answer = try vipctl("upgrade", on: cluster)
        #expect(!answer.status.isSuccess && answer.output.contains(words), "\(answer)")
      }
      // The user vipd may replace the socket, and could name any program, so root does not run it.
      try cluster["n1"].write("#!/bin/sh\necho \"checked by $(id -u)\" >&2\nexit 1\n", toRun: "curious")
      try install("/run/curious", on: cluster)
      let words = try vipctl("upgrade", on: cluster).output
      #expect(words.contains("checked by ") && !words.contains("checked by 0"), "\(words)")
      try cluster["n1"].run("rm", [Self.program])
      #expect(try !vipctl("upgrade", on: cluster).status.isSuccess)
      try install(Programs.beside("vipd"), on: cluster)
      let good = cluster.fileText
      try cluster.write(text: good + "nonsense: true\n")
      let answer = try vipctl("upgrade", on: cluster)
      #expect(!answer.status.isSuccess && answer.output.contains("nonsense"), "\(answer)")
      try cluster.write(text: good)

      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      cluster.expectUndisturbed(client)
      #expect(try cluster.status("n1").upgrades == 0)
      #expect(try vipctl("upgrade", on: cluster).status.isSuccess, "an upgrade must still be possible")
      #expect(try cluster.status("n1").upgrades == 1)
    }
  }
}
