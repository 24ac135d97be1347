import Configuration
import NetworkTypes

/// Reads the values that occur in several blocks of keepalived.conf. For an invalid value, a method logs an error and
/// returns nil.
struct KeepalivedValueReader {
  let log: FindingLog

  /// The limits of the cluster file for the interval and the timeout of a check.
  private static let minSeconds = 0.01
  private static let maxSeconds = 3600.0
  /// The search for a similar keyword is slow, and a file with so many findings has other problems than typing errors.
  private static let maxFindingsWithSpellingHints: Int = 1000

  // MARK: Scripts and trackers

  /// A program and its arguments: the first argument, split at spaces except within quotes. There is no shell.
  func command(_ statement: KeepalivedStatement) -> KeepalivedSettings.Command {
    let text = Self.separatingShellOperators(in: statement.arguments.first ?? "")
    let words = KeepalivedWords(ofCommand: text[...]).words
    return KeepalivedSettings.Command(words: words, hasLostQuoting: statement.hasInnerQuoting)
  }

  /// Puts spaces around unquoted shell operators, so that ``ScriptConverter`` can tell `ps|grep a` from `pgrep 'a|b'`.
  /// A single `&` or `;` within a word is left alone, because URLs have them.
  private static func separatingShellOperators(in command: String) -> String {
    return command.replacing(quotationOrOperator) { match in
      guard let symbol = match.symbol else { return String(match.0) }
      return " \(symbol) "
    }
  }

  /// The user in `USER [GROUP]`. The cluster file has no key for the group.
  func user(_ words: ArraySlice<String>, at place: KeepalivedPlace) -> String? {
    guard let user = words.first else { return nil }
    if let group = words.dropFirst().first, group != user {
      log.warning(
        "the group \(group) is dropped, because vipd runs scripts with their user's own groups (add \(user) to that group)",
        at: place)
    }
    return user
  }

  static let roles: [String: ClusterConfiguration.Role] = [
    "notify_master": .active, "notify_backup": .backup, "notify_fault": .fault, "notify_stop": .stop,
  ]

  /// Adds the script of `notify`, `notify_master`, and the like, unless it is empty or the second for its keyword.
  func addHook(_ statement: KeepalivedStatement, to hooks: inout [KeepalivedSettings.Hook]) {
    let role = Self.roles[statement.keyword]
    guard statement.keyword == "notify" || role != nil else {
      logUnconverted(statement, in: "vrrp_instance")
      return
    }
    guard !hooks.contains(where: { $0.role == role }) else {
      logRepeated(statement)
      return
    }
    let command = command(statement)
    let user = user(statement.arguments.dropFirst(), at: statement.place)
    guard !command.words.isEmpty else { return }
    hooks.append(.init(role: role, command: command, user: user, place: statement.place))
  }

  /// The entries of `track_script` and the like. `definedTrackers` has the names that are defined above the statement.
  func tracks(_ statement: KeepalivedStatement, definedTrackers: [String]) -> [KeepalivedSettings.Track] {
    let kind: KeepalivedSettings.Track.Kind =
      switch statement.keyword {
      case "track_script": .script
      case "track_process": .process
      case "track_file": .file
      default: .interface
      }
    return entries(statement).map { line in
      let options = line.arguments
      let weight = options.first == "weight" ? weight(options.dropFirst(), at: line.place) : nil
      if let first = options.first, first != "weight" {
        logUnknown(first, among: ["weight"], in: statement.keyword, at: line.place)
      }
      let isDefined = kind == .interface || definedTrackers.contains(line.keyword)
      return KeepalivedSettings.Track(
        kind: kind, name: line.keyword, weight: weight, precedesDefinition: !isDefined, place: line.place)
    }
  }

  // MARK: Values

  func name(of statement: KeepalivedStatement) -> String? {
    if let name = statement.arguments.first { return name }
    log.error("\(statement.keyword) has no name", at: statement.place)
    return nil
  }

  func number(_ line: KeepalivedStatement, _ range: ClosedRange<Int>) -> Int? {
    if let number = line.arguments.first.flatMap({ Int($0) }), range.contains(number) { return number }
    log.error(
      "\(line.keyword) \(line.arguments.first ?? ""): must be a number from \(range.lowerBound) to \(range.upperBound)",
      at: line.place)
    return nil
  }

  /// A positive number. A larger number is replaced with `limit`, the largest one that the cluster file allows.
  func number(_ line: KeepalivedStatement, atMost limit: Int) -> Int? {
    guard let number = number(line, 1...1_000_000) else { return nil }
    if number > limit { log.note("\(line.keyword) \(number): replaced with vipd's maximum, \(limit)", at: line.place) }
    return min(number, limit)
  }

  /// A time in seconds, which may have a fraction.
  func decimal(_ line: KeepalivedStatement, _ range: ClosedRange<Double>) -> Double? {
    if let number = line.arguments.first.flatMap({ Double($0) }), range.contains(number) { return number }
    let text: String = line.arguments.first ?? ""
    let cause: String =
      text.contains(/^[\d.]+[A-Za-z]+$/)
      ? "keepalived takes no unit (write the number of seconds alone)" : "must be seconds, at most \(range.upperBound)"
    log.error("\(line.keyword) \(text): \(cause)", at: line.place)
    return nil
  }

  /// The weight in the words after the keyword `weight`, clamped to `-limit...limit`.
  func weight(
    _ words: ArraySlice<String>, atMost limit: Int = KeepalivedSettings.maxWeight, at place: KeepalivedPlace
  ) -> Int? {
    guard let weight = words.first.flatMap({ Int($0) }), (-254...254).contains(weight) else {
      log.error("weight \(words.first ?? ""): must be a number from -254 to 254", at: place)
      return nil
    }
    if words.dropFirst().first == "reverse" {
      log.error("weight \(weight) reverse: not supported (invert the exit status of the check)", at: place)
    }
    let limited = min(max(weight, -limit), limit)
    if limited != weight {
      log.note("weight \(weight): replaced with \(limited), which has the same effect", at: place)
    }
    return limited
  }

  /// The interval or timeout of a check, clamped to what the cluster file allows. Nil for 0, which means the default.
  func seconds(_ line: KeepalivedStatement) -> Double? {
    guard let seconds = decimal(line, 0...1_000_000), seconds > 0 else { return nil }
    if seconds > Self.maxSeconds {
      log.note("\(line.keyword) \(Int(seconds)): replaced with vipd's maximum, \(Int(Self.maxSeconds))", at: line.place)
    }
    return min(max(seconds, Self.minSeconds), Self.maxSeconds)
  }

  /// The lines of a list.
  func entries(_ statement: KeepalivedStatement) -> [KeepalivedStatement] {
    if statement.block == nil {
      log.error(
        "\(statement.keyword) has no braces, so keepalived takes the next lines for its list (add them)",
        at: statement.place)
    }
    return statement.lines
  }

  // MARK: Findings

  private static let allKeywords: Set<String> = Set(KeepalivedKeywords.converted + KeepalivedKeywords.advice.keys)

  /// Reports the second use of a keyword that counts once in its block.
  func logRepeated(_ statement: KeepalivedStatement) {
    log.warning(
      "keepalived uses only the first in a block, and so does the new file", about: statement.keyword,
      at: statement.place)
  }

  /// Reports a keyword that this reader does not convert.
  func logUnconverted(_ statement: KeepalivedStatement, in block: String) {
    let keyword = statement.keyword
    let isMisplaced: Bool = keyword.hasPrefix("static_") && block != "keepalived.conf"
    if !isMisplaced, let (severity, advice) = KeepalivedKeywords.advice[keyword] {
      log.add(severity, advice, about: keyword, at: statement.place)
      return
    }
    let isPlaceholder = ["$", "%", "<%"].contains(where: keyword.hasPrefix)
    guard keyword != "vrrp_instance", !isPlaceholder else {
      log.error(
        "'\(keyword)' in \(block): a brace is missing, or this is a template (use the file that keepalived reads)",
        at: statement.place)
      return
    }
    logUnknown(keyword, among: Self.allKeywords, in: block, at: statement.place)
  }

  func logUnknown(_ word: String, among known: some Collection<String>, in block: String, at place: KeepalivedPlace) {
    var hint = ""
    if word.unicodeScalars.contains("\u{feff}") {
      hint = " (it has a byte order mark)"
    } else if word.unicodeScalars.contains("\u{a0}") {
      hint = " (it has a no-break space)"
    } else if known.contains(word) {
      hint = " (it belongs elsewhere)"
    } else if log.findings.count < Self.maxFindingsWithSpellingHints,
      let nearest = NearestWord.to(word, among: known.sorted())
    {
      hint = " (did you mean '\(nearest)'?)"
    }
    log.warning("unknown in \(block), and ignored, as in keepalived\(hint)", about: word, at: place)
  }
}

extension KeepalivedStatement {
  /// Whether the argument is another multicast group than that of RFC 9568.
  var namesOwnGroup: Bool { !["224.0.0.18", "ff02::12"].contains(arguments.first) }
  /// The value of a keyword whose argument is optional.
  var isOn: Bool { !["off", "false", "no"].contains(arguments.first) }
}

private nonisolated(unsafe) let quotationOrOperator: Regex<(Substring, symbol: Substring?)> =
  #/\\.|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|(?<symbol>\|[|&]?|&&|;(?=\s))/#
