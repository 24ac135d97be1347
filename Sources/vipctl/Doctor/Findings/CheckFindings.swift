import Configuration
import Glibc
import HTTPClient
import HealthChecks
import HostTools
import NetworkTypes
import ProblemTypes
import Status
import TextOutput

/// Runs each health check of this node once, unless vipd runs. A script runs as the same user as in vipd, but without
/// systemd's sandbox. Also finds the checks that pass, but prove nothing about this node's service.
struct CheckFindings {
  let context: DoctorContext

  /// A finding for each check that fails or cannot run, and one note for all scripts that ran without their sandbox.
  ///
  /// - Parameter known: the findings so far. A script is not run if they say that vipd refuses it, that it may stop
  ///   keepalived, or that it was not examined.
  func findings(after known: [Problem]) async -> [Problem] {
    if let problem = context.file.trustProblem { return hasChecksToTry ? [untrustedFileNote(because: problem)] : [] }
    let failures = context.status == nil ? await runChecks(after: known) : []
    // Right after vipd has started, a tracker is not up yet, but has not failed either.
    let down = context.status?.trackers.filter { !$0.up && ($0.checks ?? 0) > 0 }
    let failing = down?.map(\.name) ?? failures.compactMap(\.subject)
    return failures + namesOfVirtualAddresses + (await blindSpots(except: failing))
  }

  private func runChecks(after known: [Problem]) async -> [Problem] {
    let rejected = known.filter { [.tracker, .keepalived].contains($0.kind) && $0.severity != .note }
    let skipped = known.filter { $0.kind == .notChecked }
    let excluded = (rejected + skipped).map(\.subject)
    var findings: [Problem] = []
    var ranWithoutSandbox: [String] = []
    for tracker in context.trackers where !excluded.contains(tracker.name.rawValue) {
      let name = tracker.name.rawValue
      if let obstacle = obstacle(to: tracker) {
        findings.append(
          Problem(
            .notChecked, .note, name, seen: "the check was not run: \(obstacle)", why: "it may fail in vipd", fix: []))
        continue
      }
      if let finding = await runCheck(of: tracker) { findings.append(finding) }
      if tracker.isSandboxedScript { ranWithoutSandbox.append(name) }
    }
    if !ranWithoutSandbox.isEmpty { findings.append(sandboxNote(for: ranWithoutSandbox)) }
    return findings
  }

  /// A warning for each `http` or `tcp` check whose host name resolves to its virtual address.
  var namesOfVirtualAddresses: [Problem] {
    let budget = ExaminationBudget()
    return context.trackers.compactMap { tracker in
      guard let name = tracker.kind.target?.host, IPAddress(name) == nil else { return nil }
      let addresses = budget.run(on: [name]) { ipAddresses(ofHost: name).compactMap { IPAddress($0) } } ?? []
      guard let why = context.configuration.virtualAddressWarning(for: tracker, probing: addresses) else { return nil }
      let hostKey = if case .http(let check) = tracker.kind { ", with `host: \(check.host ?? name)`" } else { "" }
      return Problem(
        .clusterFile, .warning, tracker.name.rawValue, seen: "\(name) resolves to a virtual address", why: why,
        advice: "check 127.0.0.1 instead\(hostKey)", fix: [])
    }
  }

  /// A finding for each `http` check on loopback that gets a redirect or a login prompt instead of the site. From another
  /// host, such as a gateway, either proves enough. Failing checks are skipped, because they may hang.
  private func blindSpots(except failing: [String]) async -> [Problem] {
    var findings: [Problem] = []
    for tracker in context.trackers where !failing.contains(tracker.name.rawValue) {
      guard case .http(let check) = tracker.kind, check.service.isLoopback else { continue }
      switch await check.blindSpot(within: tracker.timeout) {
      case .redirect(let destination):
        findings.append(
          Problem(
            .clusterFile, .warning, tracker.name.rawValue, seen: "the check passes on a redirect to \(destination.url)",
            why: "it also passes while the site behind the redirect is down, so the address would not move",
            advice: check.cure(forRedirectTo: destination), fix: []))
      case .login:
        // Only a note, because the application itself may have sent the prompt.
        findings.append(
          Problem(
            .clusterFile, .note, tracker.name.rawValue, seen: "the check passes on a login prompt (HTTP status 401)",
            why: "if a proxy sends that prompt, the check also passes while the application behind it is down",
            advice: TrackerReport.loginAdvice, fix: []))
      case nil: break
      }
    }
    return findings
  }

  /// Whether the doctor would run a check of a trusted file, or ask Docker about a check's container.
  private var hasChecksToTry: Bool {
    for case .docker(let check) in context.trackers.map(\.kind) where check.container != nil { return true }
    for case .http(let check) in context.trackers.map(\.kind) where check.service.isLoopback { return true }
    return context.status == nil && !context.trackers.isEmpty
  }

  private func untrustedFileNote(because problem: String) -> Problem {
    let path = context.file.path
    let isPipe = path == ClusterFile.standardInputPath || path.hasPrefix("/dev/")
    return Problem(
      .notChecked, .note, Doctor.allChecks, seen: "the doctor has run none of this file's checks: \(problem)",
      why: "whoever can change the cluster file could use its checks to act as \(Account.ownName)",
      advice:
        "to have them run, make a copy that only \(Account.ownName) can change, review it, and pass it with --config",
      // Neither the umask nor the mode of the current directory affects this copy.
      fix: ["install -m 600 -v -- \(isPipe ? "FILE" : path.shellWord) \"$(mktemp -d)\""])
  }

  private func sandboxNote(for trackers: [String]) -> Problem {
    Problem(
      .notChecked, .note, "check scripts", seen: "\(trackers.inWords) ran without the sandbox of vipd's systemd units",
      why: "a script can pass here and fail there, for example if it writes to /var/log",
      advice: "once vipd runs, read the results in `vipctl status --details`", fix: [])
  }

  /// Runs the tracker's check once. Returns a finding if the check fails.
  private func runCheck(of tracker: ClusterConfiguration.Tracker) async -> Problem? {
    let report = await TrackerHost(helperUser: ScriptValidation.defaultUser).checkOnce(tracker)
    let mayFailHere = tracker.isPrimary || report.benignCause == .elsewhere
    guard report.isUp != true, !mayFailHere else { return nil }
    let privilegeAdvice: String? = report.needsNoPrivileges == true ? nil : tracker.privilegeAdvice
    return Problem(
      .tracker, .warning, tracker.name.rawValue, seen: "the check fails now: \(report.detail)",
      why: "this node would not take over from healthy nodes",
      advice: DaemonFindings.trackerAdvice(for: tracker, adding: report.advice ?? privilegeAdvice),
      fix: tracker.commandsToExamine)
  }

  /// Why the doctor cannot run this check. Nil if it can.
  private func obstacle(to check: ClusterConfiguration.Tracker) -> String? {
    let isScript = if case .script = check.kind { true } else { false }
    let needsRoot = isScript || check.kind.engineSocket != nil
    if needsRoot, geteuid() != 0 { return "that needs root" }
    guard case .script(let script) = check.kind, check.user == nil else { return nil }
    let user = ScriptValidation.defaultUser
    let isTrusted = context.budget.run(on: script.command) {
      ScriptValidation(script.command, user: user).refusal(for: Account(named: user)) == nil
    }
    guard let isTrusted else { return ExaminationBudget.causeOfSkip }
    return isTrusted ? nil : "other users could change its files, and the doctor has no sandbox"
  }
}

extension ClusterConfiguration.Tracker {
  fileprivate var isSandboxedScript: Bool {
    if case .script = kind { user == nil } else { false }
  }

  /// Whether ``commandsToExamine`` runs a script with `setpriv`, as the user of the sandbox.
  var isExaminedWithSetpriv: Bool { isSandboxedScript && getpwnam("vipd-checks") != nil }

  /// Commands that show why a tracker fails. None starts a service: a standby's may have to stay stopped.
  var commandsToExamine: [String] {
    switch kind {
    case .process(let check):
      switch check.match {
      case .name(let name): return ["pgrep -a \(name.shellWord)"]
      case .commandLine(let text): return ["pgrep -af \(text.shellWord)"]
      }
    case .script(.program(let path, let arguments)):
      let line = ([path] + arguments).map(\.shellWord).joined(separator: " ")
      return [asUser(line)]
    case .script(.shell(let text)): return [asUser("sh -c \(text.shellWord)")]
    case .http(let check):
      let url = "\(check.isSecure ? "https" : "http")://\(check.host ?? check.service.description)\(check.target)"
      var words = ["curl", "-v", "-X", check.method.shellWord]
      // curl takes the name for TLS from the URL, and not from a Host header.
      if check.host != nil { words += ["--noproxy", "'*'", "--connect-to", "::\(check.service)".shellWord] }
      if !check.verifies { words.append("-k") }
      if let socket = check.socket { words += ["--unix-socket", socket.shellWord] }
      return [(words + [url.shellWord]).joined(separator: " ")]
    case .tcp(let service): return ["nc -vz \(service.host.shellWord) \(service.port)"]
    case .unit(let unit): return ["systemctl status \(unit.shellWord)"]
    case .file: return []
    case .interface(let name): return ["ip -brief link show dev \(name.shellWord)"]
    case .docker(let check):
      switch check.workload {
      case nil: return ["docker info"]
      case .service(let name): return ["docker service ls", "docker ps --all --filter name=\(name.shellWord)"]
      case .container: return ["docker ps --all"]
      }
    case .swarm: return ["docker node ls"]
    }
  }

  /// Runs a command as vipd runs the tracker's script: as the user of scripts, if this host has it, or as root.
  private func asUser(_ command: String) -> String {
    if isExaminedWithSetpriv { return "sudo setpriv --reuid vipd-checks --regid vipd --init-groups \(command)" }
    guard let user else { return command }
    let runsAsRoot = user == "root" || getpwnam(user) == nil
    return runsAsRoot ? command : "sudo -u \(user.shellWord) \(command)"
  }
}
