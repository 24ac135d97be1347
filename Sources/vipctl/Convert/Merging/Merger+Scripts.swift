// Converts the commands of checks and notify scripts. keepalived starts them without a shell, and as root unless the file names a user.

import Configuration

extension Merger {
  mutating func programs(of router: Router) -> [ClusterConfiguration.Program] {
    let own = router.members.map { member in
      var hooks = member.instance.hooks.map { ($0, ["INSTANCE", member.instance.name]) }
      // Those of a group run once.
      if let group = member.group, member.companions[0] == member.instance {
        hooks += group.hooks.map { ($0, ["GROUP", group.name]) }
      }
      // keepalived starts the one for a single state first.
      return (hooks.filter { $0.0.role != nil } + hooks.filter { $0.0.role == nil }).map {
        program(for: $0, arguments: $1, of: member.host)
      }
    }
    return merged(own, in: router, "notify scripts").map { program, nodes in
      var program = program
      program.nodes = nodes
      return program
    }
  }

  private mutating func program(for hook: KeepalivedMeaning.Hook, arguments: [String], of host: Host)
    -> ClusterConfiguration.Program
  {
    say(
      .warning,
      "unlike keepalived, vipd runs notify scripts one at a time, and ends one after 120 s or when the node gets or loses the address. "
        + "It runs those for STOP after a crash too, closes their output at their end, and ignores failed checks for some seconds after a takeover",
      at: hook.place)
    let command = Self.absolute(withoutShell(hook.command, at: hook.place))
    var program = ClusterConfiguration.Program(command + (hook.role == nil ? arguments + ["$STATE", "$PRIORITY"] : []))
    program.user = user(named: hook.user ?? host.meaning.scriptUser, at: hook.place)
    if let role = hook.role { program.roles = [role] }
    _ = inspect(command, user: program.user, at: hook.place)
    return program
  }

  mutating func check(_ script: KeepalivedMeaning.Script, user named: String?) -> (
    ClusterConfiguration.TrackerKind, user: String?
  ) {
    let words = withoutShell(script.command, at: script.place)
    let isProcessSearch = ["pidof", "pgrep", "pkill", "killall"].contains(words[0].baseName)
    if isProcessSearch {
      say(
        .note, "a `process` tracker would notice a crash at once, but also each restart", about: script.name,
        at: script.place)
    }
    let name = words[0].baseName
    if name == "curl", !words.contains(where: { $0.prefixMatch(of: /--fail|-[a-zA-Z]*f/) != nil }) {
      say(
        .note, "curl without -f succeeds with any HTTP status (add it, or use an `http` tracker)", about: script.name,
        at: script.place)
    }
    let (command, user) = (Self.absolute(words), user(named: named, at: script.place))
    let texts = inspect(command, user: user, at: script.place)
    if texts.contains(where: Self.startsBackgroundJob) {
      say(.warning, "the background jobs of a check end with it (use setsid)", about: script.name, at: script.place)
    }
    if script.fall == 1, !isProcessSearch {
      say(.warning, "a check that hangs fails at its second timeout, and in keepalived at its first", at: script.place)
    }
    if texts.count == 1, !Self.knownPrograms.contains(name) {
      say(
        .note,
        "if the script stops keepalived to move the address, it must exit with 1 instead (`vipctl doctor` reads it on each host)",
        about: script.name, at: script.place)
    }
    return (.script(.program(path: command[0], arguments: Array(command.dropFirst()))), user)
  }

  /// These do not stop keepalived.
  private static let knownPrograms = [
    "curl", "nc", "ncat", "dig", "nslookup", "pgrep", "pkill", "pidof", "killall", "true", "false", "test", "[",
    "systemctl",
  ]

  private static func startsBackgroundJob(_ text: String) -> Bool { text.contains(#/[^&>|]&(\s|\)|$)/#) }

  /// - Returns: The command line, and the scripts that were found.
  private mutating func inspect(_ command: [String], user: String?, at place: KeepalivedPlace) -> [String] {
    let result = inspector.inspect(command, user, place.file)
    for warning in result.warnings { say(.warning, warning, at: place) }
    return result.texts
  }

  /// The user as the cluster file has it. keepalived's default is keepalived_script if that exists, and otherwise root.
  private mutating func user(named name: String?, at place: KeepalivedPlace) -> String? {
    if name == nil, !inspector.hasDefaultUser {
      say(
        .note,
        "scripts run as root, as keepalived does unless the hosts have the user keepalived_script (then write `user: keepalived_script`)",
        at: place)
      return "root"
    }
    let user = name ?? "keepalived_script"
    guard user != "root", user != "nobody" else { return user }
    say(.note, "scripts run as this user, which must still exist without keepalived", about: user, at: place)
    return user
  }

  /// keepalived 2 passes `|| exit 1` and the like to the program as arguments, with which most programs fail.
  private mutating func withoutShell(_ words: [String], at place: KeepalivedPlace) -> [String] {
    guard words[0].wholeMatch(of: #/if|exit|\[\[|!|[<(].*|[^/].*[/=].*/#) == nil else {
      say(
        .error, "not a program, and keepalived 2 uses no shell (write \"/bin/bash -c '…'\", or an absolute path)",
        about: words[0], at: place)
      return words
    }
    // The argument of -c is for a shell.
    let begin = words[0].hasSuffix("sh") ? words.firstIndex(of: "-c").map { $0 + 2 } ?? 1 : 1
    let syntax = /[|&;]+|[12&]?>.*|[`].*|[$][(].*/
    guard let end = words.indices.dropFirst(begin).first(where: { words[$0].wholeMatch(of: syntax) != nil }) else {
      return words
    }
    let rest = words[end...].joined(separator: " ")
    if rest.wholeMatch(of: #/([12&]?>>? ?(/dev/null|&[12]) ?)*(&& exit 0 ?)?(\|\| exit [1-9]\d*)?/#) != nil {
      say(
        .note, "left out: keepalived 2 uses no shell, and the program's exit status says the same", about: "'\(rest)'",
        at: place)
    } else {
      say(
        .warning, "left out, because keepalived 2 uses no shell (if you meant one: [/bin/sh, -c, \"…\"])",
        about: "'\(rest)'", at: place)
    }
    return Array(words[..<end])
  }

  /// env searches the PATH, and replaces itself, so that `pgrep -f` does not find it.
  private static func absolute(_ words: [String]) -> [String] {
    words[0].hasPrefix("/") ? words : ["/usr/bin/env"] + words
  }
}

extension String {
  var baseName: String { String(split(separator: "/").last ?? "") }
}
