import Testing

@testable import Configuration

/// Values as people type them get the clean file's result, or a message that names the cause.
struct TypedFileTests {
  private static let clean = """
    cluster: c
    nodes: [{name: a, address: 10.0.10.31}]
    trackers:
      web: {tcp: 80, interval: 2s, weight: -50}
    virtual_routers:
      - name: main
        vrid: 12
        addresses: [10.0.10.39/24]
        track: [web]

    """

  private func parse(_ old: String, _ new: String) -> ClusterFile.Outcome {
    ClusterFile.parse(text: Self.clean.replacing(old, with: new), fileName: "f")
  }

  @Test(arguments: [
    ("2s", "2sec"), ("2s", "2 seconds"), ("2s", "2000msec"), ("/24", "/255.255.255.0"), ("-50", "\u{2013}50"),
    ("-50", "\u{2212}50"), ("vrid: 12", "vrid: 12\n    interface: NULL"), ("vrid: 12", "vrid: 12\n    nodes: Null"),
  ])
  func sameMeaning(old: String, new: String) throws {
    #expect(try parse(old, new).get() == parse(old, old).get())
  }

  @Test(arguments: [
    ("2s", "0.5", "add the unit"), ("/24", "/255.0.255.0", "netmask"), ("10.0.10.31", "10.0.010.31", "leading zeros"),
    ("10.39/24", "10.039/24", "leading zeros"), ("vrid: 12", "vrid: 012", "leading zeros"),
    ("vrid: ", "vrid\u{ff1a}", "full-width colon"), ("tcp: ", "tcp\u{ff1a}", "full-width colon"),
    ("tcp: 80", "<<: {tcp: 80}, <<: {tcp: 81}", "second merge key"),
  ])
  func cause(old: String, new: String, cause: String) {
    let outcome = parse(old, new)
    #expect(outcome.configuration == nil && "\(outcome.diagnostics)".contains(cause), "\(outcome.diagnostics)")
  }

  @Test(
    "The log does not quote what a comma has cut off a secret",
    arguments: ["password: Qxz,Zkw", "password: Qxz, Zkw,Zkw", "password: Qxz,Zkw: 1", "url: http://h/Qxz,Zkw"])
  func comma(value: String) {
    let text = "cluster: c\nnodes: [{name: a, address: 10.0.10.31}]\nvirtual_routers: [{name: m, vrid: 1, \(value)}]"
    let log = "\(ClusterFile.parse(text: text, fileName: "f").diagnostics)"
    #expect(log.contains("unknown key") && !log.contains("Zkw") && !log.contains("Qxz"), "\(log)")
    #expect(value.hasSuffix("1") || log.contains("quotation marks"), "\(log)")
  }

  @Test(arguments: ["script: mysqladmin -pQxz,Zkw", "http: 'http://127.0.0.1/', body: Qxz,Zkw"])
  func commaInAnAlias(check: String) {
    let text = "cluster: c\nnodes: [{name: a, address: 10.0.10.31}]\ntrackers:\n  a: &a {\(check)}\n  b: *a"
    let log = "\(ClusterFile.parse(text: text, fileName: "f").diagnostics)"
    #expect(log.contains("unknown key") && !log.contains("Zkw"), "\(log)")
  }

  @Test("The log quotes nothing of a large alias")
  func largeAlias() {
    let entries = (0..<300).map { number in "{\"Zkw' \(number)\": 1}" }.joined(separator: ", ")
    let text = "cluster: c\nnodes: [{name: a, address: 10.0.10.31}]\nx: &a [\(entries)]\nalerts: *a"
    let log = "\(ClusterFile.parse(text: text, fileName: "f").diagnostics)"
    #expect(log.contains("unknown key '…'") && !log.contains("Zkw"), "\(log)")
  }

  @Test(arguments: [
    ("LOG_TAG=\"keepalived-check\"\nlogger -t \"$LOG_TAG\" down", false), ("LOG_TAG=keepalived-check", false),
    ("mysql -u keepalived -e 'select 1'", false), ("curl -A keepalived -fs http://127.0.0.1/ | grep -q ok", false),
    ("S=keepalived; systemctl stop $S", true), ("TAG=keepalived-check\npkill ${TAG%-check}", true),
    ("PID=keepalived.pid\nkill $(cat /run/$PID)", true),
    ("A=keepalived\nB=$A\npkill $B", true), ("S=keepalived\n. /etc/stop", true), ("pkill -u keepalived", true),
    ("curl -A keepalived -s x | xargs kill", true), ("curl -A keepalived x || pkill keepalived", true),
  ])
  func mentionOfKeepalived(script: String, isRefused: Bool) {
    #expect((ScriptText(script).dependenceOnKeepalived(isTracker: true) != nil) == isRefused)
  }
}
