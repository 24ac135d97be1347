// Decides what happens to clients' TCP connections when an address moves. Connections.md has a diagram.
//
// Each node sends its peers a list of the connections that it serves. When an address moves from node A to node B:
// - A *keeps* its existing connections: it continues to serve them until the last one has ended. A is then a *keeper*.
// - B, the new holder, receives all packets for the address, and *forwards* those of A's connections to A. It does so
//   even if A is silent, because A may only be stalled.
// - If A's list expires, or A abandons the address, the connections are *lost*. B *resets* them, so that the clients
//   reconnect instead of waiting for a timeout. A ``Tickle`` is the packet that triggers such a reset.
//
// Like `Node`, this is a value without a clock or I/O. The caller passes events to `handle`, then calls `work` and
// performs the result. It runs on its own thread, and never influences an election.
//
// The *overlap* is the short time after a move in which A accepts packets even if it knows of no connection, so that
// handshakes in progress can finish. A node's *address role* says whether it is the holder or a keeper of an address. A
// *dump* reads all open connections from the kernel's connection tracking.

import Failover
import NetworkTypes
import Peers
import VRRP

/// The state of `connections: keep` on one node. Events change it, and ``work(at:)`` returns their effects in a batch.
public struct Connections: Sendable {
  public enum Event: Sendable, Hashable {
    case settings(ConnectionSettings)
    /// This node is about to take the address over from a holder that may still serve connections. `from` is that
    /// holder's name. `at` is its configured address, to which packets are forwarded if it has sent no list.
    case willInherit(IPAddress, from: String?, at: IPAddress?)
    /// Suppress TCP resets for these addresses until the given time, because another node may be serving connections
    /// that this host does not know about yet.
    case holdBackResets([IPAddress], until: Instant)
    /// The next removal of these addresses is part of a planned handover.
    case willHandOver([IPAddress])
    case willInstall([IPAddress])
    case willRemove([IPAddress])
    /// The kernel has the new addresses, and they are announced.
    case installed
    /// vipd has restarted, and the previous process was keeping connections to these addresses.
    case resumed([IPAddress])
    /// vipd is about to end or to be replaced. Connections continue if the next one starts within 15 s.
    case suspended
    /// An envelope that may contain a member's connection list has arrived. It is not authenticated yet.
    case envelope([UInt8])
    /// The kernel reports that one connection has begun or ended.
    case tracked(ClientConnection, isOpen: Bool)
    /// The kernel has listed all open connections; nil if that has failed.
    case dumped(Set<ClientConnection>?)
    /// The result of testing whether this host can keep and forward connections.
    case checked(works: Bool)

    /// Whether the event is rare enough to renew the rules without finding out whether they change.
    fileprivate var needsRenewal: Bool {
      switch self {
      case .envelope, .tracked, .dumped: false
      default: true
      }
    }
  }

  /// What the caller must do.
  public struct Work: Sendable {
    public var envelopes: [OutgoingEnvelope] = []
    /// The rules for the kernel; nil if they need neither a change nor a renewal.
    public var rules: ConnectionRules?
    /// How long the kernel should suppress TCP resets for each address; nil if nothing has changed.
    public var resetPauses: [IPAddress: Duration]?
    public var tickles: [Tickle] = []
    /// The tickles for the abandoned connections of this host's programs and containers, which the holder cannot
    /// reach. They must be sent before the rules change.
    public var nearbyTickles: [Tickle] = []
    /// The connections to delete from the kernel's connection tracking, which would not see their end.
    public var forgotten: [ClientConnection] = []
  }

  /// The maximum number of connections in one node's list. Connections beyond this limit are neither kept nor reset.
  public static let capacity = 65_536
  /// How long a previous holder accepts packets even if it knows of no connection. That is enough for an
  /// intercontinental handshake and a short request.
  static let overlap = Timing.connectionOverlap
  /// How often the kernel's connection events are read. If a node dies, connections newer than this may be missing from
  /// its list.
  public static let tick = Duration.milliseconds(50)
  /// The longer overlap that allows for an election, or for a slow handshake.
  private static let extendedOverlap = overlap * 5
  /// The minimum time for which this node remembers lost connections, and its last stall or link failure.
  private static let retention = Renewals.validity * 2
  private static let minDumpDelayAfterTakeover = Duration.seconds(10)

  /// The previous holder of an address, which may still serve connections to it.
  struct Predecessor: Sendable {
    var node: String?
    /// The next hop for forwarding clients' packets to the previous holder, if that node has sent no connection list.
    var nextHop: IPAddress?
    var end: Instant
  }

  private(set) var settings = ConnectionSettings()
  private(set) var addressStates: [IPAddress: AddressState] = [:]
  private(set) var own = OwnList()
  private(set) var members: MemberLists
  private(set) var predecessors: [IPAddress: Predecessor] = [:]
  private(set) var lost = LostConnections()
  /// Whether this host can keep and forward connections.
  private(set) var works = true
  let start: Instant
  /// The number of old connections that this node has given up.
  private(set) var abandoned = 0

  /// The virtual addresses that this node holds. Untracked addresses are included, because a reload may turn on
  /// connection tracking for them.
  private var held: Set<IPAddress> = []
  /// The addresses whose next removal is a planned move.
  private var handovers: Set<IPAddress> = []
  private var resetPauses = ResetPauses()
  private var renewals: Renewals
  /// What events have added to the next ``Work``.
  private var pending = Work()
  /// Nil before the first dump.
  private var nextDump: Instant?
  /// When this node was last stalled, or last had no link.
  private var interruptedAt: Instant?

  /// - Parameter seed: a random number, from which the stream numbers are derived.
  public init(seed: UInt64, at now: Instant) {
    members = MemberLists(seed: seed)
    renewals = Renewals(at: now)
    start = now
  }

  /// Records an event. Its effects are part of the next ``Work``.
  public mutating func handle(_ event: Event, at now: Instant) {
    switch event {
    case .envelope(let bytes): receive(bytes, at: now)
    case .tracked(let connection, isOpen: true): add(connection, at: now)
    case .tracked(let connection, isOpen: false): own.remove(connection)
    case .dumped(let connections): reconcile(withDump: connections, at: now)
    case .settings(let new): apply(new, at: now)
    case .willInherit(let address, let node, let nextHop):
      if isTracked(address) {
        predecessors[address] = Predecessor(node: node, nextHop: nextHop, end: now + Renewals.maxGap)
      }
    case .holdBackResets(let addresses, let end): resetPauses.set(addresses, until: end)
    case .willHandOver(let addresses): handovers.formUnion(addresses)
    case .willInstall(let addresses):
      held.formUnion(addresses)
      for address in addresses where isTracked(address) { hold(address, at: now) }
    case .willRemove(let addresses):
      for address in addresses { release(address, at: now) }
    case .installed:
      for (address, state) in addressStates where state.isHolder { addressStates[address]?.phase = .holding }
    case .resumed(let addresses):
      for address in addresses where isTracked(address) && addressStates[address] == nil {
        addressStates[address] = AddressState(phase: .keeping, since: start, lastUsefulAt: now)
      }
    case .suspended: renewals.suspend(at: now)
    case .checked(let result): works = result
    }
    if event.needsRenewal { renewals.makeDue(at: now) }
  }

  /// Returns what the caller must do as a result of the events and the time that has passed since the last call. Call
  /// it after each batch of events, and at ``nextDeadline``.
  public mutating func work(at now: Instant) -> Work {
    pending.resetPauses = resetPauses.pendingUpdate(at: now)
    members.expireFlood(at: now)
    if renewals.hasStalled(at: now) { interruptedAt = now }
    let isSuspended = renewals.isSuspended(at: now)
    let validity = isSuspended ? Renewals.restartValidity : Renewals.validity
    if renewals.isDue(at: now) {
      expire(at: now)
      updateAddresses(at: now)
      pending.rules = rules(lease: validity + Renewals.leaseMargin, isSuspended: isSuspended, at: now)
    }
    let needsWholeList = members.byNode.values.contains { $0.maySendList(at: now) }
    pending.envelopes = members.envelopes(
      changes: own.takeChanges(), list: needsWholeList ? wholeList : [],
      isRenewal: renewals.isDue(at: now) && !addressStates.isEmpty, validity: validity, at: now)
    pending.tickles = lost.tickles(
      isHeld: { [addressStates, resetPauses] in addressStates[$0]?.phase == .holding && !resetPauses.contains($0) },
      isAlive: { [own, members] in own.contains($0) || members.contains($0) }, at: now)
    renewals.finishWork(slack: wantedSlack, at: now)
    return exchange(&pending, with: Work())
  }

  /// When ``work(at:)`` is due if no event arrives.
  public var nextDeadline: Instant? {
    let nextList = members.byNode.values.contains(where: \.isListDue) ? renewals.lastWork + Self.tick : nil
    return earliest(renewals.deadline, nextList, lost.nextDeadline, resetPauses.deadline, members.floodEnd)
  }

  /// How long an idle node postpones its next renewal, to save the CPU time of a wake-up. The delay is longest if no
  /// address is tracked, as in the default configuration, because then there is nothing to renew.
  private var wantedSlack: Duration {
    guard isIdle else { return .zero }
    let isUnused = addressStates.isEmpty && !settings.addresses.values.contains(where: \.isTracked)
    return isUnused ? Renewals.interval * 5 : Renewals.interval
  }

  /// Whether the cluster has no tracked connections, no keeper, and no recent takeover by this node.
  private var isIdle: Bool {
    own.connections.isEmpty && predecessors.isEmpty && addressStates.values.allSatisfy(\.isHolder)
      && members.byNode.values.allSatisfy { $0.connections.isEmpty && $0.addressRoles.values.allSatisfy(\.isHolder) }
  }

  /// Whether the caller should pass a dump in ``Event/dumped(_:)``. The kernel's events are not enough, because they
  /// omit connections that began while no program was listening.
  public func needsDump(at now: Instant) -> Bool {
    guard let nextDump else { return true }
    return !addressStates.isEmpty && nextDump <= now
  }
}

// MARK: - Addresses

extension Connections {
  func isTracked(_ address: IPAddress) -> Bool { settings.addresses[address]?.isTracked ?? false }

  private mutating func apply(_ new: ConnectionSettings, at now: Instant) {
    let old = settings.addresses
    settings = new
    // A reload may have removed this node from a virtual router. Retain the old settings of the addresses that it still
    // serves, so that their connections can finish.
    for address in addressStates.keys where new.addresses[address] == nil { settings.addresses[address] = old[address] }
    for address in held where isTracked(address) && addressStates[address] == nil {
      addressStates[address] = AddressState(phase: .holding, since: now, lastUsefulAt: now)
      nextDump = nextDump.map { min($0, now) }
    }
    members.connect(to: new.memberLinks, at: now)
  }

  private mutating func hold(_ address: IPAddress, at now: Instant) {
    guard addressStates[address]?.isHolder != true else { return }
    let wasKeeping = addressStates[address] != nil
    addressStates[address] = AddressState(phase: .installing(wasKeeping: wasKeeping), since: now, lastUsefulAt: now)
    // Postpone the next dump. It would slow down the move, and would list connections from local programs to the
    // previous holder as if this node served them.
    nextDump = nextDump.map { max($0, now + Self.minDumpDelayAfterTakeover) }
  }

  /// Stops holding an address, and keeps its connections. They are kept after a stall or a lost link too, because this
  /// node may hold the address again in a moment.
  ///
  /// Forwarding to the predecessor stays until it expires. The kernel has the address for a moment longer, and would
  /// otherwise reset the predecessor's connections.
  private mutating func release(_ address: IPAddress, at now: Instant) {
    held.remove(address)
    let isPlanned = handovers.remove(address) != nil
    guard addressStates[address]?.isHolder == true else { return }
    addressStates[address] = AddressState(phase: .keeping, since: now, lastUsefulAt: now)
    nextDump = nextDump.map { min($0, now + Renewals.validity) }
    if !isPlanned, !own.connections.contains(where: { $0.address == address }) { abandon(address, at: now) }
  }

  private mutating func abandon(_ address: IPAddress, at now: Instant) {
    let wasHolder = addressStates.removeValue(forKey: address)?.isHolder == true
    let connections = own.abandon(address, asHolder: wasHolder)
    guard !wasHolder else { return }
    abandoned += connections.count
    lost.add(connections, at: now)
    pending.forgotten += connections
    pending.nearbyTickles += connections.filter(isNearby).map { Tickle(connection: $0, flags: .ack) }
  }

  private mutating func expire(at now: Instant) {
    let resettable = held.filter { address in isTracked(address) && !resetPauses.contains(address) }
    members.expire(into: &lost, resettable: resettable, at: now)
    predecessors = predecessors.filter { _, predecessor in now < predecessor.end }
    lost.forget(before: now - Self.retention) { [members, settings] address in
      settings.addresses[address] == nil || !members.holders(of: address).isEmpty
    }
  }

  /// Abandons the addresses that this node no longer serves, and publishes changes of the others' address roles.
  private mutating func updateAddresses(at now: Instant) {
    if addressStates.keys.contains(where: isLinkDown) { interruptedAt = now }
    let isKeeping = addressStates.values.contains { !$0.isHolder }
    let openByAddress = Dictionary(grouping: isKeeping ? Array(own.connections) : [], by: \.address)
    for (address, state) in addressStates {
      var isServed = isTracked(address)
      if isServed, !state.isHolder {
        let isInOverlap = now - state.since < Self.overlap && !renewals.isSuspended(at: now)
        let isNeeded = isInOverlap || openByAddress[address] != nil
        isServed = renewKeeping(address, at: now) && isNeeded
      }
      guard isServed else {
        abandon(address, at: now)
        continue
      }
      let role = ListMessage.AddressRole(isHolder: state.isHolder, nextHop: addressInterface(of: address)?.ownAddress)
      if role != state.published { own.publish(.serves(address, role)) }
      addressStates[address]?.published = role
    }
  }

  private func isLinkDown(for address: IPAddress) -> Bool { interface(of: address)?.isUp == false }

  /// Updates ``AddressState/lastUsefulAt`` if the service is healthy, and packets of the old connections can still
  /// reach it.
  ///
  /// - Returns: Whether this node may go on keeping the address's connections.
  private mutating func renewKeeping(_ address: IPAddress, at now: Instant) -> Bool {
    // Give up if keeping does not work on this host, or if this node was stalled for so long that the holder has
    // already reset the connections.
    guard works, now - renewals.lastWork < Renewals.maxGap else { return false }
    let holders = members.holders(of: address)
    let isHealthy = settings.addresses[address]?.keeping != .briefly
    let isForwarded = addressInterface(of: address) != nil && holders.contains { $0.nextHop != nil }
    // Keep the connections while the link is down, too. If the switch has failed, no other node can take over, and this
    // node may hold the address again when the link returns.
    if isHealthy, isForwarded || isLinkDown(for: address) { addressStates[address]?.lastUsefulAt = now }
    // Wait longer while there is no holder, because an election may take longer than the overlap.
    let limit = isHealthy && holders.isEmpty ? Self.extendedOverlap : Self.overlap
    guard let state = addressStates[address] else { return false }
    return now - state.lastUsefulAt < limit
  }
}

// MARK: - This node's list

extension Connections {
  /// Adds a connection to this node's list if this node serves it. Not every reported connection qualifies: the kernel
  /// also reports outgoing connections from local programs to a virtual address on another node.
  private mutating func add(_ connection: ClientConnection, isResumed: Bool = false, at now: Instant) {
    guard let state = addressStates[connection.address], !own.contains(connection) else { return }
    guard own.connections.count < Self.capacity else { return }
    if !state.isHolder, !isResumed {
      // A keeper lists a new connection only shortly after the move, when its handshake may have begun before the move.
      let mayBeLateHandshake = !isNearby(connection) && now - state.since < Self.extendedOverlap
      guard mayBeLateHandshake else { return }
    }
    let isServedByMember = members.contains(connection) && isNearby(connection)
    if isServedByMember { return }
    own.add(connection, isLocal: isLocal(connection), at: now)
    if !state.isHolder { renewals.makeDue(at: now) }
  }

  /// The time between two dumps. It is long on a holder, where a dump can take 250 ms under load. It is short on a node
  /// that holds nothing, because an admin may be waiting for a drain to finish.
  private var dumpInterval: Duration {
    if addressStates.values.allSatisfy(\.isHolder) { return .seconds(180) }
    return held.isEmpty ? .seconds(5) : .seconds(60)
  }

  /// Makes this node's list match the kernel's open connections, which are nil if the dump has failed.
  private mutating func reconcile(withDump open: Set<ClientConnection>?, at now: Instant) {
    let isFirst = nextDump == nil
    nextDump = now + dumpInterval
    guard let open else { return }
    let ended = own.connections.filter { !open.contains($0) }
    for connection in ended { own.remove(connection) }
    for connection in open where !members.contains(connection) { add(connection, isResumed: isFirst, at: now) }
    if isFirst {
      // Delete the kernel's entries for addresses that this node does not serve. A killed vipd has left them behind.
      pending.forgotten += open.filter { addressStates[$0.address] == nil && !isNearby($0) }
    }
  }

  private var wholeList: [ListMessage.Entry] {
    let addressRoles = addressStates.compactMap { address, state -> ListMessage.Entry? in
      guard let role = state.published else { return nil }
      return .serves(address, role)
    }
    let remoteConnections = own.connections.filter { !isLocal($0) }
    return addressRoles + remoteConnections.map(ListMessage.Entry.began)
  }
}

// MARK: - The members' lists

extension Connections {
  private mutating func receive(_ bytes: [UInt8], at now: Instant) {
    guard let (sender, message) = members.receive(bytes, lost: &lost, at: now) else { return }
    for entry in message.entries { react(to: entry, of: sender, at: now) }
  }

  /// Renews the kernel's rules immediately if an entry of a member's list affects forwarding.
  private mutating func react(to entry: ListMessage.Entry, of node: String, at now: Instant) {
    switch entry {
    case .ended: return
    case .began(let connection):
      // After a restart, this node lists connections from local programs and containers without knowing which node
      // serves them. The member serves this one, so remove it from this node's list.
      if own.contains(connection), isNearby(connection) { own.remove(connection) }
      guard nextHop(to: connection.address, on: node) != nil else { return }
    case .abandoned(let address):
      if predecessors[address]?.node == node { predecessors[address] = nil }
    case .reset(let address): forgetInterrupted(address, at: now)
    case .serves, .complete: break
    }
    renewals.makeDue(at: now)
  }

  /// Drops the connections that a member has reset because it considered this node dead. This host's kernel never saw
  /// those resets, so it still lists the connections as open.
  ///
  /// This applies only if this node recently stalled or lost its link. After a network partition, the connections on
  /// this node's side are still alive.
  private mutating func forgetInterrupted(_ address: IPAddress, at now: Instant) {
    guard let interruptedAt, now - interruptedAt < Self.retention, let state = addressStates[address] else { return }
    guard state.isHolder else {
      abandon(address, at: now)
      return
    }
    let interrupted = own.firstSeen.filter { connection, firstSeen in
      connection.address == address && firstSeen <= interruptedAt && !isLocal(connection)
    }
    for connection in interrupted.keys { own.remove(connection) }
    pending.forgotten += interrupted.keys
    // Reset these connections from this node too, because the member has missed those that were in no list yet.
    lost.add(Array(interrupted.keys), at: now)
  }
}
