import Repository
import Testing
import TextOutput

@testable import Configuration

/// Diagnostics exactly as a terminal shows them.
@Suite struct RenderingTests {
  private func report(_ text: String) -> CheckReport {
    CheckReport(ClusterFile.parse(text: text, fileName: "vipd.yaml"))
  }

  @Test("The prediction says that it assumes 0 in a weight file", arguments: ["", ", holds: weight"])
  func weightFile(option: String) {
    let text = report(clusterFile(trackers: "trackers: {docker: {file: {path: /run/load\(option)}}}")).text()
    #expect(text.contains("takes over") && text.contains("assumes 0 in /run/load") == !option.isEmpty, "\(text)")
  }

  @Test("An error is shown with its line, a caret, and a hint")
  func errors() {
    let text = report(
      clusterFile(
        nodes: "nodes:\n  - {name: a, address: 10.0.0.1}\n  - {name: b, adress: 10.0.0.2}",
        more: "    intervall: 1s")
    ).text()
    #expect(
      text == """
        vipd.yaml:4:15: error: unknown key 'adress'
         4 |   - {name: b, adress: 10.0.0.2}
           |               ^
           = hint: did you mean 'address'?

        vipd.yaml:13:5: error: unknown key 'intervall'
         13 |     intervall: 1s
            |     ^
            = hint: did you mean 'interval'?

        vipd.yaml: rejected, 2 errors

        """)
  }

  @Test("The summary of a good file says who takes over after each failure")
  func theDesignsFile() throws {
    #expect(
      CheckReport(try load(fixture: "design")).text().replacing(Repository.root, with: "").replacing(
        "/Tests/Unit/ConfigurationTests/Fixtures/", with: "") == """
          cluster swarm-prod
            swarm1  10.0.10.31  priority 200
            swarm2  10.0.10.32  priority 150
            swarm3  10.0.10.33  priority 100

          virtual router ingress: 10.0.10.39/24
            VRID 12, advertised every 1s
            held by swarm1 (200), then swarm2 (150), then swarm3 (100)
            if swarm1 dies, swarm2 takes over within 3.41 s
            tracks docker: process dockerd, weight -120
              docker fails on swarm1: 200 → 80, swarm2 (150) takes over
              docker fails on swarm2 (swarm1 away): 150 → 30, swarm3 (100) takes over
            tracks proxy: script /usr/local/bin/check-site --port 443 every 1s, up after 2 successes, weight -101, computed
              proxy fails on swarm1: 200 → 99, swarm2 (150) takes over
              proxy fails on swarm2 (swarm1 away): 150 → 49, swarm3 (100) takes over

          if no host runs keepalived, you can remove
            `interval: 1s`, which is the default
            each `priority`, and each `weight` except 0: the order of the nodes is enough

          design.yaml: good

          """)
  }

  @Test(
    "A short interval gets a note unless connections are kept",
    arguments: [
      ("interval: 300ms", "note: a pause of more than", true),
      ("interval: 300ms, connections: keep", "note:", false),
    ])
  func pauses(keys: String, words: String, isShown: Bool) {
    let file = """
      cluster: test
      nodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}]
      virtual_routers: [{name: web, vrid: 1, addresses: [10.0.0.9/24], \(keys)}]
      """
    #expect(report(file).text().contains(words) == isShown)
  }

  @Test func colorsOnlyOnRequest() {
    let bad = report("cluster: [x]\n")
    #expect(!bad.text().contains("\u{1b}"))
    #expect(bad.text(TextStyle(isColored: true)).contains("\u{1b}[1;31merror:\u{1b}[0m"))
    #expect(bad.text(TextStyle(isColored: true)).contains("\u{1b}[1;31m^\u{1b}[0m"))
    #expect(report(clusterFile()).text(TextStyle(isColored: true)).hasSuffix("\u{1b}[32mvipd.yaml: good\u{1b}[0m\n"))
  }

  @Test func aLongLineIsCutAroundThePlace() {
    let long = Diagnostic(
      severity: .error, file: "f", position: SourcePosition(line: 7, column: 301), message: "m",
      sourceLine: String(repeating: "a", count: 300) + "X" + String(repeating: "b", count: 300))
    let lines = long.rendered().split(separator: "\n").map(String.init)
    #expect(lines[1] == " 7 | …" + String(repeating: "a", count: 55) + "X" + String(repeating: "b", count: 54) + "…")
    #expect(lines[2].count == lines[1].prefix(while: { $0 != "X" }).count + 1)
  }

  @Test func tabsKeepTheCaretInPlaceAndControlsAreNotPrinted() {
    let diagnostic = Diagnostic(
      severity: .warning, file: "f", position: SourcePosition(line: 1, column: 4), message: "m",
      sourceLine: "\ta\u{1b}b\u{202e}")
    #expect(diagnostic.rendered() == "f:1:4: warning: m\n 1 | \ta\u{fffd}b\u{fffd}\n   | \t  ^")
  }

  @Test func oneLineForALog() {
    #expect(
      report(clusterFile(routerKey: "intervall: 1s")).outcome.diagnostics.map(\.description)
        == ["vipd.yaml:13:5: error: unknown key 'intervall' (did you mean 'interval'?)"])
  }

  @Test("An error exits with 1, and a warning only in strict mode")
  func exitCodes() {
    let good = report(clusterFile())
    let warned = report(clusterFile(trackers: "trackers: {docker: {process: a}, unused: {process: b}}"))
    let bad = report("")
    #expect([good, warned, bad].map { $0.exitCode() } == [0, 0, 1])
    #expect([good, warned, bad].map { $0.exitCode(strict: true) } == [0, 1, 1])
  }

  @Test("The JSON report has the cluster, its failover cases, and the diagnostics")
  func json() {
    #expect(
      report(clusterFile(trackerKey: "weight: -5")).json() == """
        {
          "cluster" : {
            "name" : "test",
            "nodes" : [
              {
                "addresses" : [
                  "10.0.0.1"
                ],
                "name" : "a",
                "priority" : 250
              },
              {
                "addresses" : [
                  "10.0.0.2"
                ],
                "name" : "b",
                "priority" : 240
              }
            ],
            "virtual_routers" : [
              {
                "addresses" : [
                  "10.0.0.9/24"
                ],
                "failover_cases" : [
                  {
                    "dead_host_seconds" : 3.0625,
                    "holder" : "a",
                    "next" : "b",
                    "next_priority" : 240,
                    "priority" : 250,
                    "trackers" : [
                      {
                        "computed" : false,
                        "moves" : false,
                        "name" : "docker",
                        "priority_after" : 245,
                        "weight" : -5
                      }
                    ]
                  },
                  {
                    "holder" : "b",
                    "priority" : 240,
                    "trackers" : [
                      {
                        "computed" : false,
                        "moves" : false,
                        "name" : "docker",
                        "priority_after" : 235,
                        "weight" : -5
                      }
                    ]
                  }
                ],
                "interval_ms" : 1000,
                "name" : "web",
                "vrid" : 12
              }
            ]
          },
          "diagnostics" : [
            {
              "column" : 5,
              "details" : [
                "without failures, a has 250 and holds the address; b is next with 240",
                "docker fails on a: 250 → 245, b (240) does not take over"
              ],
              "hint" : "a weight that would work: docker -11; or leave 'weight' out, and vipd finds what works",
              "line" : 13,
              "message" : "virtual router 'web': as written, no failure of a check can move the address",
              "severity" : "warning"
            }
          ],
          "errors" : 0,
          "file" : "vipd.yaml",
          "ok" : true,
          "warnings" : 1
        }

        """)
  }
}
