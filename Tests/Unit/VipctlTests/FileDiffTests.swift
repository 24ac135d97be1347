import Testing

@testable import ControlTool

/// The lines that `apply` and `edit` show before they ask.
struct FileDiffTests {
  private func diff(_ old: String, _ new: String) -> [String] {
    let text = FileDiff(from: Array(old.utf8), to: Array(new.utf8)).text(oldName: "old", newName: "new")
    return text.split(separator: "\n").dropFirst(2).map(String.init)
  }

  @Test(
    "The hunks are those of `diff -u`",
    arguments: [
      ("a\nb\nc\n", "a\nx\nc\n", "@@ -1,3 +1,3 @@| a|-b|+x| c"),
      ("", "a\n", "@@ -0,0 +1,1 @@|+a"),
      ("a\n\nb\n", "", "@@ -1,3 +0,0 @@|-a|-|-b"),
      ("a\nb\nc\n", "b\nc\na\n", "@@ -1,3 +1,3 @@|-a| b| c|+a"),
      (
        "0\n1\n2\n3\n4\n5\n6\n7\n8\n", "1\n2\n3\n4\n5\n6\n7\n9\n",
        "@@ -1,4 +1,3 @@|-0| 1| 2| 3|@@ -6,4 +5,4 @@| 5| 6| 7|-8|+9"
      ),
      ("a\nb\n", "\u{feff}a\r\nx\r\n", "@@ -1,2 +1,2 @@| a|-b|+x"),
      ("a\nb\n", "\u{feff}a\r\nb", "(only the line ends or the encoding differ)"),
    ])
  func hunks(old: String, new: String, expected: String) { #expect(diff(old, new).joined(separator: "|") == expected) }

  @Test("A large file with a new indentation is one hunk")
  func largeFile() {
    let lines = (1...20_000).map { "key\($0): 1\n" }
    #expect(diff(lines.joined(), lines.map { " " + $0 }.joined()).count == 1 + 2 * lines.count)
  }
}
