import Testing
import TextOutput

/// The format of durations, and text that fits the width of a terminal.
@Suite struct TextOutputTests {
  @Test(arguments: [
    (Duration.zero, "0 ms"), (.milliseconds(-3), "0 ms"), (.milliseconds(35), "35 ms"), (.microseconds(999_700), "1 s"),
    (.milliseconds(1005), "1.01 s"), (.milliseconds(3100), "3.1 s"), (.milliseconds(3124), "3.12 s"),
    (.milliseconds(31_249), "31.2 s"), (.seconds(60), "1 min"), (.seconds(252), "4 min 12 s"),
    (.milliseconds(3_599_990), "1 h"), (.seconds(11_100), "3 h 5 min"), (.seconds(187_200), "2 d 4 h"),
    (.seconds(86_460), "1 d"),
  ])
  func durationsInWords(_ duration: Duration, _ words: String) { #expect(duration.inWords == words) }

  @Test(
    "A range of durations is written in its shortest form",
    arguments: [
      (Duration.zero ... .zero, "none"), (.zero ... .milliseconds(1060), "≤ 1.06 s"),
      (.milliseconds(63) ... .milliseconds(63), "63 ms"), (.milliseconds(63) ... .milliseconds(1060), "63 ms–1.06 s"),
      (.milliseconds(2060) ... .milliseconds(3060), "2.06–3.06 s"),
      (.seconds(62) ... .seconds(123), "1 min 2 s–2 min 3 s"),
    ])
  func ranges(_ range: ClosedRange<Duration>, _ words: String) { #expect(range.inWords == words) }

  @Test(
    "A duration is written as in the cluster file",
    arguments: [
      (Duration.zero, "0s"), (.milliseconds(500), "500ms"), (.microseconds(1500), "1.5ms"),
      (.milliseconds(1500), "1.5s"),
      (.seconds(90), "90s"), (.seconds(1800), "30m"), (.seconds(7200), "2h"), (.microseconds(60_000_001), "60.000001s"),
    ])
  func fileNotation(_ duration: Duration, _ text: String) { #expect(duration.written == text) }

  @Test("A timestamp is in UTC, with the given number of decimals")
  func timestamps() {
    let time = Duration.seconds(1_772_366_400) + .microseconds(50_003)
    #expect(time.timestamp() == "2026-03-01T12:00:00.050Z")
    #expect(time.timestamp(decimals: 6) == "2026-03-01T12:00:00.050003Z")
  }

  @Test(
    "A word for the shell has each quote escaped, even one that forms a character with its neighbor",
    arguments: [
      ("/bin/true", "/bin/true"), ("", "''"), ("a b", "'a b'"), ("it's", #"'it'\''s'"#),
      ("a'\u{301};id", "'a'\\''\u{301};id'"), ("\u{600}';id", "'\u{600}'\\'';id'"),
    ])
  func shellWords(_ text: String, _ word: String) { #expect(text.shellWord == word) }

  @Test("Text wraps at spaces, and inside words that are too wide")
  func wraps() {
    #expect("one two three".wrapped(to: 7) == ["one two", "three"])
    #expect("a sentencewithoutspaces b".wrapped(to: 8) == ["a", "sentence", "withouts", "paces b"])
    #expect("".wrapped(to: 8) == [""])
    #expect("コンテナ".wrapped(to: 3) == ["コ", "ン", "テ", "ナ"])
    #expect("コ".wrapped(to: 1) == ["コ"])
  }

  @Test("A line for a pipe stays whole, however many words it has")
  func wrapsLongLine() {
    let line = Array(repeating: "word", count: 100_000).joined(separator: " ")
    #expect(line.wrapped(to: .max) == [line])
  }

  @Test("Text that is too wide ends with an ellipsis")
  func truncates() {
    #expect("swarm1".truncated(to: 6) == "swarm1")
    #expect("swarm1".truncated(to: 5) == "swar…")
    #expect("コンテナ".truncated(to: 4) == "コ…")
    #expect("x".truncated(to: 0) == "")
  }
}
