import Testing

@testable import Configuration

/// Ordinary slips in a cluster file: each gets a remark that names its cause, and its correct neighbors get none.
struct SlipTests {
  private static let clean = """
    cluster: web
    nodes: [{name: a, address: 192.168.20.11}, {name: b, address: 192.168.20.12}]
    trackers:
      site: {http: {url: "http://127.0.0.1/"}}
      app:
        process: nginx
    virtual_routers:
      - name: main
        vrid: 20
        addresses: [192.168.20.10/24]
        track: [site, app]

    """

  private func expect(_ text: String, saying words: String?, at place: SourceLocation = #_sourceLocation) {
    let remarks = ClusterFile.parse(text: text, fileName: "").diagnostics.map { "\($0.message); \($0.hint ?? "")" }
    #expect(
      remarks.map { $0.contains(words ?? "") } == (words == nil ? [] : [true]), "\(remarks)", sourceLocation: place)
  }

  @Test(
    "A check that passes without its service",
    arguments: [
      ("[/usr/bin/curl, -s, 'http://127.0.0.1/']", "--fail"), ("[/usr/bin/env, curl, localhost]", "--fail"),
      ("[/usr/bin/timeout, 2, curl, --fail-early, localhost]", "--fail"),
      ("[/bin/bash, -c, 'curl -s localhost &>/dev/null || exit 1']", "--fail"),
      ("[/bin/sh, -c, 'LANG=C curl -s localhost >/dev/null; if [ $? -ne 0 ]; then exit 1; fi']", "--fail"),
      ("[/usr/bin/curl, -o/tmp/foo, localhost]", "--fail"), ("[/bin/sh, -c, 'curl >/dev/null --fail localhost']", nil),
      ("[/bin/sh, -c, 'curl -f localhost && curl https://a.example/']", nil),
      ("[/bin/sh, -c, 'curl $OPTS localhost']", nil),
      ("[/bin/bash, -c, '(( $(ps aux | grep -c nginx) > 1 ))']", nil),
      ("[/usr/bin/timeout, 2, /bin/sh, -c, 'ps aux | grep nginx']", "finds itself"),
      ("[/bin/sh, -c, 'pgrep -x nginx || echo down']", "last command"),
      ("[/bin/sh, -c, 'pgrep -x nginx && echo up']", nil),
      ("[/bin/sh, -c, 'curl -f localhost/?a=1&b=2']", "last command"),
      ("[/bin/sh, -c, 'curl -f localhost | head -1']", "last command"),
      ("[/bin/bash, -o, pipefail, -c, 'curl -f localhost | head -1']", nil),
      ("[/usr/bin/curl, -fsS, localhost]", nil), ("[/usr/bin/curl, --fail-with-body, localhost]", nil),
      ("[/usr/bin/curl, 'ftp://127.0.0.1/']", nil), ("[/bin/sh, -c, 'curl -s localhost | grep -q OK']", nil),
      (#"[/bin/sh, -c, '[ "$(curl -w %{http_code} localhost)" = 200 ]']"#, nil),
      ("[/bin/bash, -c, 'ps aux | grep nginx']", "finds itself"),
      ("[/usr/bin/env, bash, -eo, pipefail, -c, 'ps aux | grep nginx']", "finds itself"),
      ("[/bin/sh, -c, -e, 'pgrep -x nginx &>/dev/null']", "background job"),
      ("[/bin/bash, -c, 'ps aux | grep [n]ginx']", nil), ("[/bin/bash, -c, 'pgrep -x nginx &>/dev/null']", nil),
      ("[/bin/bash, /opt/check, -c, 'ps aux | grep nginx']", nil),
    ] as [(String, String?)])
  func script(command: String, remark: String?) {
    expect(Self.clean.replacing("process: nginx", with: "script: \(command)"), saying: remark)
  }

  @Test(
    "A further key",
    arguments: [
      ("    notify:\n      - /usr/bin/sync\n      - /usr/bin/logger", "an argument of the first"),
      ("    notify:\n      - [/usr/bin/sync]\n      - [/usr/bin/logger]", nil),
      ("    notify:\n      run:\n        - /usr/bin/nice\n        - /usr/bin/sync", nil),
      ("    notify:\n      - /bin/sh\n      - /etc/hook.sh", nil),
      ("    notify:\n      - /bin/true\n      - /bin/echo\n      - hi", "an argument of the first"),
      ("    notify: [/usr/bin/nice, /usr/bin/sync]", nil),
      ("    notify: {http: {url: 'https://a.example/', body: $node}}", "write '${node}'"),
      ("alerts: [{http: {url: 'https://a.example/'}}]", "the same for each alert"),
      ("alerts: [{http: {url: 'https://a.example/${cluster}'}}]", "the same for each alert"),
      ("alerts: [{http: {url: 'https://a.example/${level}', body: $status}}]", "write '${status}'"),
      ("alerts: [{http: {url: 'https://a.example/${level}', body: 'costs $5'}}]", nil),
      ("alerts: [{run: [/usr/bin/curl, -d, '${status}', localhost]}]", "as they are"),
      ("alerts: [{run: [/bin/sh, -c, 'logger $VIPD_STATUS']}]", nil), ("    interval: 300", "write '300ms'"),
      ("    interval: 300m", "write '300ms'"), ("    verify: {tcp:443}", "a blank after the key: 'tcp: "),
      ("    verify:\n      tcp:443", "a blank after the key: 'tcp: "),
      ("    verify: {tcp: 443}\n    failover: true", "belongs below 'verify'"),
      ("    priority: 100", "below 'nodes'"), ("    alerts: []", "one level up, beside 'virtual_routers'"),
    ] as [(String, String?)])
  func key(lines: String, remark: String?) { expect(Self.clean + lines, saying: remark) }

  @Test(
    "A wrong value",
    arguments: [
      ("10/24", "0/24", "the network's own address"), ("10/24", "255/24", "broadcast"), ("10/24", "10/240", "1 to 32"),
      ("10/24", "10/24 192.168.20.9/24", "commas"), ("10/24", "10/24 dev eth0", "interface: NAME"),
      ("10/24", "10 255.255.255.0", "write '192.168.20.10/24'"), ("10/24", "10 /24", "remove the blank"),
      ("192.168.20.12", "127.0.1.1", "loopback"), ("[site, app]", "site, app", "brackets"),
      ("[site, app]", "[site app]", "commas"), ("127.0.0.1/\"", "127.0.0.1/\", fall: 3", "one level up, beside 'http'"),
    ])
  func value(right: String, wrong: String, remark: String) {
    expect(Self.clean.replacing(right, with: wrong), saying: remark)
  }
}
