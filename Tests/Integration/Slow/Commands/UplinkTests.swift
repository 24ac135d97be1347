import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Hosts with unusual routes or cards.
@Suite("Uplinks", .secondTier, .runsClusters, .printsDaemonLogs)
struct UplinkTests {
  @Test("A drain notices a route that the kernel has deleted without a notification")
  func silentLoss() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), daemons: false) { cluster in
      try cluster["n1"].perform("ip route add default via 10.0.10.1")
      try cluster["n2"].perform("ip nexthop add id 7 via 10.0.10.1 dev eth0")
      try cluster["n2"].perform("ip route add default nhid 7")
      try cluster.startAll()
      try await cluster.awaitStatus(on: "n1", saying: "OK, ")
      try cluster["n2"].perform("ip nexthop del id 7")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("has lost its default route"), "\(drain)")
    }
  }

  @Test("A route that comes after the takeover is watched")
  func routeOfHolder() async throws {
    try await Cluster.with(ClusterFile(more: ["preempt: true"]), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      for node in cluster.testbed.nodes { try node.perform("ip route add default via 10.0.10.1") }
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      try cluster["n1"].perform("ip route del default")
      try await cluster.awaitStatus(on: "n1", saying: "has lost its IPv4 default route")
    }
  }

  @Test(
    "A holder's route is not missed if a hook may have added it, or if its gateway needs the virtual address",
    arguments: [("notify: {run: [/bin/true]}", "10.0.10.1"), ("interface: eth0", "198.51.100.1")])
  func routeThatFollowsAddress(key: String, gateway: String) async throws {
    let addresses = ["10.0.10.39/24", "{address: 198.51.100.2/29, interface: eth0}"]
    try await Cluster.with(ClusterFile(addresses: addresses, more: ["preempt: true", key]), on: .lan(nodes: 2)) {
      cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("ip route add default via \(gateway)")
      try cluster.command("drain", on: "n1")
      try cluster["n1"].perform("ip route flush default")
      try cluster.command("resume", on: "n1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A hook's route is not missed if the holder has given the address up without a successor")
  func releaseWithoutSuccessor() async throws {
    let file = ClusterFile(more: ["preempt: true", "notify: {run: [/bin/true]}"])
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("ip route add default via 10.0.10.1")
      try cluster.command("drain", "--force", on: "n2")
      #expect(try cluster.vipctl("drain", "--force", on: "n1").output.contains("no node holds it now"))
      // Like a unit that a hook stops in the background, this removes the route after the hook has ended.
      try await Task.sleep(for: .seconds(1))
      try cluster["n1"].perform("ip route del default")
      try cluster.command("resume", on: "n2")
      try await cluster.holder(is: "n2")
      try cluster.command("resume", on: "n1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test(
    "A standby's route is watched, even if the host has no address of its own in the gateway's network",
    arguments: [
      ["198.51.100.0/29 dev eth0", "default via 198.51.100.1"], ["default via 198.51.100.1 dev eth0 onlink"],
    ])
  func gatewayBehindLinkRoute(routes: [String]) async throws {
    let file = ClusterFile(addresses: ["{address: 198.51.100.2/29, interface: eth0}"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        for route in routes { try node.perform("ip route add \(route)") }
      }
      try cluster.startAll()
      try await cluster.awaitStatus(on: "n1", saying: "OK, ", "n2, ready")
      try cluster["n2"].perform("ip route del default")
      let drain = try cluster.vipctl("drain", on: "n1")
      #expect(drain.status == .exited(1) && drain.output.contains("has lost its default route"), "\(drain)")
    }
  }

  @Test("A route that has outlived the virtual address of its gateway's network is not missed")
  func lingeringRoute() async throws {
    let addresses = ["10.0.10.39/24", "{address: 198.51.100.2/29, interface: eth0}"]
    let file = ClusterFile(addresses: addresses, more: ["preempt: true"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      try cluster["n1"].perform(
        "ip address add 198.51.100.2/29 dev eth0", "ip route add default via 198.51.100.1",
        "ip address del 198.51.100.2/29 dev eth0")
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try cluster.command("drain", on: "n1")
      try cluster["n1"].perform("ip route del default")
      try cluster.command("resume", on: "n1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("The holder announces again when a second card in the network goes down, and the doctor names arp_ignore")
  func twoCards() async throws {
    var layout = TestbedLayout.lan(nodes: 2)
    layout.nodes[0].interfaces.append(.init("eth1", addresses: ["10.0.10.131/24"]))
    try await Cluster.with(ClusterFile(), on: layout) { cluster in
      try await cluster.holder(is: "n1")
      let findings = try cluster.vipctl("doctor", on: "n1").output
      #expect(findings.contains("arp_ignore=1") && !findings.contains("firewall"), "\(findings)")

      // The announcements after a takeover end within 7 s.
      try await Task.sleep(for: .seconds(7))
      func mac(of card: String) throws -> String {
        let link = try cluster["n1"].shell("ip -brief link show dev \(card)")
        return String(try #require(link.firstMatch(of: /(\w\w:){5}\w\w/)).0)
      }
      let client = cluster.testbed.client
      try client.perform("ip neighbor replace \(Cluster.address) lladdr \(try mac(of: "eth1")) nud stale dev eth0")
      try cluster["n1"].perform("ip link set eth1 down")
      try await cluster.wait(until: "the client has learned the other card") {
        try client.shell("ip neighbor show \(Cluster.address)").contains(mac(of: "eth0"))
      }
    }
  }

  @Test("If only the spare card answers ARP, the status and the doctor name it, and their advice cures that")
  func spareCardAnswers() async throws {
    var layout = TestbedLayout.lan(nodes: 2)
    layout.nodes[1].interfaces.append(.init("eth1", addresses: ["10.0.10.132/24"]))
    try await Cluster.with(ClusterFile(), on: layout, daemons: false) { cluster in
      try cluster["n2"].perform("sysctl -qw net.ipv4.conf.all.arp_filter=1")
      try cluster["n2"].perform("ip address replace 10.0.10.32/24 dev eth0 metric 101")
      try cluster["n1"].perform("ip neighbor flush all")
      try cluster.startAll()
      try await cluster.awaitStatus(on: "n1", saying: "reach n2 on eth1, but vipd uses eth0")
      let page = try cluster.vipctl("status", on: "n1").output
      #expect(!page.contains("firewall") && !page.contains("no IP packets"), "\(page)")
      let findings = try cluster.vipctl("doctor", on: "n2").output
      #expect(findings.contains("is on eth1 too"), "\(findings)")

      for command in findings.matches(of: /sysctl -w \S+arp_\S+/) { try cluster["n2"].perform(String(command.output)) }
      try cluster["n1"].perform("ip neighbor flush all")
      try await cluster.awaitStatus(on: "n1", saying: "OK, ")
    }
  }

  @Test("Standbys without a route to the address say so, and do not warn")
  func cardWithoutAddress() async throws {
    var layout = TestbedLayout.lan(nodes: 2)
    for index in layout.nodes.indices {
      layout.nodes[index].interfaces.append(.init("eth1", network: "public", addresses: []))
    }
    let file = ClusterFile(addresses: ["{address: 203.0.113.10/24, interface: eth1}"], more: ["verify: {tcp: 80}"])
    try await Cluster.with(file, on: layout) { cluster in
      try await cluster.awaitStatus(on: "n1", saying: "OK, ", "n2 cannot verify it: it has no route to 203.0.113.10")
    }
  }
}
