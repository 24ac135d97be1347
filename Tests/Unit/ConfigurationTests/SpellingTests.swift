import Configuration
import Testing

/// Files as Ansible, Jinja, and PyYAML write them, and as people paste them.
@Suite struct SpellingTests {
  private static let secondRouter: String = "  - {name: two, vrid: 13, addresses: [10.0.0.8/24], "

  private func expectSame(_ text: String, as clean: String) throws {
    #expect(try configuration(text) == configuration(clean))
    #expect(diagnostics(of: text).count == diagnostics(of: clean).count)
  }

  @Test(
    "Other spellings in a virtual router mean the same",
    arguments: [
      ("preempt: False", "preempt: false"), ("preempt: yes", "preempt: true"), ("lease: false", "lease: off"),
      ("lease: NO", "lease: off"), ("interval: 500 ms", "interval: 500ms"), ("notify: /bin/x", "notify: [/bin/x]"),
      ("nodes: b", "nodes: [b]"), ("notify: []", ""), ("routes: []", ""), ("interface: null", ""), ("verify:", ""),
      ("nodes: null", ""), ("notify: {run: [/bin/x], http: null, user: ~}", "notify: [/bin/x]"),
    ])
  func routerKeys(written: String, clean: String) throws {
    try expectSame(clusterFile(routerKey: written), as: clusterFile(routerKey: clean))
  }

  @Test(
    "Other spellings in a tracker mean the same",
    arguments: [
      ("{unit: nginx}", "{unit: nginx.service}"), ("{unit: php8.2-fpm}", "{unit: php8.2-fpm.service}"),
      ("{script: /bin/x}", "{script: [/bin/x]}"), ("{script: /bin/x, shell: no}", "{script: [/bin/x]}"),
      ("{tcp: 80, script: [], user: null, weight: }", "{tcp: 80}"),
    ])
  func trackerKeys(written: String, clean: String) throws {
    try expectSame(withTracker(written), as: withTracker(clean))
  }

  @Test(
    "Other endings of a file mean the same",
    arguments: [
      ("---", ""), ("---\n# end\n---", ""), ("alerts:\n#  - run: [/bin/x]", ""), ("signing: null", ""),
      ("control: {listen: false}", "control: {listen: off}"),
    ])
  func endings(written: String, clean: String) throws {
    try expectSame(clusterFile(more: written), as: clusterFile(more: clean))
  }

  @Test func oneAddressNeedsNoBrackets() throws {
    try expectSame(clusterFile().replacing("[10.0.0.9/24]", with: "10.0.0.9/24"), as: clusterFile())
  }

  @Test func namesArgumentsAndShellLinesKeepTheirMeaning() throws {
    let text = withTracker("script: [/bin/x, yes, False]").replacing("name: a,", with: "name: no,")
    let cluster = try configuration(text)
    #expect(cluster.nodes[0].name == node("no"))
    #expect(cluster.trackers[0].kind == .script(.program(path: "/bin/x", arguments: ["yes", "False"])))
    #expect(
      try configuration(withTracker("script: /bin/x", "shell: true")).trackers[0].kind == .script(.shell("/bin/x")))
  }

  @Test(
    "Values that are ambiguous or unsafe to guess are errors",
    arguments: [
      Case(clusterFile(routerKey: "password:"), "13:5: error: 'password' has no value"),
      Case(clusterFile(routerKey: "password: null"), "13:5: error: 'password' has no value"),
      Case(clusterFile(routerKey: "nodes:"), "13:5: error: 'nodes' has no value"),
      Case(clusterFile(routerKey: "notify: {run: [/x], when: []}"), "13:31: error: 'when' is empty"),
      Case(clusterFile(routerKey: "notify: /bin/x y"), "13:13: error: 'notify' must be a list, not '/bin/x y'"),
      Case(clusterFile(routerKey: "colour: null"), "13:5: error: unknown key 'colour'"),
      Case(clusterFile(more: "signing:"), "13:9: error: missing key 'keys'"),
      Case(
        withTracker("script: /bin/x;y"),
        "7:13: error: 'script' must be a list of a program and its arguments, not '/bin/x;y'"),
      Case(
        withTracker("http: {url: http://a, host: 'https://b/'}"),
        "7:33: error: 'host' must be a host name, not 'https://b/'"),
      Case(withTracker("http: {url: http://a, host: 'b:8080'}")),
    ])
  func ambiguous(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  // MARK: Aliases

  @Test func anAliasRepeatsItsAnchor() throws {
    let text = clusterFile(more: Self.secondRouter + "track: *id001}").replacing("track: [", with: "track: &id001 [")
    try expectSame(text, as: clusterFile(more: Self.secondRouter + "track: [docker]}"))
  }

  @Test func ownKeysOverrideMergedOnesAndEarlierOnesOverrideLaterOnes() throws {
    let merging = Self.secondRouter + "<<: [*first, {track: [], lease: off}]}"
    let text = clusterFile(more: merging).replacing("- name: web", with: "- &first\n    name: web")
    try expectSame(text, as: clusterFile(more: Self.secondRouter + "track: [docker], lease: off}"))
  }

  @Test(
    "A wrong alias is reported where it is used",
    arguments: [
      Case(
        clusterFile(cluster: "cluster: &c test", more: "    interval: *c"),
        "13:15: error: 'interval' must be a duration from 10ms to 40.95s, not 'test'"),
      Case(clusterFile(routerKey: "<<: x"), "13:9: error: '<<' must be a mapping, or an alias of one, not 'x'"),
      Case(
        clusterFile(routerKey: "nodes: &n [a, *n]"), "13:19: error: this alias (*name) has no anchor (&name) before it"),
    ])
  func wrongAliases(_ example: Case) {
    #expect(diagnostics(of: example.text) == example.expected)
  }

  @Test func aliasesAreLimitedInSizeAndDepth() {
    func message(levels: Int, copies: Int) -> String? {
      let lines = (1...levels).map { "a\($0): &a\($0) [\(String(repeating: "*a\($0 - 1), ", count: copies))]\n" }
      return ClusterFile.parse(text: "a0: &a0 x\n" + lines.joined(), fileName: "f").diagnostics.first?.message
    }
    #expect(message(levels: 10, copies: 10) == "the aliases expand to more than 262144 bytes")
    #expect(message(levels: 100, copies: 1) == "invalid YAML: nested more than 16 levels deep")
  }

  @Test func theLogDoesNotQuoteAMergedHook() {
    let first = "  - &first {notify: {http: {url: 'htps://a/s3cret'}}, name: web, vrid: 1, addresses: [10.0.0.9/24]}\n"
    let text = clusterFile(routers: "virtual_routers:\n" + first + Self.secondRouter + "<<: *first}")
    let logged = ClusterFile.parse(text: text, fileName: "f").diagnostics.map(\.description)
    #expect(logged.count == 2 && !logged.joined().contains("s3cret"), "\(logged)")
  }

  // MARK: Characters

  @Test("Only comments may have another encoding", arguments: [[0xfc, 0x72], [0xd6, 0xf7, 0xbd, 0xda]] as [[UInt8]])
  func otherEncodings(foreign: [UInt8]) throws {
    func parse(_ text: String) -> ClusterFile.Outcome {
      let bytes = text.utf8.flatMap { $0 == UInt8(ascii: "%") ? foreign : [$0] }
      return ClusterFile.parse(bytes: bytes, fileName: "f")
    }
    #expect(try parse("# %\n" + withTracker("process: dockerd # %")).get() == configuration(clusterFile()))
    for value in ["process: xx%", "process: 'x%'", "process: '#%'"] {
      #expect(parse("# %\n" + withTracker(value)).diagnostics.map(\.description) == [Self.notUTF8])
    }
  }

  private static let notUTF8: String = "f:8:16: error: not UTF-8 (save the file in UTF-8)"

  @Test(
    "Pasted characters are named, also if they break the syntax",
    arguments: [
      ("process: “nginx”", "7:14: error: a typographic quote (U+201C)"),
      ("script: [/bin/x, ‘a b’]", "7:22: error: a typographic quote (U+2018)"),
      ("script: “a: b”", "7:13: error: a typographic quote (U+201C)"),
      ("file: /run/x\u{a0} # flag", "7:17: error: a no-break space (U+00A0)"),
      ("process:\u{a0}x\n    rise: 2", "7:13: error: a no-break space (U+00A0)"),
      ("process: 'x'\u{a0}", "7:17: error: a no-break space (U+00A0)"),
      ("process: x\u{200b}", "7:15: error: an invisible character (U+200B)"),
    ])
  func pasted(line: String, expected: String) {
    #expect(diagnostics(of: withTracker(line)) == [expected + " is not allowed outside quotes"])
  }

  @Test func quotesAndCommentsMayHavePastedCharacters() throws {
    let cluster = try configuration(withTracker("script: [/bin/x, '“a\u{a0}b”', 👨\u{200d}💻] # “c”"))
    #expect(cluster.trackers[0].kind == .script(.program(path: "/bin/x", arguments: ["“a\u{a0}b”", "👨\u{200d}💻"])))
    let broken = diagnostics(of: withTracker("script: ['“a”', @] # “c”"))
    #expect(broken.count == 1 && broken[0].contains("invalid YAML"), "\(broken)")
  }

  @Test func aliasesRepeatNoErrorWithoutLimit() {
    let keys = (0..<100).map { "k\($0): 1" }.joined(separator: ", ")
    let found = diagnostics(of: clusterFile() + "\nalerts: [&m {\(keys)}, *m, *m]\n")
    #expect(found.count == 101 && found[0].contains("only 100 of "), "\(found.prefix(2))")
  }

  @Test func anApostropheIsText() throws {
    let cluster = try configuration(withTracker("script: [/bin/x, it’s]"))
    #expect(cluster.trackers[0].kind == .script(.program(path: "/bin/x", arguments: ["it’s"])))
  }

  @Test func aCodeFenceIsNamed() {
    #expect(diagnostics(of: "```yaml\n" + clusterFile() + "```\n") == ["1:1: error: a Markdown code fence is not YAML"])
  }

  // MARK: Writing

  @Test(
    "A password that other tools would not read as a string is written in quotes",
    arguments: [("012345", true), ("0b101", true), ("no", true), ("NULL", true), ("a b", true), ("abc123", false)])
  func writtenPassword(password: String, isQuoted: Bool) throws {
    let cluster = try configuration(clusterFile(more: "    version: 2\n    password: '\(password)'"))
    #expect(cluster.fileText.contains(isQuoted ? "password: \"\(password)\"\n" : "password: \(password)\n"))
  }
}
