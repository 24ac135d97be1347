import TextOutput

/// A well-known mistake in a check's command, with which its result does not depend on its service.
///
/// This recognizes the usual spellings, and does not parse the shell's language. Most mistakes are errors in the cluster
/// file, so a line counts as correct if there is any doubt.
public enum ShellLineMistake: Sendable {
  /// `curl … &>/dev/null`
  case bashRedirection
  /// `ps aux | grep nginx`
  case grepFindsItself
  /// `timeout 2 pgrep -f nginx`
  case pgrepFindsTimeout
  /// `curl -s http://127.0.0.1/`. An admin may mean that any response will do.
  case curlIgnoresStatus
  /// `pgrep nginx || echo down`, or `curl -f http://127.0.0.1/?a=1&b=2`
  case resultIsLost

  /// Whether an admin may mean it.
  var isOnlyWarning: Bool { self == .curlIgnoresStatus || self == .resultIsLost }

  public init?(in words: [String]) {
    let script = ScriptCommand(words)
    let command = Command(Array(script.program))
    if let line = script.shellLine {
      self.init(
        inLine: line, isPOSIX: ["sh", "dash"].contains(script.shell.first?.baseName) && words[0].baseName != "busybox")
      // With these options, an earlier command can fail the line.
      if self == .resultIsLost, script.shell.contains(where: { $0.wholeMatch(of: /-\w*[eo]\w*/) != nil }) { return nil }
    } else if command.searchesOwnTimeout {
      self = .pgrepFindsTimeout
    } else if command.ignoresHTTPStatus {
      self = .curlIgnoresStatus
    } else {
      return nil
    }
  }

  /// - Parameter isPOSIX: whether the shell lacks bash's extensions.
  public init?(inLine line: String, isPOSIX: Bool) {
    // A here-document may be meant for another shell.
    guard !line.contains("<<") else { return nil }
    let code: String = Self.maskingQuotes(in: line).replacing("|\n", with: "|")
    let pipelines: [[Command]] = code.split(separator: pipelineEnd).map { $0.split(separator: "|").map { Command($0) } }
    if isPOSIX, code.contains("&>") {
      self = .bashRedirection
    } else if pipelines.contains(where: Self.searchesOwnGrep), !code.contains(comparisonThatAllowsForGrep) {
      self = .grepFindsItself
    } else if pipelines.joined().contains(where: \.searchesOwnTimeout) {
      self = .pgrepFindsTimeout
    } else if !code.contains("$("), !code.contains("`"), Self.reliesOnCurlAlone(Array(pipelines.joined())) {
      self = .curlIgnoresStatus
    } else if code.contains(endThatAlwaysSucceeds), !code.contains(/&&|exit|exec|set |kill|[(`{]/) {
      self = .resultIsLost
    } else {
      return nil
    }
  }

  public var message: String {
    switch self {
    case .bashRedirection: "/bin/sh reads '&>' as the start of a background job, so the command's result is lost"
    case .grepFindsItself: "grep finds itself in the output of ps, so this check does not notice a dead service"
    case .pgrepFindsTimeout: "pgrep -f finds the timeout command, so this check does not notice a dead service"
    case .curlIgnoresStatus: "curl succeeds with any HTTP status, so this check passes on a proxy's 502"
    case .resultIsLost: "only the line's last command counts, and that succeeds without the service"
    }
  }

  public var cure: String {
    switch self {
    case .bashRedirection: "write '>/dev/null 2>&1'"
    case .grepFindsItself: "use a 'process' tracker, or put the pattern's first letter in brackets: '[n]ginx'"
    case .pgrepFindsTimeout: "remove that command, and set the tracker's 'timeout'"
    case .curlIgnoresStatus: "add '--fail', or use an 'http' tracker"
    case .resultIsLost: "end the line with the command that tests the service, and quote a URL that has '&'"
    }
  }

  /// The line without comments, and with one word in place of each quoted text. A plain pattern stays a plain word.
  private static func maskingQuotes(in line: String) -> String {
    line.replacing(quoteOrComment) { match -> String in
      let text: Substring = match.output
      if text.drop(while: \.isWhitespace).hasPrefix("#") { return " " }
      // This shell runs a command substitution in double quotes.
      if text.hasPrefix("\"$(") { return maskingQuotes(in: String(text.dropFirst().dropLast())) }
      // The pattern `a|b` matches its own text if `a` does, and so does `a.*b`.
      let pattern: Substring = text.dropFirst().dropLast().prefix { $0 != "|" }
      let word: String = pattern.replacing(".*", with: ".").replacing(" ", with: "_").description
      return Command.isPlain(word) && !text.dropFirst().dropLast().contains(where: "\\$".contains) ? word : "?"
    }
  }

  /// Whether the commands are careless curls, and others that cannot read their output.
  private static func reliesOnCurlAlone(_ commands: [Command]) -> Bool {
    let neutral: Set<String> = [
      "", "[", "[[", "test", "true", "false", "exit", "echo", "logger", "sleep", "set", "fi", "}",
    ]
    let others: [Command] = commands.filter { !neutral.contains($0.program) }
    return !others.isEmpty && others.allSatisfy(\.ignoresHTTPStatus)
  }

  /// Whether the pipeline is `ps`, one `grep` that matches its own command line, and nothing that could drop that line.
  private static func searchesOwnGrep(_ pipeline: [Command]) -> Bool {
    guard pipeline.count >= 2, pipeline[0].listsAllCommandLines, pipeline[1].isPlainGrep else { return false }
    return pipeline.dropFirst(2).allSatisfy { ["wc", "head", "tail", "cat"].contains($0.program) }
  }
}

/// One command of a pipeline, without its redirections.
private struct Command {
  private static let keywords: Set<String> = ["if", "then", "elif", "else", "while", "until", "do", "!", "{", "exec"]
  private static let harmlessOptions: Set<String> = ["--color", "--color=auto", "--count", "--ignore-case", "--quiet"]

  let program: String
  let arguments: [String]

  init(_ text: Substring) {
    self.init(text.split(whereSeparator: \.isWhitespace).map(String.init))
  }

  init(_ words: [String]) {
    let isRedirection: (Int) -> Bool = { words[$0].contains(">") || $0 > 0 && words[$0 - 1].hasSuffix(">") }
    let command: ArraySlice<String> = words.indices.filter { !isRedirection($0) }.map { words[$0] }
      .drop { Self.keywords.contains($0) || $0.contains("=") && $0.first?.isLetter == true }
    program = command.first?.baseName ?? ""
    arguments = Array(command.dropFirst())
  }

  /// Whether a regular expression matches its own text.
  static func isPlain(_ pattern: String) -> Bool { !pattern.isEmpty && pattern.isAlphanumeric(orIn: "/._-:=@") }

  private var operands: [String] { arguments.filter { !$0.hasPrefix("-") } }

  /// The letters of all short options.
  private var options: String { arguments.filter { $0.hasPrefix("-") && !$0.hasPrefix("--") }.joined() }

  /// Whether this is a `ps` that shows the arguments of all processes. `ps -e` and `ps axc` show only names. ps(1)
  var listsAllCommandLines: Bool {
    guard program == "ps", let first = arguments.first else { return false }
    // BSD's options have no dash.
    let isBSDStyle: Bool = !first.hasPrefix("-") || first.hasPrefix("-aux")
    // A name may follow these options without a space.
    let letters: String = isBSDStyle ? first + options : String(options.prefix { !"uUgGt".contains($0) })
    guard letters.contains(where: "xeA".contains), !letters.contains(where: "cCpN".contains) else { return false }
    guard letters.contains("o") || arguments.contains(where: { $0.hasPrefix("--format") }) else {
      return letters.contains(where: "xfF".contains)
    }
    let columns: [Substring] = arguments.flatMap { argument in argument.split { !$0.isLetter } }
    return columns.contains { ["args", "cmd", "command"].contains($0) }
  }

  var isPlainGrep: Bool {
    guard ["grep", "egrep", "fgrep"].contains(program), operands.count == 1 else { return false }
    let hasLongOption: Bool = arguments.contains { $0.hasPrefix("--") && !Self.harmlessOptions.contains($0) }
    return Self.isPlain(operands[0]) && options.allSatisfy("-ceEFiqsw".contains) && !hasLongOption
  }

  /// Whether this is a curl that asks a web server, without `--fail`, and without a file that could have that option.
  var ignoresHTTPStatus: Bool {
    if program == "timeout" { return Command(Array(arguments.drop { $0.baseName != "curl" })).ignoresHTTPStatus }
    // A value may follow these options without a blank, as in `-o/tmp/foo`.
    let flags: [Substring] = arguments.filter { $0.hasPrefix("-") && !$0.hasPrefix("--") }.map {
      $0.prefix { !"odHAuw".contains($0) }
    }
    let hasVariableOptions: Bool = arguments.dropLast().contains { $0.hasPrefix("$") }
    guard program == "curl", !flags.joined().contains(where: "fK".contains), !hasVariableOptions else { return false }
    return !arguments.contains { word in
      let hasOtherScheme: Bool = word.contains("://") && !word.lowercased().hasPrefix("http")
      return hasOtherScheme || ["--fail", "--fail-with-body", "--config"].contains(word)
    }
  }

  var searchesOwnTimeout: Bool {
    guard program == "timeout", operands.count == 3, operands[1].baseName == "pgrep" else { return false }
    return Self.isPlain(operands[2]) && options.contains("f") && options.allSatisfy("-afl".contains)
  }
}

private nonisolated(unsafe) let quoteOrComment: Regex<Substring> = #/'[^']*'|"(?:\\.|[^"\\])*"|\\.|(?:^|\s)[#].*/#
private nonisolated(unsafe) let pipelineEnd: Regex<Substring> = #/&&|\|\||[;()`\n]/#
/// As in `[ $(ps aux | grep -c nginx) -gt 1 ]`.
private nonisolated(unsafe) let comparisonThatAllowsForGrep: Regex<Substring> =
  #/(?:-gt|-le|-eq|-ne|=) +(?!0\b)\S|(?:-ge|-lt) +(?![01]\b)\S|\(\(|\[\[.*[<>] *[1-9]/#
private nonisolated(unsafe) let endThatAlwaysSucceeds: Regex<Substring> =
  #/[|;] *(?:echo|true|head|tail|cat|tee|wc|logger)(?: [^;&|\n]*)?\s*$|\?\S*&\w+=[^\s;|]*\s*$/#
