// Reports between nodes, so that each one can show the whole cluster: a small JSON object over UDP to every other node, once a second
// and after each change. While nothing changes on any node, hellos confirm the last report, and reports are rare.
//
// Reports are for people. They never influence an election: lost reports cost knowledge, not addresses. A host without vipd ignores
// them. They run on the control server's thread; the VRRP thread only fills in a short status.
//
// Each report is signed for its receiver (`VRRP/Packets/Channel/SignedReport.swift`). So it does not matter on which interface it arrives, or with
// which TTL: other hosts cannot write one, and a repeated one is old.

import ControlAPI
import Failover
import Glibc
import HostTools
import LinuxNetwork
import Logging
import NIOCore
import NIOPosix
import NetworkTypes
import TextOutput

actor PeerReports {
  /// The usual time between two reports, the shortest one, and the time while the cluster is steady.
  private static let interval = TimeAmount.seconds(1)
  private static let leastDistance = TimeAmount.milliseconds(100)
  private static let steadyInterval = TimeAmount.seconds(15)
  /// An older report means that one was lost.
  private static let overdue = Duration.seconds(18)
  private static let mostTransitions = 200

  private let eventLoop: any EventLoop
  private let events: EventBroadcaster
  private let history: TransitionHistory
  private let logger: Logger
  private let source: any ControlSource
  /// The timer of the next report; nil before the start and after the end.
  private var timer: Scheduled<Void>?
  private var listener: UInt64?
  private var isReportDue = false
  private var isAsking = false
  /// Whether this node has a problem, or another node's report is missing or old.
  private var isUnsteady = true
  /// Whether the timer is set to ``steadyInterval``.
  private var areRare = false
  /// The last report, and its text, which rarely changes.
  private var latest: (report: NodeReport, text: String)?
  /// When it was sent, by the clock of this node's hellos and by the host's.
  private var sent: (time: UInt64, at: Instant)?

  private var socket: (any Channel)?
  /// What the socket is bound to, or will be.
  private var binding: Binding?
  /// How the reports of all members start.
  private var marks: [UInt32] = []

  private var members: [Member] = []
  private var node: String?
  /// The names in the cluster file.
  private var nodes: Set<String> = []
  private var virtualRouters: Set<String> = []
  /// Reports without a valid signature, and old ones. The kernel counts those that it dropped.
  private var rejected = 0
  private var received: [String: Received] = [:]
  private var summary: ClusterSummary?
  /// The nodes that are silent or stopped.
  private var absences: [String: (since: Instant, isLogged: Bool)] = [:]
  /// When addresses moved, as of the latest transitions.
  private var knownMoves: (latest: [ControlEvent?], moves: [AddressMove])?
  /// The latest transitions of the other nodes, in the order of their reports.
  private var transitions: [ControlEvent] = []

  private struct Binding: Equatable {
    var address: IPAddress
    /// In a VRF, a socket sends and receives only if it is bound to an interface there.
    var vrfInterface: Int?
  }

  private struct Received {
    var text: ArraySlice<UInt8>
    /// By the sender's clock.
    var sent: UInt64
    /// Without the transitions.
    var report: NodeReport
    var transitions: [ControlEvent]
    var time: Instant
    /// When its roles or its cluster file last changed.
    var change: Instant
    /// When each virtual router entered its state.
    var began: [String: Instant]
    /// By how many seconds its clock is ahead of this host's; nil if it is right.
    var clockError: Int?
  }

  nonisolated var unownedExecutor: UnownedSerialExecutor { eventLoop.executor.asUnownedSerialExecutor() }

  init(_ source: any ControlSource, eventLoop: any EventLoop, logger: Logger) {
    self.source = source
    events = source.events
    history = source.history
    self.eventLoop = eventLoop
    self.logger = logger
  }

  /// Starts to exchange reports.
  nonisolated func start() { eventLoop.execute { self.assumeIsolated { $0.report(in: .zero) } } }

  /// Call this on the event loop.
  nonisolated func stop(isRestart: Bool) { assumeIsolated { $0.end(isRestart: isRestart) } }

  private func end(isRestart: Bool) {
    if !isRestart { reportStop() }
    timer?.cancel()
    if let listener { events.removeListener(listener) }
    timer = nil
    socket?.close(promise: nil)
    socket = nil
  }

  // MARK: Sending

  private func reportSoon() {
    guard timer != nil, !isReportDue else { return }
    isReportDue = true
    // If the VRRP thread hangs, there is one question at most.
    if !isAsking { report(in: Self.leastDistance) }
  }

  private func report(in delay: TimeAmount) {
    timer?.cancel()
    timer = eventLoop.scheduleTask(in: delay) { self.assumeIsolated { $0.report() } }
  }

  private func report() {
    (isReportDue, isAsking) = (false, true)
    if let listener { events.rearm(listener) }
    Task {
      let brief = await source.briefStatus(isUnsteady: isUnsteady)
      isAsking = false
      guard timer != nil else { return }
      send(brief)
      areRare = brief.isSteady && !isUnsteady
      report(in: isReportDue ? Self.leastDistance : areRare ? Self.steadyInterval : Self.interval)
    }
  }

  func send(_ brief: BriefStatus) {
    updateMembers(brief)
    let status = complete(brief.status)
    noteAbsences(in: status)
    if let summary = status.summary { note(summary) }
    isUnsteady =
      !status.health.problems.isEmpty || status.nodes?.allSatisfy(\.isCurrent) != true
      || received.values.contains { .now() - $0.time > Self.overdue }
    guard let own = members.first?.ownAddress else { return }
    if listener == nil {
      listener = events.listen { self.eventLoop.execute { self.assumeIsolated { $0.reportSoon() } } }
    }
    let wanted = Binding(address: own, vrfInterface: brief.vrfInterface)
    if binding != wanted { open(at: wanted) }
    let report = NodeReport(status, transitions: history.transitions)
    if latest?.report != report { latest = (try? JSON.line(report)).map { (report, $0) } }
    if let text = latest?.text { write(text, at: brief.time) }
  }

  /// The others then know that vipd was stopped, and did not die.
  private func reportStop() {
    guard var report = latest?.report, let sent else { return }
    report.isStopped = true
    report.transitions = history.transitions.suffix(1)
    guard let text = try? JSON.line(report) else { return }
    let elapsed = (Instant.now() - sent.at) / .microseconds(1)
    write(text, at: sent.time + UInt64(max(elapsed, 1)))
  }

  private func write(_ text: String, at time: UInt64) {
    sent = (time, .now())
    guard let socket, let own = members.first?.ownAddress else { return }
    for member in members where member.ownAddress == own {
      // Without its secret, the member would not accept the report.
      guard let secret = member.sendingSecret,
        let address = try? SocketAddress(ipAddress: member.address.description, port: NodeReport.port)
      else { continue }
      let report = ByteBuffer(bytes: secret.signedReport(text, at: time))
      socket.write(AddressedEnvelope(remoteAddress: address, data: report), promise: nil)
    }
    socket.flush()
  }

  private func updateMembers(_ brief: BriefStatus) {
    members = brief.members
    node = brief.status.node
    nodes = Set(members.map(\.node) + [brief.status.node])
    virtualRouters = Set(brief.status.virtualRouters.map(\.name))
    received = received.filter { nodes.contains($0.key) }
    let marks = members.flatMap(\.reportMarks)
    guard marks != self.marks else { return }
    self.marks = marks
    filterSocket()
  }

  /// Opens the socket. If this host does not have the address yet, the next report tries again.
  private func open(at wanted: Binding) {
    rejected += dropped
    socket?.close(promise: nil)
    socket = nil
    binding = wanted
    DatagramBootstrap(group: eventLoop)
      .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 1 << 16))
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          if let index = wanted.vrfInterface {
            try channel.syncOptions?.setOption(.socket(Int(SOL_SOCKET), SO_BINDTOIFINDEX), value: index)
          }
          try channel.pipeline.syncOperations.addHandler(ReportReceiver(self))
        }
      }
      .bind(host: wanted.address.description, port: NodeReport.port)
      .whenComplete { result in self.assumeIsolated { $0.opened(result, at: wanted) } }
  }

  private func opened(_ result: Result<any Channel, any Error>, at wanted: Binding) {
    switch result {
    case .success(let channel) where binding == wanted && timer != nil:
      socket = channel
      filterSocket()
      // A firewall that rejects a report closes the socket. The next report opens it again.
      channel.closeFuture.assumeIsolated().whenComplete { _ in
        guard self.assumeIsolated({ $0.socket === channel }) else { return }
        self.assumeIsolated { ($0.socket, $0.binding) = (nil, nil) }
      }
    case .success(let channel): channel.close(promise: nil)
    case .failure: if binding == wanted { binding = nil }
    }
  }

  private func filterSocket() { withSocket { filterDatagrams(of: $0, startingWith: marks) } }

  /// Reports that the kernel has dropped.
  private var dropped: Int { withSocket { Int(droppedPackets(of: $0)) } ?? 0 }

  private func withSocket<Value>(_ body: (NIOBSDSocket.Handle) -> Value) -> Value? {
    try? socket?.pipeline.syncOperations.withUnsafeTransportIfAvailable(body)
  }

  // MARK: Receiving

  func receive(_ bytes: ByteBuffer, from sender: String?) {
    let address = sender.flatMap { IPAddress($0) }
    guard let member = members.first(where: { $0.address == address }),
      let (text, sent) = member.openReport(Array(bytes.readableBytesView), after: received[member.node]?.sent)
    else { return rejected += 1 }
    let node = member.node
    let now = Instant.now()
    if received[node]?.text == text {
      received[node]?.time = now
      received[node]?.sent = sent
    } else if let whole = try? JSON.decode(NodeReport.self, from: text) {
      var report = whole.checked(nodes: nodes, virtualRouters: virtualRouters)
      let transitions = report.transitions ?? []
      note(transitions, of: node)
      report.transitions = nil
      let old = received[node]
      let isSteady = old?.report.roles == report.roles && old?.report.digest == report.digest
      // The log must say if the next node is no longer ready.
      if areRare, old?.report.health != report.health { reportSoon() }
      received[node] = Received(
        text: text, sent: sent, report: report, transitions: transitions, time: now,
        change: isSteady ? old?.change ?? now : now, began: Self.began(report, old, at: now),
        clockError: Self.clockError(of: report))
    }
  }

  /// When each virtual router entered its state. Changes are noticed here; before the first report, only the node's clock tells.
  private static func began(_ report: NodeReport, _ old: Received?, at now: Instant) -> [String: Instant] {
    let times = report.virtualRouters.map { role in
      guard let old else {
        let past = role.began.map { Duration.wallClock - .seconds($0) } ?? .zero
        return (role.name, now - max(past, .zero))
      }
      // A restarted node may be in the same state as before. Its clock's seconds may be rounded differently.
      let isSame = old.report.virtualRouters.contains { before in
        before.name == role.name && before.state == role.state && abs((before.began ?? 0) - (role.began ?? 0)) < 3
      }
      return (role.name, isSame ? old.began[role.name] ?? now : now)
    }
    return Dictionary(times, uniquingKeysWith: { $1 })
  }

  private static func clockError(of report: NodeReport) -> Int? {
    guard let clock = report.clock else { return nil }
    // The clock in the report is rounded down to 10 s.
    let error = clock + 5 - Int(Duration.wallClock / .seconds(1))
    return abs(error) <= 10 ? nil : error
  }

  /// Records the transitions that the node's previous report did not have, and publishes them as events.
  private func note(_ reported: [ControlEvent], of node: String) {
    let known = received[node]?.transitions
    for var event in reported where known?.contains(event) != true {
      event.node = node
      guard !transitions.contains(event) else { continue }
      if transitions.count == Self.mostTransitions { transitions.removeFirst() }
      transitions.append(event)
      // The first report after a start has old ones.
      guard known != nil else { continue }
      events.publish(
        ControlEvent(kind: .peer, message: "\(node): \(event.message)", virtualRouter: event.virtualRouter, node: node))
    }
  }

  /// The transitions of this node and of the others.
  nonisolated var record: TransitionRecord {
    assumeIsolated { reports in
      let own = reports.history.transitions
      return TransitionRecord(transitions: own, others: reports.transitions, moves: reports.moves(own))
    }
  }

  private func moves(_ own: [ControlEvent]) -> [AddressMove] {
    let latest = [own.last, transitions.last]
    if let known = knownMoves, known.latest == latest { return known.moves }
    let named = own.map { event in
      var event = event
      event.node = node
      return event
    }
    let moves = AddressMove.moves(in: named + transitions)
    knownMoves = (latest, moves)
    return moves
  }

  /// Adds what this node knows of the others to its own status.
  func complete(_ status: NodeStatus) -> NodeStatus {
    guard status.addresses != nil else { return status }
    let now = Instant.now()
    var reports: [String: ClusterView.KnownReport] = [:]
    for (node, known) in received {
      let age = status.peers.first { $0.node == node }?.confirmedAge(of: now - known.time) ?? now - known.time
      reports[node] = ClusterView.KnownReport(
        report: known.report, age: age, steady: now - known.change, since: known.began.mapValues { now - $0 },
        clockError: known.clockError)
    }
    let view = ClusterView(status, reports: reports)
    var complete = status
    complete.nodes = view.nodes
    complete.summary = view.summary
    complete.strays?.unsigned = (status.strays?.unsigned ?? 0) + rejected + dropped
    return complete
  }

  /// Logs when another node stops answering, and when it answers again. Without that, a dead Backup would leave no trace.
  private func noteAbsences(in status: NodeStatus) {
    let problems = status.summary?.problems.filter { [.silentNode, .stoppedNode].contains($0.kind) } ?? []
    absences = absences.filter { node, absence in
      if problems.contains(where: { $0.node == node }) { return true }
      guard absence.isLogged, let known = status.nodes?.first(where: { $0.node == node }) else { return false }
      if known.isCurrent { logger.notice("\(node): it answers again") }
      return !known.isCurrent
    }
    for problem in problems {
      guard let node = problem.node, absences[node]?.isLogged != true else { continue }
      let since = absences[node]?.since ?? .now()
      // If this node was paused or had no link, the next reports of the others are still to come.
      let isCertain = .now() - since > .milliseconds(1500)
      absences[node] = (since, isCertain)
      if isCertain { logger.log(level: problem.kind == .stoppedNode ? .notice : .warning, "\(problem.description)") }
    }
  }

  /// Logs and publishes changes in which node is next, and whether it is ready.
  private func note(_ new: ClusterSummary) {
    defer { summary = new }
    guard let summary else { return }
    for address in new.addresses {
      // The reason may change at each check: "exited 12 seconds ago".
      guard let old = summary.addresses.first(where: { $0.virtualRouter == address.virtualRouter }),
        old.next != address.next || old.isReady != address.isReady
      else { continue }
      // The reason may be another host's text.
      let outlook = address.holders.isEmpty ? "no holder is known at the moment" : address.outlook
      let text = printable("\(address.virtualRouter): \(outlook)")
      if address.isReady { logger.notice("\(text)") } else { logger.warning("\(text)") }
      events.publish(ControlEvent(kind: .peer, message: text, virtualRouter: address.virtualRouter))
    }
  }
}

/// Receives datagrams. After too many, reception pauses for a second. Only members and hosts that read their packets can cause that:
/// the kernel drops the datagrams of others.
private final class ReportReceiver: ChannelInboundHandler {
  typealias InboundIn = AddressedEnvelope<ByteBuffer>

  private let reports: PeerReports
  private var limit = RateLimit(perSecond: 500)
  private var isPaused = false

  init(_ reports: PeerReports) { self.reports = reports }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let envelope = unwrapInboundIn(data)
    if !limit.takesOne(at: .now()), !isPaused {
      let channel = context.channel
      isPaused = true
      _ = channel.setOption(.autoRead, value: false)
      context.eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
        self.isPaused = false
        _ = channel.setOption(.autoRead, value: true)
      }
    }
    reports.assumeIsolated { $0.receive(envelope.data, from: envelope.remoteAddress.ipAddress) }
  }

  /// A failed datagram does not matter: the next one follows.
  func errorCaught(context: ChannelHandlerContext, error: any Error) {}
}
