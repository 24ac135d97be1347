import CLinux
import Connections
import Failover
import Glibc
import HostTools
import LinuxNetwork
import Logging
import NetworkTypes
import Synchronization
import TextOutput
import VRRP
import Watches

/// Runs the `Reconciler` on a separate thread, and reads the kernel's links and addresses there.
///
/// The kernel has one lock for all network changes. On a busy host, a program that holds it, such as one that starts a
/// container, may itself wait for CPU time: renewing an address can then take half a second. VRRP must not wait for
/// that.
actor AddressWorker {
  typealias Report = @Sendable (NodeEvent) -> Void

  private let host: any HostNetwork
  private let connections: ConnectionWorker?
  private let logger: Logger
  private let loop: EpollLoop
  private let mailbox = Mutex(Mailbox())
  private var report: Report = { _ in }
  private var reconciler = Reconciler()
  private var messageLimiter = LogRateLimiter<String>()
  private var lastRead: Instant?
  private var nextRead: Instant?
  /// Whether the next read must list the interfaces, which is far more work than a lookup of the routes.
  private var areInterfacesStale: Bool = false
  private var routeQueries: [RouteQuery] = []
  /// The indexes of the interfaces that had no link when they were last read.
  private var interfacesWithoutLink: Set<Int> = []

  /// Container hosts change their links in bursts: the first change is read immediately, and the rest of a burst
  /// together.
  private static let minReadInterval = Duration.milliseconds(20)
  /// The wait after the interfaces could not be read.
  private static let readBackoff = Duration.seconds(1)

  /// What is still to do. A later directive replaces an earlier one, so nothing grows while the kernel hangs.
  private struct Mailbox {
    var desiredState: DesiredState?
    var announcements: [VRID: [Announcement]] = [:]
    var connectionSettings: ConnectionSettings?
    /// Events about moving addresses. Only a transition adds one, and a node whose kernel hangs stops having
    /// transitions.
    var connectionMoves: [Connections.Event] = []
    /// The multicast groups to join. Packets to the `sampled` groups are only counted, for diagnosis.
    var groups: (wanted: Set<GroupMembership>, sampled: Set<GroupMembership>)?
    var countsTraffic = false
    var routeQueries: [RouteQuery] = []
    var isEmpty = true

    /// The events for the connections' thread, with the settings first.
    var connectionEvents: [Connections.Event] {
      guard let connectionSettings else { return connectionMoves }
      return [.settings(connectionSettings)] + connectionMoves
    }

    mutating func add(_ event: Connections.Event) {
      isEmpty = false
      if case .settings(let settings) = event {
        connectionSettings = settings
      } else {
        connectionMoves.append(event)
      }
    }

    mutating func add(_ directive: KernelDirective) {
      isEmpty = false
      switch directive {
      case .want(let new): desiredState = new
      case .announce(let vrid, let all): announcements[vrid] = all
      case .join(let wanted, let sampled): groups = (wanted, sampled)
      case .countTraffic: countsTraffic = true
      case .lookUpRoutes(let queries): routeQueries = queries
      }
    }
  }

  init(host: any HostNetwork, connections: ConnectionWorker?, logger: Logger) throws {
    self.connections = connections
    self.host = host
    self.logger = logger
    loop = try EpollLoop()
    startThread(named: "addresses", priority: realTimePriority) { [loop] in loop.run() }
  }

  nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }

  /// Starts to work, and to report changes.
  nonisolated func start(_ interfaces: [NetworkInterface], report: @escaping Report) {
    loop.execute { self.assumeIsolated { $0.begin(interfaces, report) } }
  }

  private func begin(_ interfaces: [NetworkInterface], _ report: @escaping Report) {
    reconciler.updateInterfaces(interfaces)
    self.report = report
    loop.onDeadline { self.read() }
    do throws(EpollLoopFailure) {
      try loop.watch(host.changeDescriptor) { self.networkChanged() }
    } catch {
      logger.critical("\(error)")
    }
  }
}

// MARK: - From any thread

extension AddressWorker {
  /// Queues directives for the worker's thread, and `events` for the connections' thread. Returns at once.
  nonisolated func perform(_ directives: [KernelDirective], after events: [Connections.Event]) {
    let mustWake = mailbox.withLock { mailbox in
      let wasEmpty = mailbox.isEmpty
      for event in events { mailbox.add(event) }
      for directive in directives { mailbox.add(directive) }
      return wasEmpty
    }
    guard mustWake else { return }
    loop.execute { self.assumeIsolated { $0.processMailbox() } }
  }

  /// Returns when all requested changes are done and the kernel's addresses were reported again.
  func finish() {
    processMailbox()
    if nextRead != nil { read() }
  }

  /// Lets old connections continue until the next vipd has started.
  private func suspendConnections() {
    processMailbox()
    connections?.submit([.suspended], waits: true)
  }

  /// Ends the thread when all requested changes are done.
  nonisolated func end(_ completion: @escaping @Sendable () -> Void) {
    loop.execute {
      self.assumeIsolated { worker in
        worker.suspendConnections()
        // The closure retains the driver, which retains this worker.
        worker.report = { _ in }
      }
      self.loop.close()
      completion()
    }
  }
}

// MARK: - Changes

extension AddressWorker {
  private func processMailbox() {
    let mail = mailbox.withLock { exchange(&$0, with: Mailbox()) }
    changeAddresses(for: mail)
    if let (wanted, sampled) = mail.groups {
      let failures = host.setMemberships(wanted, sampled: sampled)
      report(.notJoined(failures.mapValues(\.description)))
    }
    if mail.countsTraffic { reportTraffic() }
    guard !mail.routeQueries.isEmpty else { return }
    routeQueries = mail.routeQueries
    reportRoutes()
  }

  /// Makes the kernel match the desired state, and sends the announcements.
  private func changeAddresses(for mail: Mailbox) {
    var kernel = HostKernel(host: host, connections: connections, events: mail.connectionEvents)
    let confirmation = mail.desiredState.map { reconciler.reconcile($0, on: &kernel) }
    for (_, announcements) in mail.announcements.sorted(by: { $0.key < $1.key }) {
      reconciler.announce(announcements, on: &kernel)
    }
    kernel.finish()
    if let confirmation { report(.confirmed(confirmation)) }
    if kernel.hasChanged { readSoon(.interfaces) }
    for failure in kernel.sendFailures {
      // The limiter returns nil for a message that was logged too recently.
      let mayLog = messageLimiter.suppressed("\(failure)", at: .now()) != nil
      if mayLog { logger.warning("\(failure)") }
    }
  }

  private func reportRoutes() {
    var routes: [Uplink: DefaultRoute] = [:]
    for query in routeQueries {
      do throws(HostNetworkFailure) {
        let hop: NextHop? = try host.nextHopToDistantHosts(query.uplink.family, from: query.source)
        var isOnLink: Bool = false
        if let gateway = hop?.gateway { isOnLink = host.isOnLink(defaultGateway: gateway, from: query.source) }
        routes[query.uplink] = .via(hop, isGatewayOnLink: isOnLink)
      } catch {
        // A blackhole, `unreachable`, and `prohibit` give other errors. An admin has wanted those.
        routes[query.uplink] = error.code == ENETUNREACH ? .missing : .via(nil)
      }
    }
    report(.defaultRoutes(routes))
  }

  private func reportTraffic() {
    let counters = host.receivedPackets()
    // Without counters, the node would take every network for silent.
    if !counters.isEmpty { report(.traffic(counters)) }
  }
}

/// This host's kernel, for one round of the reconciler.
private struct HostKernel: AddressKernel {
  let host: any HostNetwork
  let connections: ConnectionWorker?
  /// The events that have not been submitted to the connections' thread yet.
  var events: [Connections.Event]
  private(set) var hasChanged = false
  private(set) var sendFailures: [HostNetworkFailure] = []

  var now: Instant { .now() }

  /// Whether the firewall rules that keep connections must be changed before clients send to this host.
  private var needsRules: Bool {
    events.contains { event in
      switch event {
      case .willInherit: true
      case .holdBackResets(_, let end): now < end
      default: false
      }
    }
  }

  mutating func prepare(removing: [AddressPlacement], installing: [AddressPlacement]) {
    if !removing.isEmpty { events.append(.willRemove(removing.map(\.ip))) }
    if !installing.isEmpty { events.append(.willInstall(installing.map(\.ip))) }
    connections?.submit(events, waits: needsRules || !removing.isEmpty)
    events = []
    hasChanged = true
  }

  mutating func finish() {
    if hasChanged { events.append(.installed) }
    if !events.isEmpty { connections?.submit(events, waits: false) }
  }

  func install(_ placements: [AddressPlacement], lease: Duration?) -> Results { host.install(placements, lease: lease) }
  func renew(_ placements: [AddressPlacement], lease: Duration?) -> Results { host.renew(placements, lease: lease) }
  func remove(_ placements: [AddressPlacement]) -> Results { host.remove(placements) }

  func changeRoutes(removing: [Route], installing: [Route], lease: Duration?) -> [HostNetworkFailure] {
    host.changeRoutes(removing: removing, installing: installing, lease: lease)
  }

  mutating func announce(_ address: IPAddress, at hardwareAddress: MACAddress, on interface: NetworkInterface) {
    if needsRules, let connections {
      connections.submit(events, waits: true)
      events = []
    }
    let frame =
      switch address {
      case .v4(let address): GratuitousARP(address: address, hardwareAddress: hardwareAddress).frame
      case .v6(let address):
        UnsolicitedNeighborAdvertisement(
          address: address, hardwareAddress: hardwareAddress, isRouter: host.isIPv6Router(interface: interface.name)
        ).frame
      }
    do throws(HostNetworkFailure) {
      try host.sendFrame(frame, interfaceIndex: interface.index)
    } catch {
      sendFailures.append(error)
    }
  }
}

// MARK: - Reading the kernel's addresses

extension AddressWorker {
  private func networkChanged() {
    if let change = host.drainChanges() { readSoon(change) }
  }

  private func readSoon(_ change: LinuxHost.Change) {
    if change == .interfaces { areInterfacesStale = true }
    let now = Instant.now()
    guard let lastRead, now - lastRead < Self.minReadInterval else { return read() }
    nextRead = earliest(nextRead, lastRead + Self.minReadInterval)
    loop.setDeadline(nextRead)
  }

  private func read() {
    let now = Instant.now()
    lastRead = now
    nextRead = nil
    // After a report of the interfaces, the node asks for the routes itself.
    if areInterfacesStale { readInterfaces(at: now) } else { reportRoutes() }
    loop.setDeadline(nextRead)
  }

  private func readInterfaces(at now: Instant) {
    do throws(HostNetworkFailure) {
      let interfaces = try host.interfaces()
      areInterfacesStale = false
      resetNeighborsOfRestoredLinks(interfaces)
      reconciler.updateInterfaces(interfaces)
      report(.interfaces(interfaces))
    } catch {
      logger.error("\(error)")
      nextRead = now + Self.readBackoff
    }
  }

  /// Makes the kernel resolve neighbors again on the interfaces whose link has returned.
  ///
  /// Without a link, the kernel still probes for neighbors, once a second. When the link is back, packets to them would
  /// wait for the next probe, although this node may take over within milliseconds. Containers' ports have only
  /// link-local addresses, and are skipped.
  private func resetNeighborsOfRestoredLinks(_ interfaces: [NetworkInterface]) {
    let usable = interfaces.filter { interface in
      interface.isUp && interface.addresses.contains { !$0.ip.isLinkLocal }
    }
    let restored = interfacesWithoutLink.intersection(usable.map(\.index))
    if !restored.isEmpty { host.forgetUnresolvedNeighbors(on: restored) }
    interfacesWithoutLink = Set(interfaces.filter { !$0.isUp }.map(\.index))
  }
}

/// Runs `body` on a new thread, which is a real-time one with this priority if the calling thread is one. Threads and
/// processes that it starts get normal scheduling.
func startThread(named name: String, priority: CInt, _ body: @escaping @Sendable () -> Void) {
  let isCallerRealTime = is_real_time()
  let thread = HostThread(named: name) {
    // The VRRP thread handles signals.
    clinux_block_nonfatal_signals()
    // LimitRTPRIO allows the new thread to request its own priority.
    if isCallerRealTime { HostThread.becomeRealTime(priority: priority) }
    body()
  }
  precondition(thread != nil, "pthread_create: \(systemError(errno))")
}

/// The priority in SCHED_RR: above all normal threads, and below the kernel's real-time threads.
let realTimePriority: CInt = 10
