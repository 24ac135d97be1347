import NetworkTypes
import Testing
import VRRP

@testable import Configuration

/// The paths in a command, and what the text of a script shows.
struct ScriptCommandTests {
  @Test(
    "The paths of a command do not depend on what its program is",
    arguments: [
      (["/a", "-v", "/data"], ["/a", "/data"]),
      (["/bin/env", "-u", "x", "sh", "home/a b"], ["/bin/env", "/home/a b"]),
      (["/bin/sh", "-c", "/a>log"], ["/bin/sh", "/a>log", "/a"]),
    ])
  func paths(_ words: [String], paths: [String]) { #expect(ScriptCommand(words).paths == paths) }

  @Test(
    "The files that a script tests are found, but not those in comments or after other programs' options",
    arguments: [
      ("[ -e /a ] && exit 1", ["/a"]), ("if [[ ! -f \"/a\" ]]; then\n test -d /b;fi", ["/a", "/b"]),
      ("true # [ -e /a ]", []), ("rm -f /a", []), ("[ -e $flag ]", []),
    ])
  func testedFiles(text: String, paths: [String]) { #expect(FileTests.paths(in: text) == paths) }

  @Test("The advice to add privileges mentions a file that vipd-root would refuse", arguments: ["/tmp/a", "/run/a"])
  func privilegeAdvice(path: String) throws {
    let file = checkInput(trackers: "t: {script: [/bin/curl, -o, \(path)]}, u: {tcp: 80}", "track: [t, u]")
    let advice = try ClusterFile.parse(text: file, fileName: "f").get().trackers.map(\.privilegeAdvice)
    #expect(advice.map { $0?.hasSuffix("to /run") } == [path == "/tmp/a", nil])
  }

  @Test("`check` examines this node's trackers, hooks, and alerts, and points at their commands")
  func examinedScripts() throws {
    let file = """
      cluster: c
      nodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}]
      trackers: {t: {script: [/tracker]}}
      virtual_routers:
        - name: r
          vrid: 1
          addresses: [10.0.0.9/24]
          track: [t]
          notify:
            - {run: [/elsewhere], nodes: [b]}
            - {http: {url: "https://example.org/"}}
            - {run: [/hook]}
        - {name: s, vrid: 2, addresses: [10.0.0.8/24], notify: [/short, x]}
      alerts:
        - run: [/alert]
      """
    let programs = ProgramChecks(hostAddresses: [try #require(IPAddress("10.0.0.1"))]) { script in
      [.cannotWork(cause: "broken", advice: script.command[0])]
    }
    let outcome = ClusterFile.parse(bytes: Array(file.utf8), fileName: "f", programs: programs)
    let warnings = outcome.diagnostics.filter { $0.message.hasSuffix("cannot work on this host (a): broken") }
    #expect(warnings.map(\.hint) == ["/tracker", "/hook", "/short", "/alert"], "\(outcome.diagnostics)")
    #expect(warnings.map(\.line) == [3, 12, 13, 15])
  }

  @Test(
    "A line that stops keepalived is found",
    arguments: [
      "systemctl stop keepalived", "  pidof nginx || /usr/bin/systemctl stop keepalived.service",
      "service keepalived stop",
      "/etc/init.d/keepalived stop", "killall -9 keepalived", "pkill keepalived;", "kill $(cat /run/keepalived.pid)",
      #"pkill -f "keepalived""#, "ps -ef | grep [k]eepalived | awk '{print $2}' | xargs kill", "S=keepalived",
      "ps ax | awk '/keepalived/{print $1}' | xargs kill", "docker stop lb_keepalived_1", "pidof keepalived",
      "echo down; pkill keepalived", "echo down||pkill keepalived", "echo keepalived | xargs pkill",
      #"echo "$(pkill keepalived)""#, #"echo "a # b" && pkill keepalived"#, "[ $# = 0 ] && pkill keepalived",
      "echo down\r\npkill keepalived\r", "sv stop /etc/service/keepalived", "s6-svc -d /run/service/keepalived",
      "kill $(cat /run/keepalived/pid)", "kill $(cat /var/run/keepalived.*)", "pkill -i Keepalived",
      "pkill -f /etc/keepalived/keepalived.conf", "docker compose -f /opt/keepalived/compose.yml down",
    ])
  func stopsKeepalived(_ line: String) {
    #expect(ScriptText("#!/bin/sh\n\(line)\n").dependenceOnKeepalived(isTracker: true)?.contains("exit 1") == true)
    #expect(ScriptText(line).dependenceOnKeepalived(isTracker: false)?.contains("use a tracker") == true)
  }

  @Test(arguments: [
    "# systemctl stop keepalived", "systemctl stop nginx >>/var/log/keepalived.log",
    "killall -0 haproxy; logger keepalived",
    "service nginx start 2>/etc/keepalived/log", "pidof -x /etc/keepalived/other.sh",
    "exit 1 # not; pkill keepalived", "cd /etc/keepalived", #"echo "$(date) stop keepalived; now" | tee -a $LOG"#,
    "if true; then /usr/bin/logger -t keepalived down >&2; fi", "pidof nginx || echo keepalived moves",
    "pkill -0 nginx 2>>/var/log/keepalived.log", #"errorExit "Keepalived will fail over""#,
  ])
  func onlyMentionsKeepalived(_ line: String) {
    #expect(ScriptText(line).dependenceOnKeepalived(isTracker: true) == nil)
  }

  @Test(
    "`check` says why a tracker cannot work",
    arguments: [
      ("tcp: '10.0.0.9:80'", "checks the virtual address 10.0.0.9"),
      ("http: 'http://10.0.0.9/ping'", "checks the virtual address 10.0.0.9"),
      ("script: [/usr/bin/curl, -f, 'https://10.0.0.9:6443/']", "checks the virtual address 10.0.0.9"),
      ("unit: srv.mount", "/usr/bin/mountpoint"), ("unit: a.socket", "track the service behind it"),
      ("http: {url: 'http://a/', method: HEAD, body: OK}", "HEAD has no body"),
      ("script: [/a], root: true, user: bob", "cannot be combined"), ("tcp: 80, user: bob", "only for 'script'"),
      ("tcp: 80, primary: true, nodes: [b]", "'a' has no check with 'primary'"),
    ])
  func uselessTrackers(_ tracker: String, message: String) {
    #expect(checkOutput(trackers: "t: {\(tracker)}", "track: [t]").contains(message))
  }

  @Test("A check with `primary` cannot be combined with `connections: keep`")
  func primaryAndConnections() {
    let text = checkOutput(trackers: "t: {tcp: 80, primary: true}", "track: [t], connections: keep")
    #expect(text.contains("error: open connections would stay with the old primary"))
  }

  @Test("A check with `primary` turns failback off")
  func primaryNeverPreempts() {
    let file = ClusterFile.parse(text: checkInput(trackers: "t: {tcp: 80, primary: true}", "track: [t]"), fileName: "f")
    #expect(file.configuration?.virtualRouters[0].preemption == .never)
  }

  @Test("After a migration, `check` says what can go")
  func leftovers() {
    let text = checkOutput(nodeKeys: [", priority: 110", ", priority: 100"], "interval: 1s")
    #expect(text.contains("you can remove\n  `interval: 1s`") && text.contains("each `priority`"))
    #expect(!checkOutput(nodeKeys: [", priority: 100", ", priority: 100"], "interval: 1s").contains("each `priority`"))
    #expect(!checkOutput("preempt: false").contains("you can remove"))
  }

  @Test(
    "A check of one node's address is a warning if several nodes run it",
    arguments: [
      ("http: 'http://10.0.0.1/'", true), ("tcp: 10.0.0.1:80", true), ("tcp: 10.0.0.1:80, nodes: [n1]", false),
      ("tcp: 10.0.0.254:80", false), ("script: [/bin/ping, 10.0.0.1]", false),
    ])
  func nodeAddress(check: String, warns: Bool) {
    let file = clusterFile(
      nodes: "nodes: [{name: n1, address: 10.0.0.1}, {name: n2, address: 10.0.0.2}]",
      trackers: "trackers: {docker: {\(check)}}")
    let report = CheckReport(ClusterFile.parse(text: file, fileName: "f"))
    #expect(report.text().contains("checks the address of n1") == warns)
    #expect(report.exitCode(strict: true) == (warns ? 1 : 0))
  }

  @Test("Of a 2 MB log, only the lines that mention keepalived reach the regular expressions")
  func largeLog() {
    let log = String(repeating: "the service has changed its state\n", count: 60_000) + "  pidof keepalived\n"
    let candidates = ScriptText.candidates(in: log)
    #expect(Array(candidates.prefix(2)) == ["pidof keepalived"])
  }
}

/// What `vipctl check` prints for a cluster of the nodes a and b.
func checkOutput(nodeKeys: [String] = ["", ""], trackers: String = "", _ routerKeys: String) -> String {
  CheckReport(ClusterFile.parse(text: checkInput(nodeKeys: nodeKeys, trackers: trackers, routerKeys), fileName: "f"))
    .text()
}

private func checkInput(nodeKeys: [String] = ["", ""], trackers: String, _ routerKeys: String) -> String {
  """
  cluster: c
  nodes: [{name: a, address: 10.0.0.1\(nodeKeys[0])}, {name: b, address: 10.0.0.2\(nodeKeys[1])}]
  trackers: {\(trackers)}
  virtual_routers: [{name: r, vrid: 1, addresses: [10.0.0.9/24], \(routerKeys)}]
  """
}
