// Everything that one node decides, as a value: an event and the time go in, directives come out, in order. The daemon reads
// sockets, passes events in and performs the directives. The simulator does the same on hosts that exist in memory.
//
// `Node` finds the virtual routers that an event concerns. What follows from it is in these files:
//   Node/
//     Event, Directive          the input and the output
//     Node+Advertisements       from a datagram to the protocol, and from the protocol to datagrams
//     Node+Deadlines            timers and retries that are due
//     Node+File                 a new cluster file
//     Node+Problems             problem messages for the status and alerts
//   Channel/
//     Members                   who the members are, their keys, and the envelopes to and from them
//     Roster, MemberKeys, MemberClock, MemberPaths, MemberStatus, FloodGuard, ChannelTimes   its parts
//   Members/
//     Member                    what this node knows about another one
//     Node+Hellos               tells the others about this node
//     Node+Members              passes what they say to the virtual routers
//     Node+Signing              keys in the cluster file
//     Node+Networks             whether the networks of the addresses work
//     Node+SilentHolder         asks for a holder before this node takes over
//     Node+OneWayLinks          advertisements that are lost, and where
//   VirtualRouters/
//     Router                    one virtual router: the protocol's state machine, and what the node knows about it
//     Router+Participation      whether this node participates in it, and with which priority
//     Sender                    the senders of advertisements, and configuration mismatches
//     FlapDamping               a node that has just become healthy
//     Node+Followers            programs and units that follow the addresses
//     Node+Majority             the vote of `when_cut_off: release`
//     SplitBrain                another Active Router beside this node
//   Addresses/
//     Node+Interfaces           links and addresses as the kernel reports them
//     Placement                 the interfaces of a virtual router
//     AddressTable              the addresses that the kernel has, rejected, or lost
//     Node+Addresses            installs missing virtual addresses, and removes those that this node should not hold
//     Node+Routes               routes that move with the addresses
//     Node+Claims               other hosts that claim an address of this node
//   Connections/
//     Node+Connections          informs `Connections`, a value beside the node, which keeps or resets clients' connections
//   Messages/
//     MessageFormatter          the protocol's values as text
//     LogRateLimiter, RateLimit   limits for messages and for packets

import NetworkTypes
import TextOutput
import VRRP

public struct Node: Sendable {
  /// This node's name in the cluster file.
  public let name: String
  /// In the file's order. Those that the file no longer has come last, until they have released their addresses.
  package internal(set) var routers: [Router] = []
  /// For each VRID its index in `routers`; 255 if there is none.
  private var positions: [UInt8] = []
  /// The indices of those that need a majority.
  private(set) var voting: [Int] = []
  var conditions = Conditions()
  /// The link-local addresses that move between nodes: not to be used as this node's own.
  private(set) var virtualLinkLocals: Set<IPAddress> = []

  /// The kernel's last report, without the addresses that vipd installed.
  package internal(set) var interfaces: [NetworkInterface] = []
  /// All addresses of that report.
  var present = AddressTable([])
  /// The virtual addresses whose interface is in the file. The others are located.
  var addressesWithInterface: Set<IPAddress> = []
  /// Whether addresses were changed since that report. Then the report is out of date, and another one follows.
  var hasChangedAddresses = false
  /// Addresses that the kernel failed to remove, and when to try again.
  var pendingRemovals: [AddressChange] = []
  var removalRetry: Instant?
  /// When a virtual router asked to renew its lease; nil if all were renewed since. This is done in the next event, after the
  /// advertisements have left: for hundreds of virtual routers, it takes longer than to advertise.
  var renewal: Instant?
  /// When virtual addresses were last installed again behind the host's own.
  var lastDemotion: Instant?
  var demotionRetry: Instant?
  var groups = Groups()
  var filter: ReceptionFilter?
  package internal(set) var claims = AddressClaims()

  package internal(set) var members: Members
  /// This node's addresses in the file.
  var ownAddresses: Set<IPAddress> = []
  var memory: MemberMemory
  /// Random, and new at each start of vipd.
  let seed: UInt64
  /// When the host booted, as time since 1970 by its present clock. Only signatures and the status depend on it.
  public var bootTime = Duration.zero
  var hellos = HelloSchedule()
  /// The interfaces that carry virtual addresses.
  var servedInterfaces: [Int] = []
  /// When something was last received on each interface, and since when it has carried addresses.
  var traffic: [Int: Instant] = [:]
  var carrierSince: [Int: Instant] = [:]
  var trafficCounters: [Int: UInt64] = [:]
  /// The interfaces on which nothing arrives, although members receive something in their networks.
  var silentCarriers: Set<Int> = []
  /// Since when it has looked like that.
  var suspectCarriers: [Int: Instant] = [:]
  /// Since when VRRP's own network has had link.
  var linkedSince: Instant?
  /// What ``Connections`` was last told, and whether that may have changed.
  package internal(set) var connectionSettings: ConnectionSettings?
  var areConnectionSettingsOld = true

  /// Discarded packets that belong to no virtual router of this node.
  package internal(set) var strays: [DiscardReason: Int] = [:]
  var messageLimiter = LogRateLimiter<String>()
  /// For messages that received packets cause: one limit for each member, and one that all unknown hosts share.
  private var packetLimiters: [String?: LogRateLimiter<String>] = [:]
  /// The directives of the event that is being handled.
  var output: [Directive] = []

  /// A node that does nothing before ``Event/start(_:)``.
  ///
  /// - Parameters:
  ///   - configurations: each VRID at most once.
  ///   - memory: from the last ``Directive/remember(_:)`` of an earlier vipd, or with a random key.
  ///   - seed: a random number.
  public init(
    name: String, configurations: [VirtualRouterConfiguration], memory: MemberMemory, seed: UInt64
  ) {
    self.name = name
    self.memory = memory
    self.seed = seed
    members = Members(privateKey: memory.privateKey, seed: seed)
    setRouters(configurations.map { Router($0, since: Instant(sinceBoot: .zero)) })
  }

  /// Handles an event that happened at `now`, and returns directives in order.
  public mutating func handle(_ event: Event, at now: Instant) -> [Directive] {
    endExpiredLeases(at: now)
    switch event {
    case .datagram(let datagram):
      noteTraffic(on: datagram.interfaceIndex, at: now)
      receive(datagram, at: now)
    case .traffic(let counters): countTraffic(counters, at: now)
    case .rejected(let datagram): countRejected(datagram, at: now)
    case .deadline: serveDeadlines(at: now)
    case .start(let interfaces): start(interfaces, at: now)
    case .stop:
      saveChoices()
      conditions.isStarted = false
      settleAll(at: now)
    case .interfaces(let interfaces): updateInterfaces(interfaces, at: now)
    case .tracker(let tracker, let isUp, let weight, let isStopping):
      conditions.stopping[tracker] = isStopping
      conditions.trackers[tracker] = isUp
      conditions.weights[tracker] = weight
      settleAll(at: now)
    // While vipd stops, a file without the successor would end the release too early.
    case .file where !conditions.isStarted: break
    case .file(let configurations, let trackers, let weights):
      applyFile(configurations, trackers, weights, at: now)
    case .drain(let drain):
      conditions.drain = drain
      for index in routers.indices { endChoice(of: index, at: now) }
      settleAll(at: now)
    case .move(let vrids, let node): move(vrids, to: node, at: now)
    case .forget(let node): forget(node, at: now)
    case .refresh:
      for index in routers.indices { pass(.refresh, to: index, at: now) }
      // Also those that were renewed a moment ago: the next vipd may take a while.
      renewal = now
      renewLeases(at: now)
    case .frame(let frame): receiveNeighborFrame(frame, at: now)
    case .envelope(let envelope): receive(envelope, at: now)
    case .status(let records): if members.setStatus(records) { hellos.sendNow(at: now) }
    case .installed(let vrid, let failures): installed(vrid, failures, at: now)
    case .routed(let vrid, let failures): if let index = index(of: vrid) { routed(index, failures, at: now) }
    case .followers(let vrid, let progress): if let index = index(of: vrid) { note(progress, of: index, at: now) }
    case .notRemoved(let change): notRemoved(change, at: now)
    case .renewedLate(let vrid): if let index = index(of: vrid) { routers[index].renewedLate = now }
    case .notSent(let vrid, let family, let reason, let isFiltered, let isTotal):
      logOccasionally(reason, at: now)
      let problem = Problem(isFiltered ? .firewall : .notSent, "cannot send advertisements: \(reason)")
      notSent(vrid, family, problem, isTotal: isTotal)
    case .notJoined(let failures): notJoined(failures, at: now)
    }
    sendDueBallots(at: now)
    forgetRemoved()
    sendDueHellos(at: now)
    publishMembers(at: now)
    updateConnectionSettings(at: now)
    defer { output = [] }
    return output
  }

  /// When ``Event/deadline`` is due.
  public var nextDeadline: Instant? {
    var first = earliest(
      conditions.drain?.end, removalRetry, renewal, demotionRetry, groups.retry, claims.nextDeadline,
      hellos.due)
    // By index: iterating would copy hundreds of virtual routers.
    for index in routers.indices {
      guard let deadline = routers[index].nextDeadline else { continue }
      first = first.map { min($0, deadline) } ?? deadline
    }
    for index in voting { first = earliest(first, routers[index].nextVote) }
    return first
  }

  /// Whether this node is waiting for another one to take over.
  public var isLeaving: Bool { routers.contains(where: \.isLeaving) }

  /// The shortest advertisement interval of all virtual routers.
  public var shortestInterval: Duration? {
    // By index: iterating would copy every virtual router.
    routers.indices.map { routers[$0].core.configuration.interval }.min()?.duration
  }

  package var drain: Drain? { conditions.drain }

  /// Until when this node leaves addresses to a healthy holder, because it has not been healthy for long.
  public var damped: [VRID: Instant] {
    var ends: [VRID: Instant] = [:]
    for index in routers.indices {
      if let end = routers[index].core.dampedUntil { ends[routers[index].vrid] = end }
    }
    return ends
  }

  /// Whether nothing is left to do after ``Event/stop``.
  public var hasStopped: Bool {
    !conditions.isStarted && routers.allSatisfy(\.isIdle)
  }
}

extension Node {
  /// Conditions that all virtual routers of a node share.
  struct Conditions: Sendable {
    var isStarted = false
    var drain: Drain?
    /// Which trackers are up. Those that were not checked yet are missing.
    var trackers: [String: Bool] = [:]
    /// Priority adjustments that trackers report, in place of their weights in the file.
    var weights: [String: Int] = [:]
    /// Whether each tracker's service is being stopped on purpose.
    var stopping: [String: Bool] = [:]

    /// Whether a virtual router's trackers are expected to fail: the node is drained, or its service is being stopped.
    func isInMaintenance(for configuration: VirtualRouterConfiguration) -> Bool {
      drain != nil || configuration.trackers.contains { stopping[$0.tracker] == true }
    }
  }
}

// MARK: - Finding virtual routers

extension Node {
  /// A copy for another thread. Leaves this node with an array of its own: otherwise Swift would copy hundreds of virtual routers
  /// at the next event, when advertisements are due.
  package mutating func snapshot() -> Node {
    let copy = self
    routers.reserveCapacity(routers.count)
    return copy
  }

  package func router(_ vrid: VRID) -> Router? { index(of: vrid).map { routers[$0] } }

  /// Does not copy the virtual router, which matters for each advertisement.
  package func isActive(_ vrid: VRID) -> Bool { index(of: vrid).map { routers[$0].isActive } ?? false }

  func index(of vrid: VRID) -> Int? {
    let position = Int(positions[Int(vrid.rawValue)])
    return position < routers.count ? position : nil
  }

  mutating func setRouters(_ new: [Router]) {
    routers = new
    voting = new.indices.filter { new[$0].core.configuration.majority != nil }
    positions = Array(repeating: .max, count: 256)
    // Groups take turns within the interval. Hundreds of advertisements together would delay everything else by 10 ms.
    let size = 16
    let groups = (new.count + size - 1) / size
    for (index, router) in new.enumerated() {
      positions[Int(router.vrid.rawValue)] = UInt8(index)
      routers[index].core.sendOffset = Double(index / size) / Double(groups)
    }
    virtualLinkLocals = Self.linkLocals(of: new.map(\.core.configuration))
  }

  static func linkLocals(of configurations: [VirtualRouterConfiguration]) -> Set<IPAddress> {
    Set(configurations.lazy.flatMap(\.addresses).map(\.address.address).filter(\.isLinkLocal))
  }

  /// Hands one event to the protocol and turns its answer into directives.
  mutating func pass(_ event: VirtualRouter.Event, to index: Int, at now: Instant) {
    perform(routers[index].core.handle(event, at: now), of: index, at: now)
  }

  /// Starts or stops one virtual router as needed, and sets its priority.
  ///
  /// - Parameter isStart: whether a node that held the addresses until a moment ago may continue as the holder.
  mutating func settle(_ index: Int, isStart: Bool = false, at now: Instant) {
    areConnectionSettingsOld = true
    perform(routers[index].settle(conditions, isStart: isStart, at: now), of: index, at: now)
  }

  mutating func settleAll(at now: Instant) { for index in routers.indices { settle(index, at: now) } }
}

// MARK: - Messages

extension Node {
  mutating func log(_ level: Message.Level, _ text: String) { output.append(.log(Message(level: level, text: text))) }

  /// Logs a message that may recur: the first time, and then at most once a minute.
  mutating func logOccasionally(_ text: String, at now: Instant) {
    if let message = messageLimiter.message(text, at: now) { log(.warning, message) }
  }

  /// Limits messages that received packets cause, so that no host can suppress messages about a member or about this host.
  ///
  /// - Parameters:
  ///   - index: a virtual router whose members may have sent the packet.
  ///   - isDiscarded: any host can have sent it in a member's name, so such messages have a limit of their own.
  /// - Returns: as ``LogRateLimiter/suppressed(_:at:)``.
  mutating func suppressed(
    _ key: String, from source: IPAddress, to index: Int, isDiscarded: Bool = false, at now: Instant
  ) -> Int? {
    let node = member(source, in: index).map { isDiscarded ? "\($0.node), discarded" : $0.node }
    return packetLimiters[node, default: LogRateLimiter(capacity: node == nil ? 32 : 256)].suppressed(key, at: now)
  }

  /// Reports what a host says that may be unknown: it has the limit of unknown hosts.
  mutating func reportUnknownHost(_ text: String, _ topic: Notice.Topic, about index: Int? = nil, at now: Instant) {
    guard packetLimiters[nil, default: LogRateLimiter(capacity: 32)].suppressed(text, at: now) != nil else { return }
    log(.warning, text)
    publish(topic, text, about: index)
  }

  mutating func publish(_ topic: Notice.Topic, _ text: String, about index: Int? = nil) {
    output.append(
      .publish(Notice(topic: topic, text: text, virtualRouter: index.map { routers[$0].core.configuration.name })))
  }
}
