import Repository
import TestTraits
import Testbed
import Testing
import TextOutput

/// The Ansible playbook of the examples, on two booted hosts.
@Suite("The Ansible playbook", .secondTier, .runsClustersFirst)
struct PlaybookTests {
  private static func file(addresses: String) -> String {
    """
    cluster: played
    nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
    virtual_routers: [{name: ingress, vrid: 12, addresses: [\(addresses)]}]

    """
  }

  @Test("The playbook rolls out a valid file without a move, and stops at the first node if the file is wrong")
  func play() async throws {
    try await Testbed.with(.lan(nodes: 2)) { testbed in
      var hosts: [BootedHost] = []
      for node in testbed.nodes { hosts.append(try await BootedHost.boot(on: node)) }
      // The hosts have no mirror.
      for host in hosts { try host.write("", to: "/etc/apt/sources.list") }
      let control = try ControlMachine(testbed.client, for: hosts)

      let first = try control.play(Self.file(addresses: "10.0.10.39/24"))
      try #require(first.status.isSuccess, "\(first.output)")
      try await eventually(within: .seconds(60), "n1 holds the address, and n2 follows") {
        try hosts.map { host in try host.state() } == [.active, .backup]
      }
      let fingerprints = try hosts.compactMap { host in try host.status().fingerprint }
      #expect(fingerprints.count == 2 && Set(fingerprints).count == 1)
      func transitions() throws -> [Int] {
        try hosts.flatMap { host in try host.status().virtualRouters.map(\.transitions) }
      }
      let before = try transitions()

      // The standby is first, so no node holds the new address until the play ends.
      let changed = Self.file(addresses: "10.0.10.39/24, 10.0.10.40/24")
      let second = try control.play(changed, inventory: "n2,n1")
      // The file and the reload, on each host.
      #expect(second.status.isSuccess && second.output.ranges(of: "changed=2 ").count == 2, "\(second.output)")
      #expect(testbed.holders(of: "10.0.10.40").map(\.name) == ["n1"])

      let third = try control.play(Self.file(addresses: "10.0.10.39"))
      #expect(!third.status.isSuccess && third.output.contains("with its prefix length"), "\(third.output)")
      #expect(third.output.ranges(of: "PLAY [Set up vipd]").count == 1, "\(third.output)")
      for host in hosts { #expect(try host.must("cat", "/etc/vipd/vipd.yaml") == changed) }
      #expect(try transitions() == before)

      func checking(_ path: String) -> String {
        changed.replacing("vrid: 12", with: "vrid: 12, track: [site]")
          + "trackers: {site: {file: \(path), weight: 0}}\n"
      }
      let broken = try control.play(checking("/missing"))
      #expect(!broken.status.isSuccess && broken.output.contains("tracker site now fails"), "\(broken.output)")
      for host in hosts { #expect(try host.must("cat", "/etc/vipd/vipd.yaml") == changed) }

      // The file is valid, but a running vipd cannot change its name.
      let rejected = try control.play(changed.replacing("name: n1", with: "name: n3"))
      #expect(!rejected.status.isSuccess && rejected.output.contains("is now called n3"), "\(rejected.output)")
      for host in hosts { #expect(try host.must("cat", "/etc/vipd/vipd.yaml") == changed) }

      func withFailingHook(_ file: String) -> String {
        file.replacing("vrid: 12", with: "vrid: 12, notify: [{run: [/bin/false], retry: true}]")
      }
      let hook = try control.play(withFailingHook(changed))
      #expect(!hook.status.isSuccess && hook.output.contains("not ready after"), "\(hook.output)")
      for host in hosts { #expect(try host.must("cat", "/etc/vipd/vipd.yaml") == changed) }

      // The broken file of the last host stops `vipctl wait` on the first one, but not the play that repairs it.
      try hosts[1].write(changed + "nonsense: [\n", to: "/etc/vipd/vipd.yaml")
      let late = try control.play(changed)
      #expect(try late.status.isSuccess && hosts[1].must("cat", "/etc/vipd/vipd.yaml") == changed, "\(late.output)")

      // The play repairs such files, also on a drained node. The cluster is CRITICAL until the last node has its file.
      try hosts[0].write(checking("/missing"), to: "/etc/vipd/vipd.yaml")
      _ = try hosts[0].must("sh", "-c", "vipctl reload --force && vipctl drain")
      try hosts[1].write(withFailingHook(changed), to: "/etc/vipd/vipd.yaml")
      _ = try hosts[1].must("vipctl", "reload")
      let repair = try control.play(checking("/etc/passwd"))
      #expect(repair.status.isSuccess, "\(repair.output)")

      // A new check may fail on a drained node, whose service is stopped for its maintenance.
      try hosts[1].write("", to: "/etc/serving")
      let maintenance = try control.play(checking("/etc/serving").replacing("site", with: "proxy"))
      #expect(maintenance.status.isSuccess, "\(maintenance.output)")
    }
  }
}

/// The admin's machine, with a directory that has the playbook.
private struct ControlMachine {
  private let node: TestbedNode

  /// In place of ssh, a script enters the hosts. Its last two arguments are the host and the command.
  init(_ node: TestbedNode, for hosts: [BootedHost]) throws {
    self.node = node
    let cases = hosts.map { host in "\(host.name)) exec \(host.entrance) sh -c \"$2\" ;;" }
    try node.write(
      "#!/bin/sh\nshift $(($# - 2))\ncase $1 in\n\(cases.joined(separator: "\n"))\nesac\n", toRun: "play/ssh")
    try node.perform(
      "chmod +x /run/play/ssh", "cp \(Repository.root.shellWord)/Packaging/examples/playbook.yml /run/play/",
      "openssl rand -hex 32 >/run/play/key")
  }

  func play(_ file: String, inventory: String = "n1,n2") throws -> CommandResult {
    try node.write(file, toRun: "play/vipd.yaml")
    let directory = "\(node.runDirectory)/play"
    let settings = [
      "HOME": directory, "ANSIBLE_SSH_EXECUTABLE": "\(directory)/ssh", "ANSIBLE_SSH_TRANSFER_METHOD": "piped",
      "ANSIBLE_PIPELINING": "1", "ANSIBLE_REMOTE_USER": "root", "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3",
      "ANSIBLE_GATHER_SUBSET": "min", "ANSIBLE_REMOTE_TMP": "/tmp/ansible",
    ]
    let arguments = [
      "--inventory", inventory, "--extra-vars", "package=\(try Packages.find(".deb")) settling_time=30s",
      "\(directory)/playbook.yml",
    ]
    // Outside of the node's other namespaces, from which the hosts' processes cannot be seen.
    return try node.living().start("ansible-playbook", arguments, environment: settings, onlyNetwork: true).result()
  }
}
