import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// With a default file, vipd changes nothing on a host except the virtual addresses, and disturbs no other host.
@Suite("No harm to hosts", .secondTier, .runsClusters, .printsDaemonLogs)
struct HostHarmTests {
  @Test("A node that boots passes duplicate address detection while the others ask for it")
  func duplicateAddressDetection() async throws {
    try await Cluster.with(ClusterFile(addresses: ["fd10::39/64"]), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      try cluster.testbed.bootHost(cluster["n1"])
      // Once more, and for so long that both other nodes ask in that time.
      try cluster["n1"].perform(
        "sysctl -qw net.ipv6.conf.eth0.dad_transmits=3", "ip address del fd10::31/64 dev eth0",
        "ip address add fd10::31/64 dev eth0")
      try cluster["n1"].waitForAddresses()
      #expect(cluster["n1"].holds("fd10::31"))
    }
  }

  @Test(
    "vipd and doctor ask for another node's IPv4 address from their own, so dhcpcd and NetworkManager keep it")
  func ordinaryARPRequests() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let capture = try cluster["n3"].spawn("tcpdump", ["-lnt", "-i", "eth0", "arp dst host 10.0.10.33"])
      try await cluster.wait(until: "tcpdump listens") { capture.log.contains("listening on") }
      try cluster.start("n1")
      try cluster["n2"].write(cluster.fileText, toRun: "vipd.yaml")
      _ = try cluster.doctor.examine("n2", ["--config", "/run/vipd.yaml", "--listen", "0"])
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "both have asked") {
        capture.log.contains("tell 10.0.10.31") && capture.log.contains("tell 10.0.10.32")
      }
      #expect(!capture.log.contains("tell 0.0.0.0"), "\(capture.log)")
    }
  }

  @Test(
    "If keepalived on a standby announces the address, the holder announces it again, and keepalived is named")
  func keepalivedOnAStandby() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      // Alone in its election, it becomes Active.
      var instance = KeepalivedInstance(priorities: [:], addresses: ["10.0.10.39/24"])
      (instance.vrid, instance.interval, instance.isMulticast) = (99, "0.1", true)
      let configuration = instance.configuration(for: cluster["n2"], among: cluster.testbed.nodes)
      let announcements = try cluster["client"].spawn("tcpdump", ["-lnte", "-i", "eth0", "arp and broadcast"])
      try await cluster.wait(until: "tcpdump listens") { announcements.log.contains("listening on") }
      let keepalived = try DaemonUnderTest.keepalived { _ in configuration }.start(cluster["n2"])
      try await cluster.wait(until: "n1 names n2 and keepalived") {
        let problems = try cluster.status("n1").summary.problems.map(\.description).joined()
        return problems.contains("was also claimed by the host of n2")
          && problems.contains("n2: keepalived runs on this host, and may have added 10.0.10.39")
      }
      keepalived.terminate()
      try await keepalived.wait()
      try await cluster.wait(within: .seconds(30), until: "n1 has the last word") {
        let last = announcements.log.split(separator: "\n").last { $0.contains("tell 10.0.10.39") }
        return last?.hasPrefix("02:00:00:00:00:00") == true
      }
      _ = try await cluster.client()
    }
  }

  @Test("An address that an admin has put in the place of vipd's keeps its lifetime, and stays after a move")
  func replacedAddress() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      // A renewal may have been on its way.
      try await cluster.wait(until: "vipd knows that the address is the admin's") {
        if try cluster.status("n1").health.problems.map(\.sentence).joined().contains("was not added by vipd") {
          return true
        }
        try cluster["n1"].perform("ip address replace 10.0.10.39/24 dev eth0")
        return false
      }
      try cluster["n1"].perform("ip address replace 10.0.10.39/24 dev eth0")
      let drain = try cluster["n1"].run(Programs.beside("vipctl"), ["drain"]).output
      #expect(drain.contains("it has 10.0.10.39, which vipd did not add"), "\(drain)")
      try await cluster.stop("n1")
      let addresses = try cluster["n1"].shell("ip -oneline address show permanent")
      #expect(addresses.contains("10.0.10.39/24"), "\(addresses)")
    }
  }

  @Test("A planned move leaves an admin's copy of the address on lo as it is", arguments: ["ignore", "keep"])
  func addressOnLoopback(connections: String) async throws {
    let file = ClusterFile(addresses: ["10.0.10.39/24"], more: ["connections: \(connections)"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      let listing = "ip -oneline address show lo; ip route show table local dev lo"
      for node in cluster.testbed.nodes {
        // As for LVS with direct routing.
        try node.perform("sysctl -qw net.ipv4.conf.all.arp_ignore=1", "ip address add 10.0.10.39/32 dev lo")
        try cluster.start(node.name)
      }
      let before = try cluster["n1"].shell(listing)
      try await cluster.wait(until: "n1 is Active") { try cluster.router(on: "n1").state == .active }
      try cluster.command("drain", on: "n1")
      try await cluster.wait(until: "n1 keeps nothing") { try !cluster.status("n1").connections.isKeeping }
      #expect(try cluster["n1"].shell(listing) == before && before.contains("10.0.10.39/32"))
      let problems = try cluster.status("n1").health.problems.map(\.sentence).joined()
      #expect(problems.contains("10.0.10.39 is also on lo") == (connections == "keep"), "\(problems)")
    }
  }

  @Test("A move with a default file adds no nftables table, routing rule, address on lo, or tracked connection")
  func nothingButTheAddress() async throws {
    try await Cluster.with(ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"]), daemons: false) { cluster in
      let hosts = [cluster["n1"], cluster["n2"]]
      let monitors = try hosts.flatMap { host in
        try [host.spawn("nft", ["monitor"]), host.spawn("ip", ["monitor", "rule", "address", "dev", "lo"])]
      }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      let refusal = try cluster["n1"].run(Programs.beside("vipctl"), ["drain", "--wait"])
      #expect(refusal.status == .exited(1) && refusal.output.contains("--wait needs `connections: keep`"), "\(refusal)")
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
      for host in hosts {
        #expect(try host.shell("nft list ruleset; cat /proc/sys/net/netfilter/nf_conntrack_count") == "0\n")
      }
      #expect(monitors.filter(\.isRunning).map(\.log) == ["", "", "", ""])
    }
  }
}
