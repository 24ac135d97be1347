/// Finds the files that a shell script looks for, as in `[ -e /run/maint ]`. Such a test is false without an error if
/// the script's user may not enter the file's directory.
public enum FileTests {
  /// The operators of test(1) that ask whether a file exists.
  private static let operators: Set<Substring> = ["-e", "-f", "-d", "-s", "-b", "-c", "-S", "-L"]
  private static let commands: Set<Substring> = ["[", "[[", "test"]

  /// The literal, absolute paths that a script or a command line tests.
  public static func paths(in text: String) -> [String] {
    text.split(separator: "\n").flatMap { line -> [String] in
      let allWords: [Substring] = line.split { $0.isWhitespace || ";&|'\"".contains($0) }
      let words: [Substring] = allWords.prefix { !$0.hasPrefix("#") }.filter { $0 != "!" }
      return zip(words, zip(words.dropFirst(), words.dropFirst(2))).compactMap { command, test in
        let (option, path) = test
        return commands.contains(command) && operators.contains(option) && path.hasPrefix("/") ? String(path) : nil
      }
    }
  }
}
