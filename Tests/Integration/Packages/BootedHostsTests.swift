// The package on three hosts that run systemd: install with apt, elect, fail over, upgrade during traffic, kill, hang, remove,
// and purge.

import FoundationEssentials
import Glibc
import ProblemTypes
import Repository
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Where the kernel limits the real-time share of control groups, each booted host reserves a tenth of it. So a test
/// boots at most three hosts, and `Tests/run integration` runs three tests of this group at a time.
@Suite("Booted hosts with the package", .secondTier, .runsClusters)
struct BootedHostsTests {
  private static let address = "10.0.10.39"
  private static let file = """
    cluster: hosts
    nodes:
      - {name: n1, address: 10.0.10.31}
      - {name: n2, address: 10.0.10.32}
      - {name: n3, address: 10.0.10.33}
    trackers:
      service: {unit: web.service}
    virtual_routers:
      - {name: ingress, vrid: 12, addresses: [10.0.10.39/24], track: [service], connections: keep}
    control: {listen: "127.0.0.1:9112"}

    """

  @Test("The systemd unit confines vipd, and restarts it if it hangs")
  func systemdUnit() async throws {
    try await withInstalledHosts(count: 1) { _, hosts, _ in
      try expectPrivileges(of: hosts[0])
      try expectPermissions(on: hosts[0])
      try await hang(hosts[0])
      try addRootCheck(on: hosts[0])
    }
  }

  @Test("A weighted script that calls ip and curl moves the address from a stopped service, and back after its repair")
  func weightedScript() async throws {
    try await withInstalledHosts(count: 2) { _, hosts, _ in
      let script = "#!/bin/sh\nip address | grep -q 10.0.10. && curl --fail --silent http://127.0.0.1/\n"
      let file = Self.file.replacing("unit: web.service", with: "script: [/opt/check], weight: -50")
        .replacing("connections: keep", with: "preempt: {after: 1s}")
      for host in hosts.reversed() {
        try host.write(script, to: "/opt/check")
        try host.write(file, to: "/etc/vipd/vipd.yaml")
        try host.must("sh", "-c", "chmod 755 /opt/check && systemctl reload vipd")
      }
      try hosts[0].must("systemctl", "stop", "web.service")
      try await isActive(hosts[1])
      try hosts[0].must("systemctl", "start", "web.service")
      try await isActive(hosts[0])
    }
  }

  @Test("A crash leaves a backtrace that the contributing guide's command resolves to a line, and no core")
  func crash() async throws {
    try await withInstalledHosts(count: 1) { testbed, hosts, _ in
      let pid = try hosts[0].unit("MainPID")
      // These files belong to root only if the process cannot dump core. proc(5)
      #expect(try hosts[0].must("stat", "--format", "%U", "/proc/\(pid)/mem") == "root\n")
      // A signal can interrupt a busy thread in a function without an unwind table, where the backtrace would end.
      // The reader sleeps, and Linux prefers the thread whose ID was given.
      let threads = try hosts[0].must("ps", "-L", "-o", "tid=,comm=", "-p", pid)
      try hosts[0].must("kill", "-ILL", String(#require(threads.firstMatch(of: /(\d+) vipd-reader/)).1))
      try await eventually("systemd has restarted vipd") { try hosts[0].unit("NRestarts") == "1" }
      try hosts[0].must("journalctl", "--sync")
      let journal = try hosts[0].must("journalctl", "--unit", "vipd")
      #expect(journal.contains("crashed with SIGILL") && journal.contains("status=4/ILL"), "\(journal)")

      let guide = try String(contentsOfFile: "\(Repository.root)/.github/CONTRIBUTING.md", encoding: .utf8)
      let command = try #require(guide.split(separator: "\n").first { $0.contains("| addr2line") })
      let notes = try testbed.client.run("readelf", ["--notes", Programs.beside("vipd")]).output
      let symbols = try Packages.find("-\(#require(notes.firstMatch(of: /Build ID: (\w+)/)).1).debug")
      try testbed.client.write(journal, toRun: "crash.log")
      let lines = try testbed.client.shell("cd /run; " + command.replacing(/vipd-\S+\.debug/, with: symbols.shellWord))
      #expect(lines.contains(/WorkerThread\.swift:[1-9]/), "\(lines)\n\(journal)")
    }
    #expect(CrashLog.current?.unexpected.count == 1, "the test bed finds crashes in a host's journal")
    CrashLog.expect("SIGILL")
  }

  private func expectPrivateFileToWork(on host: BootedHost) async throws {
    #expect(try host.upgrade(after: "chown root:root vipd.yaml && chmod 600 vipd.yaml").hasRestarted)
    try host.must("sh", "-c", "echo '# private' >>/etc/vipd/vipd.yaml && vipctl reload")
    #expect(try host.must("vipctl", "reload", "--dry-run").contains("would change nothing"))
    try host.must("sh", "-c", "rm /run/vipd-checks/vipd.yaml && systemctl restart 'vipd-checks@*'")
    try await eventually(within: .seconds(30), "the new helper has read the file") {
      try host.run("grep", "-q", "# private", "/run/vipd-checks/vipd.yaml").status.isSuccess
    }
    let search = "grep -rls '# private' /etc/vipd /run /var/lib/vipd; curl -sv --unix-socket /run/vipd-file.sock x 2>&1"
    let found = try host.run("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "sh", "-c", search)
      .output
    #expect(found.contains("Permission denied") && !found.contains("vipd.yaml"), "\(found)")
    #expect(try host.must("stat", "--format", "%U:%G %a", "/etc/vipd/vipd.yaml") == "root:root 600\n")
  }

  @Test(
    "vipd starts although one transfer of a private file hangs, and a link to that file starts no regular transfers")
  func slowTransfer() async throws {
    try await withInstalledHosts(count: 1) { _, hosts, _ in
      let host = hosts[0]
      let step = "echo >>/run/transfers; [ -e /run/slowed ] || { touch /run/slowed; sleep 12; }"
      try host.must("mkdir", "-p", "/etc/systemd/system/vipd-file@.service.d")
      try host.write(
        "[Service]\nExecStartPre=+/bin/sh -c '\(step)'\n", to: "/etc/systemd/system/vipd-file@.service.d/slow.conf")
      let hiding =
        "mkdir -m 700 /etc/closed && mv /etc/vipd/vipd.yaml /etc/closed && ln -s ../closed/vipd.yaml /etc/vipd"
      try host.must(
        "sh", "-c", "systemctl stop vipd && \(hiding) && systemctl daemon-reload && systemctl start --no-block vipd")
      try await eventually(within: .seconds(90), "vipd runs") {
        try host.run("vipctl", "status").output.contains("ADDRESS")
      }
      #expect(try host.journal().contains("has not sent it in time"))

      func examination() throws -> String {
        try host.must("sh", "-c", "vipctl status --json | grep files_examined_at")
      }
      var transfers: [String] = []
      for _ in 0..<2 {
        let last = try examination()
        try await eventually(within: .seconds(30), "vipd has examined its files") { try examination() != last }
        transfers.append(try host.must("cat", "/run/transfers"))
      }
      #expect(transfers[0] == transfers[1])
      try host.must("sh", "-c", "echo 'nonsense: [' >>/etc/closed/vipd.yaml")
      #expect(try host.run("vipctl", "drain").output.contains("is invalid"))
    }
  }

  @Test("A file that only root can read works. An upgrade does not restart vipd while a helper could not use the file")
  func fileOwner() async throws {
    try await withInstalledHosts(count: 1) { _, hosts, _ in
      let host = hosts[0]
      let repair = "chown root:vipd /etc/vipd/vipd.yaml && chmod 640 /etc/vipd/vipd.yaml"
      try await expectPrivateFileToWork(on: host)

      let unreadable = try host.upgrade(after: "chown vipd vipd.yaml")
      #expect(!unreadable.hasRestarted && unreadable.output.contains(repair), "\(unreadable)")
      #expect(try host.run("vipctl", "doctor", "--listen", "0", "--json").output.contains("vipd-checks cannot read it"))
      // Without a job for the root helper, the owner does not matter.
      #expect(try host.upgrade(after: "chown vipd:vipd vipd.yaml && chmod 640 vipd.yaml").hasRestarted)

      try host.must("sh", "-c", repair)
      try addRootCheck(on: host)
      let untrusted = try host.upgrade(after: "chown -R vipd:vipd .")
      #expect(!untrusted.hasRestarted && untrusted.output.contains("vipd-root would refuse it"), "\(untrusted)")
      #expect(
        untrusted.output.contains("`chown root:vipd /etc/vipd && chmod 750 /etc/vipd`, and `\(repair)`"), "\(untrusted)"
      )
      #expect(
        try host.upgrade(after: "chmod 700 /etc/vipd && chown root:vipd /etc/vipd && chmod 750 /etc/vipd && \(repair)")
          .hasRestarted)
    }
  }

  @Test("If the new version rejects the file, both packages keep vipd running, and say to correct the file now")
  func unknownKey() async throws {
    try await withInstalledHosts(count: 1) { testbed, hosts, package in
      let host = hosts[0]
      // The host runs Debian, so it gets only the RPM's script. In an upgrade, rpm passes the argument 2.
      let query = ["--query", "--queryformat", "%{POSTIN}", "--package", try Packages.find(".rpm")]
      try host.write(testbed.client.run("rpm", query).output, to: "/tmp/post")
      for upgrade in ["dpkg --install \(package)", "sh /tmp/post 2"] {
        let pid = try host.unit("MainPID")
        try host.write(Self.file + "unknown: 10.0.10.77/24\n", to: "/etc/vipd/vipd.yaml")
        let output = try host.must("sh", "-c", upgrade)
        #expect(try host.unit("MainPID") == pid, "\(upgrade)")
        #expect(output.contains("rejects /etc/vipd/vipd.yaml (vipctl check shows why)"), "\(output)")
        #expect(output.contains("correct the file now, because a restarted helper or a reboot would fail"), "\(output)")
        #expect(!output.contains("10.0.10.77") && !output.contains("unreadable"), "\(output)")

        try host.write(Self.file, to: "/etc/vipd/vipd.yaml")
        try host.must("sh", "-c", upgrade)
        #expect(try host.unit("MainPID") != pid, "\(upgrade)")
        try await isActive(host)
      }
    }
  }

  @Test("The same package installs on Debian 13, where `vipctl init` leads to a healthy address")
  func debian13() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let host = try await BootedHost.boot(.debian13, on: testbed["n1"])
      #expect(try host.must("cat", "/etc/debian_version").hasPrefix("13"))
      try host.must("sh", "-c", "apt-get install --yes /packages/*.deb")
      try host.must("vipctl", "init", "\(Self.address)/24", "--nodes", "n1=10.0.10.31", "--check", "script=/bin/true")
      try host.must("systemctl", "enable", "--now", "vipd")
      try await eventually(within: .seconds(60), "the address is healthy") {
        try host.status().summary.addresses.first?.state == .healthy
      }
      #expect(testbed.holders(of: Self.address).map(\.name) == ["n1"])
    }
  }

  @Test("The README's installation works, and the steps that `vipctl init` prints succeed in their order")
  func firstSteps() async throws {
    let readme = try String(contentsOfFile: "\(Repository.root)/README.md", encoding: .utf8)
      .replacing("192.168.20", with: "10.0.10").replacing("\\\n", with: "")
    func command(_ start: String) throws -> String {
      try "cd /packages && " + #require(readme.split(separator: "\n").first { $0.hasPrefix(start) })
    }
    try await Testbed.with { testbed in
      var hosts: [BootedHost] = []
      for node in testbed.nodes {
        let host = try await BootedHost.boot(on: node, sharing: [Programs.beside("stub")])
        try await host.startSwarmStandIns()
        try host.must("sh", "-c", command("apt-get install"))
        hosts.append(host)
      }
      let output = try hosts[0].must("sh", "-c", command("vipctl init"))
      let steps = output.split(separator: "\n").filter { $0.hasPrefix("  ") }.map(String.init)
      try #require(steps.count == 3, "\(output)")
      let publicKey = try hosts[0].must(
        "sh", "-ec",
        "mkdir -p ~root/.ssh; cd ~root/.ssh; ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cat id_ed25519.pub")
      for host in hosts.dropFirst() {
        try host.must("sh", "-ec", "mkdir -p ~root/.ssh; systemctl start ssh")
        try host.write(publicKey, to: "/root/.ssh/authorized_keys")
      }
      try hosts[0].must("sh", "-c", "ssh-keyscan -T 60 10.0.10.32 10.0.10.33 >~root/.ssh/known_hosts")
      try hosts[0].must("sh", "-c", steps[0] + " --yes")
      for host in hosts {
        for step in steps.dropFirst() { try host.must("sh", "-c", step) }
      }
      try await eventually(within: .seconds(60), "the probe says OK") {
        try hosts[0].run("vipctl", "probe").status.isSuccess
      }
    }
  }

  @Test("Removing the package hands the address over, and only a purge deletes its files")
  func removal() async throws {
    try await withInstalledHosts(count: 2) { testbed, hosts, package in
      try await remove(hosts, package, testbed)
    }
  }

  @Test("No request fails while vipd is stopped, upgraded, or killed, or its helper is restarted")
  func restartsDuringTraffic() async throws {
    try await withInstalledHosts(count: 3) { testbed, hosts, package in
      // A busy machine may answer late, but every request must get an answer.
      let client = try TrafficClient(
        from: testbed.client, to: Self.address, period: .milliseconds(5), deadline: .seconds(10))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(200), within: .seconds(60))
      try await move(hosts, client)
      try await restartHelper(on: hosts[0])
      try await upgrade(hosts, package)
      try await kill(hosts[0])
      let record = client.stop()
      let journal = try hosts[0].journal()
      #expect(record.responders == ["n1", "n2", "n1"], "\(journal)")
      #expect(record.failures == [:], "\(journal)")
    }
  }

  @Test("The commands on the installation page work in the order of the page")
  func documentedCommands() async throws {
    let page = "\(Repository.root)/Packaging/Documentation/guides/Installation.md"
    let text = try String(contentsOfFile: page, encoding: .utf8)
    // ReleaseTests builds the package, and FirewallStepsTests adds and removes the firewall rules.
    let start = try #require(text.firstRange(of: "## Install and start vipd"))
    let end = try #require(text.firstRange(of: "## Uninstall"))
    let blocks = String(text[start.upperBound..<end.lowerBound]).split(separator: "```sh\n").dropFirst()
    let lines = blocks.flatMap {
      $0.prefix(upTo: $0.firstRange(of: "```")?.lowerBound ?? $0.endIndex).split(separator: "\n")
    }
    // PlaybookTests runs this one.
    let commands = lines.filter { !$0.hasPrefix("ansible-playbook") }
    #expect(commands.count >= 4)
    try await Testbed.with { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"])
      try host.must("groupadd", "--force", "docker")
      try host.must("useradd", "alice")
      for command in commands {
        let withOwnAddresses = command.replacing("192.168.20", with: "10.0.10")
        try host.must("sh", "-c", "cd /packages && \(withOwnAddresses)")
      }
      try await isActive(host)
      let groups = try host.must("id", "-nG", "alice").split { $0.isWhitespace }
      #expect(Set(["vipd", "vipd-admin"]).isSubset(of: groups))
      // Only the package has changed settings on this host.
      let doctor = try host.run("vipctl", "doctor", "--listen", "1s", "--json")
      let kinds = try JSON.decode([Problem].self, from: doctor.output.utf8).map(\.kind)
      #expect(!kinds.contains("ip_nonlocal_bind"), "\(doctor.output)")
      try await keepFromNetworkd(host)

      try host.must("systemctl", "stop", "vipd")
      let down = try host.run("vipctl", "doctor", "--listen", "0", "--json")
      let findings = try JSON.decode([Problem].self, from: down.output.utf8)
      #expect(findings.contains { $0.kind == "daemon" && $0.text == "it is enabled but inactive" }, "\(down.output)")
      try host.must("systemctl", "start", "vipd")
      let up = try host.run("vipctl", "doctor", "--listen", "0", "--json")
      #expect(try !JSON.decode([Problem].self, from: up.output.utf8).contains { $0.kind == "daemon" }, "\(up.output)")
    }
  }

  /// The files of docker.io, which this machine has for the Swarm tests.
  private static let docker =
    ["dockerd", "containerd", "containerd-shim-runc-v2", "runc"].compactMap { name in
      ["/usr/sbin/", "/usr/bin/"].map { $0 + name }.first { access($0, F_OK) == 0 }
    }
    + ["docker.service", "docker.socket", "containerd.service"].map { "/usr/lib/systemd/system/" + $0 }

  @Test("A tracker does not start a dockerd that an admin has stopped")
  func stoppedDocker() async throws {
    let package = try "/packages/" + #require(Packages.find(".deb").split(separator: "/").last)
    try await Testbed.with { testbed in
      let host = try await BootedHost.boot(on: testbed["n1"], sharing: Self.docker)
      try host.must("groupadd", "--force", "docker")
      try host.write(
        #"{"iptables": false, "ip6tables": false, "bridge": "none", "storage-driver": "vfs"}"#,
        to: "/etc/docker/daemon.json")
      // Stopping Docker takes a while, as it does with containers.
      try host.write("[Service]\nExecStopPost=/bin/sleep 2\n", to: "/etc/systemd/system/docker.service.d/slow.conf")
      try host.must("systemctl", "daemon-reload")
      try host.must("systemctl", "start", "docker.service")
      try host.must("apt-get", "install", "--yes", package)
      try host.write(
        Self.file.replacing("service: {unit: web.service}", with: "service: {docker: true, interval: 100ms}"),
        to: "/etc/vipd/vipd.yaml")
      try host.must("systemctl", "start", "vipd.service")
      func tracker() throws -> TrackerStatus? { try host.status().trackers.first }
      func detail() -> String { (try? tracker()?.detail) ?? "no status" }
      try await eventually(within: .seconds(60), "the tracker is up; \(detail())") { try tracker()?.up == true }

      // systemd keeps listening on the socket, and would start Docker at the first connection.
      try host.must("systemctl", "stop", "docker.service")
      try await eventually(within: .seconds(60), "the tracker is down") { try tracker()?.up == false }
      let checks = try tracker()?.checks ?? 0
      try await eventually(within: .seconds(60), "the check has run again") { try tracker()?.checks ?? 0 > checks + 10 }
      #expect(try host.run("systemctl", "is-active", "docker.service").output == "inactive\n")
      // A single check may exceed its 100 ms.
      try await eventually(within: .seconds(60), "the tracker names the cause; \(detail())") {
        try tracker()?.detail.contains("dockerd is not running") == true
      }
      try host.must(
        "perl", "-MIO::Socket::UNIX", "-e", "IO::Socket::UNIX->new(Peer => '/run/docker.sock') or die $!; sleep 1")
      try await eventually(within: .seconds(60), "a connection has started Docker, and the tracker is up") {
        try tracker()?.up == true
      }
      #expect(try !host.must("journalctl", "--no-pager").contains("Failed to set thread priority"))
    }
  }

  /// Checks the doctor's finding with the real systemd-networkd, before and after the doctor's fix.
  private func keepFromNetworkd(_ host: BootedHost) async throws {
    try host.write(
      "[Match]\nName=eth0\n[Network]\nAddress=10.0.10.31/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n",
      to: "/etc/systemd/network/10-lan.network")
    func finding() throws -> Problem? {
      let output = try host.run("vipctl", "doctor", "--listen", "0", "--json").output
      return try JSONDecoder().decode([Problem].self, from: Data(output.utf8)).first { $0.kind == "network_manager" }
    }
    func configured() async throws {
      try await eventually(within: .seconds(30), "networkd has configured eth0") {
        try host.run("networkctl", "status", "eth0").output.contains("(configured)")
      }
      try await isActive(host)
    }
    /// Adds an address that networkd does not know, and reconfigures the link. The virtual address cannot show what networkd
    /// removes: it also removes the host's own address for a moment, and vipd then releases the virtual one.
    func reconfigureWithOtherAddress() async throws {
      try host.must(
        "ip", "address", "replace", "10.0.10.99/24", "dev", "eth0", "valid_lft", "600", "preferred_lft", "600")
      func beginnings() throws -> Int {
        try host.must("journalctl", "--unit", "systemd-networkd", "--no-pager").split(separator: "onfiguring with")
          .count
      }
      let before = try beginnings()
      try host.must("networkctl", "reconfigure", "eth0")
      try await eventually(within: .seconds(60), "networkd starts again") { try beginnings() > before }
      try await configured()
    }
    // From now on, networkd manages the host's own address.
    try host.must("ip", "address", "flush", "dev", "eth0")
    try host.must("systemctl", "start", "systemd-networkd")
    try await configured()

    let found = try #require(try finding())
    try await reconfigureWithOtherAddress()
    try await eventually("networkd removes the address before the fix") { !host.node.holds("10.0.10.99") }
    for command in found.fix.commands { try host.must("sh", "-c", command) }
    let dropIns = "/etc/systemd/network/10-lan.network.d"
    #expect(found.fix.advice?.hasSuffix("add `KeepConfiguration=yes` to [Network] in a file in \(dropIns)") == true)
    try host.must("mkdir", dropIns)
    try host.write("[Network]\nKeepConfiguration=yes\n", to: "\(dropIns)/vipd.conf")
    try host.must("networkctl", "reload")
    try await configured()
    #expect(try finding() == nil)
    try await reconfigureWithOtherAddress()
    #expect(host.node.holds("10.0.10.99"), "networkd must not remove the address after the fix")
  }

  // MARK: Steps

  /// Runs `body` when vipd runs on the first `count` of the file's three nodes, and n1 holds the address.
  private func withInstalledHosts(count: Int, _ body: (Testbed, [BootedHost], _ package: String) async throws -> Void)
    async throws
  {
    try await Testbed.with { testbed in
      var hosts: [BootedHost] = []
      for node in testbed.nodes.prefix(count) {
        hosts.append(try await BootedHost.boot(on: node, sharing: [Programs.beside("stub")]))
      }
      let package = try "/packages/" + #require(Packages.find(".deb").split(separator: "/").last)
      for host in hosts { try await install(package, on: host) }
      try await isActive(hosts[0])
      if count > 1 {
        try await eventually(within: .seconds(60), "a standby is ready") {
          try hosts[0].status().summary.addresses.first?.isReady == true
        }
      }
      try await body(testbed, hosts, package)
    }
  }

  private func install(_ package: String, on host: BootedHost) async throws {
    try host.must("apt-get", "install", "--yes", package)
    // Without a cluster file the unit does not start, which is not a failure.
    #expect(try host.unit("ActiveState") == "inactive" && host.unit("Result") == "success")
    #expect(try host.run("systemctl", "is-enabled", "vipd.service").output.hasPrefix("enabled"))
    #expect(try host.must("cat", "/proc/sys/net/ipv4/ip_nonlocal_bind") == "1\n")
    try host.write(
      "[Service]\nExecStart=\(try Programs.beside("stub")) http --port 80 --name \(host.name)\n",
      to: "/etc/systemd/system/web.service")
    try host.write(Self.file, to: "/etc/vipd/vipd.yaml")
    try host.installKey()
    try host.must("systemctl", "daemon-reload")
    try host.must("systemctl", "start", "web.service", "vipd.service")
    #expect(try host.unit("ActiveState") == "active")
  }

  /// Checks in /proc what the unit file promises.
  private func expectPrivileges(of host: BootedHost) throws {
    let pid = try host.unit("MainPID")
    let user = try host.must("id", "-u", "vipd").dropLast()
    let lines = try host.must("cat", "/proc/\(pid)/status").split(separator: "\n")
    func field(_ name: String) -> [Substring] {
      lines.first { $0.hasPrefix("\(name):") }?.split { $0.isWhitespace }.dropFirst().map { $0 } ?? []
    }
    #expect(field("Uid") == [user, user, user, user])
    for set in ["CapPrm", "CapEff", "CapBnd"] { #expect(field(set) == ["0000000000003000"], "\(set)") }
    #expect(field("CapAmb") == ["0000000000000000"] && field("NoNewPrivs") == ["1"] && field("Seccomp") == ["2"])
    try expectPriority(of: host, pid, locked: field("VmLck").first ?? "")
    #expect(try host.must("stat", "--format", "%U:%G %a", "/run/vipd/vipd.sock") == "root:vipd 660\n")
    #expect(try host.unit("WatchdogUSec") == "10s")
    #expect(try host.exists("/var/lib/vipd/history.jsonl"))
  }

  /// The unit gets real-time scheduling and locked memory only if this machine allows the host's systemd to grant them. Otherwise
  /// vipd logs it and continues.
  private func expectPriority(of host: BootedHost, _ pid: String, locked: Substring) throws {
    // SCHED_RR is 2. The policy is field 41 of /proc/PID/stat (proc(5)), for the main thread.
    let statistics = try host.must("cat", "/proc/\(pid)/stat")
    let policy = statistics.split(separator: ")")[1].split(separator: " ")[38]
    let adjustment = try host.must("cat", "/proc/\(pid)/oom_score_adj").dropLast()
    let capabilities = try host.must("sed", "-n", "s/^CapEff:\t//p", "/proc/1/status").dropLast()
    let mayRaiseLimits = try #require(UInt64(capabilities, radix: 16)) & 1 << CAP_SYS_RESOURCE != 0
    if mayRaiseLimits {
      #expect(policy == "2" && locked != "0" && adjustment == "-900")
    } else {
      let journal = try host.journal()
      #expect(journal.contains("no real-time scheduling: ") && journal.contains("memory is not locked: "), "\(journal)")
    }
  }

  /// From capability.h.
  private var CAP_SYS_RESOURCE: UInt64 { 24 }

  private func expectPermissions(on host: BootedHost) throws {
    try host.must("useradd", "--groups", "vipd", "watcher")
    try host.must("useradd", "--groups", "vipd,vipd-admin", "admin")
    func ask(_ user: String, _ command: String) throws -> CommandResult {
      let identity = ["--reuid", user, "--regid", user, "--init-groups"]
      return try host.run("setpriv", identity + ["vipctl", command, "--timeout", "60s"])
    }
    #expect(try ask("nobody", "status").status == .exited(1))
    #expect(try ask("watcher", "status").status.isSuccess)
    let refused = try ask("watcher", "reload")
    #expect(refused.status == .exited(1))
    #expect(
      refused.output.contains("watcher may not reload: only root and members of the group vipd-admin may"),
      "\(refused.output)")
    #expect(try ask("admin", "reload").status.isSuccess)
    // Each line names the user. journald knows its priority after a sync.
    try host.must("journalctl", "--sync")
    let journal = try host.must("journalctl", "--unit", "vipd", "--output", "cat", "--priority", "notice")
    #expect(journal.contains("control: admin asked to reload"), "\(journal)")
    let warnings = try host.must("journalctl", "--unit", "vipd", "--output", "cat", "--priority", "warning")
    #expect(warnings.contains("watcher may not reload") && !warnings.contains("admin asked"), "\(warnings)")
    #expect(journal.split(separator: "\n").count { $0.hasPrefix("ingress: backup → active: ") } == 1)
    let all = try host.must("journalctl", "--output", "cat")
    #expect(!all.contains(/libdispatch|Failed to set thread priority/), "\(all)")
  }

  /// With systemd, the first check that runs as root needs no restart.
  private func addRootCheck(on host: BootedHost) throws {
    let check = "script: [/bin/true], root: true, interval: 30s, timeout: 30s"
    try host.write(Self.file.replacing("unit: web.service", with: check), to: "/etc/vipd/vipd.yaml")
    #expect(try host.must("vipctl", "reload").contains("tracker service passes"))
  }

  /// Stops and starts vipd on the holder. The address moves away and back without a failed request.
  private func move(_ hosts: [BootedHost], _ client: TrafficClient) async throws {
    try hosts[0].must("systemctl", "stop", "vipd.service")
    try await client.waitForAnswer(from: "n2", for: .milliseconds(200), within: .seconds(60))
    try await isActive(hosts[1])
    try hosts[0].must("systemctl", "start", "vipd.service")
    try await client.waitForAnswer(from: "n1", for: .milliseconds(200), within: .seconds(60))
    try await isActive(hosts[0])
  }

  /// systemd keeps a helper's connection open during a restart. The checks must continue all the same.
  private func restartHelper(on host: BootedHost) async throws {
    func checks() throws -> Int? { try host.status().trackers.first?.checks }
    let transitions = try host.status().virtualRouters.first?.transitions
    // The helper must not need the file on disk.
    try host.must("mv", "/etc/vipd/vipd.yaml", "/etc/vipd/moved.yaml")
    defer { _ = try? host.must("mv", "/etc/vipd/moved.yaml", "/etc/vipd/vipd.yaml") }
    for unit in ["vipd-checks@*", #"system-vipd\x2dchecks.slice"#] {
      let helper = try host.must("pgrep", "-o", "-x", "vipd-checks").dropLast()
      try host.must("systemctl", "restart", unit)
      try await eventually(within: .seconds(30), "the helper has exited") { try !host.exists("/proc/\(helper)") }
      let before = try checks()
      // After a minute, vipd would replace the helper because it reports nothing.
      try await eventually(within: .seconds(45), "the check runs after a restart of \(unit)") { try checks() != before }
    }
    #expect(try host.status().virtualRouters.first?.transitions == transitions)
  }

  /// Installs another version, which restarts vipd, and then reloads it.
  private func upgrade(_ hosts: [BootedHost], _ package: String) async throws {
    for host in hosts {
      let pid = try host.unit("MainPID")
      try host.must(
        "sh", "-c",
        """
        set -e
        dpkg-deb --raw-extract \(package) /tmp/next
        sed -i 's/^Version: .*/&+next/' /tmp/next/DEBIAN/control
        echo >>/tmp/next/usr/sbin/vipd
        dpkg-deb -Znone --build --root-owner-group /tmp/next /tmp/next.deb
        apt-get install --yes /tmp/next.deb
        """)
      let next = try host.unit("MainPID")
      try #require(next != pid)
      #expect(try host.unit("NRestarts") == "0")
      try host.must("cmp", "/proc/\(next)/exe", "/tmp/next/usr/sbin/vipd")
      try host.must("systemctl", "reload", "vipd.service")
    }
    try upgradeAfterEdit(hosts[0])
    try await upgradeWithUnreadableKey(hosts[0], seenFrom: hosts[1])
    try await isActive(hosts[0])
  }

  private func upgradeAfterEdit(_ host: BootedHost) throws {
    let pid = try host.unit("MainPID")
    let digest = try host.status().configuration.digest
    try host.must("sh", "-c", "cp /etc/vipd/vipd.yaml /tmp/old && sed -i 's/^cluster: /&edited-/' /etc/vipd/vipd.yaml")
    try host.must("sh", "-c", "dpkg --install /tmp/next.deb 2>&1 | grep 'has not been reloaded'")
    #expect(try host.unit("MainPID") == pid)
    #expect(try host.status().configuration.digest == digest)
    try host.must("cp", "/tmp/old", "/etc/vipd/vipd.yaml")
  }

  private func upgradeWithUnreadableKey(_ host: BootedHost, seenFrom peer: BootedHost) async throws {
    let pid = try host.unit("MainPID")
    try host.must("chown", "root", "/etc/vipd/key")
    try host.must("sh", "-c", "dpkg --install /tmp/next.deb 2>&1 | grep 'can no longer open the cluster key'")
    #expect(try host.unit("MainPID") == pid)
    try await eventually(within: .seconds(60), "another node's status names the key") {
      let problems = try peer.status().summary.problems
      return problems.contains { $0.kind == .unreadableFile && $0.subject == "/etc/vipd/key" }
    }
    for command in [["doctor", "--listen", "0", "--json"], ["reload", "--dry-run"], ["reload"]] {
      let result = try host.run("vipctl", command)
      #expect(!result.status.isSuccess && result.output.contains("chown vipd"), "\(command): \(result.output)")
    }
    try host.must("chown", "vipd", "/etc/vipd/key")
    try host.must("vipctl", "reload", "--dry-run")
  }

  private func kill(_ host: BootedHost) async throws {
    let pid = try host.unit("MainPID")
    try host.must("systemctl", "kill", "--signal", "KILL", "vipd.service")
    try await eventually(within: .seconds(60), "systemd has restarted vipd") {
      try host.unit("MainPID") != pid && host.unit("ActiveState") == "active"
    }
    try await isActive(host)
    #expect(try host.unit("NRestarts") == "1")
  }

  /// Stops the whole process, so that the watchdog times out.
  private func hang(_ host: BootedHost) async throws {
    let pid = try host.unit("MainPID")
    try host.must("kill", "-STOP", pid)
    CrashLog.expect("SIGABRT")
    try await eventually(within: .seconds(40), "the watchdog kills vipd, and systemd restarts it") {
      try host.unit("MainPID") != pid && host.unit("ActiveState") == "active"
    }
    #expect(try host.must("journalctl", "--unit", "vipd").contains("Watchdog timeout"))
    try await isActive(host)
  }

  private func remove(_ hosts: [BootedHost], _ package: String, _ testbed: Testbed) async throws {
    let host = hosts[0]
    try host.must("apt-get", "remove", "--yes", "vipd")
    try await isActive(hosts[1])
    #expect(!testbed["n1"].holds(Self.address))
    for gone in ["/usr/sbin/vipd", "/usr/bin/vipctl", "/run/vipd/vipd.sock"] {
      #expect(try !host.exists(gone), "\(gone)")
    }
    #expect(
      try host.exists("/etc/vipd/vipd.yaml") && host.exists("/var/lib/vipd/history.jsonl"),
      "removing the package keeps these files")
    try host.must("apt-get", "install", "--yes", package)
    try await isActive(host)
    try host.must("apt-get", "purge", "--yes", "vipd")
    #expect(!testbed["n1"].holds(Self.address))
    let left = try host.run("sh", "-c", "find / -xdev -name '*vipd*' -not -path '/proc/*' -not -path '/packages*'")
      .output
    // The host has the directories on the way to the shared stub, and the clone's may be named vipd.
    let stub = try Programs.beside("stub")
    let paths = left.split(separator: "\n").filter { !stub.hasPrefix("\($0)/") }
    #expect(paths.allSatisfy { $0.hasPrefix("/tmp/") || $0.hasPrefix("/var/log/") }, "\(left)")
    #expect(try host.must("systemctl", "list-units", "--failed", "--plain", "--no-legend").contains("vipd") == false)
  }

  private func isActive(_ host: BootedHost) async throws {
    try await eventually(within: .seconds(60), "\(host.name) is Active") {
      try host.node.holds(Self.address) && host.state() == .active
    }
  }
}
