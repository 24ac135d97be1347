import Configuration
import NetworkTypes
import Testing
import VRRP

@testable import Convert

/// Converts keepalived configurations: a whole cluster, and each pitfall separately.
@Suite("Conversion of keepalived.conf")
struct KeepalivedConversionTests {
  private func convert(
    _ texts: [String], addresses: [String: [IPAddress]] = [:]
  ) -> KeepalivedConversion {
    let hosts = texts.enumerated().map { index, text in
      let name = "n\(index + 1)"
      let source = KeepalivedSource(file: "\(name).conf", text: text)
      return KeepalivedHost(name: name, file: KeepalivedFile(reading: source, configurationID: name))
    }
    return KeepalivedConversion(of: hosts, cluster: "swarm", addresses: addresses)
  }

  /// An instance on one of three unicast hosts.
  private func instance(
    _ index: Int, priority: String? = nil, state: String = "BACKUP", keys: String = "", more: String = ""
  ) -> String {
    let peers = (1...3).filter { $0 != index }.map { "    10.0.10.3\($0)" }.joined(separator: "\n")
    let line = priority ?? "  priority \([200, 150, 100][index - 1])"
    return """
      global_defs {
        router_id n\(index)
        vrrp_version 3
      }
      \(more)
      vrrp_instance VI_1 {
        state \(state)
        interface eth0
        virtual_router_id 12
      \(line)
        advert_int 1
        unicast_src_ip 10.0.10.3\(index)
        unicast_peer {
      \(peers)
        }
        virtual_ipaddress {
          10.0.10.39/24
        }
        \(keys)
      }

      """
  }

  private func three(keys: String = "", more: String = "") -> [String] {
    (1...3).map { instance($0, keys: keys, more: more) }
  }

  @Test(
    "A check or a hook with an argument in a temporary directory gets a warning",
    arguments: [("/tmp/maint", true), ("/var/tmp/maint", true), ("/run/maint", false), ("/tmpfs/maint", false)])
  func temporaryFlag(path: String, warns: Bool) {
    let check = three(keys: "track_script { a }", more: "vrrp_script a {\n script \"/usr/bin/test ! -f \(path)\"\n}")
    let hook = three(keys: "notify_master \"/usr/bin/touch \(path)\" postgres")
    let file = three(keys: "track_file { f }", more: "track_file f {\n file \(path)\n weight 0\n}")
    for files in [check, hook, file] {
      #expect(convert(files).findings.contains { "\($0)".contains("warning: \(path): vipd refuses") } == warns)
    }
  }

  @Test(
    "Strict mode gets a warning, unless the instance turns it off",
    arguments: [
      ("vrrp_strict", "", "vrrp_strict"), ("", "strict_mode", "strict_mode"), ("vrrp_strict", "strict_mode off", nil),
      ("", "", nil),
    ] as [(String, String, String?)])
  func strictMode(global: String, own: String, keyword: String?) {
    let findings = convert(three(keys: own, more: "global_defs {\n\(global)\n}")).findings.map { "\($0)" }
    let warning = findings.joined().firstMatch(of: /warning: (\w+): keepalived may drop packets/)
    #expect(warning.map { String($0.1) } == keyword, "\(findings)")
  }

  @Test("A weight that reaches only the second node is replaced", arguments: [(-60, true), (-101, false)])
  func laterStandby(weight: Int, isReplaced: Bool) {
    let script = "vrrp_script up {\n script /bin/true\n weight \(weight)\n}"
    let conversion = convert(three(keys: "track_script { up }", more: script))
    #expect(conversion.findings.contains { "\($0)".contains("(n2 away)") } == isReplaced)
  }

  @Test("A script's group is reported as dropped", arguments: [("pi docker", true), ("pi", false)])
  func scriptGroup(identity: String, warns: Bool) {
    for files in [
      three(keys: "track_script { up }", more: "vrrp_script up {\n script /bin/true\n user \(identity)\n}"),
      three(more: "global_defs {\n script_user \(identity)\n}"),
      three(keys: "notify_master /bin/true \(identity)"),
    ] {
      #expect(convert(files).findings.contains { "\($0)".contains("is dropped") } == warns)
    }
  }

  @Test("Three unicast hosts become one file that `vipctl check` accepts")
  func cluster() throws {
    let more = """
      vrrp_script dockerd {
        script "/usr/bin/pgrep -x dockerd"
        interval 2
        weight -120
        fall 2
      }
      vrrp_script proxy {
        script "/usr/local/bin/check --url 'http://a b/'"
        interval 5
        timeout 3
        weight -110
        rise 2
        fall 2
      }
      """
    let conversion = convert(three(keys: "track_script {\n dockerd\n proxy\n }", more: more))
    #expect(conversion.findings.allSatisfy { $0.severity == .note }, "\(conversion.findings)")
    #expect(
      conversion.text == """
        cluster: swarm
        nodes:
          - {name: n1, address: [10.0.10.31], priority: 200}
          - {name: n2, address: [10.0.10.32], priority: 150}
          - {name: n3, address: [10.0.10.33], priority: 100}
        trackers:
          dockerd:
            script: [/usr/bin/pgrep, "-x", dockerd]
            weight: -120
            interval: 2s
            fall: 2
            root: true
          proxy:
            script: [/usr/local/bin/check, "--url", "http://a b/"]
            weight: -110
            interval: 5s
            timeout: 3s
            rise: 2
            fall: 2
            root: true
        virtual_routers:
          - name: VI_1
            vrid: 12
            addresses: [10.0.10.39/24]
            interval: 1s
            track: [dockerd, proxy]
            preempt: {after: 3s}

        """, "\(conversion.text)")
    let outcome = ClusterFile.parse(text: conversion.text, fileName: "c.yaml")
    #expect(!outcome.diagnostics.contains { $0.severity == .error }, "\(outcome.diagnostics)")
    #expect(try outcome.get().virtualRouters == conversion.configuration?.virtualRouters)
  }

  struct Difference: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var keys = ""
    var more = ""
    /// A part of the messages.
    var message: String
    /// A part of the cluster file.
    var text: String
  }

  @Test(
    "Differences from keepalived are reported, and handled in the file",
    arguments: [
      Difference(
        testDescription: "nopreempt", keys: "nopreempt\ntrack_script { a }",
        more: "vrrp_script a {\n script /bin/true\n weight -60\n}",
        message: "a check with a weight never moves the address with nopreempt", text: "preempt: false"),
      Difference(
        testDescription: "no shell for &", keys: "track_script { a }",
        more: "vrrp_script a {\n script \"/usr/bin/curl -sf http://a/?b=1&c={2}\"\n}", message: "",
        text: "script: [/usr/bin/curl, \"-sf\", \"http://a/?b=1&c={2}\"]\n"),
      Difference(
        testDescription: "pgrep -f", keys: "track_script { a }",
        more: "vrrp_script a {\n script \"pgrep -f 'caddy run'\"\n}", message: "",
        text: "script: [/usr/bin/env, pgrep, \"-f\", \"caddy run\"]"),
      Difference(
        testDescription: "a part of a name", keys: "track_script { a }",
        more: "vrrp_script a {\n script \"pgrep docker\"\n}", message: "", text: "script: [/usr/bin/env, pgrep, docker]"
      ),
      Difference(
        testDescription: "a redirection", keys: "track_script { a }",
        more: "vrrp_script a {\n script \"pidof ftpd > /dev/null\"\n}", message: "",
        text: "script: [/usr/bin/env, pidof, ftpd]"),
      Difference(
        testDescription: "another user", keys: "track_script { a }",
        more: "vrrp_script a {\n script /x\n user postgres\n}", message: "",
        text: "script: [/x]\n    weight: 0\n    user: postgres"),
      Difference(
        testDescription: "a weight that is too small", keys: "track_script { a }",
        more: "vrrp_script a {\n script /bin/true\n weight -50\n}",
        message: "weight -50 cannot move the address (a fails on n1: 200 → 150",
        text: "[/bin/true]\n    root: true\nvirtual_routers"),
      Difference(
        testDescription: "a weight that lifts all to 254", keys: "track_script { a }",
        more: "vrrp_script a {\n script /bin/true\n weight 200\n}", message: "weight 200 cannot move",
        text: "[/bin/true]\n    root: true\nvirtual_routers"),
      Difference(
        testDescription: "a weight in the instance", keys: "track_script { a weight -170 }",
        more: "vrrp_script a {\n script /bin/true\n weight -2\n}", message: "", text: "weight: -170"),
      Difference(
        testDescription: "a file that means a fault", keys: "track_file { f }",
        more: "track_file f {\n file /run/f\n weight 0\n}", message: "", text: "! grep -qs '[1-9]'"),
      Difference(
        testDescription: "an undefined check", keys: "track_script { a }", message: "a: tracked, but not defined",
        text: "interval: 1s\n"),
      Difference(
        testDescription: "a late check", keys: "track_script { a }\n}\nvrrp_script a {\n script /bin/true",
        message: "vipd enforces it", text: "track: [a]"),
      Difference(
        testDescription: "a misspelled keyword", keys: "prioritty 5",
        message:
          "n1.conf:20: warning: prioritty: unknown in vrrp_instance, and ignored, as in keepalived (did you mean 'priority'?)",
        text: "priority: 200"),
      Difference(
        testDescription: "AH", keys: "version 2\n authentication {\n auth_type AH\n auth_pass abc\n }",
        message: "instead of AH: stop keepalived", text: "version: 2"),
      Difference(
        testDescription: "a password in strict mode",
        keys: "version 2\n strict_mode\n authentication {\n auth_type PASS\n auth_pass x\n }",
        message: "keepalived ignores it with vrrp_strict", text: "version: 2"),
      Difference(
        testDescription: "0.0.0.0", keys: "virtual_ipaddress { 0.0.0.0 }", message: "",
        text: "addresses: [10.0.10.39/24]"),
      Difference(
        testDescription: "routes",
        keys: "virtual_routes {\n 0.0.0.0/0 via 10.0.10.1\n src 10.0.10.39 to 10.9.0.0/16 dev eth1 table 7\n}",
        message: "",
        text:
          "routes: [{to: default, via: 10.0.10.1}, {to: 10.9.0.0/16, interface: eth1, source: 10.0.10.39, table: 7}]"),
      Difference(
        testDescription: "a virtual MAC", keys: "use_vmac v\n virtual_ipaddress { 10.0.10.40/24 dev v }",
        message: "stay with keepalived", text: "[10.0.10.39/24, 10.0.10.40/24]"),
      Difference(
        testDescription: "load balancing", keys: "", more: "virtual_server 10.0.10.39 80 {\n}",
        message: "keepalived --check", text: "vrid: 12"),
      Difference(
        testDescription: "keys",
        keys:
          "auth_hmac {\n key 1 file:/etc/k\n key 2 file:${_ENV CREDENTIALS_DIRECTORY}/k\n active_key 2\n mode permissive\n}",
        message: "LoadCredential=",
        text: "keys: {1: {file: /etc/k}, 2: {credential: k}}\n  active: 2\n  mode: permissive"),
      Difference(
        testDescription: "preempt_delay", keys: "preempt_delay 30",
        message: "",
        text: "preempt: {after: 30s}"),
      Difference(
        testDescription: "rounded intervals", keys: "version 2\n advert_int 1.4",
        message: "version 2 supports only whole seconds, and keepalived rounds it to 1", text: "version: 2"),
      Difference(
        testDescription: "a long password",
        keys: "version 2\n authentication {\n auth_type PASS\n auth_pass secret-12\n }",
        message: "only its first 8 bytes are used", text: "password: secret-1"),
      Difference(
        testDescription: "a password in version 3", keys: "authentication {\n auth_type PASS\n auth_pass x\n }",
        message: "not supported by version 3, and keepalived ignores it too", text: "vrid: 12"),
      Difference(
        testDescription: "no prefix length", keys: "virtual_ipaddress {\n 10.0.10.40\n }",
        message: "", text: "10.0.10.40/32"),
      Difference(
        testDescription: "an option after an address",
        keys: "virtual_ipaddress {\n 203.0.113.9/28 dev eth1 label eth1:1 scope link\n }",
        message: "scope: vipd has no such option", text: #"{address: 203.0.113.9/28, interface: eth1, label: "eth1:1"}"#
      ),
      Difference(
        testDescription: "excluded addresses", keys: "virtual_ipaddress_excluded {\n 10.0.10.50/24\n }",
        message: "excluded addresses too: stop keepalived on all hosts first", text: "10.0.10.50/24"),
      Difference(
        testDescription: "a hook for one state", keys: "notify_master \"/up.sh a;b 'c d'\"", message: "",
        text: "notify: [{run: [/up.sh, \"a;b\", \"c d\"], when: [active], root: true}]"),
      Difference(
        testDescription: "a hook for all states", keys: "notify /tell.sh nobody", message: "",
        text: "notify: [{run: [/tell.sh, INSTANCE, VI_1, \"$STATE\", \"$PRIORITY\"], user: nobody}]"),
      Difference(
        testDescription: "a hook for an event other than a transition", keys: "notify_master_rx_lower_pri /x",
        message: "notify_master_rx_lower_pri: not carried over", text: "vrid: 12"),
      Difference(
        testDescription: "a shell command", keys: "track_script {\n a\n }",
        more: "vrrp_script a {\n script \"curl -f localhost || exit 1\"\n weight -101\n}",
        message: "'|| exit 1': left out", text: #"script: [/usr/bin/env, curl, "-f", localhost]"#),
      Difference(
        testDescription: "a curl that passes on 502", keys: "track_script {\n a\n }",
        more: "vrrp_script a {\n script \"/bin/bash -c 'curl -s localhost'\"\n weight -101\n}",
        message: "curl succeeds with any HTTP status", text: "curl -s localhost"),
      Difference(
        testDescription: "another link", keys: "track_interface {\n eth1 weight -101\n }", message: "",
        text: "interface: eth1"),
      Difference(
        testDescription: "a process", keys: "track_process {\n p\n }",
        more: "vrrp_track_process p {\n process /usr/sbin/haproxy\n quorum 2\n weight -101\n}", message: "",
        text: "process: {name: haproxy, count: 2}"),
      Difference(
        testDescription: "a keyword without an equivalent", keys: "garp_master_delay 5",
        message: "garp_master_delay: not needed with vipd [3 times]", text: "vrid: 12"),
      Difference(
        testDescription: "a long interval", keys: "track_script {\n a\n }",
        more: "vrrp_script a {\n script \"/bin/true\"\n interval 7200\n timeout 7200\n}",
        message: "interval 7200: replaced with vipd's maximum, 3600", text: "interval: 1h"),
      Difference(
        testDescription: "large counts", keys: "track_script {\n a\n }",
        more: "vrrp_script a {\n script \"/bin/true\"\n rise 2000\n fall 2000\n}",
        message: "rise 2000: replaced with vipd's maximum, 1000", text: "fall: 1000"),
      Difference(
        testDescription: "the largest weight", keys: "track_script {\n a\n }",
        more: "vrrp_script a {\n script \"/bin/true\"\n weight -254\n}",
        message: "weight -254: replaced with -253, which has the same effect", text: "weight: -253"),
      Difference(
        testDescription: "the other checksum", keys: "v3_checksum_as_v2", message: "", text: "checksum: rfc9568"),
    ])
  func traps(_ difference: Difference) {
    let conversion = convert(three(keys: difference.keys, more: difference.more))
    #expect(conversion.configuration != nil, "\(conversion.findings)")
    if !difference.message.isEmpty {
      #expect(conversion.findings.contains { $0.description.contains(difference.message) }, "\(conversion.findings)")
    }
    #expect(conversion.text.contains(difference.text), "\(conversion.text)")
    let outcome = ClusterFile.parse(text: conversion.text, fileName: "c.yaml")
    #expect(!outcome.diagnostics.contains { $0.severity == .error }, "\(outcome.diagnostics) \(conversion.text)")
  }

  @Test(
    "An unsupported setting is an error with its position",
    arguments: [
      ("virtual_router_id 300", "n1.conf:20: error: virtual_router_id 300: must be a number from 1 to 255"),
      ("virtual_rules { from 10.0.10.39 table 7 }", "a reason to stay with keepalived"),
      ("virtual_routes { blackhole 10.9.0.0/16 }", "set it in a `notify` program"),
      ("auth_hmac {\n key 1 short\n active_key 1\n }", "active_key names no valid key"),
      ("virtual_ipaddress { 10.0.10.32/24 }", "n1.conf:6: error: 10.0.10.32 is the address of node 'n2'"),
      ("advert_int 60", "advert_int 60.0: must be at most 40.95 s"),
    ])
  func errors(keys: String, expected: String) {
    let conversion = convert(three(keys: keys))
    #expect(conversion.configuration == nil && conversion.text.isEmpty)
    #expect(
      conversion.findings.contains { $0.severity == .error && $0.description.contains(expected) },
      "\(conversion.findings)")
  }

  @Test(
    "What would not do the same under vipd is refused, and the advised edit converts",
    arguments: [
      ("", "static_ipaddress { 10.0.9.1/24 }", "remove the block", "static_ipaddress { 10.0.9.1/24 }", "", "vrid: 12"),
      ("", "static_routes { 10.9.0.0/16 dev eth0 }", "remove the block", "10.9.0.0/16 dev eth0", "", "vrid: 12"),
      (
        "track_file { f }", "track_file f {\nfile /run/f\nweight -10\n}", "write `weight 1`", "weight -10", "weight 1",
        "holds: weight"
      ),
      (
        "track_file { f weight 9 }", "track_file f { file /run/f }", "write `weight 1`", "weight 9", "weight 1",
        "holds: weight"
      ),
      (
        "track_process { p }", "vrrp_track_process p {\nprocess a\ndelay 5\n}", "remove the line", "delay 5", "",
        "process: a"
      ),
      (
        "", "vrrp_track_process p {\nprocess a\nterminate_delay 5\n}", "`pgrep -x NAME`",
        "vrrp_track_process p {\nprocess a\nterminate_delay 5\n}\nvrrp_instance VI_1 {",
        "vrrp_script p {\nscript \"pgrep -x a\"\nfall 5\n}\nvrrp_instance VI_1 {\ntrack_script { p }", "fall: 5"
      ),
      (
        "", "vrrp_instance  VI_1 {\ninterface eth0\nvirtual_router_id 13\nvirtual_ipaddress { 10.0.10.40/24 }\n}",
        "rename it", "  VI_1", " VI_2", "10.0.10.40/24"
      ),
      ("@lb1 priority 222", "", "pass that host as lb1=n1.conf", "@lb1 priority 222", "", "priority: 200"),
      ("@^lb1 nopreempt", "", "only the condition", "@^lb1", "", "preempt: false"),
      ("notify_master /up \\\n daemon", "", "join the lines", "\\\n", "", "user: daemon"),
      ("$A", "$A=accept # a \\\nnopreempt", "remove the comment", "# a ", "", "preempt: false"),
      ("notify_master \"/up a", "", "close it", "/up a", "/up a\"", "[/up, a]"),
      (
        "version 2\nauthentication {\nauth_type PASS\nauth_pass ab{cd\n}", "", "remove it, and what follows", "{cd", "",
        "password: ab\n"
      ),
    ] as [(String, String, String, String, String, String)])
  func refusal(keys: String, more: String, advice: String, old: String, new: String, result: String) {
    let files = three(keys: keys, more: more)
    let refused = convert(files)
    #expect(refused.configuration == nil)
    #expect(refused.findings.contains { $0.severity == .error && $0.message.contains(advice) }, "\(refused.findings)")
    let cured = convert(files.map { $0.replacing(old, with: new) })
    #expect(cured.text.contains(result), "\(cured.text) \(cured.findings)")
  }

  @Test("A file with conditions converts once all their hosts are given")
  func conditionsOfAllHosts() {
    let files = three(keys: "@n3 priority 222")
    #expect("\(convert(Array(files.prefix(2))).findings)".contains("error: @n3: no given host"))
    #expect(convert(files).configuration?.nodes.map(\.priority.rawValue) == [222, 200, 150])
  }

  @Test("Only the first script of each notify keyword counts")
  func secondHook() {
    let conversion = convert(three(keys: "notify_master /one\nnotify_master /two\nnotify_backup /three"))
    #expect(conversion.text.matches(of: /run: \[(\S+)\]/).map(\.1) == ["/one", "/three"])
    #expect(conversion.text.contains("notify_master: keepalived uses only the first"))
  }

  @Test(
    "Strict mode overrides `state MASTER` and preempt_delay",
    arguments: [
      ("strict_mode\nstate MASTER\nnopreempt", "false"), ("state MASTER\nnopreempt", "{after: 3s}"),
      ("strict_mode\npreempt_delay 30", "{after: 3s}"),
    ])
  func strictPreemption(keys: String, preempt: String) {
    #expect(convert(three(keys: keys)).text.contains("preempt: \(preempt)"))
  }

  @Test(
    "An invisible character makes a keyword unknown, and is named",
    arguments: [("\u{a0}", "no-break space"), ("\u{feff}", "byte order mark")])
  func invisibleCharacter(character: String, name: String) {
    let text = convert(three(keys: "\(character)nopreempt")).text
    #expect(text.contains(name) && text.contains("preempt: {after: 3s}"))
  }

  @Test("In keepalived, state MASTER without a priority means 255")
  func masterWithoutPriority() {
    let conversion = convert([instance(1, priority: "", state: "MASTER"), instance(2), instance(3)])
    #expect(conversion.configuration?.nodes.map(\.priority.rawValue) == [254, 150, 100])
    #expect("\(conversion.findings)".contains("no priority with 'state MASTER' means 255"), "\(conversion.text)")
  }

  @Test("The peers in a single host's file get generated names")
  func alone() {
    let conversion = convert([instance(1)])
    #expect(conversion.configuration?.nodes.map(\.name.rawValue) == ["n1", "node-10-0-10-32", "node-10-0-10-33"])
    #expect(conversion.text.contains("a host without a file"))
  }

  @Test("With multicast, convert asks for the hosts' addresses")
  func aloneWithMulticast() {
    let multicast =
      "vrrp_instance V {\n interface eth0\n virtual_router_id 7\n priority 9\n virtual_ipaddress {\n 10.0.10.9/24\n }\n}"
    #expect(convert([multicast]).questions == ["n1=IPV4_ON_eth0", "OTHER_HOST=IPV4_ON_eth0"])
    let given = convert([multicast], addresses: ["n1": [IPAddress("10.0.10.31")!], "n2": [IPAddress("10.0.10.32")!]])
    #expect(given.text.contains("transport: multicast") && given.text.contains("version: 2"))
  }

  @Test("The address of a host that does not state it is taken from the other hosts")
  func inferred() {
    let texts = three().map {
      $0.split(separator: "\n").filter { !$0.contains("unicast_src_ip") }.joined(separator: "\n")
    }
    let conversion = convert(texts)
    #expect(conversion.configuration?.nodes.map { "\($0.addresses[0])" } == ["10.0.10.31", "10.0.10.32", "10.0.10.33"])
  }

  @Test("Two instances with opposite orders are both converted, each with its own order")
  func opposite() {
    func second(_ index: Int) -> String {
      """
      vrrp_instance VI_2 {
        interface eth0
        virtual_router_id 13
        priority \([100, 150, 200][index - 1])
        unicast_src_ip 10.0.10.3\(index)
        unicast_peer {
          \((1...3).filter { $0 != index }.map { "10.0.10.3\($0)" }.joined(separator: "\n    "))
        }
        virtual_ipaddress {
          10.0.10.40/24
        }
      }
      """
    }
    let conversion = convert((1...3).map { instance($0) + second($0) })
    #expect(conversion.text.contains("nodes: [n3, n2, n1]"), "\(conversion.text)")
    let routers = conversion.configuration?.virtualRouters
    #expect(routers?.map { $0.candidates[0].node.rawValue } == ["n1", "n3"])
  }

  @Test(
    "Another host's unicast_src_ip is reported at its line, and alone, whichever host has it",
    arguments: [(1, 2), (2, 1), (3, 1), (2, 3)], [false, true])
  func foreignSource(hosts: (wrong: Int, owner: Int), hasCorrectInstance: Bool) {
    let texts = (1...3).map { index in
      let source = index == hosts.wrong ? hosts.owner : index
      let second = instance(index).replacing("VI_1", with: "VI_2").replacing("_id 12", with: "_id 13")
        .replacing("10.39", with: "10.40").replacing("src_ip 10.0.10.3\(index)", with: "src_ip 10.0.10.3\(source)")
      return (hasCorrectInstance ? instance(index) : "") + second
    }
    let conversion = convert(texts)
    let errors = conversion.findings.filter { $0.severity != .note }
    let cause = "VI_2: n\(hosts.wrong) advertises from 10.0.10.3\(hosts.owner), which is also given to n\(hosts.owner)"
    #expect(conversion.configuration == nil)
    #expect(errors.map(\.place) == [KeepalivedPlace(file: "n\(hosts.wrong).conf", line: hasCorrectInstance ? 33 : 12)])
    #expect(errors.allSatisfy { "\($0)".contains(cause) }, "\(errors)")
  }

  @Test("If the files do not show which host has the wrong source address, the errors name each possible cause")
  func sharedSource() throws {
    func errors(_ texts: [String], addresses: [String: [IPAddress]] = [:]) -> [String] {
      convert(texts, addresses: addresses).findings.filter { $0.severity == .error }.map(\.description)
    }
    let copied = errors([instance(1), instance(1), instance(3)])
    #expect(copied.map { $0.prefix(10) } == ["n1.conf:12", "n2.conf:12"])

    let mistyped = errors(three(), addresses: ["n2": [try #require(IPAddress("10.0.10.31"))]])
    #expect(mistyped.count == 1 && mistyped.allSatisfy { $0.contains("given to n2") && $0.contains("--address") })
  }

  @Test(
    "A Latin-1 letter is refused at its line if a check, a hook, or a key would get other bytes, and nowhere else",
    arguments: [
      ("track_script { a }", "vrrp_script a {\n script \"/bin/check café\"\n}", 6),
      ("track_process { a }", "vrrp_track_process a {\n process café\n}", 6),
      ("track_file { a }", "track_file a {\n file /run/café\n}", 6),
      ("notify_master \"/bin/mail café\"", "", 20), ("notify \"/opt/café/notify\"", "", 20),
      ("auth_hmac {\n key 1 café-0123456789-0123456789-0123456789\n active_key 1\n}", "", 21),
      ("track_script { a }", "vrrp_script a {\n script /bin/check café\n}", nil),
      ("", "vrrp_script unused {\n script \"/bin/check café\"\n}", nil), ("# café", "! café", nil),
      ("track_script { café }", "vrrp_script café {\n script /bin/true # café\n}", nil),
      ("", "global_defs {\n notification_email_from café@example.com\n}", nil),
    ] as [(String, String, Int?)])
  func latin1(keys: String, more: String, line: Int?) {
    let files = three(keys: keys, more: more)
    let conversion = convert(files.map { String(decoding: $0.unicodeScalars.map { UInt8($0.value) }, as: UTF8.self) })
    let errors = conversion.findings.filter { $0.severity == .error }
    #expect(errors.map(\.place.line) == [line].compactMap(\.self))
    #expect(errors.allSatisfy { $0.message.contains("not UTF-8") })
    #expect((conversion.configuration == nil) == (line != nil))
    #expect(convert(files).configuration != nil)
  }

  @Test("An instance's name in Latin-1 is refused only if a script gets it as an argument", arguments: [false, true])
  func latin1Name(isArgument: Bool) {
    let files = three(keys: isArgument ? "notify /bin/true" : "notify_master /bin/true")
    #expect((convert(files.map { $0.replacing("VI_1", with: "caf\u{fffd}") }).configuration == nil) == isArgument)
  }

  @Test(
    "A check of Docker points to the tutorial's step for a Swarm",
    arguments: [
      ("script", "script \"/usr/bin/pgrep dockerd\"", true), ("script", "script \"systemctl is-active docker\"", true),
      ("process", "process dockerd", true), ("script", "script \"/usr/bin/pgrep haproxy\"", false),
      ("process", "process nginx", false),
    ])
  func swarmStep(kind: String, line: String, isNamed: Bool) {
    let block = kind == "script" ? "vrrp_script" : "vrrp_track_process"
    let conversion = convert(three(keys: "track_\(kind) { a }", more: "\(block) a {\n \(line)\n}"))
    #expect(conversion.configuration != nil)
    #expect(conversion.findings.contains { $0.message.contains("For a Swarm") } == isNamed)
  }

  @Test("IPv6 addresses beside an IPv4 election: version 3 for both, and a note to stop keepalived first")
  func bothFamilies() {
    let text = """
      vrrp_instance V {
        interface eth0
        virtual_router_id 7
        priority 100
        virtual_ipaddress {
          10.0.10.9/24
        }
        virtual_ipaddress_excluded {
          fd10::9/64
        }
      }
      """
    func addresses(_ texts: String...) -> [IPAddress] { texts.map { IPAddress($0)! } }
    let rejected = convert([text, text], addresses: ["n1": addresses("10.0.10.31"), "n2": addresses("10.0.10.32")])
    #expect(rejected.questions == ["n1=IPV6_ON_eth0", "n2=IPV6_ON_eth0"])
    let conversion = convert(
      [text, text],
      addresses: ["n1": addresses("10.0.10.31", "fd10::31"), "n2": addresses("10.0.10.32", "fd10::32")])
    #expect(
      conversion.findings.contains { $0.message.contains("stop keepalived on all hosts") }, "\(conversion.findings)")
    let outcome = ClusterFile.parse(text: conversion.text, fileName: "c.yaml")
    #expect(!outcome.diagnostics.contains { $0.severity == .error }, "\(outcome.diagnostics) \(conversion.text)")
    #expect(outcome.configuration?.virtualRouters.map(\.families) == [[.ipv4, .ipv6]])
  }

  @Test(
    "A check that stops keepalived is an error, and an ordinary one needs no warning",
    arguments: [
      ("/usr/bin/systemctl stop keepalived", true), ("/usr/bin/killall -q -0 keepalived", true),
      ("/opt/check -0", false),
    ])
  func scriptFindings(command: String, isFatal: Bool) {
    let script = "vrrp_script check {\n script \"\(command)\"\n}"
    let keys = "track_script {\n check\n}\n notify /opt/notify"
    let conversion = convert((1...3).map { instance($0, keys: keys, more: script) })
    #expect(conversion.findings.map(\.severity).filter { $0 != .note } == (isFatal ? [.error] : []))
    #expect(conversion.text.contains(#", "-0""#) != isFatal)
  }

  private func errors(inCheck script: String) -> [String] {
    let definition = "vrrp_script a {\n script \"\(script)\"\n}"
    let conversion = convert((1...3).map { instance($0, keys: "track_script { a }", more: definition) })
    return conversion.findings.filter { $0.severity == .error }.map(\.message)
  }

  @Test(
    "A check with a shell operator is an error, and the fix that it shows converts",
    arguments: [
      ("docker ps | grep Up &>/dev/null", "docker ps | grep Up &>/dev/null"),
      ("docker ps|grep Up", "docker ps | grep Up"), ("/bin/ps| grep a", "/bin/ps | grep a"),
      ("pidof a&&pidof b", "pidof a && pidof b"), ("sleep 1; pidof a", "sleep 1 ; pidof a"),
    ])
  func pipe(command: String, shown: String) throws {
    let error = try #require(errors(inCheck: command).first)
    #expect(error.contains("write \"/bin/bash -c '\(shown)'\"") && error.contains("confirm that the check fails"))
    #expect(errors(inCheck: "/bin/bash -c '\(shown)'") == [])
  }

  @Test(
    "A shell command with quotes or escapes must go into a script",
    arguments: [
      "/bin/ps ax | grep -qE 'nginx|true'", "ps | grep '[n]ginx'", "ps | grep '|'", "ps | grep ''",
      #"ps | grep \"a;b\""#, #"ps | grep "a|b" -q"#, #"ps | grep a\|b"#, #"ps | grep a\\*"#,
      "(pgrep 'a|b')",
    ])
  func quotedShellCommand(command: String) throws {
    let error = try #require(errors(inCheck: command).first)
    #expect(error.contains("put the command into a bash script") && !error.contains("bash -c"))
  }

  @Test(
    "Typographic quotes around a command are named, but not those in an argument",
    arguments: [("“/etc/notify.sh master”", 1), ("‘pidof nginx’", 1), ("/bin/echo “master”", 0)])
  func typographicQuotes(command: String, count: Int) {
    #expect(errors(inCheck: command).count { $0.contains("typographic quote") } == count)
  }

  @Test(
    "A quoted or redundant operator is no error",
    arguments: ["pgrep 'nginx|haproxy'", #"pgrep \"nginx|haproxy\""#, "pidof nginx||exit 1"])
  func harmlessOperator(command: String) { #expect(errors(inCheck: command) == []) }

  @Test("A hook gets a note about its environment, and about `retry` only if it runs for MASTER")
  func hookNotes() {
    for (keys, expected) in [("notify /a", [true, true]), ("notify_backup /a", [true, false]), ("", [false, false])] {
      let findings = convert(three(keys: keys)).findings.map(\.description).joined()
      #expect(["environment", "`retry: true`"].map { findings.contains($0) } == expected, "\(keys)")
    }
  }
}
