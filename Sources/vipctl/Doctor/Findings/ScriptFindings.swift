import Configuration
import HealthChecks
import HostTools
import ProblemTypes
import TextOutput

/// Validates each script that this node runs, as the daemon does, and reads it for what depends on keepalived.
struct ScriptFindings {
  let context: DoctorContext

  private struct Script: Hashable {
    /// A tracker's name, or that of a virtual router.
    var subject: String
    var isTracker: Bool
    var command: [String]
    var user: String?
  }

  var findings: [Problem] {
    scripts.flatMap { script in
      [refusal(of: script), dependenceOnKeepalived(in: script), gainedPrivileges(of: script)].compactMap(\.self)
    }
  }

  private var scripts: [Script] {
    let name = context.node.name
    let routers = context.routers.filter { router in router.candidates.contains { $0.node == name } }
    let checks = context.trackers.compactMap { tracker -> Script? in
      guard case .script(let check) = tracker.kind else { return nil }
      return Script(subject: tracker.name.rawValue, isTracker: true, command: check.command, user: tracker.user)
    }
    let hooks = routers.flatMap { router in
      router.notify.filter { $0.runs(on: name) && !$0.command.isEmpty }.map { program in
        Script(subject: router.name.rawValue, isTracker: false, command: program.command, user: program.user)
      }
    }
    let alerts = context.configuration.alerts.filter { $0.request == nil }.map { program in
      Script(subject: "alerts", isTracker: false, command: program.command, user: program.user)
    }
    return checks + (hooks + alerts).uniqued
  }

  /// An error if vipd would refuse to run the script.
  private func refusal(of script: Script) -> Problem? {
    // The root helper obeys only a cluster file that no other user can change.
    let fileProblem = script.user == nil ? nil : FileTrust().problem(with: context.file.path)
    guard let problem = ScriptValidation(script.command, user: script.user).problem ?? fileProblem else { return nil }
    let path = problem == fileProblem ? context.file.path : script.command[0]
    return Problem(
      script.isTracker ? .tracker : .failedHook, .error, script.subject, seen: problem,
      why: script.isTracker
        ? "the tracker counts as failed. If that happens on all nodes, none may hold the address"
        : "this program does not run",
      fix: ["namei -l \(path.shellWord)"])
  }

  private func dependenceOnKeepalived(in script: Script) -> Problem? {
    guard let change = ScriptValidation(script.command, user: script.user).dependenceOnKeepalived() else { return nil }
    let files = ScriptCommand(script.command).mentionedPaths
    return Problem(
      .keepalived, .warning, script.subject, seen: "the script was written for keepalived: \(change)",
      why: script.isTracker ? "only a check's exit status moves the address" : "vipd has replaced keepalived",
      fix: ["grep -n -I keepalived \(files.map(\.shellWord).joined(separator: " "))"])
  }

  /// A note for a script that runs as root, although this host has keepalived's default user, which a `vipctl convert`
  /// on another host could not know of.
  private func gainedPrivileges(of script: Script) -> Problem? {
    guard script.user == "root", script.command.contains(where: { $0.hasPrefix("/etc/keepalived/") }),
      Account(named: "keepalived_script") != nil
    else { return nil }
    return Problem(
      .keepalived, .note, script.subject, seen: "the script runs as root, but this host has the user keepalived_script",
      why: "unless keepalived.conf names another user, keepalived ran it as that one",
      advice: "write `user: keepalived_script` in place of `root: true`",
      fix: ["grep -n -w -e user -e script_user \(KeepalivedFiles.standard)"])
  }
}
