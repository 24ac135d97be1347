// Finds lines in a script that control keepalived or look for it. They stop working once vipd has replaced keepalived.

/// The lines of a script that concern keepalived, without indentation.
public struct ScriptText: Sendable {
  private let linesAboutKeepalived: [Substring]

  /// - Parameter text: a script's file, or a command line.
  public init(_ text: String) {
    // Matches commands such as `systemctl stop keepalived` and `pidof keepalived`.
    let action =
      #/(systemctl|service|init\.d|killall|pkill|kill|pidof|pgrep)\b[^;&|>"']*\bkeepalived(\.service|\.pid)?(\s|$|[;&|)`"'])/#
    let leadingEcho = #/^echo("[^"]*"|'[^']*'|[^;&|"'])*/#
    linesAboutKeepalived = Self.candidates(in: text).filter { $0.replacing(leadingEcho, with: "").contains(action) }
  }

  /// The lines that mention keepalived, except comments. The text may be a large log that the command names, so the
  /// slow regular expressions must see only these.
  static func candidates(in text: String) -> [Substring] {
    let lines = text.split(separator: "\n").filter { $0.contains("keepalived") }
    return lines.map { line in line.drop(while: \.isWhitespace) }.filter { !$0.hasPrefix("#") }
  }

  /// The first line that stops keepalived, in quotes; nil if there is none. `killall -0` only looks for it.
  public var lineThatStopsKeepalived: String? {
    let stop = #/(\bstop|kill(all)?)\b[^;&|]*keepalived|keepalived\s+stop/#
    let harmlessSignal = #/kill[^;&|]*\s-(s\s+)?(0|1|(SIG)?(HUP|USR[12]))\s[^;&|]*keepalived/#
    return linesAboutKeepalived.first { $0.contains(stop) && !$0.contains(harmlessSignal) }.map(Self.shown)
  }

  /// What to change if the script controls keepalived or looks for it; nil if it does not.
  ///
  /// - Parameter isTracker: false for a hook or an alert, whose exit status moves nothing.
  public func dependenceOnKeepalived(isTracker: Bool) -> String? {
    if let line = lineThatStopsKeepalived {
      let remedy =
        isTracker
        ? "find the command that stops keepalived, replace it with `exit 1`, and exit with 0 while all is well"
        : "remove it, and use a tracker to detect the failure"
      return "\(line) no longer moves the address (\(remedy))"
    }
    return linesAboutKeepalived.first.map {
      "\(Self.shown($0)) concerns a keepalived that will no longer run (remove that)"
    }
  }

  private static func shown(_ line: Substring) -> String { String(line.prefix(80)).quoted }
}
