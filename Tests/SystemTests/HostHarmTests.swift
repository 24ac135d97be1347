// With a default file, vipd changes nothing on a host except the virtual addresses, and disturbs no other host.

import ControlAPI
import Rehearsal
import TestbedTools
import Testing

@Suite("No harm to hosts", .runsClusters, .printsDaemonLogs)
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

  @Test("vipd and doctor ask for another node's IPv4 address from their own, so dhcpcd and NetworkManager keep it")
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
}
