import FoundationEssentials
import HostTools
import NetworkTypes
import ProblemTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A migration from keepalived with only vipctl: `convert` the old file, ask `check` which node will hold the
/// address, and run `doctor` before and after each step. A client sends requests all the time.
@Suite("A migration with only vipctl", .secondTier, .runsClusters)
struct GuidedMigrationTests {
  private static func isOnlyPasswordNote(_ findings: [Problem]) -> Bool {
    findings.map(\.text) == ["the password is sent in clear text, so it protects nothing"]
  }

  /// /etc/keepalived/keepalived.conf, which is the same on each node and has conditions.
  private static let grown = """
    ! started in 2016, ask before you change anything
    global_defs {
      router_id LB_HA            # not used by anything
      enable_script_security
      script_user root
      vrrp_garp_master_delay 1
    }
    $VIP=10.0.10.39
    vrrp_script chk_web {
      script "/usr/bin/test -e /run/web-is-fine"
      interval 1
      weight -60
      fall 1
      rise 1
    }
    vrrp_instance VI_1 {
      @n1 state MASTER
      @n2 state BACKUP
      @n3 state BACKUP
      interface eth0
      virtual_router_id 51
      @n1 priority 150
      @n2 priority 100
      @n3 priority 95
      advert_int 1
      authentication {
        auth_type PASS
        auth_pass "s3cret-and-too-long"
      }
      track_script { chk_web }
      virtual_ipaddress {
        ${VIP}/24 dev eth0 label eth0:vip
      }
    }
    """

  @Test("Three nodes migrate one at a time, the holder last: no outage beyond Skew_Time, never two holders")
  func rolling() async throws {
    try await Testbed.with { testbed in
      let vipctl = try Programs.beside("vipctl")
      let doctor = DoctorTestbed(testbed: testbed)
      var keepalived: [String: NodeProcess] = [:]
      for node in testbed.nodes {
        try await node.startHTTPService()
        try node.write("", toRun: "web-is-fine")
        let path = try node.write(Self.grown, toRun: "keepalived.conf")
        keepalived[node.name] = try node.spawn(
          "keepalived",
          [
            "-n", "-l", "-D", "-i", node.name, "-f", path, "-p", "/run/keepalived.pid", "-r",
            "/run/keepalived_vrrp.pid",
          ])
      }
      func holders() -> [String] { testbed.holders(of: Cluster.address).map(\.name) }
      try await eventually(within: .seconds(30), "keepalived on n1 holds the address, not \(holders())") {
        holders() == ["n1"]
      }

      // On a laptop: convert the file, and see what it will do.
      let laptop = testbed.client
      try laptop.write(Self.grown, toRun: "keepalived.conf")
      let addresses = testbed.nodes.flatMap {
        ["--address", "\($0.name)=\($0.layout.interfaces[0].addresses[0].prefix { $0 != "/" })"]
      }
      let converted = try laptop.run(
        vipctl,
        ["convert", "--output", "/run/vipd.yaml"] + testbed.nodes.map { "\($0.name)=/run/keepalived.conf" } + addresses)
      try #require(converted.status.isSuccess, "\(converted.output)")
      let checked = try laptop.run(vipctl, ["check", "/run/vipd.yaml"])
      try #require(checked.status.isSuccess, "\(checked.output)")
      let file = try laptop.run("cat", ["/run/vipd.yaml"]).output
      let router = try CheckedFailover(ofFile: "/run/vipd.yaml", on: laptop)
      #expect(router.holder == "n1")

      // On the nodes, before any change: fix everything that the doctor finds.
      for node in testbed.nodes {
        try node.write(file, toRun: "vipd.yaml")
        try doctor.makeConfigurationPrivate(on: node.name)
        for finding in try doctor.examine(node.name, ["--config", "/run/vipd.yaml"]).findings {
          try doctor.fix(finding, foundOn: node.name)
        }
        let healthy = try doctor.examine(node.name, ["--config", "/run/vipd.yaml"])
        #expect(
          Self.isOnlyPasswordNote(healthy.findings) && healthy.status == .exited(0),
          "\(node.name): \(healthy.findings)")
      }

      let client = try TrafficClient(from: laptop, to: Cluster.address, period: .milliseconds(5))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(200))
      let watch = try HolderWatch(testbed)
      let begin = Instant.now()
      for name in ["n3", "n2", "n1"] {
        keepalived[name]?.terminate()
        try await keepalived[name]?.wait()
        _ = try DaemonUnderTest.vipd(file: file).start(testbed[name])
        try await eventually(within: .seconds(30), "\(name) participates") {
          holders() == ["n1"] && (try? testbed[name].ask("/healthz").status) == 200
            && (try? doctor.routerState(of: name)) == (name == "n1" ? "active" : "backup")
        }
        let examination = try doctor.examine(name)
        // After five seconds, vipd warns of the nodes that still run keepalived. The tutorial says so.
        let unexpected = examination.findings.filter { $0.kind != .plainVRRP || name == "n1" }
        #expect(Self.isOnlyPasswordNote(unexpected), "\(name)")
      }
      let record = client.stop()
      let twice = watch.timeWithTwoHolders(of: Cluster.address, from: begin, to: .now())
      watch.stop()
      #expect(Set(record.responders).isSubset(of: ["n1", "n2"]))
      // keepalived sends priority 0 when it stops, and n2 takes over after 0.6 s. Without priority 0, that would take 3.6 s.
      #expect(record.longestOutage(since: record.startedAt) < .seconds(3))
      #expect(twice < .seconds(3))

      // The cluster then behaves as `check` predicted.
      let next = router.holderAfterFailedCheck
      try testbed["n1"].require("rm", ["/run/web-is-fine"])
      try await eventually(within: .seconds(20), "\(next) holds the address, not \(holders())") {
        holders() == [next]
      }
    }
  }
}

extension DoctorTestbed {
  /// The state of the first virtual router on a node.
  fileprivate func routerState(of node: String) throws -> String? {
    struct Status: Decodable {
      var virtual_routers: [Router]
      struct Router: Decodable { var state: String }
    }
    let answer = try testbed[node].ask("/v1/status")
    return try JSONDecoder().decode(Status.self, from: Data(answer.body)).virtual_routers.first?.state
  }
}
