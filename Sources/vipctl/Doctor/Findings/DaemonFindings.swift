import Configuration
import Glibc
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
      let isOtherSide =
        isOnOtherNode(problem) && Self.mutualKinds.contains(problem.kind) && ownKinds.contains(problem.kind)
      let isExplained = known.contains { finding in explains(finding, problem) }
      return !isOtherSide && !isExplained
    }.map(finding)
  }

  /// Problems between two nodes, which both report.
  private static let mutualKinds: [Problem.Kind] = [
    .splitBrain, .oneWay, .addressConflict, .peerMismatch, .unheardNode,
  ]

  private func isOnOtherNode(_ problem: Problem) -> Bool { problem.node != nil && problem.node != status.node }

  /// Whether a finding of the doctor says what a problem of the status says.
  private func explains(_ finding: Problem, _ problem: Problem) -> Bool {
    switch problem.kind {
    case .peerMismatch: Self.mismatchKinds.contains(finding.kind)
    case .noIPContact: finding.kind == .firewall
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
    finding.consequence = consequence(of: problem)
    finding.fix.commands = commands(for: problem)
    if problem.kind == .tracker {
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

  private func consequence(of problem: Problem) -> String {
    switch problem.kind {
    case .noHolder, .orphanedAddress: "clients get no answer"
    case .severalPrimaries: "both may accept writes"
    case .severalHolders, .splitBrain, .addressConflict: "clients may reach either one"
    case .notReloaded, .restartNeeded: "vipd keeps the previous configuration"
    case .unreadableFile: "vipd works now, but needs this file after a reboot or an upgrade"
    case .differentFiles: "the cluster may behave differently after a failover"
    case .connections: ConnectionsStatus.consequence
    case .missingAddress, .unhealthyHolder, .unreachable, .partlyReachable, .neverReached: "clients may get no answer"
    case .misplacedAddress: MisplacedAddress.consequence
    case .stateDisk: "failover works without it, but a drained node may take the address back after a restart"
    case .failedScript: "its work may be incomplete"
    case .cutOff: "the others cannot reach this node"
    case .noIPContact: "clients may not reach the node at fault, and the election ignores that"
    case .closedPort: "the election ignores this, so the address may still move there"
    case .unreadyStandby: "if the holder fails now, clients may get no answer"
    case .silentNode, .stoppedNode, .plainVRRP: "it may not take over if the holder fails"
    case .noKey, .wrongKey:
      "the nodes cannot communicate, so moves are slower, and a broken standby goes unnoticed"
    case .exposedSecret: "a user who has the key can move the addresses"
    case .drainedNode: "it does not replace an unhealthy holder, nor, after --force, a dead one"
    case .failedAlert: "you may not be told of an outage"
    case .demoted: "it takes over only if no healthy node can"
    case .tracker: "a node with a failed health check takes over only if no healthy node can"
    case .stalledTracker: "the check's last result still decides which node holds the address"
    case .unmanagedAddress: "clients may reach that host while another node is the holder"
    default: "it may not be able to take over, or to hold its addresses"
    }
  }

  /// Commands that show more than the problem's own text, on the node that has it.
  private func commands(for problem: Problem) -> [String] {
    switch problem.kind {
    case .tracker: tracker(of: problem)?.commandsToExamine ?? []
    case .silentNode, .stoppedNode, .plainVRRP: [serviceCommand]
    case .wrongKey: ["vipctl status --details"]
    case .noKey, .exposedSecret, .stateDisk, .restartNeeded, .unreadableFile: []
    case .closedPort: ["ss --listening --tcp --numeric"]
    case .drainedNode, .demoted: ["vipctl history"]
    case .severalHolders, .splitBrain: [Problem.showAdvertisements]
    case .cutOff, .nodeAddress, .addressConflict: ["ip -brief address"]
    // The nodes' own problems have the causes.
    case .noHolder, .unhealthyHolder, .severalPrimaries, .unreadyStandby: []
    case _ where isOnOtherNode(problem): ["vipctl doctor"]
    case .unmanagedAddress: ["ip -brief address"]
    case .missingAddress: ["ip -brief link"]
    case .connections: ["vipctl explain connections"]
    case .notReloaded: ["vipctl check \(context.file.path.shellWord)"]
    default: []
    }
  }

  /// A command that shows whether a peer's vipd runs. An admin may have stopped it on purpose.
  private var serviceCommand: String {
    KeyLocation.isInImage ? "docker node ps --no-trunc" : "systemctl status vipd"
  }

  /// vipd looks for edits only every 10 s, and an admin runs the doctor right after one.
  private var editedFile: Problem? {
    let configuration = status.configuration
    guard configuration.rejected == nil else { return nil }
    guard configuration.file == context.file.path, configuration.digest != context.file.digest else { return nil }
    // An unreadable file must be restored first, because a reload would drop a deleted key.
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
