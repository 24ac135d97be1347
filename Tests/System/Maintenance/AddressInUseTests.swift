import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A new virtual address that a host already has.
@Suite("A new address that is in use", .runsClusters, .printsDaemonLogs)
struct AddressInUseTests {
  private static let addresses = ["10.0.10.39/24", "fd10::39/64"]

  @Test("A reload and the doctor name each address of another host, and accept free ones")
  func unknownHost() async throws {
    try await Cluster.with(ClusterFile(addresses: Self.addresses), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let free = Self.addresses + ["10.0.10.40/24", "fd10::40/64"]
      try cluster.write(ClusterFile(addresses: free + ["10.0.10.250/24", "fd10::250/64"]))
      let refusal = try cluster.vipctl("reload", on: "n1")
      #expect(refusal.status == .exited(1), "\(refusal)")
      for taken in ["10.0.10.250", "fd10::250"] {
        #expect(refusal.output.contains("already has \(taken) (correct the address"), "\(refusal)")
        #expect(!cluster["n1"].holds(taken))
      }
      let findings = try cluster.doctor.examine("n2", ["--listen", "0s"])["address_in_use"]
      #expect(findings.compactMap(\.subject).sorted() == ["10.0.10.250/24", "fd10::250/64"])

      try cluster.write(ClusterFile(addresses: free))
      try cluster.command("reload", on: "n1")
      try await cluster.holder(is: "n1")
      #expect(try cluster.doctor.examine("n2", ["--listen", "0s"])["address_in_use"] == [])
      try cluster.command("reload", on: "n2")
    }
  }

  @Test("The holder has reloaded first, and answers only for the new address on a second network")
  func secondNetwork() async throws {
    try await Cluster.with(ClusterFile(), on: .lanAndSwarmNetwork(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "192.0.2.39/24"]))
      try cluster.command("reload", on: "n1")
      try await cluster.holder(is: "n1")
      try cluster.command("reload", on: "n2")

      try cluster["n2"].perform("ip address add 192.0.2.77/24 dev eth1")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "192.0.2.39/24", "192.0.2.77/24"]))
      try cluster["n2"].perform("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
      #expect(try cluster.vipctl("reload", on: "n1").output.contains("on eth1) already has 192.0.2.77"))
    }
  }

  @Test("A peer that runs keepalived already holds the new address", .needs(.keepalived))
  func keepalived() async throws {
    let file = ClusterFile(addresses: ["10.0.10.40/24"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      try cluster.startKeepalived(on: "n1", priority: 200)
      try await cluster.wait(until: "keepalived holds the address") { cluster["n1"].holds(Cluster.address) }
      try cluster.start("n2")
      try await cluster.wait(until: "vipd hears keepalived") {
        try cluster.status("n2").peers.contains { !$0.mismatches.isEmpty }
      }
      try cluster.write(ClusterFile())
      try cluster.command("reload", on: "n2")
    }
  }

  @Test("A refused address stays out after a restart, also for hooks and `verify`, until the other host has lost it")
  func restart() async throws {
    let hook = "notify: {run: [/bin/sh, -c, 'echo $VIPD_ADDRESSES >/run/addresses'], retry: true, root: true}"
    var file = ClusterFile(more: [hook, "verify: {tcp: 80}"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster.testbed.client.perform("ip address add 10.0.10.77/24 dev eth0")
      file.routers[0].addresses = ["10.0.10.39/24", "10.0.10.77/24"]
      try cluster.write(file)
      for node in ["n2", "n1"] {
        #expect(try cluster.vipctl("reload", on: node).status == .exited(1))
        #expect(try cluster.vipctl("drain", on: node).output.contains("a reload refuses"))
        try await cluster.restart(node)
      }
      try await cluster.awaitStatus(on: "n2", saying: "WARNING", "leaves out 10.0.10.77", "reachable from n2")
      #expect(cluster["n1"].holds(Cluster.address) && !cluster["n1"].holds("10.0.10.77"))
      #expect(try cluster["n1"].shell("cat /run/addresses") == "10.0.10.39/24\n")
      #expect(try cluster.vipctl("reload", "--dry-run", on: "n1").output.contains("vipd.yaml was changed"))

      try cluster.testbed.client.perform("ip address del 10.0.10.77/24 dev eth0")
      try await cluster.waitForHolders(of: ["10.0.10.77"], for: .seconds(1)) { $0 == ["n1"] }
      try await cluster.wait(until: "the hook knows it") {
        try cluster["n1"].shell("cat /run/addresses").contains("77")
      }
    }
  }

  @Test("A dry run's verdict on the file on disk counts for a drain and for the next start")
  func dryRun() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.client.perform("ip address add 10.0.10.77/24 dev eth0")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.77/24"]))
      for node in ["n1", "n2"] {
        #expect(try cluster.vipctl("reload", "--dry-run", on: node).output.contains("a reload would refuse it"))
        #expect(try cluster.vipctl("drain", on: node).output.contains("a reload refuses"))
      }
      try await cluster.restart("n1")
      try await cluster.awaitStatus(on: "n1", saying: "leaves out 10.0.10.77")
      #expect(try cluster.vipctl("drain", on: "n1").output.contains("because another host has 10.0.10.77"))

      try cluster.testbed.client.perform("ip address del 10.0.10.77/24 dev eth0")
      #expect(try cluster.vipctl("reload", "--dry-run", on: "n2").output.contains("`vipctl reload` would apply it"))
      try cluster.command("drain", on: "n2")
    }
  }

  @Test(
    "A standby's static address is refused; after --force, it moves to the holder",
    arguments: ["10.0.10.40/24", "fd10::40/64"])
  func staticAddress(new: String) async throws {
    let ip = String(new.prefix { $0 != "/" })
    try await Cluster.with(ClusterFile(addresses: Self.addresses), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n2"].perform("ip address add \(new) dev eth0" + (ip.contains(":") ? " nodad" : ""))
      try cluster.write(ClusterFile(addresses: Self.addresses + [new]))
      for node in ["n1", "n2"] {
        let refusal = try cluster.vipctl("reload", on: node)
        #expect(
          refusal.status == .exited(1) && refusal.output.contains("the standby n2 already has \(ip)"), "\(refusal)")
      }
      try cluster.command("reload", "--force", on: "n2")
      try await cluster.awaitStatus(on: "n1", saying: "WARNING", "it is in the file of n2")
      #expect(cluster["n2"].holds(ip))
      try cluster.command("reload", on: "n1")
      try await cluster.wait(until: "only the holder has it") { cluster["n1"].holds(ip) && !cluster["n2"].holds(ip) }
    }
  }

  @Test("A static address of the holder is accepted. Hooks with `retry` get it, and the reload names the others")
  func staticOnHolder() async throws {
    let hooks =
      "notify: [{run: [/bin/sh, -c, 'echo $VIPD_ADDRESSES >/run/addresses'], retry: true, root: true}, {run: [/bin/true]}]"
    try await Cluster.with(ClusterFile(more: [hooks]), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("ip address add 10.0.10.40/24 dev eth0")
      try cluster.write(ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24"], more: [hooks]))
      try cluster.command("reload", on: "n2")
      let reload = try cluster.vipctl("reload", on: "n1")
      #expect(reload.status == .exited(0) && reload.output.contains("will not run for the new address"), "\(reload)")
      try await cluster.wait(until: "the hook knows it") {
        try cluster["n1"].shell("cat /run/addresses").contains("40")
      }
    }
  }

  @Test("An interrupted reload changes nothing, and the plan respects a drain")
  func interruption() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let (good, digest) = (cluster.fileText, try cluster.status("n1").configuration.digest)
      try cluster.write(ClusterFile(trackers: ["slow": "script: [/bin/sleep, '3'], timeout: 9s"]))
      #expect(try !cluster["n1"].run("timeout", ["1", Programs.beside("vipctl"), "reload"]).status.isSuccess)
      try await Task.sleep(for: .seconds(4))
      #expect(try cluster.status("n1").configuration.digest == digest)

      try cluster.write(text: good + "# a comment\n")
      try cluster.command("drain", "--force", on: "n1")
      #expect(try cluster.vipctl("reload", "--dry-run", on: "n1").output.contains("no address would move"))
    }
  }
}
