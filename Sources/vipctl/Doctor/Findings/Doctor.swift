// Runs all checks of `vipctl doctor`: on this host, and on its network for a few seconds. Changes nothing, and works
// before vipd is set up.

import Configuration
import LinuxNetwork
import NetworkTypes
import ProblemTypes
import Status
import VRRP

/// Examines one node for `vipctl doctor`.
public struct Doctor: Sendable {
  private let context: DoctorContext
  /// The maximum age of the events that are reported.
  private let maxEventAge: Duration
  /// Time to listen on the network; zero to skip it.
  public let listening: Duration
  /// The subject of a finding about all health checks.
  public static let allChecks = "health checks"
  /// Limits the memory during a flood. 255 virtual routers send as many in 25 s.
  private static let maxObservations = 20_000

  /// Prepares an examination.
  ///
  /// - Parameters:
  ///   - maxEventAge: the maximum age of the events that are reported.
  ///   - listening: by default, long enough to tell two Active Routers from a handover, and at most ten seconds.
  public init(_ context: DoctorContext, maxEventAge: Duration, listening: Duration? = nil) {
    self.context = context
    self.maxEventAge = maxEventAge
    let maxInterval = context.routers.map(\.interval.duration).max() ?? .seconds(1)
    let timeToSeeSplitBrain: Duration = maxInterval * 7 / 2 + .milliseconds(500)
    self.listening = listening ?? min(.seconds(10), timeToSeeSplitBrain)
  }

  /// All findings, errors first; otherwise in the order of the checks.
  public func findings(docker: DockerFacts) async -> [Problem] {
    let capabilities = Capabilities()
    var findings = [capabilities?.finding].compactMap(\.self)
    findings += await hostFindings()
    findings += await CheckFindings(context: context).findings(after: findings)
    findings += DockerFindings(facts: docker, context: context).findings
    findings += await ServiceState.findings(for: context)
    findings += KernelSettings(context: context).findings
    findings += NetworkManagers.findings(for: context)
    var observations: [Observation]?
    let mayListen = capabilities?.mayListen ?? true
    if mayListen {
      if listening > .zero { observations = listen(addingFailuresTo: &findings) }
      findings += networkFindings(from: observations)
    }
    if let status = context.status {
      await addDaemonFindings(to: &findings, status: status, observations: observations)
    }
    findings += FileFindings(context: context).findings(besides: findings)
    return findings.worstFirst
  }

  private func hostFindings() async -> [Problem] {
    var findings = HostFindings.interfaces(of: context)
    findings += BondFindings(context: context).findings
    findings += ScriptFindings(context: context).findings
    let unit = await ServiceUnit()
    findings += SecretFindings(context: context, unit: unit).findings
    let isFileInQuestion = findings.contains { $0.subject == context.file.path }
    if context.file.path == ClusterFile.standardPath, unit.startsAsVipd, !isFileInQuestion,
      !unit.receives(file: context.file.path)
    {
      let helpers = HelperAccess(context.configuration, on: [context.node])
      if let problem = helpers.unreadableFile { findings.append(problem) }
    }
    if let keepalived = await HostFindings.keepalived(beside: context) { findings.append(keepalived) }
    return findings
  }

  /// The findings of advertisements and probes. `observations` is nil if the doctor has not listened.
  private func networkFindings(from observations: [Observation]?) -> [Problem] {
    guard let observations else { return Neighbors(context: context, advertised: nil).findings() }
    let wire = WireFindings(context: context, observations: observations).findings
    let advertised = Set(observations.compactMap { $0.advertisement?.vrid.rawValue })
    return wire + Neighbors(context: context, advertised: advertised).findings()
  }

  /// Adds what the running vipd knows, unless an earlier finding says the same.
  private func addDaemonFindings(to findings: inout [Problem], status: NodeStatus, observations: [Observation]?) async {
    let daemon = DaemonFindings(context: context, status: status, maxEventAge: maxEventAge)
    findings += daemon.findings + daemon.foreignVRIDs(besides: findings)
    findings += await LinkFindings(context: context, status: status, observations: observations).findings()
    findings += daemon.reported(besides: findings)
  }

  /// The advertisements on all interfaces; a finding for each interface that cannot be opened.
  private func listen(addingFailuresTo findings: inout [Problem]) -> [Observation] {
    var listeners: [LinkListener] = []
    for interface in context.vrrpInterfaces where interface.isUp {
      do throws(HostNetworkFailure) {
        listeners.append(try LinkListener(for: .advertisements, on: interface.name))
      } catch {
        findings.append(
          Problem(
            .notChecked, .note, interface.name, seen: error.description,
            why: "another cluster with the same VRID would go unnoticed", fix: ["sudo vipctl doctor"]))
      }
    }
    let begin = ContinuousClock.now
    var observations: [Observation] = []
    while observations.count < Self.maxObservations, LinkListener.wait(for: listeners, until: begin + listening) {
      for listener in listeners {
        if let packet = listener.nextDatagram() { observations.append(Observation(packet, at: .now - begin)) }
      }
    }
    return observations
  }
}
