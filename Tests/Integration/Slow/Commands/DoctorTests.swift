import ProblemTypes
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// Causes each problem that `vipctl doctor` can find, does what it says, and checks that the problem is gone.
@Suite("vipctl doctor", .secondTier, .runsClusters, .printsDaemonLogs)
struct DoctorTests {
  /// Runs `body` before vipd is started. The cluster file is in place.
  private func beforeSetUp(
    _ file: ClusterFile = ClusterFile(), on layout: TestbedLayout = .lan(),
    _ body: (DoctorTestbed, [String]) async throws -> Void
  ) async throws {
    try await Cluster.with(file, on: layout, services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.write(cluster.fileText, toRun: "vipd.yaml") }
      try await body(cluster.doctor, ["--config", "/run/vipd.yaml"])
    }
  }

  @Test("A healthy cluster has no problems, on any node")
  func healthy() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      for node in cluster.testbed.nodes {
        let examination = try cluster.doctor.examine(node.name)
        #expect(examination.status == .exited(0))
        #expect(examination.findings.allSatisfy { $0.severity == .note }, "\(examination.findings)")
        // The kernel's default, which the package changes.
        #expect(examination["ip_nonlocal_bind"].map(\.fix.commands.first) == ["sysctl -w net.ipv4.ip_nonlocal_bind=1"])
      }
    }
  }

  // MARK: Host

  @Test("It names missing capabilities, and how to get them")
  func privileges() async throws {
    try await beforeSetUp { doctor, arguments in
      let nobody = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"]
      let examination = try doctor.examine("n1", arguments, as: nobody)
      let finding = try #require(examination["capabilities"].first)
      #expect(finding.text.contains("NET_ADMIN") && finding.severity == .note)
      #expect(finding.fix.commands == ["sudo vipctl doctor"])
      #expect(try doctor.examine("n1", arguments, as: ["sudo"])["capabilities"].isEmpty)

      let container = ["setpriv", "--bounding-set", "-net_admin,-net_raw"]
      let confined = try #require(try doctor.examine("n1", arguments, as: container)["capabilities"].first)
      #expect(
        confined.severity == .error && confined.fix.advice?.contains("--cap-add NET_ADMIN --cap-add NET_RAW") == true)
    }
  }

  @Test(
    "It reports a harmful kernel setting until that is changed",
    arguments: [
      ("ip_nonlocal_bind", "net.ipv4.ip_nonlocal_bind=0", "ip_nonlocal_bind is 0"),
      ("rp_filter", "net.ipv4.conf.all.rp_filter=1", "strict"),
    ])
  func kernelSetting(_ kind: String, _ setting: String, _ words: String) async throws {
    var layout = TestbedLayout.lan()
    layout.nodes[0].interfaces.append(.init("eth1", network: "other", addresses: ["10.0.20.31/24"]))
    try await beforeSetUp(on: layout) { doctor, arguments in
      try doctor.makeConfigurationPrivate(on: "n1")
      try doctor.testbed["n1"].require("sysctl", ["-w", setting])
      let loosen = { try doctor.testbed["n1"].perform("sysctl -qw net.ipv4.conf.eth0.rp_filter=2") }
      try await doctor.cure(kind, on: "n1", saying: words, arguments: arguments, by: kind == "rp_filter" ? loosen : nil)
    }
  }

  @Test("It reports an interface that is down")
  func interfaceDown() async throws {
    try await beforeSetUp { doctor, arguments in
      try doctor.testbed["n1"].require("ip", ["link", "set", "eth0", "down"])
      try await doctor.cure("interface", on: "n1", saying: "down", arguments: arguments) {
        try doctor.testbed["n1"].perform("ip link set eth0 up")
      }
    }
  }

  @Test(
    "It finds a firewall that drops VRRP, and prints commands that open it",
    arguments: [
      ("n2", "nft 'add table inet f; add chain inet f in {type filter hook input priority 0; policy drop;}'"),
      (
        "n1",
        "nft 'add table ip f; add chain ip f out {type filter hook output priority 0;}; add rule ip f out ip protocol {50, 112} drop'"
      ),
      ("n2", "iptables -P INPUT DROP; iptables -A INPUT -p tcp --dport 22 -j ACCEPT"),
      (
        "n2",
        "iptables -N guard; iptables -A INPUT -j guard; iptables -A guard -m comment --comment 'all else' -j REJECT"
      ),
      ("n2", "iptables-legacy -A INPUT -s 10.0.10.0/24 ! -p tcp -j DROP"),
      ("n1", "iptables-legacy -P OUTPUT DROP"),
    ])
  func firewall(_ node: String, _ rules: String) async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let made = try cluster[node].run("sh", ["-c", rules])
      try #require(made.status.isSuccess, "\(made.output)")
      try cluster.startAll()
      let outgoing = rules.hasSuffix("OUTPUT DROP") ? "refuses all of vipd's IP packets" : "cannot send advertisements"
      let words = node == "n1" ? outgoing : "advertisements of n1 reach this host"
      try await cluster.doctor.cure("firewall", on: node, saying: words)
      try await cluster.wait(until: "n2 receives n1's advertisements") {
        try cluster.router(on: "n2").oneWayLinks.isEmpty
      }
      try await cluster.holder(is: "n1")
    }
  }

  @Test("It names the reverse path filter if that drops VRRP")
  func reversePath() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      // The route to n1 uses another interface.
      let route =
        "ip link add other type bridge && ip link set other up && ip route add 10.0.10.31/32 dev other && "
        + "sysctl -w net.ipv4.conf.all.rp_filter=1"
      let made = try cluster["n2"].run("sh", ["-c", route])
      try #require(made.status.isSuccess, "\(made.output)")
      let finding = try await cluster.doctor.cure("firewall", on: "n2", saying: "advertisements of n1 reach this host")
      {
        try cluster["n2"].perform("ip route del 10.0.10.31/32")
      }
      #expect(finding.fix.commands == ["ip route"] && finding.fix.advice?.hasPrefix("rp_filter is 1") == true)
    }
  }

  @Test("A firewall that accepts VRRP only from the peers is right, even if other hosts send VRRP")
  func strictFirewall() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let rules =
        "nft 'add table inet f; add chain inet f in {type filter hook input priority 0; policy drop;}; "
        + "add rule inet f in ip saddr {10.0.10.31, 10.0.10.33} ip protocol 112 accept'"
      #expect(try cluster["n2"].run("sh", ["-c", rules]).status.isSuccess)
      let otherCluster = """
        cluster: other
        nodes:
          - {name: client, address: \(cluster.testbed.client.layout.address)}
          - {name: n2, address: \(cluster["n2"].layout.address)}
        virtual_routers:
          - {name: other, vrid: 12, addresses: [10.0.10.77/24], interval: 100ms}
        """
      let other = try DaemonUnderTest.vipd(file: otherCluster).start(cluster.testbed.client)
      try await Task.sleep(for: .seconds(8))
      #expect(other.isRunning)
      let examination = try cluster.doctor.examine("n2")
      #expect(examination["firewall"].isEmpty, "\(examination.findings)")
    }
  }

  @Test("It blames no firewall if a node has lost its own address")
  func lostAddress() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n2"].require("ip", ["address", "del", "10.0.10.32/24", "dev", "eth0"])
      try await Task.sleep(for: .seconds(6))
      let examination = try cluster.doctor.examine("n2")
      #expect(examination["interface"].contains { $0.subject == "10.0.10.32" }, "\(examination.findings)")
      for node in ["n1", "n2"] {
        let examination = try cluster.doctor.examine(node)
        #expect(examination["firewall"].isEmpty && examination["one_way"].isEmpty, "\(examination.findings)")
      }
    }
  }

  @Test("It notes that systemd-networkd may remove the virtual address")
  func networkd() async throws {
    try await beforeSetUp { doctor, arguments in
      let node = doctor.testbed["n1"]
      try doctor.makeConfigurationPrivate(on: "n1")
      let index = try node.run("ip", ["-o", "link", "show", "eth0"]).output.prefix(while: \.isNumber)
      try node.require(
        "sh",
        ["-c", "mkdir -p /etc/systemd/network && printf '[Match]\\nName=eth0\\n' >/etc/systemd/network/10-lan.network"])
      try node.write(
        "ADMIN_STATE=configured\nOPER_STATE=routable\nNETWORK_FILE=/etc/systemd/network/10-lan.network\n",
        toRun: "systemd/netif/links/\(index)")
      #expect(try doctor.examine("n1", arguments).status == .exited(0), "networkd's default is only a note")
      try await doctor.cure("network_manager", on: "n1", saying: "systemd-networkd", arguments: arguments) {
        try node.perform(
          "mkdir /etc/systemd/network/10-lan.network.d",
          "printf '[Network]\\nKeepConfiguration=yes\\n' >/etc/systemd/network/10-lan.network.d/vipd.conf")
      }
    }
  }

  @Test("It notes that NetworkManager may remove the virtual address")
  func networkManager() async throws {
    try await beforeSetUp { doctor, arguments in
      let node = doctor.testbed["n1"]
      try doctor.makeConfigurationPrivate(on: "n1")
      try node.require("mkdir", ["-p", "/etc/NetworkManager/conf.d"])
      let index = try node.run("ip", ["-o", "link", "show", "eth0"]).output.prefix(while: \.isNumber)
      try node.write("[device]\nmanaged=true\n", toRun: "NetworkManager/devices/\(index)")
      // Without NetworkManager, the interface would have no address. The doctor reports that, but does not advise to turn it
      // off.
      let alone = try #require(try doctor.examine("n1", arguments)["network_manager"].first)
      #expect(alone.severity == .note && alone.fix.advice == nil)
      try node.require(
        "sh", ["-c", "mkdir -p /etc/network && printf 'iface eth0 inet static\n' >>/etc/network/interfaces"])
      try await doctor.cure("network_manager", on: "n1", saying: "also set up elsewhere", arguments: arguments) {
        try node.perform(
          "printf '[keyfile]\\nunmanaged-devices+=interface-name:eth0\\n' >/etc/NetworkManager/conf.d/vipd.conf")
      }
    }
  }

  // MARK: Network

  @Test("It finds another cluster with the same VRID before vipd is set up")
  func foreignVRID() async throws {
    try await beforeSetUp { doctor, arguments in
      let client = doctor.testbed.client
      let otherCluster = """
        cluster: other
        nodes:
          - {name: client, address: \(client.layout.address)}
          - {name: n1, address: \(doctor.testbed["n1"].layout.address)}
        virtual_routers:
          - {name: other, vrid: 12, addresses: [10.0.10.77/24], interval: 100ms}
        """
      let other = try DaemonUnderTest.vipd(file: otherCluster).start(client)
      let finding = try await doctor.cure("foreign_vrid", on: "n1", saying: "VRID 12", arguments: arguments) {
        try doctor.testbed["n1"].perform("sed -i 's/vrid: 12/vrid: 13/' /run/vipd.yaml")
      }
      #expect(finding.fix.advice?.contains("such as 13") == true)
      #expect(other.isRunning)
    }
  }

  @Test("It reports a peer that does not answer ARP")
  func unreachable() async throws {
    try await beforeSetUp { doctor, arguments in
      try doctor.testbed["n3"].require("ip", ["link", "set", "eth0", "down"])
      let finding = try await doctor.cure("peer_unreachable", on: "n1", saying: "ARP", arguments: arguments) {
        try doctor.testbed["n3"].perform("ip link set eth0 up")
      }
      #expect(finding.fix.host == "n3" && finding.subject?.contains("10.0.10.") == true)
    }
  }

  @Test("It reports a peer that should be Active, but has never advertised")
  func silent() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      try cluster.start("n2")
      try await cluster.wait(until: "n2 holds the address") { try cluster.router(on: "n2").state == .active }
      try await cluster.doctor.cure("plain_vrrp", on: "n2", saying: "n1: no vipd messages") {
        try cluster.start("n1")
      }
    }
  }

  struct Difference: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var kind: String
    var words: String
    /// More keys of the virtual router: `theirs` on n1, `ours` on n2.
    var theirs: [String]
    var ours: [String] = []
    var interval = "1s"
    var theirInterval: String?
    var theirAddresses: [String]?
  }

  @Test(
    "It names the setting in which a peer differs",
    arguments: [
      Difference(
        testDescription: "interval", kind: "peer_interval", words: "every 300ms", theirs: [], interval: "200ms",
        theirInterval: "300ms"),
      Difference(testDescription: "version", kind: "peer_version", words: "version 2", theirs: ["version: 2"]),
      Difference(
        testDescription: "addresses", kind: "peer_addresses", words: "has 10.0.10.40", theirs: [], interval: "200ms",
        theirAddresses: ["10.0.10.39/24", "10.0.10.40/24"]),
      Difference(
        testDescription: "checksum", kind: "peer_checksum", words: "pseudo_header", theirs: ["checksum: pseudo_header"],
        ours: ["checksum: rfc9568"], interval: "200ms"),
    ])
  func difference(_ difference: Difference) async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      let testbed = cluster.testbed
      let layout = TestbedLayout.lan()
      let theirs = ClusterFile(
        interval: difference.theirInterval ?? difference.interval,
        addresses: difference.theirAddresses ?? ["10.0.10.39/24"], more: difference.theirs)
      let ours = ClusterFile(interval: difference.interval, more: difference.ours)
      _ = try DaemonUnderTest.vipd(file: theirs.text(for: layout)).start(testbed["n1"])
      _ = try DaemonUnderTest.vipd(file: ours.text(for: layout)).start(testbed["n2"])
      let finding = try await cluster.doctor.cure(difference.kind, on: "n2", saying: difference.words) {
        try testbed["n2"].write(theirs.text(for: layout), toRun: "rehearsal/vipd.yaml")
        try testbed["n2"].require(Programs.beside("vipctl"), ["reload"])
      }
      #expect(finding.fix.advice?.contains("set `\(difference.testDescription): ") == true, "\(finding)")
      // The nodes are one cluster again: only n1 holds the address.
      try await eventually(within: .seconds(20), "only n1 holds the address") {
        testbed.holders(of: Cluster.address).map(\.name) == ["n1"]
      }
    }
  }

  @Test("It reports nodes whose cluster files differ")
  func filesDiffer() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let right = cluster.fileText
      let wrong = right + "# an edit that reached one node only\n"
      _ = try DaemonUnderTest.vipd(file: right).start(cluster["n1"])
      _ = try DaemonUnderTest.vipd(file: wrong).start(cluster["n2"])
      func reportsDifference() throws -> Bool {
        try cluster.doctor.examine("n1", ["--listen", "0"])["different_files"].contains {
          $0.text.contains("differs from that of")
        }
      }
      try await cluster.wait(until: "the doctor reports it", reportsDifference)
      try cluster["n2"].write(right, toRun: "rehearsal/vipd.yaml")
      try cluster.command("reload", on: "n2")
      try await cluster.wait(until: "the finding is gone") { try !reportsDifference() }
    }
  }

  @Test("It reports another host that claims this node's virtual address")
  func rival() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.client.require("ip", ["addr", "add", "\(Cluster.address)/24", "dev", "eth0"])
      let finding = try await cluster.doctor.cure(
        "address_conflict", on: "n1", saying: "is also claimed by", within: .seconds(150)
      ) {
        try cluster.testbed.client.deleteAddress("\(Cluster.address)/24")
      }
      #expect(finding.severity == .error)
    }
  }

  // MARK: vipd

  @Test("It reports a tracker that always fails, whether or not vipd runs", arguments: [false, true])
  func tracker(isRunning: Bool) async throws {
    let file = ClusterFile(trackers: ["web": "script: [/run/check, --port, \"80\"], interval: 200ms, weight: -100"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.write("#!/bin/sh\ntest -e /run/good\n", toRun: "check")
        try node.write(cluster.fileText, toRun: "vipd.yaml")
        guard isRunning else { continue }
        try node.perform("chmod 755 /run/check")
        try cluster.start(node.name)
      }
      if isRunning {
        try await cluster.wait(until: "it is an error") { try cluster.doctor.examine("n1").status == .exited(3) }
      }
      try await cluster.doctor.cure(
        "tracker", on: "n1", saying: isRunning ? "n1: web fails: exit status 1" : "not executable",
        arguments: isRunning ? [] : ["--config", "/run/vipd.yaml"]
      ) { try cluster["n1"].perform("chmod 755 /run/check", "touch /run/good") }
    }
  }

  @Test("Before vipd runs, the doctor runs each check once, and a script not as root")
  func runsChecks() async throws {
    try await beforeSetUp(ClusterFile(trackers: ["port": "tcp: 80", "site": "script: [/run/check]"])) {
      doctor, arguments in
      let node = doctor.testbed["n1"]
      try node.write("#!/bin/sh\nid -u >>/run/users\nexit 1\n", toRun: "check")
      try node.perform("chmod 755 /run/check", "install -m 666 /dev/null /run/users")
      #expect(try doctor.examine("n1", arguments)["tracker"].map(\.subject) == ["port", "site"])
      #expect(try node.shell("cat /run/users").wholeMatch(of: /[1-9]\d*\n/) != nil)
    }
  }

  @Test(
    "One note names the scripts that ran without their sandbox, and the exit status stays 0",
    arguments: ["", ", root: true", ", user: daemon"])
  func missingSandbox(key: String) async throws {
    let script = "script: [/bin/true]\(key)"
    try await beforeSetUp(ClusterFile(trackers: ["a": script, "b": script, "c": "file: /run"])) { doctor, arguments in
      let examination = try doctor.examine("n1", arguments)
      let notes = examination.findings.map(\.text).filter { $0.contains("sandbox") }
      #expect(notes == (key.isEmpty ? ["a and b ran without the sandbox of vipd's systemd units"] : []))
      #expect(examination.status.isSuccess, "\(examination)")
    }
  }

  @Test("It says beside setpriv that the sandbox is missing, whether or not vipd runs", arguments: [false, true])
  func setpriv(isRunning: Bool) async throws {
    let file = ClusterFile(trackers: ["a": "script: [/run/check]", "b": "script: [/run/check], root: true"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try cluster["n1"].addAccounts()
      try cluster["n1"].install("#!/bin/sh\nexit 1", as: "check")
      let path = try cluster["n1"].write(cluster.fileText, toRun: "vipd.yaml")
      if isRunning {
        try cluster.start("n1")
        try await cluster.holder(is: "n1")
      }
      var findings: [Problem] = []
      try await cluster.wait(until: "both checks fail") {
        findings = try cluster.doctor.examine("n1", ["--config", path, "--listen", "0"])["tracker"]
        return findings.count == 2
      }
      #expect(findings.map { $0.fix.commands.joined().contains("setpriv") } == [true, false])
      #expect(findings.map { $0.fix.advice?.contains("lacks vipd's sandbox") } == [true, false])
    }
  }

  @Test("It reports a cluster file that the user vipd cannot read")
  func unreadableFile() async throws {
    try await beforeSetUp { doctor, arguments in
      let node = doctor.testbed["n1"]
      try doctor.makeConfigurationPrivate(on: "n1")
      try node.addAccounts()
      try node.perform("chmod 600 /run/vipd.yaml")
      try await doctor.cure("cluster_file", on: "n1", saying: "the user vipd cannot read it", arguments: arguments) {
        try node.perform("chgrp vipd /run/vipd.yaml", "chmod 640 /run/vipd.yaml")
      }
    }
  }

  @Test("A script that only root may read is right for a tracker with `root: true`")
  func privateScript() async throws {
    try await beforeSetUp(ClusterFile(trackers: ["database": "script: [/run/check], root: true"])) {
      doctor, arguments in
      try doctor.testbed["n1"].write("#!/bin/sh\nexit 0\n", toRun: "check")
      try await doctor.cure("tracker", on: "n1", saying: "not executable by user root", arguments: arguments) {
        try doctor.testbed["n1"].perform("chmod 700 /run/check")
      }
      #expect(try doctor.examine("n1", arguments)["tracker"] == [])
    }
  }

  @Test("It notes that the clock was set while vipd ran")
  func clock() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.write("0", toRun: "rehearsal/offset")
      try node.write(cluster.fileText, toRun: "rehearsal/vipd.yaml")
      try node.require("mkdir", ["-p", "/run/vipd"])
      // All processes share this machine's clock, so only the daemon gets another time.
      let daemon = try node.spawn(
        Programs.beside("vipd"), ["--config", "/run/rehearsal/vipd.yaml", "--control", "/run/vipd/vipd.sock"],
        environment: Programs.shiftedClockEnvironment())
      try await cluster.wait(until: "n1 holds the address: \(daemon.log)") {
        try cluster.router(on: "n1").state == .active
      }
      #expect(try cluster.doctor.examine("n1")["clock"].isEmpty)
      let transitions = try cluster.router(on: "n1").transitions
      try node.write("-3600", toRun: "rehearsal/offset")
      try cluster.doctor.standIn("timedatectl", on: "n1", "[ $# = 0 ]")
      let finding = try await cluster.doctor.cure(
        "clock", on: "n1", saying: "set back by 1 h", afterwards: ["--memory", "0"])
      #expect(finding.severity == .note)
      #expect(try cluster.router(on: "n1").transitions == transitions, "the role does not depend on the clock")
    }
  }

  @Test("It reports a cluster file that was changed but not reloaded")
  func notReloaded() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.write(text: cluster.fileText + "# later\n")
      try await cluster.doctor.cure("not_reloaded", on: "n2", saying: "changed")
    }
  }

  @Test("It reports keepalived beside vipd only if keepalived has the same virtual address")
  func keepalived() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let node = cluster["n1"]
      let balancing = "virtual_server 10.0.10.39 80 {\n  real_server 10.0.10.50 80 {\n  }\n}\n"
      try node.write(balancing + "$VIP=10.0.10.39\nincluder more/*.conf\n", toRun: "keepalived.conf")
      try node.write("vrrp_instance a {\n  virtual_ipaddress { ${VIP}/24 dev eth0 }\n}\n", toRun: "more/a.conf")
      try node.perform("mkdir -p /run/bin", "cp \"$(command -v tail)\" /run/bin/keepalived")
      try node.spawn("/run/bin/keepalived", ["-f", "/run/keepalived.conf"])
      let finding = try await cluster.doctor.cure("keepalived", on: "n1", saying: "alongside vipd") {
        try node.perform("rm /run/more/a.conf")
      }
      #expect(finding.fix.advice?.contains("/run/more/a.conf") == true)
    }
  }

  @Test("It finds another host with the virtual address before vipd is set up")
  func addressInUse() async throws {
    try await beforeSetUp { doctor, arguments in
      try doctor.testbed.client.require("ip", ["address", "add", "\(Cluster.address)/24", "dev", "eth0"])
      try await doctor.cure("address_in_use", on: "n1", saying: "answers for it", arguments: arguments) {
        try doctor.testbed.client.deleteAddress("\(Cluster.address)/24")
      }
    }
  }

  @Test("It reports a split brain from a third node that receives both holders")
  func twoHolders() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.separate(cluster["n1"], cluster["n2"])
      try await eventually(within: .seconds(30), "n3 receives advertisements from both") {
        try cluster.doctor.examine("n3", ["--listen", "4s"])["split_brain"].contains { $0.text.contains("n1 and n2") }
      }
      try cluster.testbed.reunite(cluster["n1"], cluster["n2"])
      try await cluster.holder(is: "n1")
      // n1 reports its own finding for three more intervals. That one has a node.
      let findings = try cluster.doctor.examine("n3", ["--listen", "4s"])["split_brain"]
      #expect(findings.filter { $0.node == nil } == [])
    }
  }

  @Test("It tells a vipd that hangs from one that was killed")
  func daemon() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let frozen = try cluster.daemon("n2")
      frozen.suspend()
      let finding = try #require(
        try cluster.doctor.examine("n2", ["--config", "/run/rehearsal/vipd.yaml"])["daemon"].first)
      #expect(finding.text.contains("no response within 2 s") && finding.fix.commands == ["systemctl status vipd"])
      frozen.kill()
      try await frozen.wait()
      let config = ["--config", "/run/rehearsal/vipd.yaml"]
      #expect(try cluster.doctor.examine("n2", config)["daemon"].first?.text.contains("connection refused") == true)
      try cluster.start("n2")
      try await eventually("vipd responds") { try cluster.doctor.examine("n2", config)["daemon"].isEmpty }
    }
  }

  @Test("It reports advertisements that are lost in one direction")
  func oneWay() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.block(from: cluster["n1"], to: cluster["n2"])
      try await eventually(within: .seconds(30), "the doctor finds the problem on n1") {
        try cluster.doctor.examine("n1", ["--listen", "0"])["one_way"].contains { $0.fix.host == "n2" }
      }
      try cluster.testbed.unblock(from: cluster["n1"], to: cluster["n2"])
      try await eventually(within: .seconds(60), "the problem is gone") {
        try cluster.doctor.examine("n1", ["--listen", "0"])["one_way"].isEmpty
      }
    }
  }

  @Test("It says why a cluster file cannot be used")
  func clusterFile() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let doctor = cluster.doctor
      try doctor.makeConfigurationPrivate(on: "n1")
      let missing = try doctor.examine("n1", ["--config", "/run/none.yaml"])
      #expect(missing.status == .exited(3) && missing["cluster_file"][0].text.contains("cannot be read"))
      try cluster["n1"].write("cluster: x\nnodes: [\n", toRun: "bad.yaml")
      let refused = try doctor.examine("n1", ["--config", "/run/bad.yaml"])
      #expect(refused["cluster_file"][0].text.contains("/run/bad.yaml:"))
      #expect(refused["cluster_file"][0].fix.commands == ["vipctl check /run/bad.yaml"])
      try cluster["n1"].write(
        cluster.fileText.split(separator: "\n").map {
          $0.contains("name: n1") ? "  - {name: n1, address: 10.9.9.9, priority: 200}" : String($0)
        }
        .joined(separator: "\n"), toRun: "else.yaml")
      let elsewhere = try doctor.examine("n1", ["--config", "/run/else.yaml"])
      #expect(elsewhere["cluster_file"][0].text.contains("this host is not one of the cluster's nodes"))
    }
  }

  @Test("A neighbor's keepalived with the same VRID is named, whether or not the doctor hears it")
  func neighborWithSameVRID() async throws {
    let file = ClusterFile(more: ["version: 2", "transport: multicast", "password: ours"]).text(for: .lan(nodes: 1))
    try await Cluster.with(text: file, on: .lan(nodes: 2), daemons: false) { cluster in
      try cluster.start("n1")
      try await cluster.wait(until: "n1 holds") { cluster["n1"].holds(Cluster.address) }
      let neighbor = """
        vrrp_instance other {
          interface eth0
          virtual_router_id 12
          authentication {
            auth_type PASS
            auth_pass theirs
          }
          virtual_ipaddress {
            10.0.10.77/24
          }
        }

        """
      try cluster.start("n2", running: .keepalived { _ in neighbor })
      try await cluster.awaitLog(of: "n1", saying: "a different password")
      for listening in ["0", "5s"] {
        let findings = try cluster.vipctl("doctor", "--listen", listening, on: "n1").output
        #expect(findings.contains("10.0.10.32, which is not a node") && !findings.contains("both hold"), "\(findings)")
      }
    }
  }
}

extension TestbedLayout.HostLayout {
  /// The node's first address, without the prefix length.
  fileprivate var address: String { String(interfaces[0].addresses[0].prefix { $0 != "/" }) }
}
