import Configuration
import HealthChecks
import HostTools
import LinuxNetwork
import NetworkTypes
import Status
import Watches

/// The helper's part of `verify`: connects to the virtual addresses once a second, unless this host has them.
///
/// It knows nothing about roles. The kernel's routes show whether a connection would leave this host. With
/// `failover: true`, it also connects to the other nodes' own addresses once a second while its attempts fail. A holder
/// makes no attempts, so vipd gives it a separate job for that while a standby's attempts fail. A third job makes the
/// slower ``PortSurvey``.
struct Verifier {
  private static let interval = ClusterConfiguration.Verification.interval

  private let loop: CheckLoop = .shared
  private let port: UInt16
  private let probes: [OutsideProbe]
  private let candidates: [String: [IPAddress]]

  /// The result of one attempt on all virtual addresses.
  private struct Outcome {
    var attempt = ConnectionAttempt.answered
    var failedAddresses: [IPAddress] = []
    var timedOut: [IPAddress] = []
    var outageSurvey: OutageSurvey?
  }

  init(_ verification: ClusterConfiguration.Verification) {
    port = verification.check.port
    probes = verification.addresses.map { OutsideProbe(verification.check, of: $0) }
    candidates = verification.candidates
  }

  /// Reports each attempt, until the task is cancelled.
  func run(report: (Job.Result) -> Void) async {
    // Many addresses often lead to one service, which must not get all attempts at the same moment.
    await loop.sleep(until: .now() + Self.interval * Double.random(in: 0..<1))
    var hasFailed = false
    while !Task.isCancelled {
      let begin: Instant = .now()
      let result = await attemptAll(surveys: hasFailed && !candidates.isEmpty)
      hasFailed = result.attempt.isFailure
      if !Task.isCancelled {
        report(
          .attempt(
            result.attempt, outageSurvey: result.outageSurvey, failedAddresses: result.failedAddresses,
            timedOut: result.timedOut, begin: begin))
      }
      await loop.sleep(until: begin + Self.interval)
    }
  }

  /// Calls `report` with the nodes that accept connections, once a second, until the task is cancelled.
  func runOutageSurveys(report: (OutageSurvey) -> Void) async {
    while !Task.isCancelled {
      let next = Instant.now() + Self.interval
      let result = await findOpenNodes()
      if !Task.isCancelled { report(result) }
      await loop.sleep(until: next)
    }
  }

  /// Reports a survey every ten seconds, and on request, until the task is cancelled. In between, only the live nodes
  /// that are closed are tried again, because an open one may limit the rate of connections. No node is tried more than
  /// once a second.
  func runPortSurveys(liveNodes: [String], recheck: WakeSignal, report: (Job.Result) -> Void) async {
    await loop.sleep(until: .now() + Self.interval * Double.random(in: 0..<1))
    while !Task.isCancelled {
      _ = recheck.take()
      let begin: Instant = .now()
      let nextSurvey: Instant = begin + PortSurvey.interval
      var nextTry: Instant = begin + Self.interval
      var survey = await surveyPorts().updated(liveNodes: liveNodes)
      while !Task.isCancelled {
        report(.portSurvey(survey, begin: begin))
        await loop.sleep(until: nextTry)
        guard let closed = survey.liveClosedNodes, nextTry < nextSurvey, !recheck.isRaised else { break }
        nextTry = .now() + Self.interval
        survey = survey.updated(with: await surveyPorts(only: closed), liveNodes: liveNodes)
      }
      await recheck.interrupting { await CheckLoop.shared.sleep(until: nextSurvey) }
      // A request wakes the surveys of all virtual routers at once.
      if recheck.isRaised { await loop.sleep(until: .now() + Self.interval * Double.random(in: 0..<0.5)) }
    }
  }

  /// The outage survey runs beside the attempt, because both may have to wait for a timeout.
  private func attemptAll(surveys: Bool) async -> Outcome {
    guard surveys else { return await attemptAll() }
    async let outageSurvey = outageSurvey()
    var outcome = await attemptAll()
    if outcome.attempt.isFailure { outcome.outageSurvey = await outageSurvey }
    return outcome
  }

  /// Connects to all addresses at the same time, and returns the worst result.
  private func attemptAll() async -> Outcome {
    await withTaskGroup(of: (IPAddress, ConnectionAttempt).self) { group in
      for probe in probes { group.addTask { (probe.address, await attempt(probe)) } }
      var outcome = Outcome()
      for await (address, result) in group {
        outcome.attempt = max(outcome.attempt, result)
        if result.isFailure { outcome.failedAddresses.append(address) }
        if result == failure(OutsideProbe.timeout, of: address) { outcome.timedOut.append(address) }
      }
      outcome.failedAddresses.sort()
      return outcome
    }
  }

  private func failure(_ cause: String, of address: IPAddress) -> ConnectionAttempt {
    let subject: String = probes.count == 1 ? "port \(port)" : "port \(port) of \(address)"
    return .failed("\(subject) \(cause)")
  }

  private func attempt(_ probe: OutsideProbe) async -> ConnectionAttempt {
    if let obstacle = obstacle(to: probe.address) { return .impossible(obstacle) }
    if let cause = await probe.failure(within: Self.interval) {
      return failure(cause, of: probe.address)
    }
    // This host may have taken over meanwhile, and answered itself.
    if let obstacle = obstacle(to: probe.address) { return .impossible(obstacle) }
    return .answered
  }

  /// Finds the nodes that accept connections; nil if the virtual addresses accept them. Only TCP counts: a wrong or slow
  /// HTTP response shows that the holder was reached.
  private func outageSurvey() async -> OutageSurvey? {
    async let isHolderOpen = acceptsConnections(on: probes.map(\.address))
    let result = await findOpenNodes()
    return await isHolderOpen ? nil : result
  }

  private func findOpenNodes() async -> OutageSurvey { OutageSurvey(openNodes: await surveyPorts().openNodes) }

  private func surveyPorts(only nodes: [String]? = nil) async -> PortSurvey {
    let targets = candidates.filter { node, addresses in
      nodes?.contains(node) != false && addresses.allSatisfy { obstacle(to: $0) == nil }
    }
    let openNodes = await withTaskGroup(of: [String].self) { group in
      for (node, addresses) in targets {
        group.addTask { await acceptsConnections(on: addresses) ? [node] : [] }
      }
      return await group.reduce([], +)
    }
    return PortSurvey(openNodes: openNodes.sorted(), closedNodes: Set(targets.keys).subtracting(openNodes).sorted())
  }

  private func acceptsConnections(on addresses: [IPAddress]) async -> Bool {
    for address in addresses {
      let failure = await OutsideProbe(.tcp(port: port), of: address).failure(within: Self.interval)
      if failure != nil { return false }
    }
    return true
  }

  /// Why this host cannot check `address` from outside; nil if it can.
  private func obstacle(to address: IPAddress) -> String? {
    switch RouteLookup(to: address) {
    case .otherHost: nil
    case .local: "it has \(address) itself"
    case .noRoute: "it has no route to \(address)"
    }
  }
}
