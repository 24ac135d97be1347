// The decision logic of one node, as a value without a clock or I/O. It takes an event and the time, and returns
// directives. The daemon reads sockets, passes events in, and performs the directives in order. The simulator does the
// same on simulated hosts.
//
// `Node` only passes each event to the parts that it concerns. Each part owns its state. The code in `Election/`
// decides who holds an address, and the module `Status` turns the node's state into reports for admins.

import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import VRRP

/// One node of the cluster, with all its virtual routers.
public struct Node: Sendable {
  public private(set) var conditions: NodeConditions
  public private(set) var routers: Routers
  public private(set) var host = HostInterfaces()
  public private(set) var members: Members
  public private(set) var reception = Reception()
  public private(set) var claims = AddressClaims()
  public private(set) var newAddresses: NewAddresses
  private(set) var leases = Leases()
  private var networks = NetworkWatch()
  public private(set) var routes: DefaultRouteWatch
  private var hellos = HelloSchedule()
  private var persistence: Persistence
  private var outbox = Outbox()

  /// A node that does nothing before ``NodeEvent/start(_:)``.
  ///
  /// - Parameters:
  ///   - name: its name in the cluster file.
  ///   - configurations: each VRID at most once.
  ///   - keys: nil for a plain VRRP router, which does not talk to the other nodes.
  ///   - persistedState: the state that an earlier vipd persisted with its last ``DaemonDirective/remember(_:)``.
  ///   - seed: a random number.
  public init(
    name: String, configurations: [VirtualRouterConfiguration], keys: ClusterKeys?, persistedState: PersistedState,
    seed: UInt64
  ) {
    let conditions = NodeConditions(name: name)
    self.conditions = conditions
    self.persistence = Persistence(persistedState)
    newAddresses = NewAddresses(persistedState)
    routes = DefaultRouteWatch(known: persistedState.uplinks ?? [])
    members = Members(keys: keys, incarnation: seed)
    routers = Routers(configurations.map { RouterController($0, conditions, since: Instant(sinceBoot: .zero)) })
  }

  /// Handles an event that happened at `now`, and returns directives in order.
  public mutating func handle(_ event: NodeEvent, at now: Instant) -> [Directive] {
    wakeStalledHolders(at: now)
    switch event {
    case .start(let interfaces): start(interfaces, at: now)
    case .stop:
      conditions.isStarted = false
      updateNodeEnvironment(at: now)
    case .deadline: serveDeadlines(at: now)
    case .refresh:
      for index in routers.indices { pass(.refresh, to: index, at: now) }
      outbox.request(.fullLeases)

    case .datagram(let datagram): receive(datagram, at: now)
    case .rejected(let datagram):
      // Never pass this packet to the election, because it may be old. Count it if it still fails the checks.
      guard let message = Reception.discards(datagram, for: routers) else { break }
      reception.discard(datagram, message, &routers, host, &outbox, at: now)
    case .envelope(let envelope): receive(envelope, at: now)
    case .frame(let frame): receive(frame, at: now)
    case .traffic(let counters): networks.count(counters, at: now)
    case .defaultRoutes(let answers):
      routes.record(answers, for: routers, on: host, at: now)
      publishRouteGaps(at: now)
    case .recheckRoutes: lookUpRoutes(at: now)
    case .interfaces(let interfaces): updateInterfaces(interfaces, at: now)

    case .tracker(let name, let result):
      conditions.record([name: result])
      updateNodeEnvironment(at: now)
    // Ignore a reload while vipd is stopping. If it removed the successor, the handover would end too early.
    case .reconfigure(let configurations, let trackers):
      if conditions.isStarted { apply(configurations, trackers, at: now) }
    case .cede(let addresses):
      newAddresses.cede(addresses)
      persistence.remember(newAddresses)
    case .drain(let drain):
      conditions.drain = drain
      // Only a resume clears pins here. A drain may fail, so it keeps the pin until the addresses have moved.
      for index in routers.indices where drain == nil { pass(.resume, to: index, at: now) }
      updateNodeEnvironment(at: now)
    case .drainFailed(let earlier):
      conditions.drain = earlier
      updateNodeEnvironment(at: now)
    case .overrule:
      routes.forgetLosses()
      publishRouteGaps(at: now)
      for index in routers.indices { pass(.demotion(nil), to: index, at: now) }
    case .demotion(let demotion, let vrid):
      if let index = routers.index(of: vrid) { pass(.demotion(demotion), to: index, at: now) }
    case .move(let vrids, let node):
      for index in routers.indices where vrids.contains(routers[index].vrid) {
        pass(.move(to: node), to: index, at: now)
      }
    case .status(let encoded):
      let hasChanged = members.setStatus(encoded)
      if hasChanged { hellos.send(at: now) }
    case .keys(let keys):
      members.use(keys)
      hellos.send(at: now)

    case .confirmed(let report): receive(report, at: now)
    case .hooks(let vrid, let progress):
      if let index = routers.index(of: vrid) { record(progress, ofHooksOf: index, at: now) }
      updateTakeoverScripts(at: now)
    case .notJoined(let failures):
      let hasChanged = reception.recordJoined(except: failures, at: now)
      if hasChanged { updateNodeEnvironment(at: now) }
    case .notSent(let vrid, let family, let reason, let isFiltered, let isTotal):
      outbox.logOccasionally(reason, at: now)
      let problem = Problem(isFiltered ? .firewall : .notSent, "cannot send advertisements: \(reason)")
      if let index = routers.index(of: vrid) { pass(.notSent(problem, family, isTotal: isTotal), to: index, at: now) }
    case .udpRefused(let isRefused):
      conditions.isUDPRefused = isRefused
      updateNodeEnvironment(at: now)
    }
    followUp(at: now)
    return outbox.takeDirectives()
  }

  /// When ``NodeEvent/deadline`` is due.
  public var nextDeadline: Instant? {
    let rare: Instant? = earliest(conditions.drain?.end, routes.deadline)
    return earliest(routers.deadline, hellos.deadline, leases.deadline, claims.nextDeadline, reception.deadline, rare)
  }

  /// Whether nothing is left to do after ``NodeEvent/stop``.
  public var hasStopped: Bool { !conditions.isStarted && routers.allSatisfy(\.isIdle) }

  /// The configurations of this node's virtual routers, without those that a reload has removed.
  public var configurations: [VirtualRouterConfiguration] { routers.configurations }

  /// The shortest advertisement interval of all virtual routers.
  public var minInterval: Duration? {
    routers.indices.lazy.map { routers[$0].configuration.interval }.min()?.duration
  }

  /// Sets the wall clock. A change of less than a millisecond is ignored.
  ///
  /// - Parameter time: when the host booted, as time since 1970 by its present clock. No election depends on it.
  public mutating func setBootTime(_ time: Duration) {
    guard max(time - conditions.bootTime, conditions.bootTime - time) >= .milliseconds(1) else { return }
    conditions.bootTime = time
    members.bootTime = time
    for index in routers.indices { routers[index].setBootTime(time) }
  }

  /// Whether this node seems cut off: no member responds, and no other traffic arrives on the virtual addresses'
  /// interfaces.
  public func receivesNothing(at now: Instant) -> Bool {
    networks.hearing(unansweredSince: members.unansweredSince, at: now) == .nothing
  }

  /// Whether the kernel has an address. False while the reconciler is stalled, because the last report may be outdated.
  public func hasInstalled(_ address: IPAddress, on interface: Int?) -> Bool {
    !leases.areStalled && host.present[address, on: interface] != nil
  }

  /// Returns a copy for another thread to read. The virtual routers are copied now, so that copy-on-write does not
  /// delay the next event.
  public mutating func snapshot() -> Node {
    let copy = self
    routers.detach()
    return copy
  }

  // MARK: - The host and the configuration

  private mutating func start(_ interfaces: [NetworkInterface], at now: Instant) {
    host.update(to: interfaces)
    let resolved = host.resolveConfigurations(configurations, virtual: [])
    conditions.isStarted = true
    conditions.routeGaps = routes.gaps
    reception.setFilter(for: resolved, &outbox)
    setUp(Routers().matching(resolved, conditions, at: now), isStart: true, at: now)
    for text in host.leftovers(besides: routers.virtualAddresses) { outbox.log(.warning, text) }
    recheckAddresses(at: now)
  }

  private mutating func updateInterfaces(_ interfaces: [NetworkInterface], at now: Instant) {
    let lostCards: [NetworkInterface] = host.cardsThatGoDown(in: interfaces)
    for index in routers.indices
    where routers[index].isActive && lostCards.contains(where: routers[index].binding.isSecondCard) {
      pass(.otherCardDown, to: index, at: now)
    }
    if host.update(to: interfaces) { rebindRouters(at: now) }
    recheckAddresses(at: now)
  }

  private mutating func apply(
    _ newConfigurations: [VirtualRouterConfiguration], _ trackers: [String: TrackerResult], at now: Instant
  ) {
    conditions.record(trackers)
    reconfigure(to: host.resolveConfigurations(newConfigurations, virtual: routers.virtualLinkLocals), at: now)
    recheckAddresses(at: now)
    outbox.request(.hellos)
  }

  /// Binds the virtual routers again, after a change of the host's interfaces or of the members' networks.
  private mutating func rebindRouters(at now: Instant) {
    let resolved = host.resolve(configurations, virtual: routers.virtualLinkLocals)
    if resolved == configurations {
      setUp(routers.map { ($0, $0.setup) }, at: now)
    } else {
      reconfigure(to: resolved, at: now)
    }
    outbox.request(.desiredState)
  }

  private mutating func reconfigure(to new: [VirtualRouterConfiguration], at now: Instant) {
    // Set the filter first: if the kernel dropped the packets of a new virtual router's peers, this node would become
    // a second holder.
    reception.setFilter(for: new + routers.map(\.configuration), evenIfSame: true, &outbox)
    setUp(routers.matching(new, conditions, at: now), at: now)
    reception.setFilter(for: routers.map(\.configuration), &outbox)
    conditions.keepTrackers(Set(routers.flatMap(\.configuration.trackers).map(\.tracker)))
  }

  /// Binds each virtual router to its interfaces, and updates the multicast groups and the members. Each router then
  /// gets the result in a single event, so that its election never sees a partial update.
  private mutating func setUp(
    _ pairs: [(router: RouterController, setup: RouterSetup)], isStart: Bool = false, at now: Instant
  ) {
    let linkLocals = pairs.map(\.setup.configuration).linkLocals
    let setups = pairs.map { router, setup in
      var setup = setup
      let configuration = setup.configuration
      let placement = Result { () throws(ParticipationBlocker) in
        try Placement(of: configuration, on: host, virtual: linkLocals, members: members)
      }
      let explained = placement.mapError { setup.binding.cause(of: $0, on: host) }
      setup.bindingChange = setup.binding.move(to: explained, for: configuration, isHolder: router.isActive, at: now)
      guard isStart else { return setup }
      setup.hasLeasedAddresses = setup.binding.places.contains { host.present.has($0) && host.present.isLeased($0) }
      setup.wasPinned = persistence.value.pinned?.contains(configuration.vrid) == true
      setup.savedDemotion = persistence.value.demotions?[configuration.vrid]
      return setup
    }
    reception.joinGroups(of: setups, &outbox)
    findMembers(of: setups, at: now)

    var updated = pairs.map(\.router)
    for (index, setup) in setups.enumerated() {
      let isWaiting = updated[index].role == .initialize && !setup.hasLeasedAddresses
      updated[index].handle(.setup(setup, nodeEnvironment(of: setup, isWaiting: isWaiting)), &outbox, at: now)
    }
    routers = Routers(updated)
    newAddresses.read(fileAddresses: routers.virtualAddresses)
  }

  private mutating func findMembers(of setups: [RouterSetup], at now: Instant) {
    if networks.update(setups, at: now) { members.linkReturned() }
    var roster = members.roster
    let remaining = setups.filter { !$0.isRemoved }.map(\.configuration)
    roster.read(remaining, leaving: setups.filter(\.isRemoved).map(\.configuration), of: conditions.name)
    let unreachable = Set(members.filter { $0.interfaceIndex == nil }.map(\.node))
    members.update(
      to: roster, on: ChannelHost(host.interfaces, served: networks.served), knownVipds: persistence.value.vipds,
      at: now)
    // If an interface leads to a previously unreachable member again, request hellos now instead of waiting for the
    // next ones.
    if members.contains(where: { $0.interfaceIndex != nil && unreachable.contains($0.node) }) {
      outbox.request([.hellos, .replyRequests])
    }
    hellos.setRunning(!members.isEmpty, at: now)
    _ = persistence.findPlainPeers(among: members, on: host, linkedSince: networks.linkedSince, at: now)
  }

  /// Reacts to a possible change of the kernel's addresses: sends the desired state again, warns about virtual
  /// addresses that vipd did not install, updates the addresses that are watched for conflicts, and looks up the routes.
  private mutating func recheckAddresses(at now: Instant) {
    outbox.request(.desiredState)
    let unmanaged = routers.flatMap { router in
      router.configuration.addresses.compactMap { host.unmanaged($0, in: router.binding.placement) }
    }
    for problem in unmanaged { outbox.logOccasionally(problem.sentence, at: now) }
    claims.watch(routers, members, host, &outbox, at: now)
    lookUpRoutes(at: now)
  }

  private mutating func lookUpRoutes(at now: Instant) {
    routes.lookUp(for: routers, on: host, &outbox, at: now)
    publishRouteGaps(at: now)
  }

  private mutating func publishRouteGaps(at now: Instant) {
    persistence.remember(uplinks: routes.known)
    guard conditions.routeGaps != routes.gaps else { return }
    conditions.routeGaps = routes.gaps
    updateNodeEnvironment(at: now)
    outbox.add(.daemon(.statusChanged))
  }

  private mutating func receive(_ report: KernelReport, at now: Instant) {
    let wereStalled = leases.areStalled
    leases.record(report, at: now)
    for failure in report.failures { outbox.logOccasionally(failure.description, at: now) }
    for address in report.leftovers {
      outbox.log(.warning, "removing \(address): left over from a vipd that did not exit cleanly")
    }
    for index in routers.indices {
      let vrid = routers[index].vrid
      guard routers[index].awaitsKernel || report.outcomes[vrid] != nil else { continue }
      pass(.kernel(report.outcomes[vrid], hasAddresses: report.installed.contains(vrid)), to: index, at: now)
    }
    if leases.areStalled != wereStalled { updateNodeEnvironment(at: now) }
  }

  // MARK: - The virtual routers

  private mutating func pass(_ event: RouterEvent, to index: Int, at now: Instant) {
    routers[index].handle(event, &outbox, at: now)
  }

  private mutating func updateNodeEnvironment(at now: Instant) {
    for index in routers.indices { pass(.nodeEnvironment(nodeEnvironment(of: index)), to: index, at: now) }
  }

  private mutating func record(_ progress: HookProgress, ofHooksOf index: Int, at now: Instant) {
    let wereRunning: Bool = routers[index].runsStandbyHooks
    pass(.hooks(progress), to: index, at: now)
    guard wereRunning, !routers[index].runsStandbyHooks else { return }
    routes.recordEndOfStandbyHooks()
    lookUpRoutes(at: now)
  }

  private mutating func updateTakeoverScripts(at now: Instant) {
    var timeouts: [String: Duration] = [:]
    for index in routers.indices where routers[index].hooks.progress?.isTakeoverScriptRunning == true {
      let configuration = routers[index].configuration
      guard let timeout = configuration.hookTimeout else { continue }
      timeouts.merge(configuration.trackers.map { ($0.tracker, timeout) }, uniquingKeysWith: max)
    }
    guard timeouts != conditions.takeoverScripts else { return }
    conditions.takeoverScripts = timeouts
    updateNodeEnvironment(at: now)
  }

  private func nodeEnvironment(of index: Int) -> NodeEnvironment {
    nodeEnvironment(of: routers[index].setup, isWaiting: routers[index].role == .initialize)
  }

  /// - Parameter isWaiting: whether the virtual router does not participate yet.
  private func nodeEnvironment(of setup: RouterSetup, isWaiting: Bool) -> NodeEnvironment {
    let withoutVRRP = persistence.allSendHellos ? nil : setup.binding.vrrpFailure
    let stall: ParticipationBlocker? = leases.areStalled ? .leaseNotRenewed : nil
    return NodeEnvironment(
      conditions: conditions,
      obstacle: withoutVRRP ?? reception.obstacle(for: setup, mayWait: isWaiting) ?? stall,
      hasHeardNobody: networks.hasHeardNobody(on: setup.binding.placement) && members.contains(where: host.isNeighbor),
      plainPeers: persistence.plainPeers, hasSilentPeer: persistence.hasSilentPeer)
  }

  /// Lets each holder whose deadline has passed check whether it must step down. This runs before every event, so that
  /// a holder that has stalled does not renew addresses that another node may have taken over.
  private mutating func wakeStalledHolders(at now: Instant) {
    guard leases.areOverdue(at: now) else { return }
    for index in routers.indices where routers[index].isActive && routers[index].deadline.isDue(at: now) {
      pass(.wakeUp, to: index, at: now)
    }
  }

  private mutating func serveDeadlines(at now: Instant) {
    for index in routers.due(at: now) {
      if routers[index].role == .backup, routers[index].isProbeDue(at: now) { probeHolder(of: index, at: now) }
      pass(.deadline, to: index, at: now)
    }
    if let end = conditions.drain?.end, end <= now {
      conditions.drain = nil
      outbox.add(.daemon(.drainEnded))
      updateNodeEnvironment(at: now)
    }
    let wereStalled = leases.areStalled
    if leases.handleDeadline(at: now) { outbox.request(.desiredState) }
    if leases.areStalled != wereStalled { updateNodeEnvironment(at: now) }
    reception.retry(&outbox, at: now)
    if routes.deadline.isDue(at: now) { lookUpRoutes(at: now) }
    if let due = claims.nextDeadline, due <= now { claims.handleDeadline(routers, members, host, &outbox, at: now) }
  }

  /// Probes whether a silent holder's kernel still has the addresses, for the lease-wait rule.
  private mutating func probeHolder(of index: Int, at now: Instant) {
    let suspects = routers[index].suspects(among: members, at: now)
    // Probe less often if there are many virtual routers, so that the replies stay below the rate limit of
    // `AddressClaims`.
    let spacing = max(Timing.leaseProbe, .milliseconds(2) * routers.count)
    pass(.probeSent(hostRepliedAt: suspects.compactMap(\.probeReplyAt).max(), spacing: spacing), to: index, at: now)
    guard !claims.isPaused else {
      pass(.probeReply(suspects: suspects, isAssumed: true), to: index, at: now)
      return
    }
    // Probe the suspected holders' own addresses first. A reply for a virtual address counts only after such a host has
    // shown that it is up.
    let addresses =
      suspects.compactMap(host.watchedAddress) + routers[index].binding.probeTargets(for: routers[index].configuration)
    AddressClaims.sendProbes(for: addresses, routers, members, host, &outbox)
  }

  // MARK: - Packets

  private mutating func recordTraffic(on interface: Int, at now: Instant) {
    if networks.recordTraffic(on: interface, at: now) { updateNodeEnvironment(at: now) }
    guard networks.confirmPort(of: interface) else { return }
    for index in routers.indices where routers[index].binding.hasAddressesWithoutVRRP(on: interface) {
      pass(.portForwards, to: index, at: now)
    }
  }

  private mutating func receive(_ datagram: ReceivedDatagram, at now: Instant) {
    recordTraffic(on: datagram.interfaceIndex, at: now)
    do throws(DiscardedMessage) {
      let accepted = try Reception.check(datagram, for: routers, clock: conditions.bootTime + now.sinceBoot)
      pass(.advertisement(accepted), to: accepted.index, at: now)
    } catch {
      reception.discard(datagram, error, &routers, host, &outbox, at: now)
    }
  }

  private mutating func receive(_ frame: ReceivedFrame, at now: Instant) {
    guard let claim = claims.read(frame, host, &outbox, at: now), let interface = host.interface(frame.interfaceIndex)
    else { return }
    recordTraffic(on: interface.index, at: now)
    switch claims.classify(claim, on: interface, routers, members, &outbox, at: now) {
    case .member(let index, let hardwareAddress):
      if members.recordProbeReply(from: hardwareAddress, for: index, at: now) {
        outbox.request([.hellos, .replyRequests])
      }
    case .probeReply(let index):
      let suspects = routers[index].suspects(among: members, at: now)
      pass(.probeReply(suspects: suspects, isAssumed: false), to: index, at: now)
    case .conflict(let claim, let interface): claims.handle(claim, on: interface, &routers, members, &outbox, at: now)
    case nil: break
    }
  }

  private mutating func receive(_ envelope: ReceivedEnvelope, at now: Instant) {
    recordTraffic(on: envelope.interfaceIndex, at: now)
    guard let delivery = members.receive(envelope, at: now) else { return }
    let member = delivery.member
    if members[member].appearedAt == now {
      claims.watch(routers, members, host, &outbox, at: now)
      hellos.setRunning(true, at: now)
    }
    // Classify the peers again, because a first envelope shows that a supposed plain peer runs vipd.
    if members.hasChanges,
      persistence.findPlainPeers(among: members, on: host, linkedSince: networks.linkedSince, at: now)
    {
      updateNodeEnvironment(at: now)
    }
    switch delivery.content {
    case .hello(let hello, let made, let hasOtherNetworks):
      if hasOtherNetworks { rebindRouters(at: now) }
      receive(hello, made: made, from: member, at: now)
    case .unprovenRequest(let stamp): replyToUnprovenRequest(stamp, of: member, at: now)
    case .outdated: break
    }
  }

  private mutating func receive(_ hello: Hello, made time: Instant, from member: Int, at now: Instant) {
    if hello.routers.contains(where: \.hasYielded) { claims.forget(of: members[member]) }
    if members[member].counts(at: now) {
      let origin = RouterMembers.Origin(
        member: members[member], time: time, hearing: members.hearing(of: member, in: hello, at: now))
      for report in hello.routers {
        guard let index = routers.index(of: report, in: hello) else { continue }
        pass(.hello(report, origin), to: index, at: now)
      }
    }
    if outbox.take(.response) || hello.requestsReply { reply(to: member, at: now) }
  }

  // MARK: - Hellos

  private var longHelloDistance: Duration { Timing.longHelloDistance(routers: routers.count) }

  /// Responds to a member with a hello, or schedules one if the last response was too recent. The usual delay is at
  /// most half an advertisement interval, because a Backup sends its request in the last interval before it would take
  /// over.
  private mutating func reply(to member: Int, at now: Instant) {
    let distance = min(Timing.minHelloReplyDistance, (minInterval ?? PeerTiming.helloInterval) / 2)
    if let later = members.claimReply(to: member, distance: max(distance, longHelloDistance), at: now) {
      hellos.send(at: later)
      return
    }
    let hello = hello(to: member, requestsReply: !members[member].isAlive(at: now), at: now)
    outbox.send(members.envelopes(with: hello, to: member, at: now))
  }

  /// Responds to a request that is not proven to be fresh, and so may be a replay. That is safe, because `FloodGuard`
  /// limits the rate, and the response goes to the member and not to whoever replayed the request.
  private mutating func replyToUnprovenRequest(_ stamp: PeerMessage.Stamp, of member: Int, at now: Instant) {
    probe(members.claimDueProbe(for: member, at: now))
    let hello = hello(to: member, requestsReply: true, at: now)
    outbox.send(members.envelopes(with: hello, replyingTo: stamp, of: member, at: now))
  }

  private mutating func sendHellos(_ kind: HelloSchedule.Kind, at now: Instant) {
    if kind == .requests || !members.contains(where: { $0.isAlive(at: now) }) {
      // Repeat the hellos shortly, so that the members learn quickly if this node has received no response.
      if members.unansweredSince == nil { hellos.repeatLater(at: now) }
      members.recordRequests(at: now)
    }
    for member in members.indices {
      let hello = hello(to: member, requestsReply: kind == .requests || !members[member].isAlive(at: now), at: now)
      outbox.send(members.envelopes(with: hello, to: member, at: now))
    }
  }

  private func hello(to member: Int, requestsReply: Bool, at now: Instant) -> Hello {
    let receiver = members[member]
    var hello = Hello(
      requestsReply: requestsReply, networks: networks.reported,
      routers: routers.indices.map { routers[$0].report(to: receiver, at: now) })
    hello.signingKey = routers.isEmpty ? nil : routers[0].configuration.signing?.sendingKey?.id
    hello.hearing = networks.hearing(unansweredSince: members.unansweredSince, at: now)
    hello.linkLocal = routers.linkLocalSource
    return hello
  }

  /// Does the periodic work, such as expiring and probing silent members. It runs whenever hellos are sent to all
  /// members, so at least once a second.
  private mutating func tick(at now: Instant) {
    members.expire(at: now)
    members.forgetReplacedVipds(at: now) { [routers] node in routers.lastAdvertisement(of: node) }
    probe(members.claimDueProbes(at: now))
    let arePeersNew = persistence.findPlainPeers(among: members, on: host, linkedSince: networks.linkedSince, at: now)
    if networks.needsCounters(at: now) { outbox.add(.kernel(.countTraffic)) }
    if newAddresses.update(routers, on: host, &outbox, at: now) { persistence.remember(newAddresses) }
    if routes.isLookupDue(at: now) { lookUpRoutes(at: now) }
    if arePeersNew { updateNodeEnvironment(at: now) }
    for index in routers.indices { pass(.tick(members), to: index, at: now) }
  }

  private mutating func probe(_ silent: [Member]) {
    AddressClaims.sendProbes(for: silent.compactMap(host.watchedAddress), routers, members, host, &outbox)
  }

  // MARK: - At the end of each event

  /// Performs the follow-ups that the event has left in the outbox, and sends the hellos that are due.
  private mutating func followUp(at now: Instant) {
    sendDesiredState(at: now)
    hellos.scheduleFollowUps(&outbox, minDistance: longHelloDistance, at: now)
    if let kind = hellos.takeIfDue(at: now) {
      tick(at: now)
      sendHellos(kind, at: now)
      // Drop a request for hellos that `tick` has made, because the hellos just sent already include its changes.
      _ = outbox.take(.hellos)
      hellos.scheduleFollowUps(&outbox, minDistance: longHelloDistance, at: now)
      sendDesiredState(at: now)
    }
    if routers.forgetRemoved() { reception.setFilter(for: routers.map(\.configuration), &outbox) }
    if members.hasChanges { publishMembers(at: now) }
    if outbox.take(.settings), conditions.isStarted { publishSettings() }
    if let value = persistence.takeChange() { outbox.add(.daemon(.remember(value))) }
  }

  private mutating func sendDesiredState(at now: Instant) {
    let isNew = outbox.take(.desiredState)
    let isRenewal = outbox.take(.renewal)
    let forcesRenewal = outbox.take(.fullLeases)
    let isRenewalDue = isRenewal && leases.mayRenew(at: now)
    guard isNew || forcesRenewal || isRenewalDue else { return }
    var desired = leases.nextDesiredState(of: routers, renewsNow: forcesRenewal, at: now)
    desired.supersededCopies = newAddresses.supersededCopies
    outbox.add(.kernel(.want(desired)))
  }

  private mutating func publishMembers(at now: Instant) {
    let changes = members.takeChanges(at: now)
    if changes.isStatusNew { outbox.add(.daemon(.statusChanged)) }
    // Update the filter before this event's envelopes are sent, so that the kernel does not drop the responses.
    if let filter = changes.filter { outbox.addFirst(.sockets(.listen(filter, members.ports))) }
    guard changes.isChannelNew else { return }
    outbox.request(.settings)
    persistence.remember(vipdsAmong: members)
  }

  private mutating func publishSettings() {
    let pinned = routers.indices.filter { routers[$0].participation.isPinned }
    persistence.remember(pinned: Set(pinned.map { routers[$0].vrid }))
    var demotions: [VRID: Demotion] = [:]
    for index in routers.indices { demotions[routers[index].vrid] = routers[index].participation.lastDemotion }
    persistence.remember(demotions: demotions)
    outbox.addFirst(.connections(.settingsChanged))
  }
}
