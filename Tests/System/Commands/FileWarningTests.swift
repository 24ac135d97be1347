import ProblemTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// An admin edits the file and reloads, without `vipctl check`.
@Suite("The cluster file's warnings", .runsClusters, .printsDaemonLogs)
struct FileWarningTests {
  @Test("A reload prints them on standard error, and the doctor lists each once, without the file's line")
  func warnings() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      #expect(try cluster.vipctl("reload", on: "n1").output == "no virtual router changed\n")
      try cluster.write(
        ClusterFile(
          addresses: ["10.0.10.39/24", "10.9.9.9/24"], trackers: ["proxy": "tcp: 80, weight: -5"],
          more: ["version: 2", "password: s3cret"]))
      let reload = try cluster["n1"].run("sh", ["-c", "\(Programs.beside("vipctl")) reload --force >/run/stdout"])
      #expect(reload.status.isSuccess && reload.output.contains(/warning: .* no failure of a check can move/))
      #expect(try !cluster["n1"].run("cat", ["/run/stdout"]).output.contains("warning"))
      #expect(try cluster.vipctl("reload", "--dry-run", on: "n1").output == "a reload would change nothing\n")

      let findings = try cluster.doctor.examine("n1", ["--listen", "0"])["cluster_file"]
      let notes = findings.filter { $0.severity == .note && $0.fix.commands[0].hasPrefix("vipctl check") }
      #expect(notes.count == 2 && findings.count { $0.text.contains("10.9.9.9") } == 1, "\(findings)")
      #expect(try !cluster.vipctl("doctor", "--json", "--listen", "0", on: "n1").output.contains("s3cret"))
    }
  }
}
