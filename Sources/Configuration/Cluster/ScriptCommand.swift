// Finds the files that a command executes, also behind a shell, an interpreter, or a wrapper such as `timeout`.
//
// It reads only the command. What a script starts in turn, or what a variable names, is not found.

/// A program and its arguments.
public struct ScriptCommand: Sendable, Hashable {
  private let words: [String]
  /// The working directory, without a slash at its end.
  private var directory = ""

  public init(_ words: [String]) { self.words = words }

  private init(_ words: some Sequence<String>, in directory: String) {
    (self.words, self.directory) = (Array(words), directory)
  }

  private static let shells: Set = ["sh", "bash", "dash", "ash", "ksh", "zsh"]
  /// Without their version numbers.
  private static let interpreters: Set = [
    "python", "perl", "ruby", "node", "php", "lua", "tclsh", "expect", ".", "source",
  ]
  private static let wrappers: Set = [
    "env", "timeout", "nice", "ionice", "chrt", "nohup", "setsid", "stdbuf", "flock", "sudo", "busybox", "xargs",
    "taskset", "exec", "command", "time", "eval", "if", "then", "elif", "else", "while", "until", "do", "!", "{",
  ]
  /// These get a program's path to look for it, not to run it.
  private static let observers: Set = ["pgrep", "pkill", "pidof", "killall", "fuser", "grep", "test", "[", "logger"]

  /// Absolute paths, and names to search for. Also directories from which code is loaded.
  public var executedFiles: [String] {
    let assignments = words.prefix { word in word.contains(/^\w+=/) }
    let loaded = assignments.filter { $0.contains(/^\w*(PATH|ENV|PRELOAD|LIB)=/) }
      .flatMap { $0.split { "=:".contains($0) }.filter { $0.hasPrefix("/") }.map(String.init) }
    guard let program = words.dropFirst(assignments.count).first else { return loaded }
    let arguments = words.dropFirst(assignments.count + 1)
    return loaded + [program.contains("/") ? path(program) : program] + files(of: program.baseName, with: arguments)
  }

  /// All absolute paths in the command. A program that is not known here may execute any of them.
  public var namedFiles: [String] {
    words.joined(separator: " ").split { ";|&()`\n".contains($0) }
      .map { command in command.split { " \t=:,<>'\"".contains($0) }.map(String.init) }
      .filter { words in !words.contains { Self.observers.contains($0.baseName) } }
      .flatMap { words in words.filter { $0.hasPrefix("/") } }
  }

  private func path(_ file: String) -> String { file.hasPrefix("/") ? file : "\(directory)/\(file)" }

  private func files(of name: String, with arguments: ArraySlice<String>) -> [String] {
    if Self.shells.contains(name) { return files(ofInterpreterWith: arguments, isShell: true) }
    if Self.interpreters.contains(name) || Self.interpreters.contains(String(name.prefix(while: \.isLetter))) {
      return files(ofInterpreterWith: arguments, isShell: false)
    }
    if name.hasSuffix("awk") { return arguments.drop { $0 != "-f" }.dropFirst().prefix(1).map(path) }
    // With -u, what follows runs as another user.
    guard Self.wrappers.contains(name), name != "sudo" || !arguments.contains("-u") else { return [] }
    // Options, and their values: numbers, and the names of signals.
    var wrapped = arguments.drop { $0.wholeMatch(of: /-.*|\d.*|[A-Z]+/) != nil }
    if name == "flock" { wrapped = wrapped.dropFirst().drop { $0.hasPrefix("-") } }
    let isLine = wrapped.count == 1 && wrapped.joined().contains(" ")
    return isLine ? files(inLine: wrapped.joined()) : ScriptCommand(wrapped, in: directory).executedFiles
  }

  private func files(ofInterpreterWith arguments: ArraySlice<String>, isShell: Bool) -> [String] {
    var (rest, loaded, isInline) = (arguments, [String](), false)
    while let option = rest.first, option.hasPrefix("-") || option.hasPrefix("+") {
      rest.removeFirst()
      isInline = isInline || option.wholeMatch(of: isShell ? /-\w*c\w*/ : /-[a-z]{0,3}[ceEmr]/) != nil
      // As in `-o pipefail`, `-W ignore`, and `-I DIRECTORY`.
      if option.wholeMatch(of: /[-+]([a-z]*o|[IOWX])/) != nil, let value = rest.popFirst(), value.hasPrefix("/") {
        loaded.append(value)
      }
    }
    guard let first = rest.first else { return loaded }
    return loaded + (!isInline ? [path(first)] : isShell ? files(inLine: first) : [])
  }

  private func files(inLine line: String) -> [String] {
    var directory = directory
    var earlier: [String] = []
    return ShellLine(line).commands.flatMap { words in
      let command = words.withoutRedirections
      defer { earlier = command }
      if command.first == "cd", let target = command.last, target.hasPrefix("/") { directory = target }
      // `sh <FILE` and `cat FILE | sh` execute the file too.
      let input = words.drop { $0 != "<" }.dropFirst().prefix(1) + (earlier.first == "cat" ? earlier.dropFirst() : [])
      let substitutions = words.compactMap { word in
        word.firstRange(of: /\$\(|`/).map { String(word[$0.upperBound...]) }
      }
      return ScriptCommand(command + input, in: directory).executedFiles + substitutions.flatMap(files(inLine:))
    }
  }
}

extension String {
  fileprivate var baseName: String { String(split(separator: "/").last ?? "") }
}

extension [String] {
  fileprivate var withoutRedirections: [String] {
    indices.filter { index in !self[Swift.max(index - 1, 0)...index].contains { $0 == "<" || $0 == ">" } }.map {
      self[$0]
    }
  }
}

/// Splits a shell's line into simple commands. POSIX.1-2024, Shell Command Language, §2.3
private struct ShellLine {
  private(set) var commands: [[String]] = [[]]
  private var word = ""

  init(_ line: String) {
    var quote: Character?
    var rest = line[...]
    while let character = rest.popFirst() {
      switch character {
      case quote: quote = nil
      case "\\" where quote != "'": word += rest.popFirst().map(String.init) ?? ""
      case _ where quote != nil: word.append(character)
      case "'", "\"": quote = character
      case "<", ">":
        // As in `2>`.
        if Int(word) != nil { word = "" }
        endWord()
        commands[commands.count - 1].append(String(character))
        rest = rest.drop { $0 == "&" || $0 == ">" }
      case ";", "|", "&", "(", ")", "`", "\n":
        endWord()
        commands.append([])
      case " ", "\t": endWord()
      default: word.append(character)
      }
    }
    endWord()
  }

  private mutating func endWord() {
    if !word.isEmpty { commands[commands.count - 1].append(word) }
    word = ""
  }
}
