// Converts a node's report to and from the `Status` message of peers.proto. Decoding skips what this version does not
// understand.

import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import VRRP

extension ReportMessage {
  /// Decodes a received report; nil if the bytes are not a status. The result is not
  /// ``checked(nodes:virtualRouters:wallClock:)`` yet.
  public init?(decoding bytes: [UInt8]) {
    guard let wire = try? WireStatus(serializedBytes: bytes) else { return nil }
    let problems = wire.problems.prefix(NodeReport.maxProblems).map(Problem.init)
    report = NodeReport(
      version: wire.version, digest: wire.fileDigest,
      health: NodeHealth(isHealthy: wire.isHealthy, problems: problems),
      isDrained: wire.isDrained, isStopped: wire.isStopped,
      roles: wire.roles.compactMap(NodeReport.Role.init),
      trackers: wire.trackers.map(NodeReport.Tracker.init), restartObstacle: wire.restartObstacle.nonEmpty)
    moves = wire.moves.map(HistoryEntry.init)
    standbyChanges = wire.standbyChanges.map(HistoryEntry.init)
    transitions = wire.transitions.map(ControlEvent.init)
    fileChanges = wire.fileChanges.map { ControlEvent(time: $0.time, kind: .configuration, message: $0.message) }
    recheck = Rechecks.Message(wire.recheck)
    if wire.hasAlertDigest { lastAlert = LastAlert(digest: wire.alertDigest, deliveries: wire.alertDeliveries) }
  }

  /// The bytes to send. If the report is too long, its oldest standby changes are dropped first, then its last problems,
  /// then other history entries, and then virtual routers.
  public var encoded: [UInt8] {
    var wire = wire
    var bytes = wire.encoded
    while bytes.count > StatusPart.maxStatusSize, !wire.standbyChanges.isEmpty {
      wire.standbyChanges = wire.standbyChanges.suffix(wire.standbyChanges.count / 2)
      bytes = wire.encoded
    }
    while bytes.count > StatusPart.maxStatusSize, wire.problems.count > NodeReport.minProblems {
      wire.problems = Array(wire.problems.prefix(max(NodeReport.minProblems, wire.problems.count / 2)))
      bytes = wire.encoded
    }
    while bytes.count > StatusPart.maxStatusSize, !wire.roles.isEmpty {
      if wire.transitions.isEmpty, wire.moves.isEmpty { wire.roles = Array(wire.roles.prefix(wire.roles.count / 2)) }
      wire.transitions = wire.transitions.suffix(wire.transitions.count / 2)
      wire.moves = wire.moves.suffix(wire.moves.count / 2)
      bytes = wire.encoded
    }
    return bytes
  }

  private var wire: WireStatus {
    var wire = WireStatus()
    wire.version = report.version
    wire.fileDigest = report.digest
    wire.isHealthy = report.health.isHealthy
    wire.isDrained = report.isDrained
    wire.isStopped = report.isStopped
    wire.problems = report.health.problems.map(\.wire)
    wire.trackers = report.trackers.map(\.wire)
    wire.roles = report.roles.map(\.wire)
    wire.moves = moves.map(\.wire)
    wire.standbyChanges = standbyChanges.map(\.wire)
    wire.transitions = transitions.map(\.wire)
    wire.fileChanges = fileChanges.map(\.wire)
    wire.recheck = recheck.wire
    wire.restartObstacle = report.restartObstacle ?? ""
    if let lastAlert {
      wire.alertDigest = lastAlert.digest
      wire.alertDeliveries = lastAlert.deliveries
    }
    return wire
  }
}

extension Rechecks.Message {
  fileprivate init(_ wire: WireStatus.Recheck) {
    self.init(request: wire.request == 0 ? nil : .milliseconds(wire.request))
    for response in wire.responses { responses[response.node] = .milliseconds(response.request) }
    for response in wire.probeResponses { probeResponses[response.node] = .milliseconds(response.request) }
  }

  fileprivate var wire: WireStatus.Recheck {
    func milliseconds(_ time: Duration) -> UInt64 { UInt64(clamping: time.attoseconds / 1_000_000_000_000_000) }
    func list(_ responses: [String: Duration]) -> [WireStatus.Recheck.Response] {
      responses.sorted { $0.key < $1.key }.map { node, request in
        var response = WireStatus.Recheck.Response()
        response.node = node
        response.request = milliseconds(request)
        return response
      }
    }
    var wire = WireStatus.Recheck()
    wire.request = milliseconds(request ?? .zero)
    wire.responses = list(responses)
    wire.probeResponses = list(probeResponses)
    return wire
  }
}

extension NodeReport.Role {
  fileprivate init?(_ wire: WireStatus.Role) {
    guard let state = StateName(rawValue: wire.state) else { return nil }
    self.state = state
    name = wire.virtualRouter
    effectivePriority = Int(UInt8(clamping: wire.priority))
    began = wire.began == 0 ? nil : wire.began
    activeNode = wire.holder.nonEmpty
    isPinned = wire.isPinned
    addresses = wire.addresses.compactMap { IPAddress($0) }
    isInstalled = wire.isInstalled
    checks = CheckSummary(rawValue: wire.checks) ?? .failing
    reachability = wire.hasReachability ? Reachability(wire.reachability) : nil
    fault = wire.problem.nonEmpty
    impact =
      switch wire.impact {
      case .harmless: .harmless
      case .outage: .outage
      case .unknown, .UNRECOGNIZED: .unknown
      }
    isDemoted = wire.isDemoted
    isClosed = wire.isClosed
    muteStandbys = wire.muteStandbys
    let indexes: Set<UInt32> = Set(wire.newAddresses)
    newAddresses = addresses.indices.filter { indexes.contains(UInt32($0)) }.map { addresses[$0] }
    routeGaps[.ipv4] = RouteGap(wire.ipv4RouteGap)
    routeGaps[.ipv6] = RouteGap(wire.ipv6RouteGap)
    if wire.lacksIpv4Route { unroutedFamilies.insert(.ipv4) }
    if wire.lacksIpv6Route { unroutedFamilies.insert(.ipv6) }
    areHooksOnlyRetried = wire.hooksAreOnlyRetried
    isRepairUnproven = wire.isRepairUnproven
    failedRuns = wire.failedRuns
    timedOutRuns = wire.timedOutRuns
    unlistedFailedRun = failedRuns.isEmpty ? wire.failedRun.nonEmpty : nil
  }

  fileprivate var wire: WireStatus.Role {
    var wire = WireStatus.Role()
    wire.virtualRouter = name
    wire.state = state.rawValue
    wire.priority = UInt32(clamping: effectivePriority)
    wire.began = began ?? 0
    wire.holder = activeNode ?? ""
    wire.problem = fault ?? ""
    wire.isPinned = isPinned
    wire.isDemoted = isDemoted
    wire.isClosed = isClosed
    wire.isRepairUnproven = isRepairUnproven
    wire.failedRun = failedRuns.first ?? unlistedFailedRun ?? ""
    wire.failedRuns = failedRuns
    wire.timedOutRuns = timedOutRuns
    wire.muteStandbys = muteStandbys
    let new: Set<IPAddress> = Set(newAddresses)
    wire.newAddresses = addresses.indices.filter { new.contains(addresses[$0]) }.map(UInt32.init)
    wire.ipv4RouteGap = routeGaps[.ipv4]?.wire ?? .closed
    wire.ipv6RouteGap = routeGaps[.ipv6]?.wire ?? .closed
    wire.lacksIpv4Route = unroutedFamilies.contains(.ipv4)
    wire.lacksIpv6Route = unroutedFamilies.contains(.ipv6)
    wire.hooksAreOnlyRetried = areHooksOnlyRetried
    wire.addresses = addresses.map(\.description)
    wire.isInstalled = isInstalled
    wire.checks = checks.rawValue
    if let reachability { wire.reachability = reachability.wire }
    switch impact {
    case .harmless: wire.impact = .harmless
    case .outage: wire.impact = .outage
    case .unknown: wire.impact = .unknown
    }
    return wire
  }
}

extension Reachability {
  fileprivate init(_ wire: WireStatus.Reachability) {
    self.init(
      result: Result(rawValue: wire.result) ?? .unknown, detail: wire.detail.nonEmpty,
      hasSucceeded: wire.hasSucceeded_p,
      outageBegan: wire.outageBegan == 0 ? nil : Int(wire.outageBegan),
      outageSurvey: wire.hasCrossCheck ? OutageSurvey(openNodes: wire.crossCheck.openNodes) : nil)
    if !wire.failedAddresses.isEmpty { failedAddresses = wire.failedAddresses.compactMap { IPAddress($0) } }
    if wire.lossPercent > 0 { lossPercent = Int(min(wire.lossPercent, 100)) }
    if wire.hasPortSurvey {
      portSurvey = PortSurvey(openNodes: wire.portSurvey.openNodes, closedNodes: wire.portSurvey.closedNodes)
        .updated(liveNodes: wire.portSurvey.liveClosedNodes)
    }
  }

  fileprivate var wire: WireStatus.Reachability {
    var wire = WireStatus.Reachability()
    wire.result = result.rawValue
    wire.detail = detail ?? ""
    wire.hasSucceeded_p = hasSucceeded
    wire.outageBegan = UInt32(clamping: outageBegan ?? 0)
    wire.lossPercent = UInt32(clamping: lossPercent ?? 0)
    if let outageSurvey { wire.crossCheck.openNodes = outageSurvey.openNodes }
    wire.failedAddresses = failedAddresses?.map(\.description) ?? []
    if let portSurvey {
      wire.portSurvey.openNodes = portSurvey.openNodes
      wire.portSurvey.closedNodes = portSurvey.closedNodes
      wire.portSurvey.liveClosedNodes = portSurvey.liveClosedNodes ?? []
    }
    return wire
  }
}

extension NodeReport.Tracker {
  fileprivate init(_ wire: WireStatus.Tracker) {
    self.init(name: wire.name, up: wire.isUp, detail: wire.isUp ? nil : wire.detail)
  }

  fileprivate var wire: WireStatus.Tracker {
    var wire = WireStatus.Tracker()
    wire.name = name
    wire.isUp = up
    wire.detail = detail ?? ""
    return wire
  }
}

extension Problem {
  fileprivate init(_ wire: WireStatus.Problem) {
    self.init(
      Kind(rawValue: wire.kind), virtualRouter: wire.virtualRouter.nonEmpty, address: wire.address.nonEmpty,
      subject: wire.subject.nonEmpty, wire.text, advice: wire.advice.nonEmpty)
    // `peer` is a sender that the node `subject` does not receive, so it means nothing without a subject.
    peer = subject == nil ? nil : wire.peer.nonEmpty
  }

  fileprivate var wire: WireStatus.Problem {
    var wire = WireStatus.Problem()
    wire.kind = kind.rawValue
    wire.virtualRouter = virtualRouter ?? ""
    wire.address = address ?? ""
    wire.subject = subject ?? ""
    wire.text = text
    wire.advice = fix.advice ?? ""
    wire.peer = peer ?? ""
    return wire
  }
}

extension ControlEvent {
  fileprivate init(_ wire: WireStatus.Transition) {
    self.init(
      time: wire.time, kind: .transition, message: wire.message, virtualRouter: wire.virtualRouter.nonEmpty,
      family: IPFamily(rawValue: wire.family), from: StateName(rawValue: wire.from), to: StateName(rawValue: wire.to))
  }

  fileprivate var wire: WireStatus.Transition {
    var wire = WireStatus.Transition()
    wire.time = time
    wire.message = message
    wire.virtualRouter = virtualRouter ?? ""
    wire.family = family?.rawValue ?? ""
    wire.from = from?.rawValue ?? ""
    wire.to = to?.rawValue ?? ""
    return wire
  }
}

extension HistoryEntry {
  fileprivate init(_ wire: WireStatus.Move) {
    var fields = Fields(
      time: wire.time, virtualRouter: wire.virtualRouter, from: wire.from.nonEmpty, to: wire.to.nonEmpty,
      cause: wire.cause)
    fields.silence = Seconds(milliseconds: wire.silenceMilliseconds)
    fields.splitBrain = Seconds(milliseconds: wire.splitBrainMilliseconds)
    fields.outage = Seconds(milliseconds: wire.outageMilliseconds)
    fields.observers = Array(wire.observers.prefix(1))
    if wire.hasIsHealthy { fields.isHealthy = wire.isHealthy }
    if wire.hasHasStandby_p { fields.hasStandby = wire.hasStandby_p }
    fields.virtualRouters = wire.virtualRouters
    fields.addresses = wire.addresses.compactMap { IPAddress($0) }
    self.init(fields)
  }

  fileprivate var wire: WireStatus.Move {
    var wire = WireStatus.Move()
    wire.time = time
    wire.virtualRouter = virtualRouter
    wire.from = from ?? ""
    wire.to = to ?? ""
    wire.cause = cause
    wire.silenceMilliseconds = length.wireMilliseconds
    if let isHealthy { wire.isHealthy = isHealthy }
    wire.outageMilliseconds = outage?.wireMilliseconds ?? 0
    wire.observers = observers
    wire.addresses = addresses.map(\.description)
    if let hasStandby { wire.hasStandby_p = hasStandby }
    wire.virtualRouters = fields.virtualRouters ?? []
    if case .splitBrain(let length, _) = kind { wire.splitBrainMilliseconds = length.wireMilliseconds }
    return wire
  }
}

extension RouteGap {
  fileprivate init?(_ wire: WireStatus.RouteGap) {
    guard wire != .closed else { return nil }
    self = wire == .brief ? .brief : .lasting
  }

  fileprivate var wire: WireStatus.RouteGap { self == .brief ? .brief : .lasting }
}
