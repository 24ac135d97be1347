import Configuration
import TextOutput

/// Converts the commands of checks and notify scripts. keepalived starts them without a shell, and as root unless the
/// file names a user.
struct ScriptConverter {
  let inspector: ScriptInspector
  let log: FindingLog

  /// The time limit for notify scripts in the new file. keepalived has no limit.
  static let notifyTimeout = Duration.seconds(120)

  // MARK: Notify scripts

  /// The `notify` programs of a virtual router, each with the nodes that run it.
  func programs(of router: MatchedRouter) -> [ClusterConfiguration.Program] {
    let byMember = router.members.map { member in programs(of: member) }
    return router.merged(byMember, about: "notify scripts", log: log).map { program, nodes in
      var program = program
      program.nodes = nodes
      return program
    }
  }

  private func programs(of member: HostInstance) -> [ClusterConfiguration.Program] {
    var calls = member.instance.hooks.map { (hook: $0, arguments: ["INSTANCE", member.instance.name]) }
    // The scripts of a sync group run once, so only its first instance gets them.
    if let group = member.group, member.groupLeader == member.instance {
      calls += group.hooks.map { (hook: $0, arguments: ["GROUP", group.name]) }
    }
    // keepalived starts the script for a single state before the script for all states.
    let forOneState = calls.filter { $0.hook.role != nil }
    let forAllStates = calls.filter { $0.hook.role == nil }
    return (forOneState + forAllStates).map { hook, arguments in
      program(for: hook, arguments: arguments, of: member.host)
    }
  }

  private func program(for hook: KeepalivedSettings.Hook, arguments: [String], of host: SourceHost)
    -> ClusterConfiguration.Program
  {
    let purpose: Purpose = hook.role == nil ? .hookWithArguments : .hook
    let command = Self.absolute(withoutShell(hook.command, for: purpose, at: hook.place))
    let addedArguments = hook.role == nil ? arguments + ["$STATE", "$PRIORITY"] : []
    var program = ClusterConfiguration.Program(command + addedArguments)
    program.user = user(named: hook.user ?? host.settings.scriptUser, at: hook.place)
    if let role = hook.role { program.roles = [role] }
    warnOfTemporaryArgument(in: command, at: hook.place)
    let script = ScriptInspector.Script(
      command: command, user: program.user, file: hook.place.file, mainFile: host.settings.mainFile, isTracker: false)
    for warning in inspector.inspect(script).warnings {
      log.warning(warning, at: hook.place)
    }
    log.note(
      "notify scripts do not inherit the service's environment (let them read a token or a proxy's address from a file)",
      at: hook.place)
    if program.roles.contains(.active) {
      log.note(
        "a standby that is cut off for a few seconds runs its script for MASTER too "
          + "(if that script records the holder elsewhere, add `retry: true`, so that the real holder runs it again)",
        at: hook.place)
    }
    return program
  }

  // MARK: Checks

  /// The check that runs a `vrrp_script`, and its user as the cluster file has it.
  func check(for script: KeepalivedSettings.Script, in settings: KeepalivedSettings) -> (
    kind: ClusterConfiguration.TrackerKind, user: String?
  ) {
    let words = withoutShell(script.command, for: .check, at: script.place)
    let name = words[0].baseName
    let isProcessSearch = ["pidof", "pgrep", "pkill", "killall"].contains(name)
    if isProcessSearch {
      log.note(
        "a `process` tracker would notice a crash at once, but also each restart", about: script.name,
        at: script.place)
    }
    let command = Self.absolute(words)
    let user = user(named: script.user ?? settings.scriptUser, at: script.place)
    warnOfTemporaryArgument(in: command, at: script.place)
    let inspection = inspector.inspect(
      .init(command: command, user: user, file: script.place.file, mainFile: settings.mainFile, isTracker: true))
    let texts = inspection.texts
    log.noteSwarmChecks(ifDockerIsIn: texts, at: script.place)
    let mistakes: [ShellLineMistake?] =
      [ShellLineMistake(in: words)]
      + texts.dropFirst().filter { $0.contains("curl") }.map { ShellLineMistake(inLine: $0, isPOSIX: false) }
    if mistakes.contains(.curlIgnoresStatus) {
      let mistake: ShellLineMistake = .curlIgnoresStatus
      log.warning("\(mistake.message) (\(mistake.cure))", about: script.name, at: script.place)
    }
    if texts.contains(where: Self.startsBackgroundJob) {
      log.warning("the background jobs of a check die when it exits (use setsid)", about: script.name, at: script.place)
    }
    if let change = texts.lazy.compactMap({ ScriptText($0).dependenceOnKeepalived(isTracker: true) }).first {
      let neighbor = script.place.file == settings.mainFile ? "this file" : settings.mainFile
      let inCopy = "in a copy of the directory of \(neighbor), replacing any old version there; convert that copy"
      let place = inspector.isOwn(settings.mainFile) ? inCopy : "beside \(neighbor), or edit the copied script"
      log.error(
        "\(change); save the result \(place); install it on each host when that host switches to vipd, and not before",
        about: script.name, at: script.place)
    } else {
      for warning in inspection.warnings { log.warning(warning, at: script.place) }
    }
    let hasOnlyCommandLine = texts.count == 1
    if hasOnlyCommandLine, !Self.knownPrograms.contains(name) {
      log.note(
        "if the script stops keepalived to move the address, it must exit with 1 instead (`vipctl doctor` reads it on each host)",
        about: script.name, at: script.place)
    }
    return (.script(.program(path: command[0], arguments: Array(command.dropFirst()))), user)
  }

  /// Programs that are known not to stop keepalived.
  private static let knownPrograms = [
    "curl", "nc", "ncat", "dig", "nslookup", "pgrep", "pkill", "pidof", "killall", "true", "false", "test", "[",
    "systemctl",
  ]

  /// Whether a script has a single `&` at the end of a command, as opposed to `&&`, `>&`, or `|&`.
  private static func startsBackgroundJob(_ text: String) -> Bool {
    text.split(separator: "\n").contains { line in line.contains("&") && line.contains(backgroundOperator) }
  }

  // MARK: Commands and users

  /// The user as the cluster file has it. keepalived's default is keepalived_script if that exists, and otherwise root.
  private func user(named name: String?, at place: KeepalivedPlace) -> String? {
    if name == nil, !inspector.hasDefaultUser {
      log.note(
        "scripts run as root, as keepalived does unless the hosts have the user keepalived_script (then write `user: keepalived_script`)",
        at: place)
      return "root"
    }
    let user = name ?? "keepalived_script"
    guard user != "root", user != "nobody" else { return user }
    log.note("scripts run as this user, which must still exist without keepalived", about: user, at: place)
    return user
  }

  /// Each converted script has `root` or a `user`, so vipd-root examines its arguments before each run.
  func warnOfTemporaryArgument(in command: [String], at place: KeepalivedPlace) {
    guard let path = ScriptCommand(command).temporaryArgument else { return }
    log.warning(
      "vipd refuses to run the script whenever other users could create or change this path "
        + "(use a directory that they cannot write to, such as /run)", about: path, at: place)
  }

  private enum Purpose {
    case check
    case hook
    /// keepalived appends arguments, which `bash -c` would not pass on.
    case hookWithArguments
  }

  /// The command up to its first shell syntax. keepalived 2 passes `|| exit 1` and the like to the program as
  /// arguments, with which most programs fail.
  private func withoutShell(_ command: KeepalivedSettings.Command, for purpose: Purpose, at place: KeepalivedPlace)
    -> [String]
  {
    let words = command.words
    if let quote = words[0].first, "“”„‘’‚«»".contains(quote) {
      log.error(
        "begins with the typographic quote \(quote), which keepalived reads as a part of the program's name "
          + "(replace both quotes with \")", about: words[0], at: place)
      return words
    }
    // In a shell, a check such as `ps aux | grep nginx` finds itself, and always passes.
    let trial = purpose == .check ? "; then stop the service once, and confirm that the check fails" : ""
    let startsWithShellSyntax = words[0].wholeMatch(of: shellCommandStart) != nil
    guard !startsWithShellSyntax else {
      let fix = Self.shellAdvice(for: command, shownAs: "…", purpose: purpose)
      log.error(
        "not a program, and keepalived 2 uses no shell (\(fix), or use an absolute path\(trial))",
        about: words[0], at: place)
      return words
    }
    // The search skips the program, and the argument of `sh -c`, which a shell does read.
    let begin: Int = (ScriptCommand(words).indexOfShellLine ?? 0) + 1
    guard let end = words.indices.dropFirst(begin).first(where: { words[$0].wholeMatch(of: shellSyntax) != nil }) else {
      return words
    }
    let rest = words[end...].joined(separator: " ")
    if rest.wholeMatch(of: redundantSyntax) != nil {
      log.note(
        "left out: keepalived 2 uses no shell, and the program's exit status says the same", about: "'\(rest)'",
        at: place)
    } else if rest.wholeMatch(of: onlyRedirections) != nil {
      log.warning(
        "left out: keepalived 2 uses no shell, so the output is not redirected", about: "'\(rest)'", at: place)
    } else {
      let fix = Self.shellAdvice(for: command, shownAs: words.joined(separator: " "), purpose: purpose)
      log.error(
        "keepalived 2 uses no shell, and the command means something else without one (\(fix)\(trial)). "
          + "If this is part of an argument, quote the whole argument instead",
        about: "'\(rest)'", at: place)
    }
    return Array(words[..<end])
  }

  /// How to run a command in a shell without changing its meaning.
  private static func shellAdvice(for command: KeepalivedSettings.Command, shownAs text: String, purpose: Purpose)
    -> String
  {
    let needsScript = command.hasLostQuoting || purpose == .hookWithArguments
    // Not /bin/sh: dash reads `grep x &>/dev/null` as a background job, which always succeeds.
    return needsScript ? "put the command into a bash script, and name that" : "write \"/bin/bash -c '\(text)'\""
  }

  /// The command with an absolute path first. A bare name is run by `env`, which searches the PATH. `env` replaces
  /// itself with the program, so a check with `pgrep -f` finds no extra process that has the pattern in its arguments.
  private static func absolute(_ words: [String]) -> [String] {
    words[0].hasPrefix("/") ? words : ["/usr/bin/env"] + words
  }
}

private nonisolated(unsafe) let backgroundOperator: Regex<(Substring, Substring)> = #/[^&>|]&(\s|\)|$)/#
private nonisolated(unsafe) let shellCommandStart: Regex<Substring> = #/if|exit|\[\[|!|[<(].*|[^/].*[/=].*/#
/// Matches an operator (`||`, `;`), a redirection (`2>…`), or a command substitution.
private nonisolated(unsafe) let shellSyntax: Regex<Substring> = /[&;]+|[|].*|[12&]?>.*|[`].*|[$][(].*/
/// Discarded output, `&& exit 0`, and `|| exit 1` do not change whether the command succeeds.
private nonisolated(unsafe) let redundantSyntax: Regex<(Substring, Substring?, Substring?, Substring?, Substring?)> =
  #/([12&]?>>? ?(/dev/null|&[12]) ?)*(&& exit 0 ?)?(\|\| exit [1-9]\d*)?/#
private nonisolated(unsafe) let onlyRedirections: Regex<(Substring, Substring)> = #/([12&]?>>? ?[^ |;]+ ?)+/#
