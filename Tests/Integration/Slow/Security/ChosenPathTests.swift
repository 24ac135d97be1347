import HostTools
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Paths that a user without privileges chooses, and that root's programs would open.
@Suite("Paths that another user chooses", .secondTier, .runsClusters, .printsDaemonLogs)
struct ChosenPathTests {
  @Test("A process named keepalived cannot make the doctor read /dev/zero", arguments: ["daemon", "root"])
  func falseKeepalived(user: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      let file = try node.write(cluster.fileText, toRun: "vipd.yaml")
      try node.perform("cp /bin/sh /run/keepalived")
      try node.spawn("setpriv", ["--reuid", user, "/run/keepalived", "-c", "sleep 600; :", "-f", "/dev/zero"])
      try await cluster.wait(until: "it runs") { try node.run("pgrep", ["-x", "keepalived"]).status.isSuccess }
      let doctor = [try Programs.beside("vipctl"), "doctor", "--config", file, "--listen", "0"]
      let result = try node.run("prlimit", ["--data=\(1 << 30)"] + doctor)
      #expect([.exited(0), .exited(2)].contains(result.status), "\(result.output)")
    }
  }

  @Test(
    "The root helper does not open a FIFO that is a user's script, or its interpreter",
    arguments: ["/run/fifo", "/run/check"])
  func interpreterIsFIFO(script: String) async throws {
    let file = ClusterFile(trackers: ["check": "script: [\(script)], user: daemon, interval: 100ms"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.install("#!/run/fifo\n", as: "check")
      try node.perform("mkfifo -m 755 /run/fifo", "chown daemon /run/check /run/fifo")
      let writer = try node.spawn("sh", ["-c", ": >/run/fifo"])
      try cluster.start("n1")
      try await cluster.wait(until: "the check has run") { try cluster.tracker("check", on: "n1").checks ?? 0 >= 5 }
      #expect(try cluster.tracker("check", on: "n1").detail.contains("not a regular file"))
      #expect(writer.isRunning, "a reader would have woken it")
    }
  }
}
