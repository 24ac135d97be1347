import Configuration
import HealthChecks
import HostTools
import ProblemTypes
import TextOutput

/// Validates each script that this node runs, as the daemon does, and reads it for what depends on keepalived.
struct ScriptFindings {
  let context: DoctorContext

  private typealias Script = ClusterConfiguration.Script

  var findings: [Problem] {
    let findings = context.configuration.scripts(on: context.node.name).flatMap { script in
      context.budget.run(on: script.command) { examine(script) } ?? [note(onSkipped: script)]
    }
    return findings.uniqued
  }

  private func examine(_ script: Script) -> [Problem] {
    [failure(of: script), dependenceOnKeepalived(in: script), gainedPrivileges(of: script)].compactMap(\.self)
  }

  private func note(onSkipped script: Script) -> Problem {
    Problem(
      .notChecked, .note, script.isTracker ? script.subject : "a script of \(script.subject)",
      seen: "\(script.command[0]) was neither examined nor run: \(ExaminationBudget.causeOfSkip)",
      why: "it may hang in vipd too", fix: [])
  }

  /// An error if the script cannot work, and a warning if it may not.
  private func failure(of script: Script) -> Problem? {
    let validation = ScriptValidation(script.command, user: script.user)
    // Another user could keep the file open after a chown.
    let copyAdvice = context.file.trustProblem.map { "\($0) (use a reviewed copy that only root can change)" }
    let fileProblem = validation.problem(withClusterFile: context.file.path).map { copyAdvice ?? $0 }
    let certainProblem = validation.problem ?? fileProblem
    guard let problem = certainProblem ?? validation.unreachableFile else { return nil }
    let program = ScriptCommand(script.command).programOfShellLine ?? script.command[0]
    let path = problem == fileProblem ? context.file.path : program
    return Problem(
      script.isTracker ? .tracker : .failedHook, certainProblem == nil ? .warning : .error, script.subject,
      seen: problem,
      why: script.isTracker
        ? "the check may take the address from a working node, or leave it on a broken one"
        : "this program \(certainProblem == nil ? "may not" : "cannot") do its work",
      advice: validation.privilegeAdvice, fix: ["namei -l \(path.shellWord)"])
  }

  private func dependenceOnKeepalived(in script: Script) -> Problem? {
    let validation = ScriptValidation(script.command, user: script.user)
    guard let change = validation.dependenceOnKeepalived(isTracker: script.isTracker) else { return nil }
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
      fix: ["grep -n -w -e user -e script_user \(KeepalivedProcess.standardFile)"])
  }
}

extension ClusterConfiguration.Script {
  /// The title of a finding.
  fileprivate var subject: String {
    switch origin {
    case .tracker(let name): name.rawValue
    case .hook(let router, _): router.rawValue
    case .alert: "alerts"
    }
  }
}
