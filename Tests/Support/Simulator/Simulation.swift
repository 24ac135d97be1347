// A whole cluster in virtual time. Every node is a `Node`, as in the daemon, and every message is encoded and decoded.
// Only the kernels, the network, and the helpers are simulated. The same cluster, events, and seed always give exactly
// the same run.

import Configuration
import Failover
import HookScheduling
import NetworkTypes
import RouterTypes
import Status
import VRRP

/// Sends packets for ``ExternalEvent/attack(packets:within:)``. Only tests have one.
public protocol Attacker: Sendable {
  /// - Returns: the time from now until each packet.
  mutating func begin(_ packets: Int, within duration: Duration, on interface: Int, seed: SplitMix64) -> [Duration]
  /// Called with each broadcast envelope.
  mutating func see(_ envelope: [UInt8], on interface: Int)
  /// Sends one packet.
  mutating func attack(_ simulation: inout Simulation, on interface: Int)
}

/// Advances from event to event. ``next(until:)`` returns everything that an event caused.
public struct Simulation: Sendable {
  public private(set) var now = Instant(sinceBoot: .zero)
  public internal(set) var hosts: [Host]
  var clients: [Client]
  var networks: Networks
  /// The networks on which an unknown host answers for the virtual addresses, by interface.
  var unknownHosts: Set<Int> = []
  public var attacker: (any Attacker)?
  /// Those that the networks pass.
  public var transports = Set(EnvelopeTransport.allCases)
  var queue = EventQueue()
  var random: SplitMix64
  var trace: [TraceEvent] = []
  /// The index of the host that receives datagrams to an address.
  var owners: [IPAddress: Int] = [:]
  /// Whether any virtual router has `verify`.
  let hasVerify: Bool
  /// Whether a command waits for the gate. See ``ask(_:on:repeats:)``.
  var isInquiring: Bool = false
  var hasMonitors: Bool { hasVerify || isInquiring }

  @TaskLocal public static var observer: (any Observer)?

  /// Sees each node after each event, with all directives, including those that the simulation does not perform.
  ///
  /// This is a protocol because binding a task-local closure crashes in optimized builds of Swift 6.3.
  public protocol Observer: Sendable {
    func record(_ directives: [Directive], of node: Node, at now: Instant)
  }

  /// Time from the start of vipd to the first results of its trackers.
  static let firstCheckDelay: Duration = .milliseconds(10)

  /// A cluster in which nothing runs yet.
  /// - Parameter random: the source of all random numbers in the run.
  public init(_ cluster: SimulatedCluster, random: SplitMix64) {
    let networks = Networks(cluster)
    self.networks = networks
    hosts = cluster.nodes.enumerated().map { Host($1, number: $0, networks: networks.names) }
    clients = cluster.clients.map { Client(name: $0) }
    self.random = random
    hasVerify = cluster.nodes.flatMap(\.virtualRouters).contains { $0.demotionStep != nil }
    for index in hosts.indices {
      hosts[index].helpers = cluster.scripts.mapValues(SimulatedHelper.init)
      if !cluster.scripts.isEmpty { queue.add(.heartbeat(node: index), at: now) }
      learnAddresses(of: index)
    }
    if hasVerify { queue.add(.verify, at: now) }
  }

  /// Schedules an event, which must not be in the past. Events at the same time happen in the order in which they were
  /// scheduled.
  public mutating func schedule(_ incident: ExternalEvent, at time: Instant) {
    precondition(time >= now, "\(incident) at \(time), but it is \(now) already")
    queue.add(.incident(incident), at: time)
  }

  /// Advances to the next event. If there is none up to `limit`, advances to `limit` and returns nil.
  ///
  /// - Parameter beforeIncident: gets each scheduled event, and the simulation just before that event happens.
  public mutating func next(
    until limit: Instant, beforeIncident: (ExternalEvent, Simulation) -> Void = { _, _ in }
  ) -> Step? {
    // Most hellos change nothing, and then are not a step.
    repeat { guard advance(until: limit, beforeIncident) else { return nil } } while trace.isEmpty
    defer { trace = [] }
    return Step(time: now, trace: trace)
  }

  /// - Returns: whether anything happened before `limit`.
  private mutating func advance(until limit: Instant, _ beforeIncident: (ExternalEvent, Simulation) -> Void) -> Bool {
    let event = queue.nextTime ?? limit + .seconds(1)
    let deadline = earliestDeadline
    // At the same time, the event comes before deadlines, even overdue ones: the daemon also reads everything that has
    // arrived first.
    if let deadline, max(deadline.time, now) < event, deadline.time <= limit {
      now = max(now, deadline.time)
      serveDeadline(of: deadline.host)
    } else if event <= limit, let first = queue.removeFirst() {
      now = event
      if case .incident(let incident) = first { beforeIncident(incident, self) }
      take(first)
    } else {
      now = limit
      return false
    }
    return true
  }

  private var earliestDeadline: (time: Instant, host: Int)? {
    // Through a pointer, because an array or a buffer would copy each host.
    hosts.withUnsafeBufferPointer { buffer in
      guard let hosts = buffer.baseAddress else { return nil }
      var earliest: (time: Instant, host: Int)?
      for index in buffer.indices {
        guard hosts[index].hasPower, !hosts[index].isFrozen, !hosts[index].isSpinning, let due = hosts[index].due else {
          continue
        }
        let time = max(due, hosts[index].stalledUntil)
        if earliest.map({ time < $0.time }) ?? true { earliest = (time, index) }
      }
      return earliest
    }
  }
}

// MARK: - Events

extension Simulation {
  private mutating func take(_ event: EventQueue.Event) {
    switch event {
    case .incident(let incident):
      trace.append(.incident(incident))
      networks.apply(incident)
      happen(incident, on: 1)
    case .datagram(let datagram, let node):
      guard hasLink(node, on: datagram.interfaceIndex), !hosts[node].hasFirewall else { return }
      deliver(.datagram(datagram), to: node)
    case .claim(let frame, let node):
      guard hasLink(node, on: frame.interfaceIndex) else { return }
      hosts[node].traffic[frame.interfaceIndex, default: 0] += 1
      deliver(.frame(frame), to: node)
    case .envelope(let envelope, let node):
      guard hasLink(node, on: envelope.interfaceIndex) else { return }
      hosts[node].traffic[envelope.interfaceIndex, default: 0] += 1
      if hosts[node].hasFirewall, envelope.origin == .udp { return }
      if hosts[node].envelopeFilter?.passes(envelope) == true { deliver(.envelope(envelope), to: node) }
    case .backlog(let input, let node):
      hosts[node].backlog -= 1
      hand(input, to: node)
    case .frame(let frame, let client):
      guard let (address, link) = clients[client].see(frame),
        let node = hosts.first(where: { $0.hardwareAddresses.contains(link) })
      else { return }
      trace.append(.learned(client: clients[client].name, address, at: node.name))
    case .firstCheck(let tracker, let node):
      deliver(.tracker(tracker, isUp: hosts[node].trackers[tracker] ?? true), to: node)
    case .poll(let check, let node):
      if hosts[node].checks[check]?.nextRun == now { deliver(.run(check: check), to: node) }
    case .leaseEnd(let vrid, let node):
      checkLease(vrid, on: node)
    case .plainTimer(let node): servePlainTimer(on: node)
    case .helperDeadline(let vrid, let node):
      changeHelper(of: vrid, on: node) { [now] in $0.advance(to: now) }
    case .heartbeat(let node): sendHeartbeat(on: node)
    case .helperReport(let vrid, let node):
      deliver(.hookProgress(vrid), to: node)
    case .verify: verify()
    case .monitor(let node): deliver(.monitor, to: node)
    case .attack(let interface):
      var attacker = attacker
      attacker?.attack(&self, on: interface)
      self.attacker = attacker
    }
  }

  private mutating func happen(_ incident: ExternalEvent, on interface: Int) {
    switch incident {
    case .start(let name): start(networks.number(of: name))
    case .startPlain(let name): startPlainPeer(on: networks.number(of: name))
    case .crash(let name): hosts[networks.number(of: name)].losePower()
    case .kill(let name): endProcess(on: networks.number(of: name))
    case .stop(let name): deliver(.terminate, to: networks.number(of: name))
    case .drain(let name, let isForced): deliver(.drain(Drain(isForced: isForced)), to: networks.number(of: name))
    case .move(let name, let successor): deliver(.move(to: successor), to: networks.number(of: name))
    case .resume(let name): deliver(.drain(nil), to: networks.number(of: name))
    case .overrule(let name):
      deliver(.overrule, to: networks.number(of: name))
      deliver(.drain(nil), to: networks.number(of: name))
    case .freeze(let name): hosts[networks.number(of: name)].isFrozen = true
    case .thaw(let name): thaw(networks.number(of: name))
    case .stall(let name, let duration): hosts[networks.number(of: name)].stalledUntil = now + duration
    case .delay(let name, let duration): networks.segments[interface - 1].delayFrames(of: name, until: now + duration)
    case .hang(let name, let isHanging):
      let node = networks.number(of: name)
      hosts[node].isReconcilerHanging = isHanging && hosts[node].vipd != nil
      deliver(.addresses, to: node)
    case .linkDown(let name): setLink(of: networks.number(of: name), on: interface, isUp: false)
    case .linkUp(let name): setLink(of: networks.number(of: name), on: interface, isUp: true)
    case .firewall(let name, let isUp): hosts[networks.number(of: name)].hasFirewall = isUp
    case .port(let name, let isOpen): hosts[networks.number(of: name)].isPortOpen = isOpen
    case .spoofingFilter(let name, let isUp): hosts[networks.number(of: name)].hasSpoofingFilter = isUp
    case .route(let name, let isThere):
      hosts[networks.number(of: name)].hasDefaultRoutes = isThere
      deliver(.addresses, to: networks.number(of: name))
    case .flush(let name): flush(networks.number(of: name))
    case .manual(let name, let isThere):
      let node = networks.number(of: name)
      guard hosts[node].hasPower else { return }
      hosts[node].setManual(isThere)
      deliver(.addresses, to: node)
    case .tracker(let tracker, let name, let isUp):
      let node = networks.number(of: name)
      hosts[node].trackers[tracker] = isUp
      deliver(.tracker(tracker, isUp: isUp), to: node)
    case .fail(let check, let name, let runs): hosts[networks.number(of: name)].checks[check]?.failingRuns = runs
    case .reload(let name, let configurations):
      let node = networks.number(of: name)
      networks.add(configurations)
      for index in hosts.indices { hosts[index].addInterfaces(networks.names) }
      hosts[node].configurations = configurations
      learnAddresses(of: node)
      deliver(.reload, to: node)
    case .newHardwareAddress(let name):
      let node = networks.number(of: name)
      hosts[node].changeHardwareAddress(of: interface)
      deliver(.addresses, to: node)
    case .unknownHost(let isThere):
      if isThere { unknownHosts.insert(interface) } else { unknownHosts.remove(interface) }
    case .attack(let packets, let duration):
      precondition(attacker != nil, "an attack needs an attacker")
      let delays = attacker?.begin(packets, within: duration, on: interface, seed: random) ?? []
      for delay in delays { queue.add(.attack(interface: interface), at: now + delay) }
    case .on(let name, let incident): happen(incident, on: networks.interface(name))
    case .cut, .block, .partition, .heal, .quality, .linkQuality: break  // applied to the networks above
    }
  }

  private mutating func start(_ node: Int) {
    precondition(hosts[node].plainPeer == nil, "\(hosts[node].name) still runs a plain peer")
    hosts[node].hasPower = true
    guard hosts[node].vipd == nil else {
      hosts[node].startsAgain = hosts[node].isStopping
      return
    }
    let vipd = hosts[node].makeNode()
    hosts[node].vipd = vipd
    hosts[node].isSpinning = false
    hosts[node].monitoring.startedAt = now
    trace.append(.noticed(hosts[node].name, .started(vipd.configurations)))
    if let drain = hosts[node].drain { take(.drain(drain), on: node) }
    hosts[node].reconciler.updateInterfaces(hosts[node].interfaces)
    handle(.start(hosts[node].interfaces), on: node)
    for tracker in hosts[node].configurations.trackerNames {
      let isPolled = hosts[node].checks[tracker] != nil
      let time = now + Self.firstCheckDelay
      hosts[node].checks[tracker]?.restart(at: time)
      queue.add(isPolled ? .poll(tracker, node: node) : .firstCheck(tracker, node: node), at: time)
    }
  }

  private mutating func endProcess(on node: Int) {
    if hosts[node].vipd != nil { changeHelpers(on: node) { [now] in $0.handle(.daemonExited, at: now) } }
    hosts[node].loseProcess()
  }

  /// The inputs that waited are processed first, in order. Deadlines at the same time come after them.
  private mutating func thaw(_ node: Int) {
    hosts[node].isFrozen = false
    for input in hosts[node].inbox { lineUp(input, for: node) }
    hosts[node].inbox = []
  }

  mutating func lineUp(_ input: Host.Input, for node: Int) {
    hosts[node].backlog += 1
    queue.add(.backlog(input, node: node), at: now)
  }

  private mutating func setLink(of node: Int, on interface: Int, isUp: Bool) {
    guard hosts[node].downLinks.contains(interface) == isUp else { return }
    if isUp { hosts[node].downLinks.remove(interface) } else { hosts[node].downLinks.insert(interface) }
    deliver(interface == 1 ? .link(isUp: isUp) : .addresses, to: node)
  }

  private mutating func learnAddresses(of node: Int) {
    for own in hosts[node].ownAddresses where !own.address.ip.isLinkLocal { owners[own.address.ip] = node }
  }
}

// MARK: - vipd and its driver

extension Simulation {
  /// An input waits until vipd has processed all earlier ones.
  mutating func deliver(_ input: Host.Input, to node: Int) {
    if hosts[node].backlog > 0 { lineUp(input, for: node) } else { hand(input, to: node) }
  }

  private mutating func hand(_ input: Host.Input, to node: Int) {
    guard hosts[node].plainPeer == nil else { return handToPlainPeer(input, on: node) }
    guard hosts[node].hasPower, hosts[node].vipd != nil else { return }
    guard !hosts[node].isFrozen else { return hosts[node].inbox.append(input) }
    take(input, on: node)
  }

  private mutating func take(_ input: Host.Input, on node: Int) {
    let name = hosts[node].name
    switch input {
    case .tracker, .run, .link, .reload, .drain, .overrule, .terminate, .hookProgress: wakeMonitor(on: node)
    case .datagram, .frame, .envelope, .addresses, .move, .monitor: break
    }
    switch input {
    case .datagram(let datagram): receive(datagram, on: node)
    case .frame(let frame): handle(.frame(frame), on: node)
    case .envelope(let envelope): handle(.envelope(envelope), on: node)
    case .tracker(let tracker, let isUp):
      trace.append(.noticed(name, .tracker(tracker, isUp: isUp)))
      report(tracker, isUp: isUp, on: node)
    case .run(let check): run(check, on: node)
    case .link(let isUp):
      trace.append(.noticed(name, .link(isUp: isUp)))
      look(on: node)
    case .addresses: look(on: node)
    case .reload where hosts[node].isStopping: break
    case .reload:
      let configurations = hosts[node].configurations
      trace.append(.noticed(name, .reloaded(configurations)))
      // Check new trackers before the file takes effect. An unchecked tracker counts as down, and could move the
      // addresses.
      var reports: [String: Bool] = [:]
      for tracker in configurations.trackerNames where hosts[node].vipd?.conditions.trackers[tracker] == nil {
        reports[tracker] = hosts[node].trackers[tracker] ?? true
        trace.append(.noticed(name, .tracker(tracker, isUp: reports[tracker] ?? true)))
      }
      handle(.reconfigure(configurations, trackers: reports.mapValues { TrackerResult(isUp: $0) }), on: node)
    case .overrule:
      hosts[node].monitoring.monitor.overruleClosedPorts()
      if !hosts[node].hasDefaultRoutes { hosts[node].routeOwnership = RouteOwnership() }
      handle(.overrule, on: node)
    case .drain(let drain):
      hosts[node].drain = drain
      trace.append(.noticed(name, .drained(isForced: drain?.isForced)))
      handle(.drain(drain), on: node)
    case .monitor: updateMonitor(on: node)
    case .move(let successor):
      handle(.move(Set(hosts[node].configurations.map(\.vrid)), to: successor), on: node)
    case .terminate:
      trace.append(.noticed(name, .stopped))
      hosts[node].isStopping = true
      handle(.stop, on: node)
    case .hookProgress(let vrid):
      guard let progress = hosts[node].helpers[vrid]?.progress else { return }
      if hosts[node].isStandby(in: vrid) { hosts[node].routeOwnership.hasNewsOfHooks = true }
      handle(.hooks(vrid, progress), on: node)
    }
  }

  private mutating func receive(_ datagram: ReceivedDatagram, on node: Int) {
    if let discarded = hosts[node].vipd.flatMap({ Reception.discards(datagram, for: $0.routers) }) {
      trace.append(.discarded(hosts[node].name, discarded.reason, discarded.vrid))
    }
    handle(.datagram(datagram), on: node)
  }

  private mutating func serveDeadline(of node: Int) {
    // One event may make another one due, such as hellos.
    for _ in 0..<2 where hosts[node].due.map({ $0 <= now }) ?? false {
      handle(.deadline, on: node, isRoutine: true)
    }
    if let next = hosts[node].due, next <= now {
      hosts[node].isSpinning = true
      trace.append(.spinning(hosts[node].name))
    }
  }

  mutating func handle(_ event: NodeEvent, on node: Int, isRoutine: Bool = false) {
    if !isRoutine { hosts[node].isSpinning = false }
    let directives = hosts[node].vipd?.handle(event, at: now) ?? []
    if let observer = Self.observer, let vipd = hosts[node].vipd { observer.record(directives, of: vipd, at: now) }
    hosts[node].traceState(into: &trace)
    let isRoutine = isRoutine && !directives.contains(where: \.isTransition)
    // As in the daemon, reports come last.
    for directive in directives where !directive.canWait { perform(directive, on: node, isRoutine: isRoutine) }
    let (confirmation, hasChanged) = reconcile(on: node)
    for directive in directives where directive.canWait { perform(directive, on: node, isRoutine: isRoutine) }
    if let confirmation { handle(.confirmed(confirmation), on: node) }
    if hasChanged { look(on: node) }
    reportRefusals(of: directives, on: node)
    if directives.contains(where: \.isJoin) { handle(.notJoined([:]), on: node) }
    if directives.contains(.kernel(.countTraffic)) { handle(.traffic(traffic(of: node)), on: node) }
    for case .kernel(.lookUpRoutes(let queries)) in directives where !hosts[node].isReconcilerHanging {
      if hosts[node].hasDefaultRoutes { hosts[node].hasShownDefaultRoutes = true }
      let host: Host = hosts[node]
      hosts[node].routeOwnership.recordLookup(on: host, at: now)
      handle(.defaultRoutes(hosts[node].answer(queries)), on: node, isRoutine: isRoutine)
    }
    for case .daemon(.recheck(let trackers)) in directives {
      for check in trackers where hosts[node].checks[check] != nil { lineUp(.run(check: check), for: node) }
      for tracker in trackers where hosts[node].checks[tracker] == nil {
        if let isUp = hosts[node].vipd?.conditions.trackers[tracker]?.isUp { report(tracker, isUp: isUp, on: node) }
      }
    }
    guard hosts[node].isStopping, hosts[node].vipd?.hasStopped ?? true else { return }
    let startsAgain = hosts[node].startsAgain
    endProcess(on: node)
    if startsAgain { start(node) }
  }

  private mutating func run(_ check: String, on node: Int) {
    let hadPassed = hosts[node].checks[check]?.hasPassed
    guard let result = hosts[node].checks[check]?.run(at: now), let hasPassed = hosts[node].checks[check]?.hasPassed
    else { return }
    let name = hosts[node].name
    let old = hosts[node].vipd?.conditions.trackers[check]
    if hasPassed != hadPassed { trace.append(.polled(name, check: check, hasPassed: hasPassed)) }
    if result.isUp != old?.isUp { trace.append(.noticed(name, .tracker(check, isUp: result.isUp))) }
    if let next = hosts[node].checks[check]?.nextRun { queue.add(.poll(check, node: node), at: next) }
    handle(.tracker(check, result), on: node)
  }

  /// The name of a tracker that counts as polled, although it is no ``PolledCheck``.
  public static let instantCheck: String = "backend"

  private mutating func report(_ tracker: String, isUp: Bool, on node: Int) {
    let poll = TrackerResult.Poll(hasPassed: isUp, begin: now, timeout: .milliseconds(100))
    handle(.tracker(tracker, TrackerResult(isUp: isUp, poll: tracker == Self.instantCheck ? poll : nil)), on: node)
  }

  /// The kernel tells a sender if the host's own firewall has dropped its packet.
  private mutating func reportRefusals(of directives: [Directive], on node: Int) {
    let hasFirewall = hosts[node].hasFirewall
    for directive in directives {
      switch directive {
      case .sockets(.send(let sent)) where hasFirewall:
        let vrid = sent.advertisement.vrid
        handle(.notSent(vrid, sent.source.family, reason: "firewall", isFiltered: true, isTotal: true), on: node)
      case .sockets(.sendEnvelopes) where hosts[node].isUDPRefused != hasFirewall:
        hosts[node].isUDPRefused = hasFirewall
        handle(.udpRefused(hasFirewall), on: node)
      default: break
      }
    }
  }

  private mutating func perform(_ directive: Directive, on node: Int, isRoutine: Bool) {
    switch directive {
    case .sockets(let directive): perform(directive, on: node, isRoutine: isRoutine)
    case .kernel(.want(let wanted)): hosts[node].wanted = wanted
    case .kernel(.announce(let vrid, let announcements)): hosts[node].announcements.append((vrid, announcements))
    // `handle` reports their results after all directives.
    case .kernel(.join), .kernel(.countTraffic), .kernel(.lookUpRoutes): break
    case .daemon(let directive): perform(directive, on: node)
    case .connections: break  // The simulation has no connections.
    }
  }

  private mutating func perform(_ directive: SocketDirective, on node: Int, isRoutine: Bool) {
    switch directive {
    case .send(let transmission):
      if !hosts[node].hasFirewall { send(transmission, from: node, isRoutine: isRoutine) }
    case .sendEnvelopes(let envelopes): send(envelopes, from: node)
    case .listen(let filter, _): hosts[node].envelopeFilter = filter
    case .probe(let probes): for outgoing in probes { send(outgoing, from: node) }
    case .watch(let addresses): hosts[node].watched = Set(addresses.map(\.address))
    case .filter: break
    }
  }

  private mutating func perform(_ directive: DaemonDirective, on node: Int) {
    switch directive {
    case .moved, .transition, .statusChanged, .publish: wakeMonitor(on: node)
    case .remember, .recheck, .drainEnded, .follow, .repeatHooks, .log: break
    }
    switch directive {
    case .moved(let move):
      trace.append(.moved(hosts[node].name, move))
      if hasMonitors { _ = hosts[node].history.add(HistoryEntry(move, at: wallClock)) }
    case .remember(let persistedState):
      if persistedState.pinned != hosts[node].persistedState.pinned {
        trace.append(.noticed(hosts[node].name, .pinned(persistedState.pinned ?? [])))
      }
      hosts[node].persistedState = persistedState
    case .recheck: break
    case .drainEnded: hosts[node].drain = nil
    case .transition(let transition, let configuration, _):
      trace.append(.transition(hosts[node].name, configuration.vrid, transition))
      if transition.from == .active { hosts[node].routeOwnership.lastYield = now }
    case .follow(let transition, let configuration, _):
      trace.append(.followed(hosts[node].name, configuration.vrid, transition.to))
      let isStopping = hosts[node].isStopping
      changeHelper(of: configuration.vrid, on: node, isNewOrder: true) { [now] helper in
        helper.follow(transition, of: configuration, isStopping: isStopping, at: now)
      }
    case .repeatHooks(let vrid, let includesAllScripts, _):
      trace.append(.followed(hosts[node].name, vrid, .active))
      changeHelper(of: vrid, on: node, isNewOrder: true) { [now] helper in
        helper.repeatHooks(includingAllScripts: includesAllScripts, at: now)
      }
    case .statusChanged, .log, .publish: break  // The simulation has no log.
    }
  }
}

// MARK: - Notify scripts

extension Simulation {
  private mutating func sendHeartbeat(on node: Int) {
    queue.add(.heartbeat(node: node), at: now + SimulatedHelper.heartbeatInterval)
    guard hosts[node].vipd != nil, !hosts[node].isFrozen, hosts[node].stalledUntil <= now else { return }
    changeHelpers(on: node) { [now] in $0.handle(.heartbeat, at: now) }
  }

  private mutating func changeHelpers(on node: Int, _ change: (inout SimulatedHelper) -> Void) {
    for vrid in hosts[node].helpers.keys.sorted() { changeHelper(of: vrid, on: node, change) }
  }

  /// Changes a helper, and schedules what follows. Does nothing if the virtual router has no script.
  private mutating func changeHelper(
    of vrid: VRID, on node: Int, isNewOrder: Bool = false, _ change: (inout SimulatedHelper) -> Void
  ) {
    guard let old = hosts[node].helpers[vrid] else { return }
    var helper = old
    change(&helper)
    for role in helper.takeStartedRoles() { trace.append(.script(hosts[node].name, vrid, role: role.rawValue)) }
    hosts[node].helpers[vrid] = helper
    if isNewOrder || helper.progress != old.progress { queue.add(.helperReport(vrid, node: node), at: now) }
    if let deadline = helper.deadline, deadline != old.deadline {
      queue.add(.helperDeadline(vrid, node: node), at: max(deadline, now))
    }
  }
}

extension Directive {
  fileprivate var canWait: Bool {
    if case .daemon(let directive) = self { directive.canWait } else { false }
  }

  fileprivate var isJoin: Bool {
    if case .kernel(.join) = self { true } else { false }
  }

  fileprivate var isTransition: Bool {
    if case .daemon(.transition) = self { true } else { false }
  }
}
