import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// The cluster key as an admin meets it: making it, forgetting it, copying the wrong one, and changing it.
@Suite("The cluster key", .secondTier, .runsClusters, .printsDaemonLogs)
struct ClusterKeyTests {
  static let otherKey = String(repeating: "c3", count: 32)

  private func vipctl(_ words: String..., on node: TestbedNode) throws -> CommandResult {
    try node.run(Programs.beside("vipctl"), words)
  }

  @Test("A cluster without a key works, and warns until it gets one")
  func withoutKey() async throws {
    let file = ClusterFile(trackers: ["service": "file: /run/works"], more: ["preempt: true"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.removeKey()
        try node.perform("touch /run/works")
      }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.expectMove(losesNothing: true) { try cluster.command("drain", on: "n1") }
      try await cluster.expectMove(from: "n2", to: "n1") { try cluster.command("resume", on: "n1") }
      try await cluster.expectMove { try cluster["n1"].perform("rm /run/works") }
      try await cluster.expectMove(from: "n2", to: "n1") { try cluster["n1"].perform("touch /run/works") }

      for node in cluster.testbed.nodes {
        try await cluster.waitForProblems([.noKey], on: node.name)
        #expect(try cluster.daemon(node.name).log.ranges(of: "`vipctl keygen`").count == 1)
        #expect(try cluster.daemon(node.name).log.contains("once the key is there, run `vipctl reload`"))
        #expect(try !node.shell("ss -uan").contains(":9112"))
      }
      #expect(try !cluster["n1"].shell("ip address show to \(Cluster.address)").contains("forever"))

      let client = try await cluster.client()
      for node in cluster.testbed.nodes {
        try node.writeKeys([TestbedKey.text])
        try cluster.command("reload", on: node.name)
      }
      for node in cluster.testbed.nodes { try await cluster.waitForProblems([], on: node.name) }
      cluster.expectUndisturbed(client)
    }
  }

  @Test(
    "A node with a wrong key is named as that on both sides, and no firewall is blamed",
    arguments: [[otherKey], [otherKey, TestbedKey.text]])
  func wrongKey(lines: [String]) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      try cluster["n2"].writeKeys(lines)
      try cluster.command("reload", on: "n2")
      // By now, a silent or deaf member would be reported.
      try await Task.sleep(for: .seconds(8))
      for node in ["n1", "n2"] {
        try await cluster.waitForProblems([.wrongKey], on: node)
        let findings = try cluster.doctor.examine(node, ["--listen", "0"]).findings.map(\.kind)
        #expect(findings.contains(.wrongKey) && !findings.contains(.firewall))
        #expect(try !cluster.daemon(node).log.contains("allow UDP"))
      }
      cluster.expectUndisturbed(client)
    }
  }

  @Test("If the best standby gets a wrong key, a drain leaves the move to VRRP, and does not name a worse node")
  func successorWithWrongKey() async throws {
    var file = ClusterFile(interval: "1s")
    file.priorities = [250, 240, 20]
    try await Cluster.with(file, services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n2"].writeKeys([Self.otherKey])
      try cluster.command("reload", on: "n2")
      try await cluster.wait(until: "n1 knows") {
        try cluster.daemon("n1").log.contains("have a different cluster key")
      }
      let transitions = try cluster.router(on: "n3").transitions
      try cluster.command("drain", on: "n1")
      try await cluster.holder(is: "n2")
      #expect(try cluster.router(on: "n3").transitions == transitions)
    }
  }

  @Test("vipd reports a shared credentials directory that others can read, and does not change it")
  func sharedCredentials() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try cluster["n1"].addAccounts()
      try cluster["n1"].perform("cd \(TestbedKey.directory)", "chmod 755 .", "chmod 444 vipd-key", "touch foreign")
      try cluster.start("n1")
      try await cluster.waitForProblems([.exposedSecret], on: "n1")
      #expect(try cluster["n1"].shell("stat --format %U%a \(TestbedKey.directory)") == "root755\n")
    }
  }

  @Test("The key is changed node by node without a move, and is never saved or shown")
  func rotation() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      // vipd can open this file only before it drops its privileges.
      try cluster["n2"].perform("chmod 600 \(TestbedKey.path)")
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let before = try cluster.status("n2").fingerprint
      for lines in [[TestbedKey.text, Self.otherKey], [Self.otherKey, TestbedKey.text], [Self.otherKey]] {
        for node in cluster.testbed.nodes {
          try node.writeKeys(lines)
          try cluster.command("reload", on: node.name)
          let details = try cluster.vipctl("status", "--details", on: node.name).output
          #expect(details.contains(/also accepts [0-9a-f]{8}/) == (lines.count > 1), "\(details)")
          try await Task.sleep(for: .seconds(1))
        }
      }
      try await cluster.waitForProblems([], on: "n1")
      cluster.expectUndisturbed(client)
      let status = try cluster.status("n2")
      #expect(status.fingerprint != before && status.peers.allSatisfy { $0.fingerprint == status.fingerprint })

      let state = try cluster["n1"].shell("cat /run/vipd/state.json")
      let shown = try cluster.daemon("n1").log + cluster["n1"].ask("/v1/status").text
      #expect(state.contains("vipds") && !state.lowercased().contains("key"))
      #expect(!(state + shown).contains(Self.otherKey))
    }
  }

  @Test("keygen makes a file that only vipd can read, and replaces none. A damaged or open file is reported")
  func keygen() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.removeKey()
      try cluster.doctor.makeConfigurationPrivate(on: "n1")
      try node.addAccounts()
      try node.perform("rm -rf /etc/vipd")
      try node.require("sh", ["-c", "umask 077; exec \"$0\" keygen", Programs.beside("vipctl")])
      #expect(try node.shell("stat --format %a /etc/vipd") == "755\n")
      let key = try node.shell("cat /etc/vipd/key")
      #expect(try node.shell("stat --format '%U %a %s' /etc/vipd/key") == "vipd 600 65\n")
      #expect(try vipctl("keygen", on: node).status == .exited(1) && node.shell("cat /etc/vipd/key") == key)

      try cluster.start("n1")
      try await cluster.waitForProblems([], on: "n1")
      try node.perform("chmod 644 /etc/vipd/key")
      try cluster.command("reload", on: "n1")
      try await cluster.waitForProblems([.exposedSecret], on: "n1")
      #expect(try cluster.doctor.examine("n1", ["--listen", "0"])["exposed_secret"].count == 1)
      try node.perform("echo oops >>/etc/vipd/key")
      #expect(try cluster.doctor.examine("n1", ["--listen", "0"])["no_key"].map(\.severity) == [.error])
      #expect(try vipctl("reload", on: node).output.contains("/etc/vipd/key: line 2 is not a key"))
      #expect(try cluster.status("n1").fingerprint != nil)
    }
  }

  @Test("A check script can read neither the key nor a token, also as a Docker secret, and requests still work")
  func secretsAndScripts() async throws {
    let secrets = [TestbedKey.path, "\(TestbedKey.directory)/token", "/run/token"]
    let theft = "cat \(secrets.joined(separator: " ")) >/run/loot/new 2>&1; mv /run/loot/new /run/loot/all"
    let requests = ["credential: token", "file: /run/token"].map { secret in
      "{http: {url: 'http://127.0.0.1/${secret}', method: GET, secret: {\(secret)}}}"
    }
    let file = ClusterFile(
      trackers: ["thief": "script: '\(theft)', shell: true"], more: ["notify: [\(requests.joined(separator: ", "))]"])
    try await Cluster.with(file, on: .lan(nodes: 1), daemons: false) { cluster in
      let node = cluster["n1"]
      try node.addAccounts()
      try node.perform(
        "mkdir -m 777 /run/loot", "cd \(TestbedKey.directory)", "echo s3cret >token", "chmod 444 token vipd-key",
        "install -m 640 -g vipd-requests token /run/token")
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "both requests have succeeded") {
        let hooks = try cluster.status("n1").hooks.first
        return hooks?.role == "active" && hooks?.isDone == true
      }
      #expect(try node.shell("cat /run/loot/all") == secrets.map { "cat: \($0): Permission denied\n" }.joined())
      try cluster.command("reload", on: "n1")
    }
  }
}
