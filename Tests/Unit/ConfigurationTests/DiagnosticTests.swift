import Configuration
import Testing

/// A file and all its expected diagnostics.
struct Case: Sendable, CustomTestStringConvertible {
  let text: String
  let expected: [String]

  init(_ text: String, _ expected: String...) {
    self.text = text
    self.expected = expected
  }

  var testDescription: String { expected.first ?? "good" }
}

/// A file with these `nodes:` entries. The first one is on line 3.
private func withNodes(_ entries: String...) -> String {
  clusterFile(
    nodes: "nodes:\n" + entries.map { "  - \($0)" }.joined(separator: "\n"), trackers: "",
    routers: "virtual_routers: [{name: web, vrid: 1, addresses: [10.0.0.9/24]}]")
}

/// A file whose tracker `docker` has these keys. The first one is on line 7.
func withTracker(_ lines: String...) -> String { withTracker(lines) }

func withTracker(_ lines: [String]) -> String {
  clusterFile(trackers: "trackers:\n  docker:\n" + lines.map { "    \($0)" }.joined(separator: "\n"))
}

/// Every error and warning about values and their relations, with its position.
@Suite struct DiagnosticTests {
  @Test func theFileThatTheCasesVaryIsGood() {
    #expect(diagnostics(of: clusterFile()) == [])
  }

  @Test(
    "Mistakes at the top level are reported with their position",
    arguments: [
      Case(clusterFile(cluster: ""), "1:1: error: missing key 'cluster'"),
      Case(clusterFile(cluster: "cluster:"), "1:1: error: 'cluster' has no value"),
      Case(
        clusterFile(cluster: "cluster: [a]"),
        "1:10: error: 'cluster' must be up to 64 letters, digits, '.', '_', and '-', not a list"),
      Case(
        clusterFile(cluster: "cluster: my cluster"),
        "1:10: error: 'cluster' must be up to 64 letters, digits, '.', '_', and '-', not 'my cluster'"),
      Case(
        clusterFile(cluster: "cluster: -x"),
        "1:10: error: 'cluster' must be up to 64 letters, digits, '.', '_', and '-', not '-x'"),
      Case(
        clusterFile(cluster: "cluster: " + String(repeating: "x", count: 65)),
        "1:10: error: 'cluster' must be up to 64 letters, digits, '.', '_', and '-', not '\(String(repeating: "x", count: 60))…'"
      ),
      Case(clusterFile(cluster: "clutser: test"), "1:1: error: unknown key 'clutser'"),
      Case(
        clusterFile(cluster: "cluster: test\nlease: off"),
        "2:1: error: unknown key 'lease'"),
      Case(clusterFile(nodes: ""), "1:1: error: missing key 'nodes'"),
      Case(clusterFile(nodes: "nodes: []"), "2:8: error: 'nodes' is empty"),
      Case(clusterFile(nodes: "nodes:"), "2:1: error: 'nodes' has no value"),
      Case(
        clusterFile(nodes: "nodes:\n  a: 10.0.0.1\n  b: 10.0.0.2"),
        "3:3: error: 'nodes' must be a list, not a mapping (key: value)"),
      Case(
        clusterFile(nodes: "nodes: [a, b]"),
        "2:9: error: 'nodes' must be a mapping (key: value), not 'a'",
        "2:12: error: 'nodes' must be a mapping (key: value), not 'b'"),
      Case(
        "- 1\n", "1:1: error: the file must be a mapping (key: value), not a list"),
      Case(
        "hello\n", "1:1: error: the file must be a mapping (key: value), not 'hello'"
      ),
    ])
  func top(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test(
    "Mistakes in `nodes` are reported with their position",
    arguments: [
      Case(
        withNodes("{name: a, address: 10.0.0.1}"),
        "2:1: warning: only one node, so no other node can take over"
      ),
      Case(withNodes("{name: a}", "{name: b, address: 10.0.0.2}"), "3:5: error: missing key 'address'"),
      Case(withNodes("{address: 10.0.0.1}", "{name: b, address: 10.0.0.2}"), "3:5: error: missing key 'name'"),
      Case(
        withNodes("{name: a, address: 10.0.0.1}", "{name: a, address: 10.0.0.2}"),
        "4:12: error: duplicate node 'a' (first on line 3)"),
      Case(
        withNodes("{name: a, address: 10.0.0.1}", "{name: b, address: 10.0.0.1}"),
        "4:24: error: duplicate address '10.0.0.1' (first on line 3)"),
      Case(
        withNodes("{name: a, address: 10.0.0.1/24}", "{name: b, address: 10.0.0.2}"),
        "3:24: error: 'address' must be the IP address of a host, not '10.0.0.1/24'"),
      Case(
        withNodes("{name: a, address: a.example}", "{name: b, address: 10.0.0.02}"),
        "3:24: error: 'address' must be the IP address of a host, not 'a.example'",
        "4:24: error: 'address' must be the IP address of a host, not '10.0.0.02'"),
      Case(
        withNodes("{name: a, address: 224.0.0.18}", "{name: b, address: 0.0.0.0}"),
        "3:24: error: 'address' must be the IP address of a host, not '224.0.0.18'",
        "4:24: error: 'address' must be the IP address of a host, not '0.0.0.0'"),
      Case(
        withNodes("{name: a, address: 127.0.0.1}", "{name: b, address: 10.0.0.2}"),
        "3:24: error: 'address' must be the IP address of a host, not '127.0.0.1'"),
      Case(withNodes("{name: a, address: []}", "{name: b, address: 10.0.0.2}"), "3:24: error: 'address' is empty"),
      Case(
        withNodes("{name: a, address: 10.0.0.1, priority: 0}", "{name: b, address: 10.0.0.2, priority: 256}"),
        "3:44: error: 'priority' must be a whole number from 1 to 255, not '0'",
        "4:44: error: 'priority' must be a whole number from 1 to 255, not '256'"),
      Case(
        withNodes("{name: a, address: 10.0.0.1, priority: high}", "{name: b, address: 10.0.0.2, priority: 012}"),
        "3:44: error: 'priority' must be a whole number from 1 to 255, not 'high'",
        "4:44: error: 'priority' must be a whole number from 1 to 255, not '012'"),
      Case(
        withNodes(
          "{name: a, address: 10.0.0.1, priority: 99999999999999999999}", "{name: b, address: 10.0.0.2, priority: 1}"),
        "3:44: error: 'priority' must be a whole number from 1 to 255, not '99999999999999999999'"),
      Case(
        withNodes("{name: a, address: 10.0.0.1, priority: 200}", "{name: b, address: 10.0.0.2}"),
        "4:12: error: missing priority of 'b': 'a' has one"),
      Case(
        withNodes("{name: a, address: 10.0.0.1, priority: 255}", "{name: b, address: 10.0.0.2, priority: 100}"),
        "3:44: warning: 255 makes this node the address owner: trackers never lower its priority, and it always takes the addresses back"
      ),
      Case(
        withNodes("{name: a, address: 10.0.0.1, priority: 255}", "{name: b, address: 10.0.0.2, priority: 255}"),
        "3:44: warning: 255 makes this node the address owner: trackers never lower its priority, and it always takes the addresses back",
        "4:44: error: only one node can have priority 255: 'a' has it"),
      Case(
        withNodes("{name: a, address: 10.0.0.9}", "{name: b, address: 10.0.0.2}"),
        "5:52: error: 10.0.0.9 is the address of node 'a'"),
    ])
  func nodes(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test(
    "Mistakes in `trackers` are reported with their position",
    arguments: [
      Case(
        withTracker("weight: -5"),
        "7:5: error: missing key: one of 'process', 'script', 'http', 'tcp', 'unit', 'file', 'interface', 'docker', 'swarm'"
      ),
      Case(
        withTracker("process: dockerd", "script: [/bin/true]"),
        "8:5: error: 'script' cannot be combined with 'process'"),
      Case(withTracker("proces: dockerd"), "7:5: error: unknown key 'proces'"),
      Case(
        withTracker("docker: on", "swarm: on"),
        "8:5: error: 'swarm' cannot be combined with 'docker'"),
      Case(withTracker("process:"), "7:5: error: 'process' has no value"),
      Case(
        withTracker("process: /usr/bin/dockerd"),
        "7:14: error: 'process' must be the name of a process, not '/usr/bin/dockerd'"),
      Case(
        withTracker("process: dockerd -H x"), "7:14: error: 'process' must be the name of a process, not 'dockerd -H x'"
      ),
      Case(withTracker("process: {count: 2}"), "7:14: error: missing key: one of 'name', 'command_line'"),
      Case(
        withTracker("process: {name: a, count: 0}"),
        "7:31: error: 'count' must be a whole number from 1 to 10000, not '0'"),
      Case(withTracker("process: {name: a, pid: 1}"), "7:24: error: unknown key 'pid'"),
      Case(
        withTracker("process: [dockerd]"),
        "7:14: error: 'process' must be the name of a process, not a list"),
      Case(withTracker("process: dockerd", "shell: true"), "8:5: error: 'shell' is only for 'script'"),
      Case(withTracker("script: []"), "7:13: error: 'script' is empty"),
      Case(withTracker("script:"), "7:5: error: 'script' has no value"),
      Case(withTracker("script: ''"), "7:13: error: 'script' has no value"),
      Case(withTracker("script: [check]"), "7:14: error: 'script' must start with an absolute path, not 'check'"),
      Case(withTracker("script: [/bin/]"), "7:14: error: 'script' must start with an absolute path, not '/bin/'"),
      Case(withTracker("script: [/bin/x, [y]]"), "7:22: error: an argument of 'script' must be a string, not a list"),
      Case(
        withTracker(#"script: [/bin/x, "a\0b"]"#),
        #"7:22: error: an argument of 'script' must be a string, not 'a\u{0}b'"#),
      Case(
        withTracker("script: /bin/x --y"),
        "7:13: error: 'script' must be a list of a program and its arguments, not '/bin/x…'"),
      Case(
        withTracker("script: {a: b}"),
        "7:13: error: 'script' must be a list of a program and its arguments, not a mapping (key: value)"),
      Case(
        withTracker("script: [/bin/x]", "shell: true"),
        "7:13: error: 'script' must be a string with 'shell: true', not a list"),
      Case(withTracker("script: x", "shell: maybe"), "8:12: error: 'shell' must be 'true' or 'false', not 'maybe'"),
      Case(
        withTracker("process: a", "weight: 254"),
        "8:13: error: 'weight' must be a whole number from -253 to 253, not '254'"),
      Case(
        withTracker("process: a", "weight: -254"),
        "8:13: error: 'weight' must be a whole number from -253 to 253, not '-254'"
      ),
      Case(
        withTracker("process: a", "weight: 1.5"),
        "8:13: error: 'weight' must be a whole number from -253 to 253, not '1.5'"),
      Case(
        withTracker("process: a", "weight: +-5"),
        "8:13: error: 'weight' must be a whole number from -253 to 253, not '+-5'"),
      Case(withTracker("process: a", "rise: 0"), "8:11: error: 'rise' must be a whole number from 1 to 1000, not '0'"),
      Case(withTracker("process: a", "fall: 0"), "8:11: error: 'fall' must be a whole number from 1 to 1000, not '0'"),
      Case(
        withTracker("process: a", "interval: 1"), "8:15: error: 'interval' must be a duration from 10ms to 1h, not '1'"),
      Case(
        withTracker("process: a", "interval: 5ms"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '5ms'"),
      Case(
        withTracker("process: a", "interval: 2h"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '2h'"),
      Case(
        withTracker("process: a", "interval: 0"), "8:15: error: 'interval' must be a duration from 10ms to 1h, not '0'"),
      Case(
        withTracker("process: a", "interval: 1d"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '1d'"),
      Case(
        withTracker("process: a", "interval: 1m30s"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '1m30s'"),
      Case(
        withTracker("process: a", "interval: soon"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not 'soon'"),
      Case(
        withTracker("process: a", "interval: -1s"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '-1s'"),
      Case(
        withTracker("process: a", "interval: .5s"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '.5s'"),
      Case(
        withTracker("process: a", "interval: 999999999999h"),
        "8:15: error: 'interval' must be a duration from 10ms to 1h, not '999999999999h'"),
      Case(withTracker("process: a", "timeout: 2s")),
      Case(
        clusterFile(trackers: "trackers: [docker]"),
        "5:11: error: 'trackers' must be a mapping of names to trackers, not a list"),
      Case(
        clusterFile(trackers: "trackers:\n  docker:"),
        "6:3: error: missing key: one of 'process', 'script', 'http', 'tcp', 'unit', 'file', 'interface', 'docker', 'swarm'"
      ),
      Case(
        clusterFile(trackers: "trackers:\n  docker: dockerd"),
        "6:11: error: 'docker' must be a mapping (key: value), not 'dockerd'"),
      Case(
        clusterFile(trackers: "trackers:\n  docker: {process: dockerd}\n  spare: {process: x}"),
        "7:3: warning: tracker 'spare' is not used"),
      Case(
        clusterFile(trackers: "trackers:\n  docker: {process: dockerd}\n  docker: {process: x}"),
        "7:3: error: duplicate key 'docker' (first on line 6)"),
    ])
  func trackers(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }
}
