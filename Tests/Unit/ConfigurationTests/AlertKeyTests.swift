import Configuration
import Testing

/// The key `alerts` takes the entries of `notify`, with its own placeholders, and without roles.
struct AlertKeyTests {
  @Test(arguments: [
    ("{http: {url: 'https://ntfy.sh/topic', body: '${status}'}}", "changes of the status go to ntfy.sh\n"),
    ("{http: {url: 'htps://a/b'}}", "not 'htps://a/b'"),
    ("{run: [./mail]}", "not './mail'"),
    ("{run: [/bin/mail], when: active}", "unknown key 'when'"),
    ("{run: [/bin/mail], retry: true}", "unknown key 'retry'"),
    ("{run: [/bin/mail], nodes: [a]}", "unknown key 'nodes'"),
    ("{http: {url: 'https://a/', body: '${reason}'}}", "unknown placeholder '${reason}'"),
    ("{http: {url: 'https://a/'}, root: true}", "'root' is only for 'run'"),
    ("{http: {url: 'http://a/${secret}', secret: {file: /token}}}", "the secret is sent in clear text"),
  ])
  func report(entry: String, expected: String) {
    let outcome = ClusterFile.parse(text: clusterFile() + "\nalerts: [\(entry)]", fileName: "f")
    #expect(CheckReport(outcome).text().contains(expected))
    guard let cluster = outcome.configuration else { return }
    #expect(ClusterFile.parse(text: cluster.fileText, fileName: "f").configuration == cluster)
  }

  @Test("A node that the file no longer names has no alerts")
  func removedNode() throws {
    let outcome = ClusterFile.parse(text: clusterFile() + "\nalerts: [{run: [/bin/mail]}]", fileName: "f")
    var cluster = try #require(outcome.configuration)
    let name = cluster.nodes[0].name
    #expect(cluster.alerts(on: name).count == 1)
    cluster.nodes.removeFirst()
    #expect(cluster.alerts(on: name).isEmpty)
  }

  @Test(
    "A logged error repeats no value and no unknown key of an alert or a hook",
    arguments: [
      "[{http: {url: 'htps://ntfy.sh/s3cret'}}]", "[{http: {url: ntfy.sh/s3cret}}]", "[{http: {url: s3cret}}]",
      "[{http: {url: 'https://ntfy.sh:s3cret'}}]", "[{http: {url:https://ntfy.sh/s3cret}}]",
      "[{http: 'https://ntfy.sh/s3cret'}]", "['https://ntfy.sh/s3cret']", "'https://ntfy.sh/s3cret'",
      "[{http: {secret: s3cret}}]", "[{http: {headers: 'Authorization: Bearer s3cret'}}]", "[{s3cret}]",
      "[{http: {headers: {Bearer s3cret}}}]", "[{http: {headers: {s3cret}}}]", "[{s3cret: 1, s3cret: 2}]",
      "[{http: {url: 'https://a/${s3cret}'}}]", #"[{run: ["curl -H 'a' s3cret"]}]"#, "[{run: curl s3cret}]",
      "[{http: {secret: {credential: 'a/s3cret'}}}]", "[{user: 'a s3cret'}]",
    ])
  func mistypedURL(value: String) {
    for text in ["alerts: \(value)", "virtual_routers: [{notify: \(value)}]"] {
      let log = ClusterFile.parse(text: text, fileName: "f").diagnostics.map(\.description).joined()
      #expect(log.contains("'…'") && !log.contains("s3cret"), "\(log)")
    }
  }

  @Test(
    "A logged error does not repeat a mistyped password or signing key",
    arguments: [
      "virtual_routers: [{password: {s3cret}}]", "virtual_routers: [{password: {credential: a/s3cret}}]",
      "virtual_routers: [{password:s3cret}]", "virtual_routers: [{password s3cret}]",
      "signing: s3cret", "signing: {s3cret}", "signing: {keys: {1: {file: s3cret}}}", "signing: {active: s3cret}",
    ])
  func mistypedSecret(text: String) {
    let diagnostics = ClusterFile.parse(text: text, fileName: "f").diagnostics
    let log = diagnostics.map(\.description).joined()
    #expect(log.contains("'…'") && !log.contains("s3cret"), "\(log)")
    #expect(diagnostics.map(\.message).joined().contains("s3cret"))
  }

  @Test("A logged error keeps its position and its hint, and errors in other sections keep their quotations")
  func position() {
    let text = "alerts: [{http: {ulr: s3cret}}]\ncontrl: {}\n" + clusterFile()
    #expect(
      ClusterFile.parse(text: text, fileName: "f").diagnostics.map(\.description) == [
        "f:1:18: error: unknown key '…' (did you mean 'url'?)",
        "f:2:1: error: unknown key 'contrl' (did you mean 'control'?)",
      ])
  }

  @Test(
    "A logged error does not repeat the URL of a check, but `vipctl check` shows it",
    arguments: [
      "{http: 'htps://a/s3cret'}", "{http: a/s3cret}", "{http: {url: 'http://a:b/?t=s3cret'}}",
      "{http: {url:http://a/s3cret}}", "{tcp: 'http://a/s3cret'}",
    ])
  func rejectedCheckURL(tracker: String) {
    let diagnostics = ClusterFile.parse(text: "trackers: {t: \(tracker)}", fileName: "f").diagnostics
    let log = diagnostics.map(\.description).joined()
    #expect(log.contains("'…'") && !log.contains("s3cret"), "\(log)")
    #expect(diagnostics.map(\.message).joined().contains("s3cret"))
  }
}
