import Configuration
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// `vipctl init` on one host. The nginx tutorial's test starts a cluster with its files.
@Suite("vipctl init", .runsClusters)
struct InitTests {
  private static let usual = ["10.0.10.39/24", "--nodes", "n1=10.0.10.31,10.0.10.32"]

  private func initialize(_ arguments: [String] = usual, on node: TestbedNode) throws -> CommandResult {
    try node.run(Programs.beside("vipctl"), ["init", "--directory", "/run/new"] + arguments)
  }

  @Test("It writes a valid file with each kind of check, and a key that only its owner can read")
  func files() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      let checks = [
        "http://127.0.0.1/?a=b", "tcp=25", "tcp=26", "process=nginx", "unit=a.service", "script=/bin/test -e /run",
        "docker=proxy",
      ]
      let result = try initialize(
        Self.usual + ["--nodes", "n3=10.0.10.33"] + checks.flatMap { ["--check", $0] }, on: node)
      try #require(result.status.isSuccess, "\(result)")
      let text = try node.run("cat", ["/run/new/vipd.yaml"]).output
      let cluster = try Configuration.ClusterFile.parse(text: text, fileName: "vipd.yaml").get()
      #expect(!text.contains("gateway"))
      #expect(cluster.nodes.map(\.name.rawValue) == ["n1", "10.0.10.32", "n3"])
      #expect(text.replacing("\"", with: "").contains("[/bin/test, -e, /run]"), "\(text)")
      #expect(
        cluster.virtualRouters[0].trackers.map(\.tracker.rawValue) == [
          "http", "tcp", "tcp2", "process", "unit", "script", "dockerd",
        ])
      #expect(try node.run("stat", ["--format", "%a %s", "/run/new/key"]).output == "600 65\n")
    }
  }

  @Test("Each node checks a site's port on itself, and a host that is missing among its neighbors gets a note")
  func slips() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let others = ["10.0.10.39/24", "--nodes", "10.0.10.32,10.0.10.33", "--check", "tcp=www.example.com:443"]
      let result = try initialize(others, on: testbed["n1"])
      #expect(result.status.isSuccess && result.output.contains("(10.0.10.31) is not one of the nodes"), "\(result)")
      #expect(try testbed["n1"].shell("cat /run/new/vipd.yaml").contains(#"{tcp: "127.0.0.1:443"}"#))
    }
  }

  @Test(
    "The README's command writes the README's cluster, and `--keep-connections` adds the optional lines",
    arguments: [3, 2], [false, true])
  func traefik(nodeCount: Int, keepsConnections: Bool) async throws {
    let block = try DocumentationPage.block(of: DocumentationPage.readme, with: "vipctl init")
    let lines = block.replacing("\\\n", with: "").split(separator: "\n").map(String.init)
    var command: String = try #require(lines.first { $0.hasPrefix("vipctl init") })
    var expected = try DocumentationPage.readmeFile()
    if keepsConnections {
      command += " --keep-connections"
      expected = try DocumentationPage.swarmExample()
    }
    if nodeCount == 2 {
      command.replace(",swarm3=192.168.20.33", with: "")
      expected.replace(/.*swarm3.*\n/, with: "")
    }
    let arguments = command.split { $0.isWhitespace }.dropFirst(2).map(String.init)
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let result = try initialize(arguments, on: testbed["n1"])
      #expect(result.status.isSuccess, "\(result)")
      let text = try testbed["n1"].shell("cat /run/new/vipd.yaml")
      #expect(text.contains("`vipctl edit`") && result.output.contains("`vipctl edit`"))
      let linesWithWarning = /next two lines.*filter source addresses.*\n.*\n +connections: keep.*\n +interval:/
      #expect(text.contains(linesWithWarning) == keepsConnections)
      let written = Configuration.ClusterFile.parse(text: text, fileName: "f")
      #expect(written.diagnostics.isEmpty)
      #expect(try written.get().control.listen?.description == "127.0.0.1:9112", "monitoring stays local")
      #expect(try written.get() == Configuration.ClusterFile.parse(text: expected, fileName: "f").get())
    }
  }

  @Test(
    "With more managers, each of Traefik's checks still puts the first node behind a demoted one",
    arguments: [(4, -70, 220), (5, -90, 210), (6, -60, 225)])
  func traefikWeights(nodeCount: Int, weight: Int, lastPriority: Int) async throws {
    let nodes = (1...nodeCount).map { "10.0.10.3\($0)" }.joined(separator: ",")
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      _ = try initialize(["10.0.10.39/24", "--nodes", nodes, "--traefik", "proxy"], on: testbed["n1"])
      let text = try testbed["n1"].shell("cat /run/new/vipd.yaml")
      let written = Configuration.ClusterFile.parse(text: text, fileName: "f")
      #expect(written.diagnostics.isEmpty)
      let router = try #require(written.get().virtualRouters.first)
      let priorities = router.candidates.map { Int($0.priority.rawValue) }
      #expect(priorities.first == 250 && priorities.last == lastPriority)
      #expect(router.trackers.map(\.weight) == [weight, weight, 2 * weight])
    }
  }

  @Test(
    "For two nodes, it suggests a check of the gateway, which is valid once it is enabled",
    arguments: [[], ["--check", "tcp=80"], ["--traefik", "proxy"]])
  func gateway(options: [String]) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      _ = try initialize(Self.usual + options, on: testbed["n1"])
      var text = try testbed["n1"].shell("cat /run/new/vipd.yaml")
      text.replace("# trackers:", with: "trackers:")
      text.replace("# gateway:", with: "gateway:")
      text.replace("ADDRESS:PORT", with: "10.0.10.1:80")
      if options.isEmpty {
        text.replace("# track:", with: "track:")
      } else {
        text.replace("track: [", with: "track: [gateway, ")
      }
      let enabled = Configuration.ClusterFile.parse(text: text, fileName: "f")
      #expect(enabled.diagnostics.isEmpty, "\(text)")
    }
  }

  @Test("With an address, only a front page may answer 401 or 404, and only HTTPS on loopback may have any certificate")
  func httpOptions() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      for (url, isFrontPage, verifies) in [
        ("http://127.0.0.1", true, true), ("http://127.0.0.1/health", false, true), ("https://[::1]/", true, false),
        ("https://localhost/health", false, false), ("https://10.0.10.1:8443/", true, true),
      ] {
        let output = try initialize(Self.usual + ["--check", url], on: testbed["n1"]).output
        let text = try testbed["n1"].shell("cat /run/new/vipd.yaml; rm -r /run/new")
        var expected = try #require(ClusterConfiguration.HTTPCheck(url: url))
        expected.verifies = verifies
        if isFrontPage { expected.statuses = [200...399, 401...401, 404...404] }
        #expect(
          try Configuration.ClusterFile.parse(text: text, fileName: "f").get().trackers[0].kind == .http(expected))
        #expect(text.contains("can also take it") == isFrontPage && text.contains("expired certificate") == !verifies)
        #expect(text.contains(/default site.*nginx.*\n.*host:/) && !output.contains("asks its own server"))
      }
    }
  }

  @Test("A site's name goes into `host`, and each node asks its own server")
  func siteNames() async throws {
    let ipv6 = ["fd00::39/64", "--nodes", "n1=fd00::31,n2=fd00::32"]
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      for (cluster, url, written, isFrontPage, verifiedPort) in [
        (Self.usual, "https://www.example.com", "https://127.0.0.1/", true, "443"),
        (Self.usual, "http://www.example.com/?a=b#c", "http://127.0.0.1/?a=b", true, "80"),
        (Self.usual, "https://www.example.com:8443/up?a=b", "https://127.0.0.1:8443/up?a=b", false, nil),
        (ipv6, "https://www.example.com/", "https://[::1]/", true, "443"),
      ] as [([String], String, String, Bool, Substring?)] {
        let output = try initialize(cluster + ["--check", url], on: testbed["n1"]).output
        let text = try testbed["n1"].shell("cat /run/new/vipd.yaml; rm -r /run/new")
        var expected = try #require(ClusterConfiguration.HTTPCheck(url: written))
        expected.host = url.contains(":8443") ? "www.example.com:8443" : "www.example.com"
        if isFrontPage { expected.statuses = [200...399, 401...401] }
        let outcome = Configuration.ClusterFile.parse(text: text, fileName: "f")
        #expect(try outcome.get().trackers[0].kind == .http(expected) && outcome.diagnostics.isEmpty, "\(text)")
        #expect(text.contains("add `verify: false`") == expected.isSecure && !text.contains("default site"))
        #expect(text.firstMatch(of: /\n +verify: \{tcp: (\d+)/)?.1 == verifiedPort)
        #expect(output.contains("asks its own server for www.example.com") && output.contains("needs its address"))
      }
    }
  }

  @Test("A site's tracker has the site's name, if that is valid and free")
  func trackerNames() async throws {
    let longest = String(repeating: "a", count: 59) + ".test"
    let sites = ["a.test", "b.test", "a.test", "a.test-2", "_a.test", longest, longest, "gateway", "null", "tcp"]
    let checks = (sites.map { "http://\($0)/" } + ["tcp=80"]).flatMap { ["--check", $0] }
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let result = try initialize(Self.usual + checks, on: testbed["n1"])
      try #require(result.status.isSuccess, "\(result)")
      let text = try testbed["n1"].shell("cat /run/new/vipd.yaml")
      let router = try Configuration.ClusterFile.parse(text: text, fileName: "f").get().virtualRouters[0]
      #expect(
        router.trackers.map(\.tracker.rawValue) == [
          "a.test", "b.test", "a.test-2", "a.test-2-2", "http", longest, "http2", "gateway-2", "null", "tcp", "tcp2",
        ])
    }
  }

  @Test("The check of a site or a front page waits 5 s, and that of another local path 2 s")
  func timeouts() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      for (url, seconds) in [
        ("https://www.example.com/", 5), ("http://www.example.com/up", 5), ("http://127.0.0.1/?a=b", 5),
        ("http://127.0.0.1:8404/healthz", 2),
      ] {
        let output = try initialize(Self.usual + ["--check", url], on: testbed["n1"]).output
        let text = try testbed["n1"].shell("cat /run/new/vipd.yaml; rm -r /run/new")
        let tracker = try Configuration.ClusterFile.parse(text: text, fileName: "f").get().trackers[0]
        #expect(tracker.timeout == .seconds(seconds), "\(url)")
        #expect(tracker.interval + tracker.timeout * 2 < .seconds(11), "a hung site must be replaced within 11 s")
        #expect(output.matches(of: /waits? (\d) s/).map { Int($0.1) } == [seconds], "\(output)")
      }
    }
  }

  @Test("On a node, check warns about a program that the node's own trackers certainly lack")
  func missingProgram() async throws {
    try await Testbed.with(.lan()) { testbed in
      let trackers: KeyValuePairs = [
        "own": "script: [/nope], nodes: [n1]", "shell": "script: /nope -q, shell: true, nodes: [n1]",
        "hidden": "script: [/run/hidden/nope]", "present": "script: [/bin/true]",
      ]
      var file = ClusterSupport.ClusterFile(trackers: trackers)
      file.priorities = nil
      func check(_ options: String..., on host: TestbedNode, isPrivileged: Bool = true) throws -> CommandResult {
        try host.perform("mkdir -p -m 0 /run/hidden")
        let limits = isPrivileged ? [] : ["--reuid=1", "--regid=1", "--clear-groups"]
        try host.perform("cp '\(Programs.beside("vipctl"))' /run/vipctl")
        return try host.run(
          "setpriv", limits + ["/run/vipctl", "check", "-"] + options, input: file.text(for: .lan(nodes: 2)))
      }
      for (host, isPrivileged, expected) in [
        ("n1", true, ["own", "shell", "hidden"]), ("n2", true, ["hidden"]), ("n2", false, []), ("n3", true, []),
      ] {
        let result = try check(on: testbed[host], isPrivileged: isPrivileged)
        let named = result.output.matches(of: /tracker '(\w+)' cannot work/).map { String($0.1) }
        #expect(result.status.isSuccess && named == expected, "\(host): \(result)")
        let strict = try check("--strict", on: testbed[host], isPrivileged: isPrivileged)
        #expect(strict.status.isSuccess == expected.isEmpty, "\(host): \(strict)")
      }
    }
  }

  @Test("It replaces no file", arguments: [("vipd.yaml", false), ("key", true)])
  func existing(name: String, succeeds: Bool) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      let path = try node.write("mine", toRun: "new/\(name)")
      let result = try initialize(on: node)
      #expect(result.status.isSuccess == succeeds && result.output.contains("\(name): already exists, left unchanged"))
      #expect(try node.run("cat", [path]).output == "mine")
    }
  }

  @Test("A comma in a query or in a script's arguments is a part of the check")
  func commas() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let checks = ["--check", "http://127.0.0.1/?ids=1,2", "--check", "script=/bin/echo http://a,http://b"]
      _ = try initialize(Self.usual + checks, on: testbed["n1"])
      let text = try testbed["n1"].shell("cat /run/new/vipd.yaml")
      #expect(text.contains("?ids=1,2") && text.contains("http://a,http://b"))
    }
  }

  @Test("Only root and the daemon's group can read the cluster file")
  func privateFile() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      _ = try initialize(on: node)
      let group = try node.shell("id -g vipd 2>/dev/null || id -g nobody")
      #expect(try node.shell("stat --format '%a %u %g' /run/new/vipd.yaml") == "640 0 \(group)")
    }
  }

  @Test("After a mistake, it says why, and writes nothing")
  func mistakes() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      for (arguments, message) in [
        (["10.0.10.39", "--nodes", "10.0.10.31"], "with its prefix length"),
        (["10.0.10.39/24", "--nodes", "web1,web2"], "write NAME=ADDRESS"),
        (["10.0.10.39/24", "--nodes", "a=127.0.1.1"], "cannot reach a loopback address"),
        (Self.usual + ["--check", "nginx"], "process=NAME"),
        (Self.usual + ["--check", "process=“nginx”"], "a typographic quote"),
        (Self.usual + ["--check", "unit=nginx.socket"], "a systemd unit that has processes"),
        (Self.usual + ["--check", "http://10.0.10.31/"], "every node would check n1"),
        (Self.usual + ["--check", "script=/bin/ps | grep nginx"], "no shell"),
        (Self.usual + ["--check", "https://a.example/,https://b.example/"], "repeat --check"),
        (Self.usual + ["--check", "http://a.example/,tcp=80"], "repeat --check"),
        (Self.usual + ["--check", "process=nginx,haproxy"], "repeat --check"),
        (Self.usual + ["--check", "script=/bin/true,/bin/false"], "repeat --check"),
        (["10.0.10.39/24", "--nodes", "10.0.10.31,", "10.0.10.32"], "a space after a comma"),
      ] {
        let result = try initialize(arguments, on: node)
        #expect(!result.status.isSuccess && result.output.contains(message), "\(result)")
      }
      #expect(try !node.run("test", ["-e", "/run/new"]).status.isSuccess)
    }
  }

  @Test("It prints rules that this host's firewall accepts, and does not add them itself")
  func firewall() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      try node.perform(
        "nft add table inet wall", "nft 'add chain inet wall input { type filter hook input priority 0; policy drop; }'"
      )
      let commands = try initialize(on: node).output.split(separator: "\n").filter { $0.hasPrefix("  nft ") }
      #expect(try !node.shell("nft list ruleset").contains("accept"))
      for command in commands { try node.perform(String(command)) }
      let rules = try node.shell("nft --numeric list ruleset")
      #expect(rules.contains("l4proto 112 accept") && rules.contains("udp dport 9112 accept"), "\(rules)")
    }
  }

  @Test("It writes `verify` only for a web port on loopback, and `failover` for a pair only in the address's subnet")
  func verify() async throws {
    let pair = "10.0.10.31,10.0.10.32"
    let distantPair = "10.0.20.31,10.0.20.32"
    let cases: [(nodes: String, options: String, verify: Substring?)] = [
      (pair, "--check http://127.0.0.1/", "tcp: 80, failover: true"),
      (pair, "--check tcp=[::1]:80", "tcp: 80, failover: true"),
      (pair, "--check tcp=80 --check https://localhost/", "tcp: 443, failover: true"),
      (pair, "--traefik proxy", "tcp: 443, failover: true"),
      (distantPair, "--check tcp=80", "tcp: 80"),
      (distantPair, "--traefik proxy", "tcp: 443"),
      (distantPair + ",10.0.20.33", "--check tcp=80", "tcp: 80, failover: true"),
      (pair, "--check http://127.0.0.1:8404/", nil),
      (pair, "--check http://10.0.10.1/", nil),
      (pair, "--check process=nginx", nil),
      ("10.0.10.31", "--traefik proxy", nil),
    ]
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      for (nodes, options, verify) in cases {
        let arguments = "10.0.10.39/24 --nodes \(nodes) \(options)".split(separator: " ").map(String.init)
        let output = try initialize(arguments, on: testbed["n1"]).output
        let text = try testbed["n1"].shell("cat /run/new/vipd.yaml; rm -r /run/new")
        #expect(text.firstMatch(of: /\n +verify: \{(.*)\}/)?.1 == verify, "\(arguments)")
        #expect(output.contains(verify == nil ? "will not notice" : "ufw limit"), "\(output)")
        #expect(text.contains(/timeout: [25]s/) == text.contains("{http:"), "\(text)")
        #expect(!text.contains(/connections:|300ms/), "\(text)")
        let canKeepConnections = options.hasPrefix("--traefik") && nodes.contains(",")
        #expect(output.contains("`connections: keep` and `interval: 300ms`") == canKeepConnections, "\(output)")
      }
    }
  }

  @Test("With its file and its firewall rules, the address leaves a holder that closes port 80", .printsDaemonLogs)
  func protection() async throws {
    try await Cluster.with(text: "", on: .lan(nodes: 2), daemons: false) { cluster in
      let firewall = """
        table inet wall {
          chain web { tcp dport 80 accept; }
          chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established accept; jump web; }
        }
        """
      for node in cluster.testbed.nodes { try node.require("nft", [firewall]) }
      let arguments = ["10.0.10.39/24", "--nodes", "n1=10.0.10.31,n2=10.0.10.32", "--check", "http://127.0.0.1/"]
      let rules = try initialize(arguments, on: cluster.n1).output.split(separator: "\n").filter {
        $0.hasPrefix("  nft ")
      }
      for node in cluster.testbed.nodes { try node.perform(rules.joined(separator: "\n")) }
      try cluster.write(text: cluster.n1.shell("cat /run/new/vipd.yaml"))
      try cluster.startAll()
      try await cluster.awaitStatus(on: "n1", saying: "OK, 10.0.10.39 is reachable from n2")
      try await cluster.expectMove { try cluster.n1.perform("nft flush chain inet wall web") }
    }
  }
}
