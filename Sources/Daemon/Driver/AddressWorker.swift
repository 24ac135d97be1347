// Changes the host's addresses, in order, on a separate thread.
//
// The kernel has one lock for all network changes. On a busy host, a program that holds it, such as one that starts a container,
// may itself wait for CPU time: renewing an address then took up to half a second. VRRP must not wait for that.

import CLinux
import Failover
import Glibc
import HostTools
import Logging
import NetworkTypes
import Synchronization
import VRRP

actor AddressWorker {
  /// Receives the result of a directive, or the kernel's links and addresses, and the number of address changes made before.
  typealias Report = @Sendable (Node.Event, Int) -> Void

  private let host: any HostNetwork
  private let connections: ConnectionWorker?
  private let logger: Logger
  private let loop: VRRPLoop
  private let queue = Mutex(Queue())
  private var report: Report = { _, _ in }

  /// Number of address changes made so far.
  private var changes = 0
  /// Virtual routers whose addresses the kernel rejected. They are not announced, because neighbors would send
  /// packets to this host.
  private var isRefused: Set<VRID> = []
  private var messageLimiter = LogRateLimiter<String>()
  /// When the lease of each virtual router was last started.
  private var leases: [VRID: Instant] = [:]
  private var lastLook: Instant?
  private var nextLook: Instant?
  /// The interfaces that had no link at the last look.
  private var down: Set<Int> = []

  /// Container hosts change their links in bursts: the first change is read immediately, and the rest of a burst together.
  private static let burst = Duration.milliseconds(20)

  private struct Queue {
    var directives: [Directive] = []
    /// The position of each virtual router's renewal in `directives`. A later renewal replaces it, so that the
    /// queue cannot grow while the kernel hangs.
    var renewals: [VRID: Int] = [:]
    /// Number of address changes requested so far.
    var changes = 0
  }

  init(host: any HostNetwork, connections: ConnectionWorker?, logger: Logger) throws {
    self.connections = connections
    self.host = host
    self.logger = logger
    loop = try VRRPLoop()
    startThread(named: "addresses", priority: realTimePriority) { [loop] in loop.run() }
  }

  nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }

  /// Starts to work, and to report changes.
  nonisolated func start(report: @escaping Report) {
    loop.execute { self.assumeIsolated { $0.begin(report) } }
  }

  private func begin(_ report: @escaping Report) {
    self.report = report
    loop.onDeadline { self.look() }
    do throws(VRRPLoopFailure) {
      try loop.watch(host.changeDescriptor) { self.networkChanged() }
    } catch {
      logger.critical("\(error)")
    }
  }
}

// MARK: - From any thread

extension AddressWorker {
  /// Performs directives in order, after all earlier ones.
  nonisolated func perform(_ directives: [Directive]) {
    let mustWake = queue.withLock { queue in
      let wasEmpty = queue.directives.isEmpty
      for directive in directives {
        switch directive {
        case .renew(let change, _):
          if let waiting = queue.renewals[change.vrid] {
            queue.directives[waiting] = directive
            continue
          }
          queue.renewals[change.vrid] = queue.directives.count
        case .install, .remove: queue.changes += 1
        default: break
        }
        queue.directives.append(directive)
      }
      return wasEmpty && !queue.directives.isEmpty
    }
    if mustWake { loop.execute { self.assumeIsolated { $0.work() } } }
  }

  /// Number of address changes requested so far.
  nonisolated var requestedChanges: Int { queue.withLock { $0.changes } }

  /// Returns when all requested changes are done and the kernel's addresses were reported again.
  func finish() {
    work()
    if nextLook != nil { look() }
  }

  /// Lets old connections continue until the next vipd has started.
  private func suspendConnections() {
    work()
    connections?.tell([.suspended], waits: true)
  }

  /// Ends the thread when all requested changes are done.
  nonisolated func end(_ completion: @escaping @Sendable () -> Void) {
    loop.execute {
      self.assumeIsolated { $0.suspendConnections() }
      self.loop.close()
      completion()
    }
  }
}

// MARK: - Changes

extension AddressWorker {
  private func work() {
    while true {
      let (directives, changes) = queue.withLock { queue in
        defer {
          queue.directives = []
          queue.renewals = [:]
        }
        return (queue.directives, queue.changes)
      }
      guard !directives.isEmpty else { return }
      prepareConnections(for: directives)
      let begin = Instant.now()
      var round = Round()
      for directive in directives {
        noteLease(directive, at: begin)
        if !round.take(directive) {
          perform(&round)
          perform(directive)
        }
      }
      perform(&round)
      if self.changes != changes {
        self.changes = changes
        connections?.tell([.installed], waits: false)
        lookSoon()
      }
    }
  }

  /// The rules for connections must be in place before an address moves.
  private func prepareConnections(for directives: [Directive]) {
    var events: [Connections.Event] = []
    var waits = false
    for directive in directives {
      switch directive {
      case .connections(let event):
        events.append(event)
        if case .willInherit = event { waits = true }
      case .install(let change, _): events.append(.willInstall(change.places.map(\.address.address)))
      case .remove(let change):
        events.append(.willRemove(change.places.map(\.address.address)))
        waits = true
      default: break
      }
    }
    if !events.isEmpty { connections?.tell(events, waits: waits) }
  }

  /// Reports a renewal that comes too late: the kernel has removed the addresses, and no other program.
  private func noteLease(_ directive: Directive, at now: Instant) {
    switch directive {
    case .install(let change, _): leases[change.vrid] = now
    case .renew(let change, let lease):
      if let lease, let last = leases[change.vrid], now - last >= lease { report(.renewedLate(change.vrid), changes) }
      leases[change.vrid] = now
    default: break
    }
  }

  /// Directives of many virtual routers that are performed in one exchange with the kernel.
  private struct Round {
    var renewals: [Duration?: [AddressPlacement]] = [:]
    var installations: [Duration?: [AddressChange]] = [:]
    /// After the installations.
    var announcements: [(VRID, [Announcement])] = []

    /// - Returns: False if the round must be performed first.
    mutating func take(_ directive: Directive) -> Bool {
      switch directive {
      case .renew(let change, _) where change.leaseEnd != nil, .install(let change, _) where change.leaseEnd != nil:
        return false
      case .renew(let change, let lease): renewals[lease, default: []] += change.places
      case .install(let change, let lease): installations[lease, default: []].append(change)
      case .announce(let vrid, let all): announcements.append((vrid, all))
      default: return false
      }
      return true
    }
  }

  private func perform(_ round: inout Round) {
    for (lease, places) in round.renewals { renew(places, lease) }
    for (lease, changes) in round.installations { install(changes, lease) }
    for (vrid, announcements) in round.announcements where !isRefused.contains(vrid) {
      for announcement in announcements {
        attempt { () throws(HostNetworkFailure) in
          try host.sendFrame(frame(announcement), interfaceIndex: announcement.interfaceIndex)
        }
      }
    }
    round = Round()
  }

  private func perform(_ directive: Directive) {
    switch directive {
    case .remove(let change):
      isRefused.remove(change.vrid)
      let left = zip(change.places, host.remove(change.places)).filter { isFailure($0.1) }.map(\.0)
      if !left.isEmpty { report(.notRemoved(AddressChange(vrid: change.vrid, places: left)), changes) }
    case .send(let transmission): if let failure = host.send(transmission) { report(failure, changes) }
    case .join(let wanted, let sampled):
      report(.notJoined(host.setMemberships(wanted, sampled: sampled).mapValues(\.description)), changes)
    case .route(let change):
      let failures = host.changeRoutes(removing: change.remove, installing: change.install, lease: change.lease)
      report(.routed(change.vrid, failures: failures.map(\.description)), changes)
    case .sendEnvelopes(let envelopes, _): for envelope in envelopes { host.send(envelope) }
    case .countTraffic:
      // Without counters, the node would take every network for silent.
      if case let counters = host.receivedPackets(), !counters.isEmpty { report(.traffic(counters), changes) }
    case .install(let change, _): withinMajority(change) { install([change], $0) }
    case .renew(let change, _): withinMajority(change) { renew(change.places, $0) }
    case .announce, .connections: break  // Performed in rounds.
    case .filter, .listen, .membersChanged, .watch, .probe, .remember, .drainEnded, .transition, .repeatPrograms,
      .stopUnits,
      .log,
      .publish:
      break  // Performed by the driver.
    }
  }

  /// Starts a lease that is over before the promises behind it. The kernel counts from an unknown moment during the call. If that may
  /// have been too late, the lease is shortened, or the addresses are removed.
  private func withinMajority(_ change: AddressChange, _ start: (Duration) -> Void) {
    guard let end = change.leaseEnd else { return }
    var started: Duration?
    while let lease = MajorityRule.lease(until: end, at: .now()) {
      if lease == started { return }
      if lease < .seconds(2) { report(.renewedLate(change.vrid), changes) }
      if started == nil { start(lease) } else { renew(change.places, lease) }
      started = lease
    }
    report(.renewedLate(change.vrid), changes)
    if started != nil { perform(.remove(change)) }
  }

  private func renew(_ places: [AddressPlacement], _ lease: Duration?) {
    for result in host.renew(places, lease: lease) { _ = isFailure(result) }
  }

  private func install(_ changes: [AddressChange], _ lease: Duration?) {
    var results = host.install(changes.flatMap(\.places), lease: lease)[...]
    for change in changes {
      var failures: [IPAddress: String] = [:]
      for place in change.places {
        if case .failure(let failure)? = results.popFirst() { failures[place.address.address] = failure.description }
      }
      if failures.isEmpty { isRefused.remove(change.vrid) } else { isRefused.insert(change.vrid) }
      report(.installed(change.vrid, failures: failures), self.changes)
    }
  }

  /// Logs a failure, at most once a minute. Such failures are retried, or do not affect the addresses.
  private func isFailure(_ result: Result<Void, HostNetworkFailure>) -> Bool {
    guard case .failure(let failure) = result else { return false }
    if messageLimiter.suppressed("\(failure)", at: .now()) != nil { logger.warning("\(failure)") }
    return true
  }

  private func attempt(_ change: () throws(HostNetworkFailure) -> Void) { _ = isFailure(Result(catching: change)) }

  private func frame(_ announcement: Announcement) -> [UInt8] {
    switch announcement.address {
    case .v4(let address):
      GratuitousARP(address: address, hardwareAddress: announcement.hardwareAddress).frame
    case .v6(let address):
      UnsolicitedNeighborAdvertisement(
        address: address, hardwareAddress: announcement.hardwareAddress,
        isRouter: host.isIPv6Router(interface: announcement.interface)
      ).frame
    }
  }
}

// MARK: - Reading the kernel's addresses

extension AddressWorker {
  private func networkChanged() {
    if host.drainChanges() { lookSoon() }
  }

  private func lookSoon() {
    let now = Instant.now()
    guard let lastLook, now - lastLook < Self.burst else { return look() }
    nextLook = min(nextLook ?? lastLook + Self.burst, lastLook + Self.burst)
    loop.setDeadline(nextLook)
  }

  private func look() {
    let now = Instant.now()
    lastLook = now
    do throws(HostNetworkFailure) {
      let interfaces = try host.interfaces()
      nextLook = nil
      noteLinks(interfaces)
      report(.interfaces(interfaces), changes)
    } catch {
      logger.error("\(error)")
      nextLook = now + .seconds(1)
    }
    loop.setDeadline(nextLook)
  }

  /// Without a link, the kernel still asks for neighbors, once a second. When the link is back, packets to them would wait for its
  /// next question, although this node may take over within milliseconds. Containers' ports have only link-local addresses, and are skipped.
  private func noteLinks(_ interfaces: [NetworkInterface]) {
    let restored = down.intersection(
      interfaces.filter { $0.isUp && $0.addresses.contains { !$0.address.address.isLinkLocal } }.map(\.index))
    if !restored.isEmpty { host.forgetUnresolvedNeighbors(on: restored) }
    down = Set(interfaces.filter { !$0.isUp }.map(\.index))
  }
}

/// Runs `body` on a new thread, which is a real-time one with this priority if the calling thread is one. Threads and processes that
/// it starts get normal scheduling.
func startThread(named name: String, priority: CInt, _ body: @escaping @Sendable () -> Void) {
  let isUrgent = is_real_time()
  let thread = HostThread(named: name) {
    // The VRRP thread handles signals.
    var all = sigset_t()
    sigfillset(&all)
    pthread_sigmask(SIG_BLOCK, &all, nil)
    // With its own priority. LimitRTPRIO allows this thread to request it.
    if isUrgent { HostThread.becomeRealTime(priority: priority) }
    body()
  }
  precondition(thread != nil, "pthread_create: \(String(cString: strerror(errno)))")
}

/// The priority in SCHED_RR: above all normal threads, and below the kernel's real-time threads.
let realTimePriority: CInt = 10
