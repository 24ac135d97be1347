// Finds lines in a script that control keepalived or look for it. They stop working once vipd has replaced keepalived.
// There are too many ways to stop a daemon to list them, so every mention counts that is not known to be harmless.

/// A script, as far as it concerns keepalived.
public struct ScriptText: Sendable {
  /// The first line that mentions keepalived outside comments, paths, and messages, without its indentation.
  private let lineAboutKeepalived: Substring?

  /// - Parameter text: a script's file, or a command line.
  public init(_ text: String) {
    var remainingVariables: Int = Self.maxVariables
    lineAboutKeepalived = Self.candidates(in: text).first { line in
      Self.pipelines(in: line).contains { pipeline in
        guard Self.concernsKeepalived(pipeline) else { return false }
        guard remainingVariables > 0, let assignment = pipeline.wholeMatch(of: literalAssignment) else { return true }
        remainingVariables -= 1
        return !Self.isHarmless(variable: assignment.name, value: assignment.value, in: text)
      }
    }
  }

  /// Each variable costs a search of the whole text.
  private static let maxVariables: Int = 20

  private static func concernsKeepalived(_ pipeline: Substring) -> Bool {
    // A client may log in under that name, unless its output goes to another program.
    let isLoneClient: Bool = pipeline.prefixMatch(of: client) != nil && !pipeline.contains(/\|(?!\s*e?grep\s[^|]*$)/)
    return code(in: isLoneClient ? pipeline.replacing(clientName, with: " ") : pipeline).contains(
      where: mentionsKeepalived)
  }

  /// Whether each use of a variable would be harmless with its value, and with keepalived's name itself.
  private static func isHarmless(variable name: Substring, value: Substring, in text: String) -> Bool {
    let lines: [Substring] = text.split { $0 == "\n" || $0 == "\r\n" }
    // Other code may read the variable.
    if lines.contains(where: { $0.contains(indirection) }) { return false }
    let uses: [Substring] = lines.filter { $0.contains("$\(name)") || $0.contains("${\(name)") }
    guard !uses.isEmpty else { return value.contains(/keepalived[-_]\w|\w[-_]keepalived/) }
    let expansions: [Substring] = uses.flatMap { line in
      [expand(name, to: "keepalived", in: line), expand(name, to: value, in: line)]
    }
    return !expansions.flatMap(pipelines).contains { pipeline in
      pipeline.wholeMatch(of: literalAssignment)?.name != name && concernsKeepalived(pipeline)
    }
  }

  private static func expand(_ variable: Substring, to value: Substring, in line: Substring) -> Substring {
    line
      .replacing("${\(variable)}", with: value)
      .replacing("${\(variable)", with: value + " ")
      .replacing("$\(variable)", with: value)
  }

  /// What to change if the script controls keepalived or looks for it; nil if it does not.
  ///
  /// - Parameter isTracker: false for a hook or an alert, whose exit status moves nothing.
  public func dependenceOnKeepalived(isTracker: Bool) -> String? {
    guard let line = lineAboutKeepalived else { return nil }
    let remedy =
      isTracker
      ? "replace it with `exit 1`, and exit with 0 while all is well"
      : "remove it, and use a tracker to detect the failure"
    return "\(String(line.prefix(80)).quoted) mentions keepalived, and stopping that no longer moves the address "
      + "(if a command stops keepalived, \(remedy); remove any other mention)"
  }

  /// The lines that may mention keepalived, also as `grep [k]eepalived`. The text may be a large log that the command
  /// names, so the slow regular expressions must see only these.
  static func candidates(in text: String) -> [Substring] {
    let lines = text.split { $0 == "\n" || $0 == "\r\n" }.filter { $0.contains("eepalived") }
    return lines.map { line in line.drop(while: \.isWhitespace) }.filter { !$0.hasPrefix("#") }
  }

  /// The parts of a line between `;`, `&`, `&&`, and `||`, up to its comment.
  private static func pipelines(in line: Substring) -> [Substring] {
    return line.matches(of: pipelineOrComment).map(\.output).filter { !$0.drop(while: \.isWhitespace).hasPrefix("#") }
  }

  /// The parts of a pipeline that can do something. If it only prints a message, those are its command substitutions.
  private static func code(in pipeline: Substring) -> [Substring] {
    let commands = pipeline.matches(of: commandInPipeline).map(\.output)
    let isMessage = commands.allSatisfy { $0.prefixMatch(of: printer) != nil }
    return isMessage ? pipeline.matches(of: commandSubstitution).map(\.output) : [pipeline]
  }

  /// Whether a word has keepalived's name. A path counts only if it stands for the daemon: its program, its init
  /// script, its unit, or its PID file. `/keepalived/` is a pattern of awk or sed, and any path may name the daemon
  /// to pkill or to Docker Compose.
  private static func mentionsKeepalived(_ code: Substring) -> Bool {
    let command = code.lowercased().replacing("[k]", with: "k").replacing(redirection, with: "")
    let words = command.split { $0.isWhitespace || "<>(){}\"'`=|;&".contains($0) }
    let takesPatterns = words.contains { $0.hasSuffix("pkill") || $0.hasSuffix("compose") }
    return words.contains { word in
      guard word.contains("keepalived") else { return false }
      return takesPatterns || !word.contains("/") || word.contains(pathOfDaemon)
    }
  }
}

private nonisolated(unsafe) let pipelineOrComment: Regex<Substring> =
  #/\s*[#].*|\|\||(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|>&|\S[#]|\|(?!\|)|[^;&|#])+/#
private nonisolated(unsafe) let printer: Regex<Substring> =
  #/\s*(?:(?:then|else|do|[{(]|\S+\))\s+)*(?:[\w/]*/)?(?:echo|printf|log\w*|error\w*|die|tee|mailx?|wall)\s/#
private nonisolated(unsafe) let pathOfDaemon: Regex<Substring> =
  #/(?:^|init\.d|rc\.d|bin|service|sv)/keepalived/?$|[./](?:pid|service)$|run/keepalived\.?\*/#
private nonisolated(unsafe) let commandInPipeline: Regex<Substring> = #/(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[^|])+/#
private nonisolated(unsafe) let commandSubstitution: Regex<Substring> = /\$\([^)]*|`[^`]*`?/
private nonisolated(unsafe) let redirection: Regex<Substring> = #/>\s*[\w./-]+/#
private nonisolated(unsafe) let literalAssignment: Regex<(Substring, name: Substring, value: Substring)> =
  #/\s*(?:(?:local|readonly)\s+)?(?<name>\w+)=["']?(?<value>[\w.-]+)["']?\s*/#
private nonisolated(unsafe) let indirection: Regex<Substring> = #/^\s*(?:source|\.|export|set -a)\s|\beval\s|\$\{!/#
private nonisolated(unsafe) let client: Regex<Substring> =
  #/\s*(?:(?:if|then|!|exec)\s+|\w+="?\$\()*(?:[\w/]*/)?(?:mysql\w*|mariadb[\w-]*|psql|pg_isready|redis-cli|curl|wget)\s/#
private nonisolated(unsafe) let clientName: Regex<Substring> =
  #/\s(?:-[uUA]\s*|--user(?:name|-agent)?[= ]\s*)["']?[\w.-]*keepalived[\w.:/-]*["']?/#
