import Configuration
import Testing

/// A file whose virtual router has these keys. The first one is on line 9.
private func withRouter(_ lines: String...) -> String {
  clusterFile(routers: "virtual_routers:\n  - " + lines.joined(separator: "\n    "))
}

/// A file whose virtual router has these addresses. The value is at 11:16.
private func withAddresses(_ value: String) -> String {
  withRouter("name: web", "vrid: 12", "addresses: \(value)", "track: [docker]")
}

private func many(_ count: Int) -> String {
  "[" + (0..<count).map { "10.0.\($0 / 100 + 1).\($0 % 100 + 100)/16" }.joined(separator: ", ") + "]"
}

/// Errors and warnings about virtual routers and `control`, with their positions.
@Suite struct VirtualRouterDiagnosticTests {
  @Test(
    "Mistakes in `addresses` are reported with their position",
    arguments: [
      Case(
        clusterFile(routers: ""), "1:1: error: missing key 'virtual_routers'"),
      Case(
        withRouter("track: [docker]"),
        "9:5: error: missing key 'name'", "9:5: error: missing key 'vrid'",
        "9:5: error: missing key 'addresses'"),
      Case(
        withRouter("name: web", "vrid: 0", "addresses: [10.0.0.9/24]", "track: [docker]"),
        "10:11: error: 'vrid' must be a whole number from 1 to 255, not '0'"),
      Case(
        withRouter("name: web", "vrid: 256", "addresses: [10.0.0.9/24]", "track: [docker]"),
        "10:11: error: 'vrid' must be a whole number from 1 to 255, not '256'"),
      Case(withAddresses("{a: b}"), "11:16: error: 'addresses' must be a list, not a mapping (key: value)"),
      Case(withAddresses("[]"), "11:16: error: 'addresses' is empty"),
      Case(withAddresses(many(255))),
      Case(
        withAddresses(many(256)),
        "11:3842: error: 256 IPv4 addresses: an advertisement has room for 255"),
      Case(
        withAddresses("[10.0.0.9]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '10.0.0.9'"),
      Case(
        withAddresses("[10.0.0.9/33]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '10.0.0.9/33'"),
      Case(
        withAddresses("[10.0.0.9/0]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '10.0.0.9/0'"),
      Case(
        withAddresses("[10.0.0.0/24]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '10.0.0.0/24'"),
      Case(
        withAddresses("[10.0.0.255/24]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '10.0.0.255/24'"
      ),
      Case(
        withAddresses("[224.0.0.18/32]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '224.0.0.18/32'"
      ),
      Case(
        withAddresses("[127.0.0.9/8]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not '127.0.0.9/8'"),
      Case(
        withAddresses("[\"ff02::1/64\"]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not 'ff02::1/64'"),
      Case(
        withAddresses("[\"fd10::9/64\"]"),
        "11:17: error: fd10::9/64 needs nodes with an IPv6 address: a, b have none"),
      Case(
        withAddresses("[10.0.1.9/24]"),
        "11:17: warning: not in the network of 10.0.1.9/24: a (10.0.0.1), b (10.0.0.2)"),
      Case(withAddresses("[{address: 10.0.1.9/24, interface: eth1}]")),
      Case(withAddresses("[10.0.1.9/32]")),
      Case(
        withAddresses("[10.0.0.8/31]"),
        "11:17: warning: not in the network of 10.0.0.8/31: a (10.0.0.1), b (10.0.0.2)"),
      Case(withAddresses("[{interface: eth1}]"), "11:17: error: missing key 'address'"),
      Case(
        withAddresses("[{address: 10.0.0.9, interface: ethernet-number-1}]"),
        "11:27: error: 'address' must be an address that a host can have, with its prefix length, not '10.0.0.9'",
        "11:48: error: 'interface' must be the name of a network interface, not 'ethernet-number-1'"),
      Case(withAddresses("[{address: 10.0.0.9/24, device: eth1}]"), "11:40: error: unknown key 'device'"),
      Case(
        withAddresses("[10.0.0.9/24, 10.0.0.9/32]"),
        "11:30: error: duplicate virtual address '10.0.0.9' (first on line 11)"),
      Case(
        clusterFile(
          routers: "virtual_routers: [{name: web, vrid: 1, addresses: [10.0.0.9/24], track: [docker], interface: lo}]"),
        "8:94: error: VRRP reaches no other node on lo"),
      Case(
        withAddresses("[10.0.0.2/24]"),
        "11:17: error: 10.0.0.2 is the address of node 'b'"
      ),
      Case(
        withAddresses("[[10.0.0.9/24]]"),
        "11:17: error: 'addresses' must be an address that a host can have, with its prefix length, not a list"),
    ])
  func addresses(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test(
    "Invalid values of a virtual router's keys are reported with their position",
    arguments: [
      Case(clusterFile(routerKey: "interval: 15ms"), "13:15: error: 'interval' must be a multiple of 10ms, not '15ms'"),
      Case(
        clusterFile(routerKey: "interval: 9ms"),
        "13:15: error: 'interval' must be a duration from 10ms to 40.95s, not '9ms'"),
      Case(
        clusterFile(routerKey: "interval: 41s"),
        "13:15: error: 'interval' must be a duration from 10ms to 40.95s, not '41s'"),
      Case(clusterFile(routerKey: "interval: 40.95s")),
      Case(clusterFile(routerKey: "interval: 10ms")),
      Case(
        clusterFile(routerKey: "interval: 100"),
        "13:15: error: 'interval' must be a duration from 10ms to 40.95s, not '100'"),
      Case(clusterFile(routerKey: "intervall: 1s"), "13:5: error: unknown key 'intervall'"),
      Case(clusterFile(routerKey: "advert_int: 1"), "13:5: error: unknown key 'advert_int'"),
      Case(
        clusterFile(routerKey: "interface: eth0/1"),
        "13:16: error: 'interface' must be the name of a network interface, not 'eth0/1'"),
      Case(
        clusterFile(routerKey: "interface: eth 0"),
        "13:16: error: 'interface' must be the name of a network interface, not 'eth 0'"),
      Case(
        clusterFile(routerKey: "interface: .."),
        "13:16: error: 'interface' must be the name of a network interface, not '..'"),
      Case(clusterFile(routerKey: "interface: ''"), "13:16: error: 'interface' has no value"),
      Case(clusterFile(routerKey: "nodes: [b, c]"), "13:16: error: unknown node 'c'"),
      Case(clusterFile(routerKey: "nodes: [b, b]"), "13:16: error: duplicate node 'b' (first on line 13)"),
      Case(clusterFile(routerKey: "nodes: []"), "13:12: error: 'nodes' is empty"),
      Case(clusterFile(routerKey: "nodes: {b: 1}"), "13:12: error: 'nodes' must be a list, not a mapping (key: value)"),
      Case(
        clusterFile(routerKey: "nodes: [b]"),
        "13:5: warning: virtual router 'web' has only one node, so no other node can take over"),
      Case(
        clusterFile(routerKey: "preempt: ja"), "13:14: error: 'preempt' must be 'true' or 'false', not 'ja'"),
      Case(
        clusterFile(routerKey: "preempt: {after: 30}"),
        "13:22: error: 'after' must be a duration from 0s to 24h, not '30'"),
      Case(
        clusterFile(routerKey: "preempt: {after: 25h}"),
        "13:22: error: 'after' must be a duration from 0s to 24h, not '25h'"),
      Case(clusterFile(routerKey: "preempt: {}"), "13:14: error: missing key 'after'"),
      Case(
        clusterFile(routerKey: "preempt: [true]"),
        "13:14: error: 'preempt' must be 'true' or 'false', not a list"),
      Case(
        clusterFile(routerKey: "checksum: rfc5798"),
        "13:15: error: 'checksum' must be 'auto' or 'rfc9568' or 'pseudo_header', not 'rfc5798'"),
      Case(
        clusterFile(routerKey: "minimum_ttl: 0"),
        "13:18: error: 'minimum_ttl' must be a whole number from 1 to 255, not '0'"),
      Case(
        clusterFile(routerKey: "minimum_ttl: 64"),
        "13:18: warning: advertisements from up to 191 routers away are accepted"),
      Case(clusterFile(routerKey: "version: 1"), "13:14: error: 'version' must be '3' or '2', not '1'"),
      Case(
        clusterFile(routerKey: "transport: broadcast"),
        "13:16: error: 'transport' must be 'unicast' or 'multicast', not 'broadcast'"),
      Case(clusterFile(routerKey: "lease: 0"), "13:12: error: 'lease' must be 'on' or 'off', not '0'"),
    ])
  func otherKeys(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test(
    "Settings that do not fit the version or the transport are reported",
    arguments: [
      Case(clusterFile(routerKey: "version: 2")),
      Case(clusterFile(routerKey: "transport: multicast")),
      Case(
        clusterFile(routerKey: "password: secret"),
        "13:15: error: 'password' needs 'version: 2'"),
      Case(
        clusterFile(routerKey: "version: 2\n    password: {credential: a/b}"),
        "14:28: error: 'credential' must be the name of a credential, not 'a/b'"),
      Case(clusterFile(routerKey: "password: secret-12"), "13:15: error: 'password' must have at most 8 bytes"),
      Case(
        clusterFile(routerKey: "version: 2\n    password: secret"),
        "14:15: warning: the password is sent in clear text, so it protects nothing"),
      Case(
        clusterFile(routerKey: "version: 2\n    checksum: rfc9568"),
        "14:15: warning: 'checksum' has no effect with version 2"),
      Case(
        clusterFile(routerKey: "interval: 500ms\n    version: 2"),
        "13:15: error: VRRPv2 supports only whole seconds"),
      Case(
        dualFamily(firstPriority: 100, secondPriority: 100, "transport: multicast"),
        "13:16: error: multicast with IPv4 and IPv6 addresses needs a different priority for each node"),
      Case(dualFamily(firstPriority: 101, secondPriority: 100, "transport: multicast")),
      Case(dualFamily(firstPriority: 100, secondPriority: 100, "transport: unicast")),
    ])
  func versionAndGroup(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  private static func dualFamily(firstPriority: Int, secondPriority: Int, _ key: String) -> String {
    clusterFile(
      nodes: """
        nodes:
          - {name: a, address: [10.0.0.1, fd00::1], priority: \(firstPriority)}
          - {name: b, address: [10.0.0.2, fd00::2], priority: \(secondPriority)}
        """,
      routers: """
        virtual_routers:
          - name: web
            vrid: 12
            addresses: [10.0.0.9/24, "fe80::9/64", "fd00::9/64"]
            track: [docker]
            \(key)
        """)
  }

  @Test(
    "Mistakes in policies such as `notify` and `when_all_fail` are reported",
    arguments: [
      Case(clusterFile(routerKey: "notify: [/bin/x, y]")),
      Case(
        clusterFile(routerKey: "notify: [[/bin/x], [y]]"),
        "13:25: error: 'notify' must start with an absolute path, not 'y'"),
      Case(clusterFile(routerKey: "lease: on")),
      Case(clusterFile(routerKey: "lease: off")),
      Case(clusterFile(routerKey: "when_all_fail: release")),
      Case(clusterFile(routerKey: "when_all_fail: keep")),
      Case(
        clusterFile(routerKey: "when_all_fail: maybe"),
        "13:20: error: 'when_all_fail' must be 'keep' or 'release', not 'maybe'"),
    ])
  func policies(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  private static func sameVRID(_ addressOfB: String) -> String {
    """
    cluster: vlans
    nodes:
      - {name: a, address: [10.0.20.1, 10.0.10.1]}
      - {name: b, address: \(addressOfB)}
    virtual_routers:
      - {name: inner, vrid: 1, addresses: [10.0.10.9/24]}
      - {name: outer, vrid: 1, addresses: [10.0.20.9/24]}

    """
  }

  @Test("Two networks may use the same VRID if each node has an address on both") func sameVRID() throws {
    let cluster = try configuration(Self.sameVRID("[10.0.10.2, 10.0.20.2]"))
    let view = cluster.virtualRouters(for: node("b"))
    #expect(view.map(\.advertisedVRID.rawValue) == [1, 1] && view.map(\.vrid.rawValue) == [1, 255])
    #expect(view.flatMap(\.families).map(\.localAddress) == [ip("10.0.10.2"), ip("10.0.20.2")])
    #expect(view.flatMap(\.families).flatMap(\.peers).map(\.address) == [ip("10.0.10.1"), ip("10.0.20.1")])
    #expect(try configuration(cluster.fileText) == cluster)

    let errors = diagnostics(of: Self.sameVRID("10.0.10.2")).filter { $0.contains("VRID") }
    #expect(errors == ["7:25: error: duplicate VRID '1' (first on line 6)"])
    let hints = hints(about: Self.sameVRID("10.0.10.2"))
    #expect(hints.contains { $0.contains("b has none in 10.0.20.0/24") }, "\(hints)")
  }

  @Test(
    "A link-local address may be on several interfaces, but only once on each",
    arguments: [
      ("addresses: ['fe80::1/64'], interface: eth1", true),
      ("addresses: [{address: 'fe80::1/64', interface: eth1}]", true),
      ("addresses: ['fe80::1/64']", false),
    ])
  func sameLinkLocal(second: String, isValid: Bool) {
    let text = clusterFile(
      nodes: "nodes: [{name: a, address: 'fd00::1'}, {name: b, address: 'fd00::2'}]", trackers: "",
      routers: "virtual_routers:\n- {name: one, vrid: 1, addresses: ['fe80::1/64']}\n- {name: two, vrid: 2, \(second)}")
    #expect(
      diagnostics(of: text) == (isValid ? [] : ["5:36: error: duplicate virtual address 'fe80::1' (first on line 4)"]))
  }

  @Test(
    "Duplicates and references to unknown names are reported",
    arguments: [
      Case(
        clusterFile(more: "  - {name: web, vrid: 12, addresses: [10.0.0.9/24]}"),
        "13:12: error: duplicate virtual router 'web' (first on line 9)",
        "13:23: error: duplicate VRID '12' (first on line 10)",
        "13:39: error: duplicate virtual address '10.0.0.9' (first on line 11)"),
      Case(
        clusterFile(
          routers: "virtual_routers: [{name: web, vrid: 1, addresses: [10.0.0.9/24], track: [dokcer, docker, docker]}]"),
        "8:74: error: unknown tracker 'dokcer'", "8:90: error: duplicate tracker 'docker' (first on line 8)"),
      Case(
        clusterFile(routers: "virtual_routers: [{name: web, vrid: 1, addresses: [10.0.0.9/24], track: dokcer}]"),
        "8:73: error: unknown tracker 'dokcer'"),
    ])
  func relations(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test(
    "Mistakes in `control` are reported with their position",
    arguments: [
      Case(clusterFile(more: "control:")),
      Case(clusterFile(more: "control: {listen: off}")),
      Case(clusterFile(more: "control: {listen: \"[::1]:9112\", socket: /run/x.sock}")),
      Case(
        clusterFile(more: "control: {listen: 9112}"),
        "13:19: error: 'listen' must be an IP address and a port, or 'off', not '9112'"),
      Case(
        clusterFile(more: "control: {listen: \"::1:9112\"}"),
        "13:19: error: 'listen' must be an IP address and a port, or 'off', not '::1:9112'"),
      Case(
        clusterFile(more: "control: {listen: \"localhost:9112\"}"),
        "13:19: error: 'listen' must be an IP address and a port, or 'off', not 'localhost:9112'"),
      Case(
        clusterFile(more: "control: {listen: \"127.0.0.1:0\"}"),
        "13:19: error: 'listen' must be an IP address and a port, or 'off', not '127.0.0.1:0'"),
      Case(
        clusterFile(more: "control: {listen: \"127.0.0.1:65536\"}"),
        "13:19: error: 'listen' must be an IP address and a port, or 'off', not '127.0.0.1:65536'"),
      Case(clusterFile(more: "control: {listen: \"0.0.0.0:9112\"}")),
      Case(
        clusterFile(more: "control: {listen: \"10.0.0.1:9112\"}"),
        "13:19: warning: at most one node has the address 10.0.0.1, but every node uses this file"),
      Case(
        clusterFile(more: "control: {socket: vipd.sock}"),
        "13:19: error: 'socket' must be an absolute path of at most 107 bytes, not 'vipd.sock'"
      ),
      Case(
        clusterFile(more: "control: {socket: /\(String(repeating: "x", count: 107))}"),
        "13:19: error: 'socket' must be an absolute path of at most 107 bytes, not '/xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx…'"
      ),
      Case(clusterFile(more: "control: {port: 1}"), "13:11: error: unknown key 'port'"),
    ])
  func control(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test func hintsNameTheNearestWord() {
    #expect(hints(about: clusterFile(routerKey: "intervall: 1s")) == ["did you mean 'interval'?"])
    #expect(hints(about: clusterFile(routerKey: "auth_pass: x")) == ["use 'password'"])
    #expect(hints(about: clusterFile(routerKey: "preemt: true")) == ["did you mean 'preempt'?"])
    let translations = [
      "advert_int: 1": "interval: 1s", "nopreempt: true": "preempt: false", "no_preempt: true": "preempt: false",
      "preempt_delay: 30": "preempt: {after: 30s}",
    ]
    for (theirs, ours) in translations {
      #expect(hints(about: clusterFile(routerKey: theirs)).first?.hasSuffix("write '\(ours)'") == true)
      #expect(diagnostics(of: clusterFile(routerKey: ours)) == [])
    }
    #expect(
      hints(about: clusterFile(trackers: "trackers: {docker: {script: /check s3cret}}"))
        == ["write 'script: [/path/to/program, argument]', or add 'shell: true'"])
    #expect(hints(about: clusterFile(routerKey: "minimum-ttl: 255")) == ["did you mean 'minimum_ttl'?"])
    #expect(hints(about: clusterFile(routerKey: "Preempt: true")) == ["did you mean 'preempt'?"])
    #expect(hints(about: clusterFile(routerKey: "preempt: ture")) == ["did you mean 'true'?"])
    #expect(hints(about: clusterFile(routerKey: "lease: offf")) == ["did you mean 'off'?"])
    #expect(
      hints(about: clusterFile(trackerKey: "color: red"))
        == [
          "the keys here are docker, fall, file, http, interface, interval, nodes, primary, process, rise, root, script, shell, swarm, tcp,"
            + " timeout, unit, user, weight"
        ])
    #expect(
      hints(about: clusterFile(trackers: "trackers:\n  dcoker: {process: x}"))
        == ["did you mean 'dcoker'?"])
    #expect(hints(about: clusterFile(routerKey: "nodes: [a, elsewhere]")) == ["the file has a, b"])
    #expect(
      hints(about: withAddresses("[10.0.0.9]"))
        == ["write '10.0.0.9/24' if that is the network's prefix length"])
  }
}
