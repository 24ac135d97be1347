import Connections
import Dispatch
import HostTools
import LinuxNetwork
import Logging
import NetworkTypes
import Status
import Synchronization
import VRRP
import Watches

/// Connects `Connections`, which makes the decisions, with the kernel, on a thread of its own. If that thread fails or
/// hangs, addresses move without their connections.
///
/// Nodes send each other lists of their open connections, in encrypted messages called envelopes. A key ID is the
/// number at the start of an envelope, by which the kernel's filter recognizes a member's key. The scope says which
/// connections are tracked. A tickle is an empty TCP segment that makes a client respond.
actor ConnectionWorker {
  /// The kernel's interfaces for connections, or why their sockets could not be opened.
  private let openedHost: Result<ConnectionHost, HostNetworkFailure>
  private let logger: Logger
  private let loop: EpollLoop
  private let shared = Mutex(Shared())
  private var connections = Connections(seed: .random(in: 1 ... .max), at: .now())
  /// The connections whose changes the kernel reports; nil before the first event.
  private var watched: (scope: ConnectionScope, keyIDs: [UInt32])?
  /// When the kernel's reports are read next; nil while the thread waits for the first one after a pause.
  private var nextReading: Instant? = .now()
  private var hasLostChanges = false
  private var hasLastProbePassed = false
  private var failure: HostNetworkFailure?
  /// The size of the kernel's conntrack table at the last check; nil while no connections are tracked.
  private var trackingTable: (entries: Int, limit: Int)?
  private var nextCheck = Instant.now()

  private struct Shared {
    var status = ConnectionsStatus()
    /// When the thread last set `status`; nil before the first time.
    var publishedAt: Instant?
    /// The number of calls that the thread has not finished.
    var backlog = 0
  }

  /// How long a planned move waits for the rules.
  private static let timeout = DispatchTimeInterval.milliseconds(500)
  private static let checkInterval = Duration.seconds(5)
  /// With more unfinished calls than this, callers do not wait: a thread that hangs must not delay one move after
  /// another.
  private static let maxBacklog = 16
  private static let maxEnvelopesPerStep = 4096

  init(cluster: String, lists: EnvelopeSockets, logger: Logger) throws {
    self.logger = logger
    loop = try EpollLoop()
    openedHost = Result { () throws(HostNetworkFailure) in
      try ConnectionHost(cluster: cluster, lists: lists)
    }
    // The priority is below that of the VRRP thread, which this thread must not delay.
    startThread(named: "connections", priority: 1) { [loop] in loop.run() }
  }

  nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }

  nonisolated var status: ConnectionsStatus {
    let snapshot = shared.withLock { $0 }
    var status = snapshot.status
    // The thread may not know yet that an address has moved.
    if snapshot.backlog > 0 { status.isKeeping = true }
    if let publishedAt = snapshot.publishedAt, Instant.now() - publishedAt > Self.checkInterval {
      status.isKeeping = false
      status.problem = "connections: the thread does not respond (restart vipd)"
    }
    return status
  }

  /// Passes events on, from any thread.
  ///
  /// - Parameter waits: whether to block until the kernel has the rules for them, or until the timeout.
  nonisolated func submit(_ events: [Connections.Event], waits: Bool) {
    let backlog = shared.withLock { shared in
      shared.backlog += 1
      return shared.backlog
    }
    let isDone = DispatchSemaphore(value: 0)
    loop.execute {
      self.assumeIsolated { $0.step(events) }
      self.shared.withLock { $0.backlog -= 1 }
      isDone.signal()
    }
    if waits, backlog <= Self.maxBacklog { _ = isDone.wait(timeout: .now() + Self.timeout) }
  }
}

extension ConnectionWorker {
  /// Runs one round of the thread. Waiting input is handled before `events`, because a move needs the latest lists.
  private func step(_ events: [Connections.Event] = []) {
    switch openedHost {
    case .success(let host): step(events, on: host)
    case .failure(let failure): report(failure, after: events)
    }
  }

  /// Publishes the status of a worker without sockets, which keeps no connection. That is a problem only if the cluster
  /// file asks to keep them.
  private func report(_ failure: HostNetworkFailure, after events: [Connections.Event]) {
    let now = Instant.now()
    for case .settings(let settings) in events { connections.handle(.settings(settings), at: now) }
    let isNeeded = !connections.scope.addresses.isEmpty
    publish(ConnectionsStatus(connections.summary, failure: isNeeded ? failure : nil, at: now))
    loop.onDeadline { self.step() }
    loop.setDeadline(now + Self.checkInterval / 2)
  }

  private func step(_ events: [Connections.Event], on host: ConnectionHost) {
    let now = Instant.now()
    for _ in 0..<Self.maxEnvelopesPerStep {
      guard let envelope = host.lists.receive() else { break }
      connections.handle(.envelope(envelope.bytes), at: now)
    }
    readChanges(host, at: now)
    for event in events { connections.handle(event, at: now) }
    if watched == nil { start(host, at: now) }
    if !events.isEmpty { watch(host, at: now) }
    if nextCheck <= now { check(host, at: now) }
    if connections.needsDump(at: now) { dump(host, at: now) }
    perform(connections.work(at: now), host, at: now)
    // The key IDs change when a flood of envelopes begins or ends: during a flood, the kernel's filter passes none.
    if let watched, watched.keyIDs != connections.keyIDs { watch(host, at: now) }
    if events.contains(.suspended) {
      host.prepareToEnd()
      nextCheck = now + Self.checkInterval
    }
    loop.setDeadline(earliest(connections.nextDeadline, nextReading))
  }

  /// Reads the kernel's reports of opened and closed connections. The first report after a pause wakes this thread, and
  /// later ones are read in batches.
  private func readChanges(_ host: ConnectionHost, at now: Instant) {
    let (count, isComplete) = host.tracking.readChanges { connections.handle(.tracked($0, isOpen: $1), at: now) }
    if !isComplete { hasLostChanges = true }
    if count > 0 {
      if nextReading == nil { loop.unwatch(host.tracking.descriptor) }
      // Counted from the end of the reading, so that clients cannot keep this real-time thread busy.
      nextReading = .now() + Connections.tick
    } else if let due = nextReading, due <= now {
      nextReading = nil
      try? loop.watch(host.tracking.descriptor) { self.step() }
    }
  }

  private func start(_ host: ConnectionHost, at now: Instant) {
    host.removeLeftovers(of: connections.ignored, keeping: connections.scope.addresses)
    connections.handle(.resumed(host.resumeKeeping()), at: now)
    loop.onDeadline { self.step() }
    // If this fails, envelopes are read at the deadlines.
    for descriptor in host.lists.descriptors { try? loop.watch(descriptor) { self.step() } }
  }

  /// Subscribes to the changes of the connections that matter now.
  private func watch(_ host: ConnectionHost, at now: Instant) {
    let desired = (scope: connections.scope, keyIDs: connections.keyIDs)
    if let watched, watched == desired { return }
    watched = desired
    host.watch(desired.scope, keyIDs: desired.keyIDs)
    nextCheck = now
  }

  /// Checks that this host can keep connections, and recovers from an earlier failure or from lost reports.
  private func check(_ host: ConnectionHost, at now: Instant) {
    nextCheck = now + Self.checkInterval
    trackingTable = connections.scope.addresses.isEmpty ? nil : host.trackingTable
    let hadFailed = failure.take() != nil
    // Not with `attempt`: Swift 6.2 sees a data race in a closure that uses both `host` and this actor.
    do throws(HostNetworkFailure) {
      try host.prepare()
      try probeFirewall(of: host)
    } catch {
      record(error)
    }
    if failure == nil, hadFailed || hasLostChanges { dump(host, at: now) }
    // The dump may have failed too.
    if failure == nil, hadFailed { connections.handle(.checked(works: true), at: now) }
  }

  /// Sends a packet to find out whether the firewall drops it. A single dropped probe decides nothing, because a
  /// firewall may drop everything while it reloads.
  private func probeFirewall(of host: ConnectionHost) throws(HostNetworkFailure) {
    guard let probe = connections.firewallProbe else { return }
    do throws(HostNetworkFailure) {
      try host.send(probe.packet, for: probe.connection)
      hasLastProbePassed = true
    } catch {
      guard hasLastProbePassed else { throw error }
      hasLastProbePassed = false
    }
  }

  /// Reads all open connections from the kernel.
  private func dump(_ host: ConnectionHost, at now: Instant) {
    var open: Set<ClientConnection>?
    if !connections.scope.addresses.isEmpty {
      attempt { () throws(HostNetworkFailure) in open = try host.tracking.openConnections() }
    }
    connections.handle(.dumped(open), at: now)
    hasLostChanges = false
  }

  private func perform(_ work: Connections.Work, _ host: ConnectionHost, at now: Instant) {
    if let pauses = work.resetPauses {
      attempt { () throws(HostNetworkFailure) in try host.pauseResets(pauses) }
    }
    for envelope in work.envelopes { host.lists.send(envelope) }
    host.sendNearby(work.nearbyTickles.map { ($0.packet, $0.connection) })
    if let rules = work.rules {
      attempt { () throws(HostNetworkFailure) in try host.apply(rules) }
      var status = ConnectionsStatus(connections.summary, failure: failure, at: now)
      if let trackingTable {
        status.warnIfTrackingTableIsNearlyFull(entries: trackingTable.entries, limit: trackingTable.limit)
      }
      publish(status)
    }
    host.tracking.forget(work.forgotten)
    // Tickles are sent after the rules have changed: the old rules would forward the replies of this host's programs.
    send(work.tickles, on: host)
  }

  /// Sends the tickles from those addresses at which this host receives packets, and leaves the others to the next
  /// round.
  ///
  /// A tickle may make the kernel ask for the client's hardware address, with the virtual address as the source. If the
  /// reply is not delivered, all packets to that client or router wait a second for the next request.
  private func send(_ tickles: [Tickle], on host: ConnectionHost) {
    let sources = Set(tickles.map(\.connection.address)).filter(host.receivesPackets)
    for tickle in tickles where sources.contains(tickle.connection.address) {
      try? host.send(tickle.packet, for: tickle.connection)
    }
  }

  /// Runs `change`, and records its failure.
  private func attempt(_ change: () throws(HostNetworkFailure) -> Void) {
    do throws(HostNetworkFailure) {
      try change()
    } catch {
      record(error)
    }
  }

  /// After a failure, connections are not kept until the next check succeeds.
  private func record(_ error: HostNetworkFailure) {
    guard failure == nil else { return }
    failure = error
    nextCheck = .now() + Self.checkInterval
    connections.handle(.checked(works: false), at: .now())
  }

  private func publish(_ new: ConnectionsStatus) {
    let old = shared.withLock { shared in
      shared.publishedAt = .now()
      return exchange(&shared.status, with: new)
    }
    if new.problem != old.problem, let problem = new.problem {
      logger.warning("\(problem); \(ConnectionsStatus.consequence)")
    }
    for line in new.news(since: old) { logger.notice("\(line)") }
  }
}
