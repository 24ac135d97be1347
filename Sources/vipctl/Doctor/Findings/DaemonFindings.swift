import Configuration
import HostTools
import NetworkTypes
import ProblemTypes
import Status
import TextOutput
import VRRP

/// Problems in the status of the running vipd. The caller passes the status in.
struct DaemonFindings: Sendable {
  let context: DoctorContext
  let status: NodeStatus
  /// The maximum age of the events that are reported.
  let maxEventAge: Duration

  /// What vipd does not report as a problem itself.
  var findings: [Problem] { [editedFile, clockStep].compactMap(\.self) + silences }

  /// The other clusters that vipd has heard. keepalived advertises rarely beside a router with another password.
  ///
  /// - Parameter known: what the doctor has found by listening.
  func foreignVRIDs(besides known: [Problem]) -> [Problem] {
    (status.foreignSenders ?? []).compactMap { sender in
      let isKnown: Bool = known.contains { $0.kind == .foreignVRID && $0.subject == sender.virtualRouter }
      guard !isKnown, sender.lastHeard <= maxEventAge else { return nil }
      return Problem(
        .foreignVRID, .warning, sender.virtualRouter,
        seen: "\(sender.address), which is not a node in the file, advertised the same VRID for other addresses "
          + "\(sender.lastHeard.ageInWords) ago",
        why: "vipd discards its advertisements, but two clusters with the same VRID can disturb each other",
        advice: "unless that host has been changed since, set an unused VRID in every node's file",
        fix: [Problem.showAdvertisements])
    }
  }

  /// What the doctor finds by listening, where vipd reports a ``Problem/Kind/peerMismatch``.
  private static let mismatchKinds: [Problem.Kind] = [
    .peerInterval, .peerAddresses, .peerVersion, .peerChecksum, .peerUnreadable, .foreignVRID,
  ]

  /// What vipd itself says about the cluster, as `vipctl status` shows it, with why it matters and a command.
  ///
  /// - Parameter known: findings that may say the same in more detail.
  func reported(besides known: [Problem]) -> [Problem] {
    let problems = status.summary.problems
    let ownKinds = problems.filter { problem in !isOnOtherNode(problem) }.map(\.kind) + known.map(\.kind)
    return problems.filter { problem in
      // If both nodes have a mutual problem, only this node's side is shown. The advice for the other side is to run
      // the doctor there, which would only send the admin back here.
      let isOtherSide = isOnOtherNode(problem) && problem.kind.isMutual && ownKinds.contains(problem.kind)
      let isExplained = known.contains { finding in explains(finding, problem) }
      return !isOtherSide && !isExplained
    }.map(finding)
  }

  private func isOnOtherNode(_ problem: Problem) -> Bool { problem.node != nil && problem.node != status.node }

  /// Whether a finding of the doctor says what a problem of the status says.
  private func explains(_ finding: Problem, _ problem: Problem) -> Bool {
    switch problem.kind {
    case .peerMismatch: Self.mismatchKinds.contains(finding.kind)
    case .noIPContact: finding.kind == .firewall
    case .wrongCard: finding.kind == .arpFilter && !isOnOtherNode(problem)
    case .oneWay where problem.node == nil: [.oneWay, .firewall].contains(finding.kind)
    case .severalHolders: finding.kind == .splitBrain
    case _ where isOnOtherNode(problem): false
    case .nodeAddress: finding.kind == .interface && finding.subject == problem.address
    case .unreadableFile: [.clusterFile, .noKey].contains(finding.kind) && finding.subject == problem.subject
    case .firewall, .notReloaded: finding.kind == problem.kind
    case _ where problem.subject == nil: finding.kind == problem.kind
    default: finding.kind == problem.kind && finding.subject == problem.subject
    }
  }

  private func finding(for problem: Problem) -> Problem {
    var finding = problem
    if isErrorOfThisHost(problem) { finding.severity = .error }
    finding.consequence = problem.kind.consequence
    finding.fix.commands = commands(for: problem)
    if problem.kind == .tracker, reportedAdvice(for: problem) == HelperKind.faultAdvice {
      finding.fix.advice = HelperKind.faultAdvice
      finding.fix.commands = KeyLocation.isInImage ? [] : ["journalctl --unit 'vipd*' --lines 20"]
    } else if problem.kind == .tracker {
      let keyAdvice = reportedAdvice(for: problem) ?? tracker(of: problem)?.privilegeAdvice
      finding.fix.advice = Self.trackerAdvice(for: tracker(of: problem), adding: keyAdvice)
    }
    if problem.kind == .notReloaded, problem.fix.advice == nil {
      finding.fix.advice = "correct the file, and run `vipctl reload`"
    }
    finding.fix.host = isOnOtherNode(problem) ? problem.node : nil
    return finding
  }

  /// Whether a warning about the cluster means that something on this host does not work.
  private func isErrorOfThisHost(_ problem: Problem) -> Bool {
    guard problem.node == status.node, problem.severity == .warning else { return false }
    return switch problem.kind {
    case .notReloaded: status.configuration.rejected != nil
    case .addressConflict: status.addressConflicts.contains { $0.address == problem.address }
    case .tracker: status.trackers.contains { $0.name == problem.subject && hasNeverPassed($0) }
    default: false
    }
  }

  private func commands(for problem: Problem) -> [String] {
    switch problem.kind.commands {
    case .anywhere(let commands): commands
    case .here(let commands): isOnOtherNode(problem) ? ["vipctl doctor"] : commands
    case .serviceStatus: [KeyLocation.isInImage ? "docker node ps --no-trunc" : "systemctl status vipd"]
    case .healthCheck: tracker(of: problem)?.commandsToExamine ?? []
    case .fileCheck: [isOnOtherNode(problem) ? "vipctl doctor" : "vipctl check \(context.file.path.shellWord)"]
    }
  }

  /// vipd looks for edits only every 10 s, and an admin runs the doctor right after one.
  private var editedFile: Problem? {
    let configuration = status.configuration
    guard configuration.rejected == nil, let digest = context.file.digest else { return nil }
    guard configuration.file == context.file.path, configuration.digest != digest else { return nil }
    // An unreadable file must be restored first, because a reload would fail.
    guard !status.health.problems.contains(where: { $0.kind == .unreadableFile }) else { return nil }
    return Problem(
      .notReloaded, .warning, configuration.file,
      seen: "it was changed after vipd read it \(configuration.loaded.inWords) ago",
      why: "vipd keeps the previous configuration until the next reload or restart", fix: ["vipctl reload"])
  }

  private var clockStep: Problem? {
    let clock = status.clock
    guard clock.steps > 0, let since = clock.sinceLastStep, since <= maxEventAge else {
      return nil
    }
    let step = clock.lastStep ?? .zero
    let direction = step < .zero ? "back" : "forward"
    let size = max(step, .zero - step)
    let repetitions = clock.steps > 1 ? " (\(clock.steps) times since vipd started)" : ""
    return Problem(
      .clock, .note, "clock",
      seen: "this host's clock was set \(direction) by \(size.inWords), \(since.inWords) ago\(repetitions)",
      why:
        "elections do not depend on it, but the nodes' logs cannot be compared, and certificates may seem to be expired",
      advice: "let one time service adjust the clock", fix: ["timedatectl"])
  }

  private static let minRecurringSilences = 3
  private static let maxSuggestedInterval = Duration.seconds(5)

  /// The shortest interval, in steps of 100 ms, with which such a silence causes no failover.
  private static func interval(tolerating silence: Duration) -> Duration {
    // The next silence may be a tenth longer, and a Backup takes over after three intervals.
    let expectedSilence = silence * 11 / 10
    let needed = expectedSilence / 3
    let step = Duration.milliseconds(100)
    return step * Int((needed / step).rounded(.up))
  }

  /// A finding for each virtual router in which a node stopped advertising for a while, and then returned. If that
  /// happens repeatedly, the finding suggests a longer interval.
  private var silences: [Problem] {
    status.silences.compactMap { silences in
      guard let router = context.routers.first(where: { $0.name.rawValue == silences.virtualRouter }),
        let longest = silences.longest.first?.length
      else { return nil }
      let lengths = silences.longest.map(\.length.inWords).joined(separator: ", ")
      let interval = Self.interval(tolerating: longest)
      let isRecurring = silences.count >= Self.minRecurringSilences
      let suggestsInterval = isRecurring && router.interval.duration < interval && interval <= Self.maxSuggestedInterval
      return Problem(
        .silences, suggestsInterval ? .warning : .note, silences.virtualRouter,
        seen: silences.count == 1
          ? "a node was silent for \(lengths) in the last week, and then returned"
          : "nodes were silent \(silences.count) times in the last week, and then returned; the longest silences: \(lengths)",
        why:
          "a pause of more than \((router.interval.duration * 2).inWords) can move the address, and break open connections",
        advice: suggestsInterval
          ? "with `interval: \(interval.written)`, no node would have taken over, but a failover would take \((interval * 3).inWords)"
          : nil,
        fix: ["vipctl history"])
    }
  }

  // MARK: Trackers

  /// - Parameter keyAdvice: which of the check's keys may be wrong.
  static func trackerAdvice(for tracker: ClusterConfiguration.Tracker?, adding keyAdvice: String?) -> String {
    let usesSetpriv = tracker?.isExaminedWithSetpriv == true
    let caveat =
      usesSetpriv ? " (`setpriv` lacks vipd's sandbox, so the script may pass there and still fail in vipd)" : ""
    guard let keyAdvice else { return "repair what it checks, or correct the check in the cluster file" + caveat }
    return "\(keyAdvice); otherwise, repair what it checks" + caveat
  }

  private func tracker(of problem: Problem) -> ClusterConfiguration.Tracker? {
    context.configuration.trackers.first { $0.name.rawValue == problem.subject }
  }

  /// The advice in the node's own report. The summary has it only if the check fails on all nodes.
  private func reportedAdvice(for problem: Problem) -> String? {
    let report = status.nodes.first { $0.node == problem.node }?.report
    return report?.health.problems.first { $0.kind == problem.kind && $0.subject == problem.subject }?.fix.advice
  }

  /// Whether a tracker was never up since vipd started. The mistake is then in the file, or in the host's setup.
  private func hasNeverPassed(_ tracker: TrackerStatus) -> Bool {
    // A single check may have come before the service was up.
    if let checks = tracker.checks, checks <= 1 { return false }
    let hasJustStarted = status.uptime <= .seconds(2)
    return !hasJustStarted && tracker.since > status.uptime - .seconds(5)
  }
}
