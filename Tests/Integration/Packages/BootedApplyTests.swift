import TestTraits
import Testbed
import Testing
import TextOutput

/// `vipctl apply` as an admin uses it: with the package, systemd, sshd, sudo, and a key in an agent.
@Suite("Applying a file on booted hosts", .secondTier, .runsClustersFirst)
struct BootedApplyTests {
  private static let path: String = "/etc/vipd/vipd.yaml"

  private static func file(nodes: [Int] = [1, 2], addresses: [Int] = [39, 40], check: String = "tcp: 80") -> String {
    """
    cluster: hosts
    nodes: [\(nodes.map { "{name: n\($0), address: 10.0.10.3\($0)}" }.joined(separator: ", "))]
    trackers: {web: {\(check), timeout: 10s}}
    virtual_routers:
      - name: ingress
        vrid: 12
        addresses: [\(addresses.map { "10.0.10.\($0)/24" }.joined(separator: ", "))]
        track: [web]
        connections: keep

    """
  }

  @Test("Good changes reach all nodes, bad ones reach none, and no request fails")
  func changes() async throws {
    try await Testbed.with { testbed in
      let hosts = try await bootHosts(testbed)
      let admin = hosts[1]
      let client = try TrafficClient(
        from: testbed.client, to: "10.0.10.39", period: .milliseconds(20), deadline: .seconds(10))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(200), within: .seconds(60))

      // An address, without sudo, and with the question on a terminal.
      try apply(Self.file(), on: admin, typing: "n", fails: true, saying: "Apply it to n2 and n1, in this order?")
      try expect(Self.file(addresses: [39]), on: hosts.prefix(2))
      try apply(Self.file(), on: admin, typing: "y", saying: "n1: applied")
      try expect(Self.file(), on: hosts.prefix(2))
      #expect(testbed.holders(of: "10.0.10.40").map(\.name) == ["n1"])
      try admin.must("test", "-L", Self.path)
      #expect(try hosts[0].must("vipctl", "history").contains("by alice; ingress changed"))

      // A node.
      let three = Self.file(nodes: [1, 2, 3])
      try apply(three, on: admin, saying: "gets the cluster key")
      #expect(try hosts[2].must("stat", "--format", "%U %a", "/etc/vipd/key") == "vipd 600\n")
      try hosts[2].must("sh", "-c", "systemctl enable --now vipd && vipctl wait")
      try expect(three, on: hosts[...])

      // A weight.
      let weighted = Self.file(nodes: [1, 2, 3], check: "tcp: 80, weight: -100")
      try apply(weighted, on: admin, saying: "n3: applied\nn2: applied\nn1: applied")
      try expect(weighted, on: hosts[...])

      try refusals(keeping: weighted, on: hosts)

      // sudo asks for a password on two nodes.
      for host in [hosts[0], hosts[2]] {
        try host.must("sh", "-c", "echo alice:s3cret | chpasswd; sed -i s/NOPASSWD:// /etc/sudoers.d/alice")
      }
      try editWithTypos(from: admin, on: hosts)
      let screen = try apply(weighted + "#\n", on: admin, options: "--yes", typing: "s3cret", saying: "n1: applied")
      #expect(screen.ranges(of: "password").count == 1 && !screen.contains("s3cret"), "\(screen)")
      for host in hosts { try host.write("alice ALL=(ALL) NOPASSWD: ALL\n", to: "/etc/sudoers.d/alice") }
      try apply(weighted, on: admin, saying: "n1: applied")

      // The holder's file cannot be replaced, because it is a mount point.
      try hosts[0].must("mount", "--bind", Self.path, Self.path)
      try apply(three, on: admin, fails: true, saying: "n3 has the old file\nn2 has the old file\nn1 has the old file")
      try hosts[0].must("umount", Self.path)
      try expect(weighted, on: hosts[...])

      // The holder is removed, and a change needs a restart.
      let smaller = Self.file(nodes: [2, 3]) + "control: {listen: off}\n"
      let output = try apply(smaller, on: admin, saying: "Left to do on n1: run `systemctl disable --now vipd`")
      #expect(output.contains("Left to do on n2 and n3: run `systemctl restart vipd"), "\(output)")
      try expect(smaller, on: hosts[...])
      try await client.waitForAnswer(from: "n2", for: .milliseconds(200), within: .seconds(60))

      let record = client.stop()
      #expect(record.responders == ["n1", "n2"])
      #expect(record.failures == [:])
    }
  }

  /// alice mistypes her password, and then the file. Only the first of those may count toward locking her account.
  private func editWithTypos(from admin: BootedHost, on hosts: [BootedHost]) throws {
    let editor = """
      id -un >>~/editors
      if grep -q typo "$1"; then sed -i 's|typo|10.0.10.41/24|' "$1"; else sed -i 's|10.40/24|&, typo|' "$1"; fi
      """
    try admin.write(editor, to: "/home/alice/editor")
    let answers = [("Your password", "wrong"), ("Try again", "s3cret"), ("Edit it again", "y"), ("Apply it", "y")]
    let typing = answers.map { "until grep -qs '\($0)' screen; do sleep 0.1; done; echo \($1);" }.joined(separator: " ")
    let screen = try admin.must(
      "runuser", "-l", "alice", "-c",
      "export SSH_AUTH_SOCK=~/agent EDITOR='sh ~/editor'; rm -f screen; { \(typing) } | "
        + "script --quiet --flush --return --command 'vipctl edit n1' screen")
    #expect(screen.ranges(of: "Your password").count == 1 && !screen.contains("s3cret"), "\(screen)")
    try expect(Self.file(nodes: [1, 2, 3], addresses: [39, 40, 41], check: "tcp: 80, weight: -100"), on: hosts[...])
    #expect(try admin.must("sh", "-c", "cat /home/alice/editors; ls /var/tmp | grep edit || true") == "alice\nalice\n")
    let failures = try hosts.map {
      try $0.must("journalctl", "--identifier", "sudo").ranges(of: "pam_unix(sudo:auth)").count
    }
    #expect(failures == [1, 0, 0])
  }

  private func refusals(keeping current: String, on hosts: [BootedHost]) throws {
    let admin = hosts[1]
    let valid = Self.file(nodes: [1, 2, 3])
    func reloads() throws -> [Int] {
      try hosts.map { try $0.must("journalctl", "--unit", "vipd").ranges(of: "vipd.yaml applied").count }
    }
    let before = try reloads()

    // The script fails only on the node that would change last.
    for host in hosts.dropFirst() { try host.write("", to: "/etc/serving") }
    let script = Self.file(nodes: [1, 2, 3], check: "script: [/usr/bin/test, -e, /etc/serving]")
    try apply(script, on: admin, fails: true, saying: "the trial failed on n1 (")
    let taken = Self.file(nodes: [1, 2, 3], addresses: [39, 40, 250])
    try apply(taken, on: admin, fails: true, saying: "refused: ")
    try apply(valid, on: admin, options: "--user nobody", fails: true, saying: "Permission denied")
    try hosts[2].must("mv", "/etc/sudoers.d/alice", "/etc/sudoers.d/alice.off")
    try apply(valid, on: admin, fails: true, saying: "sudo: a password is required")
    #expect(try !hosts[2].must("journalctl", "--identifier", "sudo").contains("pam_unix(sudo:auth)"))
    try hosts[2].must("sh", "-c", "mv /etc/sudoers.d/alice.off /etc/sudoers.d/alice && systemctl stop ssh")
    try apply(valid, on: admin, fails: true, saying: "Connection refused")
    try hosts[2].must("systemctl", "start", "ssh")

    try expect(current, on: hosts[...])
    #expect(try reloads() == before)
  }

  /// Runs the command as alice: with sudo and `--yes`, or else on a terminal where she types an answer.
  @discardableResult
  private func apply(
    _ file: String, on host: BootedHost, options: String = "", typing answer: String? = nil, fails: Bool = false,
    saying text: String, at place: SourceLocation = #_sourceLocation
  ) throws -> String {
    try host.write(file, to: "/home/alice/new.yaml")
    let command =
      answer.map {
        "rm -f screen; { until grep -qs 'y/N\\|password' screen; do sleep 0.1; done; echo \($0); } | "
          + "script --quiet --flush --return --command 'vipctl apply \(options) new.yaml' screen"
      }
      ?? "sudo vipctl apply --yes \(options) new.yaml"
    let result = try host.run("runuser", "-l", "alice", "-c", "export SSH_AUTH_SOCK=~/agent; \(command)")
    try #require(result.status == .exited(fails ? 1 : 0), "\(result.output)", sourceLocation: place)
    #expect(result.output.contains(text), "\(result.output)", sourceLocation: place)
    return result.output
  }

  /// The hosts have the file on disk and in effect, with its permissions, and nothing else is left.
  private func expect(_ file: String, on hosts: ArraySlice<BootedHost>, at place: SourceLocation = #_sourceLocation)
    throws
  {
    for host in hosts {
      #expect(try host.must("cat", Self.path) == file, "\(host.name)", sourceLocation: place)
      #expect(
        try host.must("stat", "-L", "--format", "%U:%G %a", Self.path) == "root:vipd 640\n", sourceLocation: place)
      #expect(
        try !host.must("ls", "/run", "/etc/vipd", "/etc/site").contains(/staged|replaced|apply/), sourceLocation: place)
      try host.must("vipctl", "reload", "--dry-run")
    }
  }

  /// vipd runs on n1 and n2, where the cluster file is a symbolic link. n3 has only the package. Only the agent on n2
  /// has alice's key, and only her configuration knows the name n1.
  private func bootHosts(_ testbed: Testbed) async throws -> [BootedHost] {
    var hosts: [BootedHost] = []
    for node in testbed.nodes {
      let host = try await BootedHost.boot(on: node)
      try await node.startHTTPService(port: 80)
      try host.write("alice ALL=(ALL) NOPASSWD: ALL\n", to: "/etc/sudoers.d/alice")
      try host.must(
        "sh", "-ec",
        """
        apt-get install --yes /packages/*.deb; useradd --create-home --password '*' alice; mkdir /etc/site
        echo 127.0.1.1 $(hostname) >>/etc/hosts; systemctl start ssh
        """)
      hosts.append(host)
    }
    let publicKey = try hosts[1].must(
      "runuser", "-l", "alice", "-c",
      #"""
      set -e; mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f key; ssh-agent -a ~/agent >/dev/null
      SSH_AUTH_SOCK=~/agent ssh-add -q key; rm key; ssh-keyscan -T 60 10.0.10.31 10.0.10.33 >.ssh/known_hosts 2>/dev/null
      printf 'Host n1\n HostName 10.0.10.31\n' >.ssh/config; cat key.pub
      """#)
    for host in hosts { try host.write(publicKey, to: "/home/alice/.ssh/authorized_keys") }
    try hosts[1].must("ln", "-s", "/etc/site/vipd.yaml", Self.path)
    for host in hosts.prefix(2) {
      try host.write(Self.file(addresses: [39]), to: Self.path)
      try host.installKey()
      try host.must("sh", "-c", "chown root:vipd \(Self.path) && chmod 640 \(Self.path) && systemctl start vipd")
    }
    try hosts[0].must("vipctl", "wait")
    return hosts
  }
}
