import ProblemTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// What `vipctl check` and the doctor find on a host without systemd. BootedHostsTests.starts covers the unit.
@Suite("The installed cluster file", .secondTier, .runsClusters, .printsDaemonLogs)
struct InstalledFileTests {
  /// Runs `body` on a host that has the file in /etc/vipd, and whose resolver never answers.
  private func withInstalled(_ file: ClusterFile, _ body: (Cluster) throws -> Void) async throws {
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try cluster.doctor.makeConfigurationPrivate(on: "n1")
      try node.write(cluster.fileText, toRun: "draft.yaml")
      try node.perform(
        "mkdir -p /etc/vipd", "cp /run/draft.yaml /etc/vipd/vipd.yaml", "rm -f /etc/hosts /etc/resolv.conf",
        "printf '10.0.10.39 www.example.com\\n127.0.0.1 own.example.com\\n' >/etc/hosts",
        "printf 'nameserver 10.0.10.32\\noptions timeout:30 attempts:5\\n' >/etc/resolv.conf")
      try cluster.filter("input", "udp dport 53 drop", on: "n2")
      try body(cluster)
    }
  }

  @Test("A check's host name that resolves to the virtual address gets a warning, except in a draft")
  func nameOfVirtualAddress() async throws {
    let file = ClusterFile(trackers: [
      "site": "http: 'https://www.example.com/'", "port": "tcp: 'www.example.com:443'",
      "own": "tcp: 'own.example.com:443'",
    ])
    try await withInstalled(file) { cluster in
      let check = try cluster.vipctl("check", "--strict", on: "n1")
      #expect(check.status == .exited(1) && check.output.hasSuffix("good, 2 warnings\n"), "\(check)")
      #expect(check.output.contains("'site' checks the virtual address 10.0.10.39, so all nodes get the holder's"))
      #expect(try cluster.vipctl("check", "--strict", "/run/draft.yaml", on: "n1").status.isSuccess)

      let findings = try cluster.doctor.examine("n1", ["--listen", "0"])["cluster_file"]
      let advice = findings.filter { $0.severity == .warning }.map(\.fix.advice)
      #expect(advice == ["check 127.0.0.1 instead, with `host: www.example.com`", "check 127.0.0.1 instead"])
    }
  }

  @Test("A dead resolver gives no warning, and `check` does not wait for it")
  func deadResolver() async throws {
    try await withInstalled(ClusterFile(trackers: ["site": "http: 'https://other.example.com/'"])) { cluster in
      let check = try cluster["n1"].run("timeout", ["60", Programs.beside("vipctl"), "check", "--strict"])
      #expect(check.status.isSuccess, "\(check)")
    }
  }

  @Test("If vipd starts as root, its files may be private, but a signing key must exist")
  func startsAsRoot() async throws {
    try await withInstalled(ClusterFile()) { cluster in
      let node = cluster["n1"]
      try node.addAccounts()
      try node.perform(
        "cd /etc/vipd", "echo 'signing: {keys: {1: {file: /etc/vipd/signing-key}}}' >>vipd.yaml",
        "echo hex:\(TestbedKey.text) >signing-key", "chmod 600 vipd.yaml signing-key")
      #expect(try cluster.vipctl("check", "--strict", on: "n1").status.isSuccess)
      try node.perform("rm /etc/vipd/signing-key")
      let check = try cluster.vipctl("check", on: "n1")
      #expect(check.status == .exited(1) && check.output.contains("error: /etc/vipd/signing-key: "), "\(check)")

      func doctorNamesKey() throws -> Bool {
        try cluster.doctor.examine("n1", ["--listen", "0"]).findings.contains { $0.subject == "/etc/vipd/signing-key" }
      }
      #expect(try doctorNamesKey())
      try node.perform("chown alice /etc/vipd/vipd.yaml")
      #expect(try !doctorNamesKey(), "the doctor must not advise a chown of a path that another user has chosen")
    }
  }
}
