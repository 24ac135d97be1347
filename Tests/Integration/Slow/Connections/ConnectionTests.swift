import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Open connections while addresses move: they continue after a planned move, and their clients are told after a
/// failure.
@Suite("Open connections", .secondTier, .runsClusters, .printsDaemonLogs)
struct ConnectionTests {
  @Test("After a failed check, clients on the old holder and in its containers get a reset", arguments: [false, true])
  func ownClients(isBehindNAT: Bool) async throws {
    var file = KeptConnections.file
    file.trackers = ["service: {script: [/usr/bin/test, '!', -e, /run/broken]}"]
    file.routers[0].track = ["service"]
    try await KeptConnections.withCluster(file, isBehindNAT: isBehindNAT) { cluster in
      let open = try (isBehindNAT ? ["n1"] : ["n1", "c1"]).flatMap { host in
        try KeptConnections.addresses.flatMap { address in try cluster[host].converse(with: address) }
      }
      try await Task.sleep(for: .seconds(1))
      try cluster["n1"].perform("touch /run/broken")
      try await cluster.holder(is: "n2")
      let resets = try open.map { try IdleClients([$0]).ends(within: .seconds(10)).count }
      #expect(resets == open.map { _ in 1 })
    }
  }

  @Test("`connections: keep` takes effect at a reload, and a vipd without it leaves nftables alone")
  func reloads() async throws {
    var ignoring = KeptConnections.file
    ignoring.routers[0].more = []
    var reordered = KeptConnections.file
    reordered.priorities = [150, 200, 100]
    try await KeptConnections.withCluster(ignoring) { cluster in
      func hasLoadedLibrary() throws -> Bool {
        try cluster["n1"].run("sh", ["-c", "grep -qs libnftables /proc/[0-9]*/maps"]).status.isSuccess
      }
      func reload(_ file: ClusterFile) throws {
        try cluster.write(text: file.text(for: .lan()))
        for node in ["n1", "n2", "n3"] { try cluster.command("reload", on: node) }
      }
      let open = try cluster["client"].converse(with: Cluster.address)
      #expect(try !hasLoadedLibrary())
      try reload(KeptConnections.file)
      try await cluster.waitForList(of: 1)
      #expect(try hasLoadedLibrary())
      try reload(reordered)
      try await cluster.holder(is: "n2")
      try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments)
      #expect(open[0].isWhole)

      try cluster.daemon("n1").kill()
      try await cluster.daemon("n1").wait()
      ignoring.priorities = reordered.priorities
      try cluster.write(text: ignoring.text(for: .lan()))
      try cluster.start("n1")
      let script =
        "nft list ruleset; ip address show lo; for v in 4 6; do ip -$v rule; ip -$v route show table 9112; done"
      try await cluster.wait(until: "no rule names the addresses") {
        try !cluster["n1"].run("sh", ["-c", script]).output.contains(/10\.39|::39/)
      }
      #expect(try cluster["n1"].shell("nft list tables").contains("vipd-system-test"))
      #expect(try !hasLoadedLibrary())
    }
  }

  @Test("drain --wait succeeds only when all old connections have ended")
  func waiting() async throws {
    try await KeptConnections.withCluster { cluster in
      var open = try KeptConnections.addresses.flatMap { try cluster["client"].converse(with: $0) }
      let late = try cluster["n1"].run(Programs.beside("vipctl"), ["drain", "--wait", "2s"])
      #expect(late.status == .exited(1) && late.output.contains("2 connections left: 10.0.10.250:"), "\(late)")
      #expect(late.output.contains("[fd10::39]:7  "), "\(late)")
      for node in ["n1", "n3"] {
        let page = try cluster[node].run(Programs.beside("vipctl"), ["status"]).output
        #expect(page.contains("n1 still serves 2 old connections"), "\(page)")
      }
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain", "--wait"])
      try await cluster.wait(until: "it waits") { drain.log.contains("2 connections left") }
      open.removeAll()
      #expect(try await drain.wait().isSuccess)
      for node in ["n1", "n2", "n3"] { try await cluster.waitForNoRules(on: node) }
    }
  }

  @Test("A rolling reboot breaks no transfer, and refuses no request")
  func rollingReboot() async throws {
    try await Cluster.with(KeptConnections.file) { cluster in
      for node in cluster.testbed.nodes { try node.startEchoService() }
      try await cluster.holder(is: "n1")
      let requests = try await cluster.client()
      let transfers = try Transfers(from: cluster["client"], to: Cluster.address, count: 30, lasting: .seconds(5))
      for node in cluster.testbed.nodes {
        try cluster.command("drain", "--wait", "1m", on: node.name)
        try cluster.testbed.killHost(node)
        try cluster.testbed.bootHost(node)
        try await node.startHTTPService()
        try node.startEchoService()
        try cluster.start(node.name)
        try await cluster.holder(is: "n1")
      }
      let result = transfers.stop()
      #expect(result.broken == 0 && result.finished >= 30)
      #expect(requests.stop().failures == [:])
    }
  }

  @Test("Connections are reset when the node that serves them freezes, or its vipd is killed")
  func failures() async throws {
    var file = KeptConnections.file
    // The priorities are far apart, so that n3 does not take over before n2 on a busy machine.
    file.priorities = [250, 240, 10]
    try await KeptConnections.withCluster(file) { cluster in
      var open = try cluster["client"].converse(with: Cluster.address, count: 10)
      try await cluster.waitForList(of: 10)
      try await cluster["n1"].freeze()
      try cluster.testbed.partition(cluster["n1"])
      #expect(try IdleClients(open).ends(within: .seconds(30)).count == 10)
      try await cluster.waitForHolders(of: [Cluster.address]) { $0.contains("n2") && !$0.contains("n3") }
      open = try cluster["client"].converse(with: Cluster.address, count: 10)
      try cluster["n1"].thaw()
      try await cluster.wait(until: "n1 runs again") { try cluster.router(on: "n1").state != .initialize }
      try cluster.testbed.heal(cluster["n1"])
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n2 keeps them") {
        try cluster.status("n1").connections.oldElsewhere == ["n2": 10]
      }
      #expect(open.first { !$0.isWhole } == nil)

      try cluster.daemon("n2").kill()
      #expect(try IdleClients(open).ends(within: .seconds(30)).count == 10)
      try await cluster.wait(until: "the lease has ended") {
        try !cluster["n2"].run("sh", ["-c", "ip address; nft list ruleset"]).output.contains(Cluster.address)
      }
      try cluster.start("n2")
      try await cluster.waitForNoRules(on: "n2")
    }
  }

  @Test("A firewall that drops one probe while it reloads costs no kept connection", arguments: ["n1", "n2"])
  func firewallReload(on node: String) async throws {
    try await KeptConnections.withCluster { cluster in
      let open = try cluster["client"].converse(with: Cluster.address, count: 20)
      try cluster.command("drain", on: "n1")
      try cluster.filter("output", "tcp dport 9 counter drop", on: node)
      try await cluster.wait(until: "a probe was dropped") {
        try !cluster[node].shell("nft list table inet firewall").contains("packets 0")
      }
      try cluster[node].perform("nft delete table inet firewall")
      try await Task.sleep(for: .seconds(3))
      #expect(open.allSatisfy { $0.isWhole })
    }
  }

  @Test("If a firewall prevents forwarding, vipd, doctor, and drain --wait say so")
  func firewall() async throws {
    try await KeptConnections.withCluster { cluster in
      try await cluster.stop("n2")
      try cluster.filter("output", "ct state untracked meta l4proto tcp drop", on: "n2")
      let daemon = try cluster.start("n2")
      let words = "firewall: cannot send packets of old connections"
      try await cluster.wait(until: "vipd warns") { daemon.log.contains(words) }
      let examination = try cluster.doctor.examine("n2", ["--config", "/run/rehearsal/vipd.yaml", "--listen", "0"])
      #expect(
        examination.findings.contains { $0.kind == .connections && $0.text.contains(words) }, "\(examination.findings)")
      let open = try cluster["client"].converse(with: Cluster.address)
      func isKnownToHolder() throws -> Bool {
        try cluster.status("n1").summary.problems.contains { $0.description.contains(words) }
      }
      try await cluster.wait(until: "n1 knows it") { try isKnownToHolder() }
      let refusal = try cluster["n1"].run(Programs.beside("vipctl"), ["drain", "--wait", "1m"])
      #expect(refusal.status == .exited(1) && refusal.output.contains("n1 was not drained: n2"), "\(refusal)")
      #expect(open[0].isWhole)

      // The same rule comes back during a drain.
      try cluster["n2"].perform("nft delete table inet firewall")
      try await cluster.wait(until: "n2 can forward again") { try !isKnownToHolder() }
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain", "--wait", "1m"])
      try await cluster.holder(is: "n2")
      try cluster.filter("output", "ct state untracked meta l4proto tcp drop", on: "n2")
      let status = try await drain.wait(within: .seconds(60))
      #expect(status == .exited(1) && drain.log.contains("1 connection lost"), "\(drain.log)")
      #expect(try cluster["client"].converse(with: Cluster.address)[0].server == "n2" && !open[0].isWhole)
    }
  }

  @Test("If the thread for connections hangs, or libnftables is missing, vipd says so, and the address still moves")
  func fallback() async throws {
    try await KeptConnections.withCluster { cluster in
      let open = try IdleClients(cluster["client"].converse(with: Cluster.address))
      try await cluster.waitForList(of: 1)
      try cluster.daemon("n1").whileHanging("connections") {
        let drain = try cluster["n1"].run(Programs.beside("vipctl"), ["drain", "--wait", "1m"])
        #expect(drain.status == .exited(1) && drain.output.contains("the thread does not respond"), "\(drain)")
        #expect(open.ends(within: .seconds(30)).count == 1)
        #expect(try cluster["client"].converse(with: Cluster.address)[0].server == "n2")
      }

      try await cluster.stop("n3")
      try cluster["n3"].perform("mount --bind /dev/null $(readlink -f /usr/lib/*/libnftables.so.1)")
      let daemon = try cluster.start("n3")
      try await cluster.wait(until: "vipd warns") { daemon.log.contains("libnftables.so.1: cannot") }
      try await cluster.holder(is: "n2")
      try await cluster.stop("n2")
      try await cluster.holder(is: "n3")

      try cluster["n3"].perform("umount --lazy $(readlink -f /usr/lib/*/libnftables.so.1)")
      try await cluster.wait(until: "vipd has loaded the library") {
        try cluster["n3"].shell("nft list tables").contains("vipd-resets")
      }
    }
  }
}
