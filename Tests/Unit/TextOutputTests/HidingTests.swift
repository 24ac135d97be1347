import Glibc
import Testing
import TextOutput

/// The searches for passwords and for the output of programs. Strangers choose their input, so they must be fast.
///
/// Each is compared with a slow search that is easy to read. Costs are ratios of CPU times, which are the same on a
/// slow or busy machine.
@Suite struct HidingTests {
  /// All sequences of up to `maxCount` pieces.
  private func texts(of pieces: [String], maxCount: Int) -> [String] {
    guard maxCount > 0 else { return [""] }
    return [""] + texts(of: pieces, maxCount: maxCount - 1).flatMap { text in pieces.map { text + $0 } }
  }

  /// The CPU time that this thread needs for `work` in the best of three runs, in seconds.
  private func cost(of work: () -> Void) -> Double {
    func now() -> Double {
      var time = timespec()
      clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
      return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
    var best = Double.infinity
    for _ in 1...3 {
      let start = now()
      work()
      best = min(best, now() - start)
    }
    return best
  }

  // MARK: Passwords

  private func slowlyHidingPasswords(in texts: [String]) -> [String] {
    let url = #/(://[^\s:/]*:)(?!\d+/)([^\s'"]*)@/#
    return texts.map { text in text.replacing(url) { $0.1 + String(repeating: "*", count: $0.2.count) + "@" } }
  }

  @Test("Passwords are hidden as by the regular expression")
  func passwords() {
    let pieces = ["://", ":", "/", "@", "1", "é", " ", "'"]
    let endings = texts(of: pieces, maxCount: 4)
    let urls = endings.flatMap { ["h://" + $0 + "@h", "h://u:p" + $0 + "w@h"] }
    let different = zip(urls, slowlyHidingPasswords(in: urls)).filter { url, expected in
      guard url.contains("@'") else { return url.hidingPasswords != expected }
      // The expression misses a URL that begins in another one's password, and has a quote in its user.
      return zip(url.hidingPasswords, expected).contains { $0 != $1 && $0 != "*" }
    }
    #expect(different.isEmpty)
  }

  @Test("A line full of URLs costs no more than other text", arguments: ["://:", "://:1", "://", "://:@"])
  func costOfPasswords(piece: String) {
    let hostile = "@" + String(repeating: piece, count: 1023)
    let ordinary = "@" + String(repeating: "x", count: hostile.count)
    #expect(cost { _ = hostile.hidingPasswords } < 30 * cost { _ = ordinary.hidingPasswords })
  }

  // MARK: The output of programs

  private func slowlyHidingOutput(in texts: [String], hasStrings: Bool) -> [String] {
    let output = hasStrings ? #/“(?:\\[\s\S]?|[^”\n"])*”?/# : #/“[^”\n]*”?/#
    return texts.map { $0.replacing(output, with: "“…”") }
  }

  /// The first byte of `→` is that of the marks.
  @Test("Output is hidden as by the regular expression", arguments: [false, true])
  func output(hasStrings: Bool) {
    let documents = texts(of: ["“", "”", "→", "\\", "\"", "\n", "\0"], maxCount: 4)
    let different = zip(documents, slowlyHidingOutput(in: documents, hasStrings: hasStrings)).filter { text, expected in
      ProgramOutput.hidden(in: Array(text.utf8), hasStrings: hasStrings) != Array(expected.utf8)
    }
    #expect(different.isEmpty)
  }

  @Test("Hiding the output in a history costs much less than one generic search through it")
  func costOfOutput() {
    let entry = "backup → active: “refused”" + String(repeating: " ", count: 1000)
    let history = Array(String(repeating: entry, count: 500).utf8)
    let search = cost { _ = history.firstRange(of: Array("absent".utf8)) }
    #expect(cost { _ = ProgramOutput.hidden(in: history, hasStrings: true) } < search / 3)
  }
}
