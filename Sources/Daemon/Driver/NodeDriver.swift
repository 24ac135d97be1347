// Connects `Node`, which makes all decisions, with this host: reads sockets, performs directives, and sets the timer.
//
// The path of an advertisement: raw socket → `handleWaitingPackets` → `Node.handle` → `perform`. `AddressWorker` does
// everything that may have to wait for the kernel, on its own thread.
//
// A batch is all events of one wake-up, such as the packets that wait on one socket. The timer is set once per batch.
// The rest of the daemon passes its events to `submit`, which works both inside and outside a batch.
//
// Three kinds of packets arrive: VRRP advertisements, envelopes (the encrypted messages between vipd nodes), and frames
// in which another host claims a virtual address.

import Connections
import Failover
import Glibc
import HostTools
import Logging
import NetworkTypes
import Peers
import RouterTypes
import Status
import VRRP
import Watches

/// Runs one ``Node``. Use it only on the VRRP thread.
final class NodeDriver {
  /// What the driver leaves to the rest of the daemon.
  struct Delegate {
    /// Gets each directive that concerns neither sockets nor the kernel. It must not call the driver: the node's other
    /// directives are still waiting.
    var perform: (DaemonDirective, Instant) -> Void
    /// Removes and returns the events that have resulted from such directives.
    var takeEvents: () -> [NodeEvent]
    /// When ``timerFired`` is due at the latest.
    var nextDeadline: () -> Instant?
    var timerFired: (Instant) -> Void
    /// Gets the length of a stall that was long enough for the peers to miss this node.
    var stallEnded: (Duration) -> Void
    /// Called about once a second, while packets or timers wake the thread anyway.
    var secondPassed: (Instant) -> Void
    var advertisementsArrived: () -> Void
    /// Called after each batch of events, once the node has left all elections.
    var nodeHasStopped: () -> Void
  }

  /// The minimum time between two rounds of housekeeping. It is below a second, because the nodes' periodic messages
  /// (hellos) wake the thread once a second, and sometimes a little sooner.
  private static let housekeepingInterval = Duration.milliseconds(850)

  private(set) var node: Node
  private(set) var connectionObserver = NodeObserver()
  private(set) var timerDelay = TimerDelayStatus.none
  /// The host's interfaces as last read. Unlike the node's, they are known before ``NodeEvent/start(_:)``.
  private(set) var interfaces: [NetworkInterface] = []
  let envelopes: EnvelopeSender
  let host: any HostNetwork
  private let filters: SocketFilters
  private let loop: EpollLoop
  private let worker: AddressWorker
  private let reporter: Reporter
  /// Nil unless the log level is debug.
  private var debugLog: DebugLog?
  /// Nil before the start, and after the end.
  private var delegate: Delegate?
  /// When the node's next timer expires, as of the last ``finishBatch()``.
  private var nodeDeadline: Instant?
  private var nextHousekeeping = Instant.now()
  /// Whether advertisements are signed. A signature has the time, so the node then needs the clock with each event.
  var isSigning = false
  /// Whether a call of ``batch(_:)`` is in progress.
  private var isInBatch = false
  /// The commands that wait for the next batch of events.
  private var waiters: [(continuation: CheckedContinuation<Void, Never>, deadline: Instant)] = []

  init(_ node: Node, loop: EpollLoop, host: any HostNetwork, worker: AddressWorker, reporter: Reporter) {
    self.node = node
    self.loop = loop
    self.host = host
    self.worker = worker
    self.reporter = reporter
    debugLog = reporter.logger.logLevel <= .debug ? DebugLog() : nil
    filters = SocketFilters(host: host, reporter: reporter)
    envelopes = EnvelopeSender(host: host, filters: filters, reporter: reporter)
  }

  /// What a command can ask about the node, as of now.
  var checks: CommandChecks { CommandChecks(of: node, at: .now()) }

  /// A copy of the node for another thread.
  func snapshot() -> Node { node.snapshot() }

  // MARK: Starting and ending

  /// Begins to read the sockets.
  ///
  /// - Returns: The host's interfaces, for ``NodeEvent/start(_:)``.
  /// - Throws: If a descriptor cannot be watched, or the kernel rejects the filter or does not list its interfaces.
  func start(delegate: Delegate) throws -> [NetworkInterface] {
    self.delegate = delegate
    for descriptor in host.receptionDescriptors {
      try loop.watch(descriptor) { self.batch { self.advertisementsArrived(on: descriptor) } }
    }
    for descriptor in host.frameDescriptors {
      try loop.watch(descriptor) { self.batch { self.receiveFrames() } }
    }
    for descriptor in host.envelopeDescriptors {
      try loop.watch(descriptor) { self.batch { self.envelopesArrived(on: descriptor) } }
    }
    loop.onDeadline { self.batch { self.timerFired() } }
    try host.setReceptionFilter(ReceptionFilter(for: node.configurations))

    interfaces = try host.interfaces()
    worker.start(interfaces, report: callback { event in self.workerReported(event) })
    updateBootTime()
    return interfaces
  }

  /// Renews the leases just before ``end()``, so that the next vipd has as long as possible to start. This needs no
  /// batch of its own, because `end()` finishes with one.
  func renewLeasesForRestart() { handle(.refresh) }

  /// Ends the loop as soon as the worker has changed the last addresses.
  func end() {
    let close = callback { (_: Void) in
      self.delegate = nil
      self.loop.close()
    }
    worker.end { close(()) }
  }

  // MARK: Events from the rest of the daemon

  /// Passes an event to the node, and performs its directives before returning. The event joins the current batch, or
  /// forms a batch of its own if none is in progress.
  func submit(_ event: NodeEvent, at now: Instant = .now()) {
    if !isInBatch { loop.checkIsolated() }
    batch { handle(event, at: now) }
  }

  /// Runs `body` as one batch: hook results, waiting commands, and the timer are dealt with once, after `body` returns.
  /// A nested call joins the outer batch.
  func batch<Value>(_ body: () -> Value) -> Value {
    if isInBatch { return body() }
    isInBatch = true
    let value = body()
    // The batch stays open while it finishes, because the delegate may submit a last event when the node has stopped.
    finishBatch()
    isInBatch = false
    return value
  }

  /// Makes a function that any thread can call. Each call runs `body` as one batch on the VRRP thread, in order.
  func callback<Value: Sendable>(_ body: @escaping (Value) -> Void) -> @Sendable (Value) -> Void {
    // Other threads only carry this closure. It runs on the thread that has made it.
    nonisolated(unsafe) let run = { (value: Value) in
      self.batch { body(value) }
    }
    return { [loop] value in loop.execute { run(value) } }
  }

  /// Returns after the next batch of events, and at the deadline at the latest.
  nonisolated(nonsending) func nextEvent(before deadline: Instant) async {
    await withCheckedContinuation { continuation in
      loop.checkIsolated()
      waiters.append((continuation, deadline))
      setTimer()
    }
  }

  /// Returns when the kernel has what the node has asked for until now.
  nonisolated(nonsending) func waitForKernel() async {
    await worker.finish()
  }

  /// Ends a batch of events: passes its results to the node, wakes the commands that wait, and sets the timer.
  private func finishBatch() {
    while let events = delegate?.takeEvents(), !events.isEmpty {
      for event in events { handle(event) }
    }
    logChanges(at: .now())
    for waiter in exchange(&waiters, with: []) { waiter.continuation.resume() }
    if node.hasStopped { delegate?.nodeHasStopped() }
    setTimer()
  }

  private func logChanges(at now: Instant) {
    for line in debugLog?.changes(in: node, at: now) ?? [] { reporter.logger.debug("\(line)") }
  }

  private func setTimer() {
    nodeDeadline = Self.nextDeadline(of: &node)
    loop.setDeadline(earliest(nodeDeadline, delegate?.nextDeadline(), waiters.lazy.map(\.deadline).min()))
  }

  /// Without `inout`, Swift copies the whole node after each event.
  @inline(never) private static func nextDeadline(of node: inout Node) -> Instant? { node.nextDeadline }

  // MARK: Events from the host

  private func advertisementsArrived(on descriptor: CInt) {
    receiveAdvertisements(from: descriptor)
    doHousekeepingIfDue(at: .now())
    delegate?.advertisementsArrived()
  }

  private func envelopesArrived(on descriptor: CInt) {
    receiveEnvelopes(from: descriptor)
    doHousekeepingIfDue(at: .now())
  }

  private func workerReported(_ event: NodeEvent) {
    handle(event)
    guard case .interfaces(let new) = event else { return }
    interfaces = new
  }

  private func timerFired() {
    let now = Instant.now()
    var isLate = true
    if let nodeDeadline {
      if nodeDeadline <= now { recordTimerDelay(now - nodeDeadline, at: now) }
      isLate = now - nodeDeadline > .milliseconds(1)
    }
    // After a stall of this process, peers would look dead unless their packets come before the expired timers.
    if isLate {
      receiveAdvertisements()
      receiveEnvelopes()
      receiveFrames()
    }
    handle(.deadline, at: isLate ? .now() : now)
    delegate?.timerFired(now)
    doHousekeepingIfDue(at: now)
  }

  /// - Parameter descriptor: the socket that is readable. Default: all are read.
  private func receiveAdvertisements(from descriptor: CInt? = nil) {
    handleWaitingPackets { host.nextDatagram(from: descriptor).map(NodeEvent.datagram) }
  }

  private func receiveEnvelopes(from descriptor: CInt? = nil) {
    handleWaitingPackets { host.nextEnvelope(from: descriptor).map(NodeEvent.envelope) }
  }

  private func receiveFrames() {
    handleWaitingPackets { host.nextFrame().map(NodeEvent.frame) }
  }

  /// Passes the packets that `next` returns to the node. Their number is limited, so that a flood cannot delay the
  /// timers. So is the time for them, because a packet's cost depends on the machine.
  private func handleWaitingPackets(_ next: () -> NodeEvent?) {
    let maxPackets = 512
    // This many packets are handled regardless of the time limit, which an interruption of the thread may use up.
    let minPackets = 64
    let end = Instant.now() + .milliseconds(10)
    for count in 1...maxPackets {
      guard let event = next() else { return }
      let now = Instant.now()
      handle(event, at: now)
      if count >= minPackets, now >= end { return }
    }
  }

  /// Counts packets that the kernel's filter has rejected. They show mistakes in a firewall or a migration.
  func countRejectedPackets(atMost limit: Int, at now: Instant) {
    for _ in 0..<limit {
      guard let datagram = host.nextRejectedDatagram() else { return }
      handle(.rejected(datagram), at: now)
    }
  }

  /// Does the work that does not justify a timer of its own.
  private func doHousekeepingIfDue(at now: Instant) {
    guard now >= nextHousekeeping else { return }
    // With members, hellos wake the thread every second. The timer's delay can miss a stall, because waiting packets
    // may be read first, and postpone the deadline.
    let delay = now - nextHousekeeping
    if delay > PeerTiming.peerTimeout, !node.members.isEmpty { delegate?.stallEnded(delay) }
    nextHousekeeping = now + Self.housekeepingInterval
    countRejectedPackets(atMost: 32, at: now)
    updateBootTime()
    filters.retryRefused(at: now)
    envelopes.retryBlockedPort(at: now)
    delegate?.secondPassed(now)
  }

  /// Tells the node the time of day, for signatures and hellos.
  private func updateBootTime() {
    node.setBootTime(Duration.wallClock - Instant.now().sinceBoot)
  }

  private func recordTimerDelay(_ delay: Duration, at now: Instant) {
    timerDelay.record(delay)
    // Standbys wait through shorter delays, which are common without real-time scheduling.
    guard delay > .milliseconds(300), let interval = node.minInterval, delay > interval else { return }
    reporter.warnOfStall(delay, at: now)
  }

  // MARK: Directives

  /// What is left to do after the directives of one event.
  private struct FollowUps {
    var forWorker: [KernelDirective] = []
    var postponed: [DaemonDirective] = []
    /// Results of directives. They cause new directives, which must not overtake the present ones.
    var events: [NodeEvent] = []
  }

  /// Passes one event of a batch to the node, and performs its directives.
  private func handle(_ event: NodeEvent, at now: Instant = .now()) {
    if isSigning { updateBootTime() }
    let directives = node.handle(event, at: now)
    guard !directives.isEmpty else { return }
    // A step of a handover can begin and end within one batch.
    if debugLog != nil, node.routers.contains(where: \.isMovePending) { logChanges(at: now) }
    let connectionEvents = connectionObserver.events(for: directives, of: node, at: now)
    var followUps = FollowUps()
    for directive in directives { perform(directive, &followUps, at: now) }
    if !followUps.forWorker.isEmpty || !connectionEvents.isEmpty {
      worker.perform(followUps.forWorker, after: connectionEvents)
    }
    // Reports and hooks come last. If hundreds of addresses move together, writing the reports takes as long as moving
    // the addresses.
    for directive in followUps.postponed { delegate?.perform(directive, now) }
    for event in followUps.events { handle(event) }
  }

  private func perform(_ directive: Directive, _ followUps: inout FollowUps, at now: Instant) {
    switch directive {
    case .sockets(let directive):
      if let result = perform(directive, at: now) { followUps.events.append(result) }
    case .kernel(let directive): followUps.forWorker.append(directive)
    case .daemon(let directive) where directive.canWait: followUps.postponed.append(directive)
    case .daemon(let directive): delegate?.perform(directive, now)
    case .connections: break  // The observer has turned it into events.
    }
  }

  /// - Returns: An event for the node, if it must know the result.
  private func perform(_ directive: SocketDirective, at now: Instant) -> NodeEvent? {
    switch directive {
    case .send(let transmission):
      return host.send(transmission)
    case .sendEnvelopes(let outgoing):
      return envelopes.send(outgoing, members: node.members)
    case .listen(let filter, let ports):
      envelopes.listen(with: filter, on: ports, at: now)
    case .probe(let probes):
      // If a probe cannot be sent because the link is down, the next one follows anyway.
      for outgoing in probes { try? host.sendFrame(outgoing.probe.frame, interfaceIndex: outgoing.interfaceIndex) }
    case .filter(let filter):
      filters.set(filter, at: now)
    case .watch(let addresses):
      filters.watchNeighbors(for: addresses, at: now)
    }
    return nil
  }
}

extension HostNetwork {
  /// Sends each copy of an advertisement.
  ///
  /// - Returns: An event for the node if a copy did not leave this host.
  func send(_ transmission: Transmission) -> NodeEvent? {
    var failure: HostNetworkFailure?
    var isAnyCopySent = false
    for datagram in transmission.datagrams {
      do throws(HostNetworkFailure) {
        try send(
          datagram.payload, from: transmission.source, to: datagram.destination,
          interfaceIndex: transmission.interfaceIndex)
        isAnyCopySent = true
      } catch {
        failure = error
      }
    }
    guard let failure else { return nil }
    return .notSent(
      transmission.advertisement.vrid, transmission.source.family, reason: failure.description,
      isFiltered: failure.code == EPERM, isTotal: !isAnyCopySent)
  }
}
