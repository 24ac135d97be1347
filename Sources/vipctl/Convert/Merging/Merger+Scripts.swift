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
      .note,
      "notify scripts run again until they exit with 0, so they must be safe to repeat; their background jobs end with them (use setsid)",
      at: hook.place)
    let (command, isRoot) = command(hook.command, user: hook.user ?? host.meaning.scriptUser, at: hook.place)
    var program = ClusterConfiguration.Program(command + (hook.role == nil ? arguments + ["$STATE", "$PRIORITY"] : []))
    program.isRoot = isRoot
    if let role = hook.role { program.roles = [role] }
    return program
  }

  mutating func check(_ script: KeepalivedMeaning.Script, user: String?) -> (
    ClusterConfiguration.TrackerKind, isRoot: Bool
  ) {
    if let match = Self.processSearch(script.command) { return (.process(.init(match)), false) }
    let name = script.command[0].baseName
    if name == "curl", !script.command.contains(where: { $0.prefixMatch(of: /--fail|-[a-zA-Z]*f/) != nil }) {
      say(
        .note, "curl without -f succeeds with any HTTP status (add it, or use an `http` tracker)", about: script.name,
        at: script.place)
    }
    let isHarmless =
      Self.harmless.contains(name) && !script.command.dropFirst().contains { $0.hasPrefix("/") && $0 != "/dev/null" }
    let (command, isRoot) = command(script.command, user: isHarmless ? "nobody" : user, at: script.place)
    if isRoot, !["test", "[", "killall", "systemctl"].contains(name) {
      say(
        .note,
        "runs as \(user ?? "root"), as before. If it stops keepalived to move the address, it must exit with 1 instead",
        about: script.name, at: script.place)
    }
    return (.script(.program(path: command[0], arguments: Array(command.dropFirst()))), isRoot)
  }

  /// Programs that need no privileges, unless they read a file.
  private static let harmless = ["curl", "nc", "ncat", "dig", "nslookup", "pgrep", "true", "false"]

  private mutating func command(_ words: [String], user: String?, at place: KeepalivedPlace) -> ([String], isRoot: Bool)
  {
    if words[0].wholeMatch(of: #/if|exit|\[\[|!|[<(].*|[^/].*[/=].*/#) != nil {
      say(
        .error, "not a program, and keepalived 2 uses no shell (write \"/bin/bash -c '…'\", or an absolute path)",
        about: words[0], at: place)
    } else if let word = words.first(where: { $0.wholeMatch(of: /[|&;]+|[12&]?>.*|[`].*|[$][(].*/) != nil }),
      !words.contains("-c") || words.count > 3
    {
      say(
        .warning, "an ordinary argument, because keepalived 2 uses no shell (if you meant one: [/bin/sh, -c, \"…\"])",
        about: "'\(word)'", at: place)
    }
    // env searches the PATH, and replaces itself, so that `pgrep -f` does not find it.
    let command = words[0].hasPrefix("/") ? words : ["/usr/bin/env"] + words
    switch user {
    case nil, "root": return (command, true)
    case "nobody": return (command, false)
    case let user?:
      say(.note, "scripts run as this user, which must still exist without keepalived", about: user, at: place)
      return (["/usr/bin/env", "runuser", "-u", user, "--"] + words, true)
    }
  }

  /// A command that only checks whether a process runs. A tracker for the process notices its end immediately.
  private static func processSearch(_ command: [String]) -> ClusterConfiguration.ProcessCheck.Match? {
    // pidof takes a redirection for more names, which does no harm.
    let words =
      command[0].baseName == "pidof" ? command.filter { $0.wholeMatch(of: #/[12&]?>.*|/dev/null/#) == nil } : command
    guard words.count > 1, let name = words.last, name.wholeMatch(of: /\w[\w -]*/) != nil else { return nil }
    switch ([command[0].baseName] + words.dropFirst().dropLast()).joined(separator: " ") {
    case "pidof", "pgrep -x", "killall -0": return .name(name)
    case "pgrep -f": return .commandLine(name)
    // It matches any part of a name: `pgrep docker` finds dockerd.
    case "pgrep", "pkill -0":
      return ["dockerd", "haproxy", "nginx", "traefik", "caddy", "envoy"].contains(name) ? .name(name) : nil
    default: return nil
    }
  }
}

extension String {
  var baseName: String { String(split(separator: "/").last ?? "") }
}
