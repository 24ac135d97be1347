import Configuration
import Convert
import NetworkTypes
import Testing
import VRRP

/// Pairs of hosts whose files differ, or that have several instances and networks.
@Suite("Shapes of keepalived clusters")
struct ClusterShapeTests {
  /// - Parameter text: the file of the hosts `a` and `b`, with `;` for line breaks. `N` is 1 for the first and 2 for the second.
  private func convert(_ text: String, own: [String] = ["10.0.1.N"], inspector: ScriptInspector = ScriptInspector())
    throws -> (ClusterConfiguration, findings: String)
  {
    let hosts = [("a", "1"), ("b", "2")]
    let files = hosts.map { name, number in
      let source = KeepalivedSource(file: name, text: text.replacing(";", with: "\n").replacing("N", with: number))
      return KeepalivedHost(name: name, file: KeepalivedFile(reading: source, configurationID: name))
    }
    let addresses = hosts.map { name, number in (name, own.map { IPAddress($0.replacing("N", with: number))! }) }
    let conversion = KeepalivedConversion(
      of: files, cluster: "c", addresses: Dictionary(uniqueKeysWithValues: addresses), inspector: inspector)
    return (
      try ClusterFile.parse(text: conversion.text, fileName: "\(conversion.findings)").get(), "\(conversion.findings)"
    )
  }

  private func instance(_ link: String, _ address: String, vrid: Int = 9, _ more: String = "") -> String {
    "vrrp_instance \(link) {;interface \(link);virtual_router_id \(vrid);@a priority 101;\(more);virtual_ipaddress { \(address) };};"
  }

  @Test("An instance keeps a link-local address on each of its interfaces")
  func sameLinkLocal() throws {
    let (cluster, _) = try convert(instance("eth0", ";fe80::9/64 dev eth7;fe80::9/64 dev eth8;"), own: ["fd00::N"])
    #expect(cluster.virtualRouters[0].addresses.map(\.interface) == ["eth7", "eth8"])
  }

  private func tracking(_ script: String, _ more: String = "") -> String {
    "vrrp_script c {;script \"\(script)\";\(more);};" + instance("eth0", "10.0.1.9/24", "track_script { c }")
  }

  @Test(
    "A script keeps its user, without a wrapper",
    arguments: [("user daemon", false, "daemon"), ("", true, "keepalived_script"), ("", false, "root")])
  func users(_ line: String, hasDefaultUser: Bool, user: String) throws {
    let (cluster, _) = try convert(tracking("/check", line), inspector: ScriptInspector(hasDefaultUser: hasDefaultUser))
    #expect(
      cluster.trackers.map(\.user) == [user]
        && cluster.trackers[0].kind == .script(.program(path: "/check", arguments: [])))
  }

  @Test(
    "The shell's part of a command is left out",
    arguments: [
      ("|| exit 1", "says the same"), (">/dev/null 2>&1", "says the same"), (">>/var/log/check 2>&1", "not redirected"),
    ])
  func shellSyntax(_ rest: String, finding: String) throws {
    let (cluster, findings) = try convert(tracking("/check -q \(rest)"))
    #expect(
      cluster.trackers[0].kind == .script(.program(path: "/check", arguments: ["-q"])) && findings.contains(finding))
  }

  @Test("Host addresses on two links can share their elections with keepalived")
  func twoLinks() throws {
    let (cluster, findings) = try convert(
      instance("eth0", "10.0.1.9", vrid: 8) + instance("eth1", "10.0.2.9"), own: ["10.0.1.N", "10.0.2.N"])
    let routers = cluster.virtualRouters(for: cluster.nodes[0].name)
    #expect(
      routers.map { "\($0.families[0].localAddress) \($0.transport)" } == ["10.0.1.1 multicast", "10.0.2.1 multicast"])
    #expect(!findings.contains("stop keepalived"))
  }

  @Test("Only instances on several networks need gateway checks", arguments: ["eth0", "eth1"])
  func gatewayChecks(link: String) throws {
    let second = instance(link, "10.0.2.9").replacing("vrrp_instance \(link)", with: "vrrp_instance second")
    let findings = try convert(instance("eth0", "10.0.1.9", vrid: 8) + second, own: ["10.0.1.N", "10.0.2.N"]).findings
    #expect(findings.contains("a check of its network's gateway") == (link == "eth1"))
  }

  @Test(
    "A sync group moves together only with preemption",
    arguments: [("", false), ("nopreempt", true), ("state MASTER;nopreempt", false)])
  func splittingGroup(keys: String, canSplit: Bool) throws {
    let instances = instance("eth0", "10.0.1.9", vrid: 8, keys) + instance("eth1", "10.0.2.9", keys)
    let file = "vrrp_sync_group g {;group { eth0 eth1 };};" + instances
    let findings = try convert(file, own: ["10.0.1.N", "10.0.2.N"]).findings
    #expect(findings.contains(/warning: g: .*one virtual router/) == canSplit)
    #expect(findings.contains("move together") == !canSplit)
    #expect(findings.contains("a check of every gateway of its sync group"))
  }

  private static let route = "virtual_routes { default via 10.0.20.50 dev lan0 }"

  @Test(
    "A route's link is tracked once, with weight 0, unless it needs no tracker",
    arguments: [
      (route, true), ("\(route);virtual_routes { 10.9.0.0/16 oif lan0 }", true),
      ("\(route);track_interface { lan0 }", true), ("\(route);track_interface { lan0 weight -5 }", true),
      ("\(route);virtual_ipaddress { 10.0.20.9/24 dev lan0 }", false), ("\(route);use_vmac lan0", false),
      (route.replacing("lan0", with: "lan0 no_track"), false), (route.replacing("lan0", with: "eth0"), false),
      (route.replacing("dev lan0", with: ""), false),
    ])
  func routeLink(keys: String, isTracked: Bool) throws {
    let (cluster, findings) = try convert(instance("eth0", "10.0.1.9/24", keys))
    #expect(cluster.trackers.map(\.kind) == (isTracked ? [.interface("lan0")] : []))
    #expect(cluster.virtualRouters[0].trackers.map(\.weight) == (isTracked ? [0] : []))
    #expect(findings.contains("ignores its weight") == keys.contains("weight"))
  }

  @Test("A route's link counts for another instance only in a sync group", arguments: [true, false])
  func routeLinkInGroup(isGroup: Bool) throws {
    let group = isGroup ? "vrrp_sync_group g {;group { eth0 eth1 };};" : ""
    let instances = instance("eth0", "10.0.1.9", vrid: 8) + instance("eth1", "10.0.2.9", Self.route)
    let (cluster, _) = try convert(group + instances, own: ["10.0.1.N", "10.0.2.N"])
    let tracked = cluster.virtualRouters.map { $0.trackers.map(\.tracker.rawValue).contains("link-lan0") }
    #expect(tracked == [isGroup, true])
  }

  @Test(
    "An interface that keepalived creates for another instance is not tracked",
    arguments: [
      ("use_vmac", "vrrp.8"), ("use_vmac", "vrrp1.8"), ("use_vmac", "mac.8"), ("use_vmac gw0", "gw0"),
      ("use_vmac 02:00:00:00:00:01 name gw0", "gw0"), ("use_ipvlan bridge gw0", "gw0"),
    ])
  func routeOnVirtualInterface(keys: String, device: String) throws {
    let route = Self.route.replacing("lan0", with: device)
    let instances = instance("eth0", "10.0.1.9", vrid: 8, keys) + instance("eth1", "10.0.2.9", route)
    let (cluster, _) = try convert("global_defs {;vmac_prefix mac;};" + instances, own: ["10.0.1.N", "10.0.2.N"])
    #expect(cluster.trackers == [])
  }

  @Test(
    "Only one argument of use_vmac or use_ipvlan names an interface",
    arguments: [
      ("use_ipvlan iv0 private", "iv0", "private"), ("use_vmac vm0 group wan", "vm0", "wan"),
      ("use_ipvlan bridge gw0", "gw0", "bridge"), ("use_vmac 02:00:00:00:00:01 name gw0", "gw0", "name"),
      ("use_vmac group wan netlink_notify_msg vm0", "vm0", "group"), ("use_vmac private wan", "private", "wan"),
      ("use_ipvlan 10.0.1.7/24 vepa name bridge", "bridge", "vepa"), ("use_ipvlan private", "vrrp.9", "private"),
    ])
  func virtualInterfaceName(keys: String, created: String, real: String) throws {
    let (cluster, _) = try convert(instance("eth0", ";10.0.1.9/24 dev \(created);10.0.2.9/24 dev \(real);", keys))
    #expect(cluster.virtualRouters[0].addresses.map { $0.interface ?? "eth0" } == ["eth0", real])
  }

  @Test(
    "A corrected weight gets a second warning if another check of its virtual router keeps a weight",
    arguments: [(-20, true, true), (20, true, true), (0, true, false), (-2, true, false), (-20, false, false)])
  func outweighingCorrection(otherWeight: Int, isSameRouter: Bool, warns: Bool) throws {
    let scripts = "vrrp_script disk {;script /d;weight -5;};vrrp_script web {;script /w;weight \(otherWeight);};"
    let first = instance(
      "eth0", "10.0.1.9", vrid: 8, "@a priority 110;track_script {;disk;\(isSameRouter ? "web" : "");}")
    let second = instance("eth1", "10.0.2.9", "@a priority 110;track_script { web }")
    let (cluster, findings) = try convert(scripts + first + second, own: ["10.0.1.N", "10.0.2.N"])
    #expect(cluster.virtualRouters[0].trackers[0].weight == -11)
    #expect(findings.contains("outweigh") == warns)
    #expect(findings.contains(/warning: disk: it can now outweigh web, .*restore `weight: -5`/) == warns)
  }

  @Test(
    "A sync group can split if the priorities in the new file are equal",
    arguments: [(100, 100, true), (255, 254, false), (101, 100, false)])
  func groupWithEqualPriorities(first: Int, second: Int, canSplit: Bool) throws {
    let keys = "@a priority \(first);@b priority \(second)"
    let instances = instance("eth0", "10.0.1.9", vrid: 8, keys) + instance("eth1", "10.0.2.9", keys)
    let file = "vrrp_sync_group g {;group { eth0 eth1 };};" + instances
    let findings = try convert(file, own: ["10.0.1.N", "10.0.2.N"]).findings
    #expect(findings.contains(/warning: g: .*distinct priorities/) == canSplit)
    #expect(findings.contains("move together") == !canSplit)
  }

  @Test(
    "An address option that makes a difference gets a warning, and does not change the cluster",
    arguments: [
      ("no_track", "moves nothing"), ("peer 10.0.9.1", "no route to that peer"), ("noprefixroute", "whole subnet"),
      ("preferred_lft forever", "deprecated"), ("scope global", nil), ("no_track", "only once no host runs keepalived"),
    ] as [(String, String?)])
  func addressOption(option: String, difference: String?) throws {
    let (cluster, findings) = try convert(instance("eth0", "10.0.1.9/24 \(option)"))
    #expect(try cluster == convert(instance("eth0", "10.0.1.9/24")).0)
    #expect(findings.contains("warning") == (difference != nil))
    #expect(findings.contains(difference ?? "does not need it"))
  }

  @Test(
    "A process that is matched by its command line gets a warning",
    arguments: [("/x/proxy;full_command", true), ("/x/proxy -d", true), ("proxy", false)])
  func commandLine(process: String, warns: Bool) throws {
    let file = "vrrp_track_process p {;process \(process);};" + instance("eth0", "10.0.1.9/24", "track_process { p }")
    #expect(try convert(file).findings.contains("warning: p: with full_command") == warns)
  }

  @Test("The advice to reject packets has a condition", arguments: ["no_accept", "strict_mode on"])
  func acceptance(keyword: String) throws {
    #expect(
      try convert(instance("eth0", "10.0.1.9/24", keyword)).findings.contains("if you relied on that, use a firewall"))
  }

  @Test("convert does not guess from a script's name that it asks for a primary")
  func noGuessAtPrimary() throws {
    #expect(try !convert(tracking("/etc/is_master.sh")).findings.contains("primary: true"))
  }

  @Test("An address keeps its label")
  func labels() throws {
    let (cluster, _) = try convert(instance("eth0", "10.0.1.9/24 dev eth0 label eth0:vip"))
    #expect(cluster.virtualRouters[0].addresses.map(\.label) == ["eth0:vip"])
  }

  @Test("Each host keeps its own checks and scripts")
  func hostsDiffer() throws {
    let (cluster, _) = try convert(
      "vrrp_script c { script /check-N };" + instance("eth0", "10.0.1.9/24", "track_script { c };@b notify /promote"))
    #expect(
      ["a", "b"].map { cluster.virtualRouters(for: NodeName($0)!)[0].trackers.map(\.tracker) } == [["c"], ["c-2"]])
    #expect(cluster.virtualRouters[0].notify.map(\.nodes) == [[NodeName("b")!]])
  }

  @Test("A poll stays a poll, and a failback takes three intervals. Improvements are only suggested")
  func sameMeaning() throws {
    let (cluster, findings) = try convert(tracking("/usr/bin/killall -0 nginx", "interval 2;weight 2"))
    #expect(cluster.trackers.map(\.kind) == [.script(.program(path: "/usr/bin/killall", arguments: ["-0", "nginx"]))])
    #expect(cluster.virtualRouters[0].preemption == .after(.seconds(3)))
    #expect(findings.contains("a `process` tracker would") && findings.contains("without `preempt`"))
  }

  @Test("A check that vipd would also run at each restart of its service must fail twice")
  func watchedPort() throws {
    #expect(try convert(tracking("/usr/bin/curl -f http://localhost/")).0.trackers[0].fall == 2)
  }

  @Test(
    "An address in another subnet than the hosts keeps its interface",
    arguments: [("10.7.0.9/24", "eth0"), ("10.0.1.9/24", nil)] as [(String, String?)])
  func otherSubnet(address: String, interface: String?) throws {
    #expect(try convert(instance("eth0", address)).0.virtualRouters[0].addresses[0].interface == interface)
  }

  @Test("Hosts whose names differ only in characters that are not allowed stay apart")
  func similarNames() {
    let hosts = ["a+b", "a-b"].map { name in
      let text = instance("eth0", "10.0.1.9/24").replacing("@a ", with: "").replacing(";", with: "\n")
      return KeepalivedHost(
        name: name, file: KeepalivedFile(reading: KeepalivedSource(file: name, text: text), configurationID: name))
    }
    let questions = KeepalivedConversion(of: hosts, cluster: "c", addresses: [:]).questions
    #expect(questions.map { $0.prefix { $0 != "=" } } == ["a-b", "a-b-2"])
  }

  @Test("Over IPv6 unicast, keepalived's low hop limit is accepted", arguments: [("", 1), ("unicast_ttl 255", 255)])
  func hopLimit(setting: String, minimum: Int) throws {
    let peers = "unicast_src_ip fd00::N;unicast_peer {;@a fd00::2;@b fd00::1;};"
    let (cluster, _) = try convert(instance("eth0", "fe80::9/64", peers + setting), own: ["fd00::N"])
    #expect(Int(cluster.virtualRouters[0].minimumHopLimit) == minimum)
  }

  @Test(
    "One VRID on two VLANs stays if the hosts' addresses on both are known; no address is lost",
    arguments: [true, false])
  func twoVLANs(areKnown: Bool) throws {
    let (cluster, findings) = try convert(
      instance("v1", "10.0.1.9/24") + instance("v2", "10.0.2.9/24"),
      own: areKnown ? ["10.0.1.N", "10.0.2.N"] : ["10.0.1.N"])
    #expect(cluster.virtualRouters.map(\.advertisedVRID.rawValue) == [9, areKnown ? 9 : 255])
    #expect(cluster.virtualRouters[1].addresses.map(\.interface) == [areKnown ? nil : "v2"])
    #expect(findings.contains("stop keepalived on all hosts first") != areKnown)
  }

  @Test("One VRID serves both families")
  func twoFamilies() throws {
    let (cluster, findings) = try convert(
      instance("eth0", "10.0.1.9/24") + instance("eth0", "fd01::9/64").replacing("instance eth0", with: "instance v6"),
      own: ["10.0.1.N", "fd01::N"])
    #expect(cluster.virtualRouters.map(\.advertisedVRID.rawValue) == [9, 9])
    #expect(findings.contains("link-local address first: stop keepalived on all hosts first"))
  }

  @Test("A sync group tracks all its links, and its scripts run once")
  func syncGroup() throws {
    let (cluster, _) = try convert(
      "vrrp_sync_group G {;group { eth0 eth2 };notify /tell;};" + instance("eth0", "10.0.1.9/24")
        + instance("eth2", "10.0.2.9/24", vrid: 8))
    #expect(cluster.virtualRouters.allSatisfy { $0.trackers.map(\.tracker.rawValue) == ["link-eth0", "link-eth2"] })
    #expect(
      cluster.virtualRouters.flatMap(\.notify).map(\.command) == [["/tell", "GROUP", "G", "$STATE", "$PRIORITY"]])
  }

  @Test(
    "A weight that keepalived ignores in a sync group can move the addresses during the switch",
    arguments: [true, false])
  func weightInSyncGroup(isIgnored: Bool) throws {
    let group = "vrrp_sync_group G {;group { eth0 eth2 };\(isIgnored ? "" : "sync_group_tracking_weight");};"
    let (_, findings) = try convert(group + tracking("/check", "weight 20") + instance("eth2", "10.0.2.9/24", vrid: 8))
    #expect(findings.contains("can outrank keepalived's master") == isIgnored)
  }

  @Test(
    "Only the warning about a delay at boot says that the MASTER script can run",
    arguments: [("vrrp_startup_delay", true), ("vrrp_delay_after_boot", true), ("interface_up_down_delays", false)])
  func delays(keyword: String, isAtBoot: Bool) throws {
    let (_, findings) = try convert("global_defs {;\(keyword) 10;};" + instance("eth0", "10.0.1.9/24"))
    #expect(findings.contains("runs its MASTER script") == isAtBoot)
    #expect(findings.contains("use `preempt") != isAtBoot)
  }

  @Test("A pair in two subnets accepts a lower TTL; source addresses may have a prefix length")
  func twoSubnets() throws {
    let peers = "unicast_src_ip 10.0.N.5/24;@a unicast_peer { 10.0.2.5/24 };@b unicast_peer { 10.0.1.5/24 }"
    let (cluster, _) = try convert(instance("eth0", "203.0.113.9", peers), own: [])
    #expect(cluster.nodes.count == 2 && cluster.virtualRouters[0].minimumHopLimit == 240)
  }

  @Test("An instance without addresses gets one")
  func noAddress() throws {
    let (cluster, findings) = try convert(instance("eth0", "", "notify_master /attach"))
    #expect(cluster.virtualRouters[0].addresses.map(\.address.description) == ["169.254.112.9/32"])
    #expect(findings.contains("the scripts follow that") && findings.contains("stop keepalived"))
  }

  @Test(
    "What keepalived ignores stays ignored: nopreempt with state MASTER, and the block after unicast_peer without braces"
  )
  func ignored() throws {
    let (cluster, _) = try convert(
      instance(
        "eth0", "10.0.1.9/24",
        "@a state MASTER;nopreempt;unicast_peer 10.0.1.2;authentication {;auth_type PASS;auth_pass x;}"))
    let router = cluster.virtualRouters[0]
    #expect(router.preemption == .after(.seconds(3)) && router.transport == .multicast && router.password == nil)
  }
}
