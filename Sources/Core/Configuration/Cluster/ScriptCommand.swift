// The paths in a command.
//
// vipd does not guess what a program does with its arguments: any of them may be executed, or only read.

/// A program and its arguments.
public struct ScriptCommand: Sendable, Hashable {
  /// The directories in which every user can create files.
  public static let temporaryDirectories = ["/tmp", "/var/tmp"]

  private let words: [String]

  public init(_ words: [String]) { self.words = words }

  /// The program, and each argument that has the form of a path. Of a line for the shell, only the first word counts.
  ///
  /// All are absolute, because scripts run in the root directory. They need not exist.
  public var paths: [String] {
    var candidates = words
    if let firstWord = shellLine?.split(whereSeparator: Self.endsWord).first { candidates.append(String(firstWord)) }
    let paths = candidates.filter { $0.unicodeScalars.contains("/") }
    return paths.map { path in path.hasPrefix("/") ? path : "/" + path }
  }

  /// The first argument that is in one of the ``temporaryDirectories``; nil if there is none.
  public var temporaryArgument: String? { words.dropFirst().first(where: Self.isTemporary) }

  /// The program that a line for the shell begins with; nil for other commands, and unless it is a plain, absolute path.
  public var programOfShellLine: String? {
    guard let shellLine else { return nil }
    let word = String(shellLine.prefix { !$0.isWhitespace })
    return word.isAbsolutePath && word.isAlphanumeric(orIn: "/._-") ? word : nil
  }

  /// A hint for a program that was not found; nil unless its path seems to include arguments.
  public var commaHint: String? {
    words.first?.contains(where: \.isWhitespace) == true ? "is a comma missing before an argument?" : nil
  }

  /// Each absolute path that occurs anywhere in the command. Only for advice, which may be incomplete or needless.
  public var mentionedPaths: [String] {
    let parts = words.flatMap { word in word.split(whereSeparator: Self.endsWord) }
    return parts.filter { $0.hasPrefix("/") }.map(String.init)
  }

  private static func isTemporary(_ path: String) -> Bool {
    temporaryDirectories.contains { directory in path == directory || path.hasPrefix(directory + "/") }
  }

  private static func endsWord(_ character: Character) -> Bool {
    character.isWhitespace || ";|&()<>`'\"".contains(character)
  }

  // MARK: A shell's line

  private static let shells: Set<String> = ["sh", "dash", "bash", "ash", "ksh", "mksh", "zsh"]

  /// The program that does the work, and its arguments: the words after an `env` that only sets variables.
  var program: ArraySlice<String> {
    guard ["env", "busybox"].contains(words.first?.baseName) else { return words[...] }
    return words.dropFirst().drop { $0.contains("=") && !$0.hasPrefix("-") }
  }

  /// A shell and its arguments, also after `timeout`; empty for other commands.
  var shell: ArraySlice<String> {
    let isTimed: Bool = program.first?.baseName == "timeout"
    let rest: ArraySlice<String> =
      isTimed ? program.dropFirst().drop { $0.hasPrefix("-") || $0.first?.isNumber == true } : program
    return rest.first.map { Self.shells.contains($0.baseName) } == true ? rest : []
  }

  /// Which word a shell runs because of `-c`: the first one after its options. Nil for other commands. sh(1)
  public var indexOfShellLine: Int? {
    var rest: ArraySlice<String> = shell.dropFirst()
    var hasLine: Bool = false
    while let option = rest.first, option.hasPrefix("-") || option.hasPrefix("+") {
      rest.removeFirst()
      if option == "--" { break }
      let letters: String = option.hasPrefix("--") ? "" : option
      hasLine = hasLine || letters.contains("c")
      // As in `-o pipefail`.
      rest = rest.dropFirst(["--rcfile", "--init-file"].contains(option) ? 1 : letters.count(where: "oO".contains))
    }
    return hasLine ? rest.indices.first : nil
  }

  var shellLine: String? { indexOfShellLine.map { words[$0] } }
}
