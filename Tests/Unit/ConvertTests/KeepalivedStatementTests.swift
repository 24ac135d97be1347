import Testing

@testable import Convert

/// The syntax of keepalived.conf: the examples of keepalived.conf(5), and common variations.
@Suite("The syntax of keepalived.conf")
struct KeepalivedStatementTests {
  private func read(
    _ text: String, as id: String = "main", include files: [String: String] = [:]
  ) -> KeepalivedFile {
    KeepalivedFile(reading: KeepalivedSource(file: "k.conf", text: text), configurationID: id) { pattern, _ in
      files[pattern].map { [KeepalivedSource(file: pattern, text: $0)] } ?? []
    }
  }

  /// The statements as text: `a b { c }`.
  private func outline(_ statements: [KeepalivedStatement]) -> String {
    statements.map { statement in
      statement.words.joined(separator: " ") + (statement.block.map { " { \(outline($0)) }" } ?? "")
    }.joined(separator: "; ")
  }

  private func outline(_ text: String, as id: String = "main", include files: [String: String] = [:]) -> String {
    let file = read(text, as: id, include: files)
    #expect(file.findings.isEmpty, "\(file.findings)")
    return outline(file.statements)
  }

  @Test("Blocks are read wherever their braces and comments are")
  func blocks() {
    #expect(
      outline("a b { # c\n  d e ! f\n}\n! all of it\ng { h }\ni\n{\n j 1\n k 2 }\n")
        == "a b { d e }; g { h }; i { j 1; k 2 }")
  }

  @Test("In a command, quotes keep spaces and comment characters, and adjacent parts form one word")
  func quotes() {
    let file = read("script abcd\" efg h jkl \"mnop 'a \"b\" c' \"#!\" \\\"q\\\" \"tab\\there\"")
    #expect(file.statements[0].words == ["script", "abcd efg h jkl mnop", "a \"b\" c", "#!", "\"q\"", "tab\there"])
  }

  @Test(
    "In other settings, the comment is cut first, only double quotes count, and a no-break space is a letter",
    arguments: [
      ("it's # old", ["it's"]), ("'pass!wd'", ["'pass"]), (#""ab\cd""#, [#"ab\cd"#]), ("a\\#b", ["a#b"]),
      (#""a#{b" ! c"#, ["a#{b"]), (#"a"b c"d"#, ["a", "b c", "d"]), ("a\u{a0}b\u{a0}", ["a\u{a0}b\u{a0}"]),
      ("a\r", ["a"]), ("a # b\u{2028}c", ["a"]),
    ])
  func settings(written: String, words: [String]) {
    let file = read("auth_pass \(written)\n")
    #expect(file.statements.map(\.words) == [["auth_pass"] + words] && file.findings.isEmpty)
  }

  @Test("A backslash at the end of a comment continues nothing")
  func backslashInComment() {
    #expect(outline("# old \\\na\nb ! D:\\\nc") == "a; b; c")
  }

  @Test("A comment does not end a parameter's definition, but an empty line does")
  func endOfDefinition() {
    #expect(outline("$A=a \\\n# note\nb \\\n\nc\n$A") == "c; a; b")
  }

  @Test(
    "A line with @ID applies only on that host, and one with @^ID only on the others",
    arguments: [
      ("main", "router_id one; unicast_peer { 1.2.3.5; 1.2.3.6 }"),
      ("backup", "unicast_peer { 1.2.3.4; 1.2.3.6 }"),
      ("other", "unicast_peer { 1.2.3.4; 1.2.3.5; 1.2.3.6 }"),
    ])
  func conditions(id: String, expected: String) {
    let text = """
      @main router_id one
      unicast_peer {
        @^main   1.2.3.4
        @^backup 1.2.3.5
        @^third  1.2.3.6
      }
      """
    #expect(outline(text, as: id) == expected)
  }

  @Test("Parameters are replaced with their current values, recursively; unknown ones stay")
  func parameters() {
    let text = """
      $ADDRESS_BASE=10.2.${ADDRESS_BASE_SUB}
      $ADDRESS_BASE_SUB=0
      ${ADDRESS_BASE}.100/32
      $ADDRESS_BASE_SUB=10
      ${ADDRESS_BASE}.100/32
      @main $PRIORITY=240
      @backup $PRIORITY=200
      priority $PRIORITY
      keep $UNKNOWN ${UNKNOWN} $PRIORITYx
      $IF_MAIN=@main
      $IF_MAIN garp 1
      """
    #expect(
      outline(text) == "10.2.0.100/32; 10.2.10.100/32; priority 240; keep $UNKNOWN ${UNKNOWN} $PRIORITYx; garp 1")
  }

  @Test("A parameter can hold several lines and whole blocks, and sequences repeat them")
  func templates() {
    let text = """
      $INSTANCE= \\
      vrrp_instance VI_${NUM} { \\
        virtual_router_id ${NUM} \\
        @main priority 130 \\
        @low priority 120 \\
      }
      $NUM=7
      $INSTANCE
      ~SEQ(NUM, 1, 2) $INSTANCE
      ~SEQ(N, 10, 10, 30) address 10.0.0.${N}
      """
    #expect(
      outline(text)
        == "vrrp_instance VI_7 { virtual_router_id 7; priority 130 }; "
        + "vrrp_instance VI_1 { virtual_router_id 1; priority 130 }; "
        + "vrrp_instance VI_2 { virtual_router_id 2; priority 130 }; "
        + "address 10.0.0.10; address 10.0.0.20; address 10.0.0.30")
  }

  @Test(
    "Included files are read in place, and positions name their files",
    arguments: ["include more.conf # note", "include\tmore.conf", "include  more.conf"])
  func includes(line: String) {
    let file = read("a\n\(line)\nb", include: ["more.conf": "c {\n d\n}"])
    #expect(outline(file.statements) == "a; c { d }; b")
    #expect(file.statements[1].block?[0].place == KeepalivedPlace(file: "more.conf", line: 2))
  }

  @Test(
    "Errors have a position",
    arguments: [
      ("a {\n b", "k.conf:1: warning: the block of 'a' is not closed"),
      ("a\n}\n", "k.conf:2: warning: '}' without a '{': ignored, as in keepalived"),
      ("\n{\n}\n", "k.conf:2: error: '{' without a keyword"),
      (
        "include nothing.conf",
        "k.conf:1: error: include nothing.conf: there is no such file (copy the host's whole /etc/keepalived)"
      ),
      ("$A=x $A\n$A", "k.conf:2: error: a parameter refers to itself, or a line needs 32 or more replacements"),
    ])
  func flaws(text: String, expected: String) {
    #expect(read(text).findings.first?.description == expected)
  }

  @Test("~SEQ and ~LST repeat a line for each value")
  func lists() {
    let text = "~SEQ(N, 2) a$N\n~SEQx(N, 9, 0xa) b$N\n~LST(N, x, y) c$N\n~LST({N, M}, {1, 2}) d$N $M ${_BANG}"
    #expect(outline(read(text).statements) == "a1; a2; b9; ba; cx; cy; d1 2 !")
  }

  @Test("A file that includes itself does not cause an endless loop")
  func loop() {
    let file = read("include loop.conf", include: ["loop.conf": "a\ninclude loop.conf"])
    #expect(file.findings.map(\.description) == ["loop.conf:1: error: loop.conf includes itself"])
  }
}
