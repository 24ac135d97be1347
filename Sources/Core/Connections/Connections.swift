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
    /// vipd is about to end or to be replaced. Connections continue if the next one starts within
    /// ``Connections/restartValidity``.
    case suspended
    /// An envelope that may contain a member's connection list has arrived. It is not authenticated yet.
    case envelope([UInt8])
    /// The kernel reports that one connection has begun or ended.
    case tracked(ClientConnection, isOpen: Bool)
    /// The kernel has listed all open connections; nil if that has failed.
    case dumped(Set<ClientConnection>?)
    /// The result of testing whether this host can keep and forward connections.
    case checked(works: Bool)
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
  /// The time between two renewals of this node's list and rules.
  static let renewal = Duration.milliseconds(500)
  /// How long a node may be silent before its connections are reset. Virtual machines stall for up to this time,
  /// and keepalived waits as long.
  static let validity = Duration.seconds(3)
  /// The time from a node's last message until its connections are reset.
  static let maxGap = renewal + validity
  /// The validity of the list and the rules while vipd restarts.
  static let restartValidity = Duration.seconds(15)
  /// How long the kernel drops all connection lists after a flood of forged or replayed envelopes. It is shorter than
  /// ``validity``, so that a single flood does not make the lists expire.
  private static let floodBackoff = Duration.seconds(2)
  /// The longer overlap that allows for an election, or for a slow handshake.
  private static let extendedOverlap = overlap * 5
  /// The minimum time for which this node remembers lost connections, and its last stall or link failure.
  private static let retention = validity * 2
  /// How much longer the kernel's rules last than the list.
  private static let leaseMargin = Duration.seconds(1)
  private static let minDumpDelayAfterTakeover = Duration.seconds(10)
  /// When a connection ends, this many of the latest unsent changes are searched for its `began` entry. If the entry is
  /// found, neither change needs to be sent.
  private static let maxChangesSearched = 16
  /// The offset between the initial stream numbers of any two members, which keeps their numbers from colliding.
  private static let streamNumberSpacing: UInt64 = 1 << 32

  /// The state of an address that this node holds, or whose old connections it keeps.
  struct AddressState: Sendable {
    var isHolder: Bool
    /// When this node began to hold the address, or to keep its connections.
    var since: Instant
    /// The last time at which keeping the connections was worthwhile: the service was healthy, and either a holder
    /// could forward packets here, or this host was waiting for its link to return.
    var lastUsefulAt: Instant
    /// The takeover that is in progress; nil once the kernel has the address.
    var takeover: Takeover?
    /// The address role that this node last sent to the members.
    var published: ListMessage.AddressRole?

    /// Whether this node has taken over, and its kernel does not have the address yet.
    var isInstalling: Bool { takeover != nil }
  }

  /// Whether this node still kept old connections to an address when it took the address over.
  enum Takeover: Sendable {
    case asKeeper
    case asNewcomer
  }

  /// The previous holder of an address, which may still serve connections to it.
  struct Predecessor: Sendable {
    var node: String?
    /// The next hop for forwarding clients' packets to the previous holder, if that node has sent no connection list.
    var nextHop: IPAddress?
    /// When this entry expires.
    var end: Instant
  }

  private(set) var settings = ConnectionSettings()
  private(set) var addressStates: [IPAddress: AddressState] = [:]
  /// The connections that this node serves, and when it first saw each.
  private(set) var own: [ClientConnection: Instant] = [:]
  private(set) var members: [String: ListExchange] = [:]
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
  /// The changes of this node's list that have not been sent yet.
  private var changes: [ListMessage.Entry] = []
  /// The connections for the next ``Work/forgotten``.
  private var forgotten: [ClientConnection] = []
  private var nearbyTickles: [Tickle] = []
  private var nextRenewal: Instant
  private var lastWork: Instant
  /// By how much an idle node postpones its wake-up after `nextRenewal`; zero on a busy node.
  private var slack = Duration.zero
  /// When the kernel should list all open connections again; nil before the first dump.
  private var nextDump: Instant?
  /// When this node was last stalled, or last had no link.
  private var interruptedAt: Instant?
  /// Until when renewals use ``restartValidity``; nil before ``Event/suspended``.
  private var suspensionEnd: Instant?
  private var streamNumber: UInt64
  private var uselessEnvelopes = RateLimit(perSecond: 500)
  /// When the kernel's filter may accept connection lists again after a flood; nil if there is no flood.
  private(set) var floodEnd: Instant?

  /// - Parameter seed: a random number, from which the stream numbers are derived.
  public init(seed: UInt64, at now: Instant) {
    streamNumber = seed
    start = now
    nextRenewal = now
    lastWork = now
  }

  /// Records an event. Its effects are part of the next ``Work``.
  public mutating func handle(_ event: Event, at now: Instant) {
    switch event {
    case .envelope(let bytes):
      receive(bytes, at: now)
      return
    case .tracked(let connection, isOpen: true):
      add(connection, at: now)
      return
    case .tracked(let connection, isOpen: false):
      remove(connection)
      return
    case .dumped(let connections):
      reconcile(withDump: connections, at: now)
      return
    case .settings(let new): apply(new, at: now)
    case .willInherit(let address, let node, let nextHop):
      if isTracked(address) {
        predecessors[address] = Predecessor(node: node, nextHop: nextHop, end: now + Self.maxGap)
      }
    case .holdBackResets(let addresses, let end): resetPauses.set(addresses, until: end)
    case .willHandOver(let addresses): handovers.formUnion(addresses)
    case .willInstall(let addresses):
      held.formUnion(addresses)
      for address in addresses where isTracked(address) { hold(address, at: now) }
    case .willRemove(let addresses):
      for address in addresses { release(address, at: now) }
    case .installed:
      for address in addressStates.keys { addressStates[address]?.takeover = nil }
    case .resumed(let addresses):
      for address in addresses where isTracked(address) && addressStates[address] == nil {
        addressStates[address] = AddressState(isHolder: false, since: start, lastUsefulAt: now)
      }
    case .suspended: suspensionEnd = now + Self.validity
    case .checked(let result): works = result
    }
    // Each event that has not returned above may change the rules, so they are renewed at once.
    nextRenewal = now
  }

  /// Returns what the caller must do as a result of the events and the time that has passed since the last call. Call
  /// it after each batch of events, and at ``nextDeadline``.
  public mutating func work(at now: Instant) -> Work {
    var work = Work(resetPauses: resetPauses.pendingUpdate(at: now))
    _ = floodEnd.takeIfDue(at: now)
    let isSuspended = suspensionEnd != nil && !suspensionEnd.isDue(at: now)
    let validity = isSuspended ? Self.restartValidity : Self.validity
    let isRenewalDue = nextRenewal <= now
    let hasStalled = now - lastWork > Self.renewal + slack + Self.tick * 2
    if hasStalled { interruptedAt = now }
    if isRenewalDue {
      expire(at: now)
      updateServices(isSuspended: isSuspended, at: now)
      work.rules = rules(lease: validity + Self.leaseMargin, isSuspended: isSuspended, at: now)
      nextRenewal = now + Self.renewal
    }
    work.envelopes = takeDueEnvelopes(isRenewal: isRenewalDue && !addressStates.isEmpty, validity: validity, at: now)
    work.tickles = takeDueTickles(at: now)
    work.nearbyTickles = exchange(&nearbyTickles, with: [])
    work.forgotten = exchange(&forgotten, with: [])
    lastWork = now
    slack = wantedSlack
    return work
  }

  /// The packets that reset lost connections now.
  private mutating func takeDueTickles(at now: Instant) -> [Tickle] {
    lost.tickles(
      isHeld: { [addressStates, resetPauses] address in
        guard let state = addressStates[address] else { return false }
        return state.isHolder && !state.isInstalling && !resetPauses.contains(address)
      },
      isAlive: { [own, members] connection in
        own[connection] != nil || members.values.contains { $0.connections.contains(connection) }
      },
      at: now)
  }

  /// When ``work(at:)`` is due if no event arrives.
  public var nextDeadline: Instant? {
    let isBusy = members.values.contains(where: \.isListDue)
    return earliest(
      nextRenewal + slack, isBusy ? lastWork + Self.tick : nil, lost.nextDeadline,
      resetPauses.deadline, floodEnd)
  }

  /// How long an idle node postpones its next renewal, to save the CPU time of a wake-up. The delay is longest if no
  /// address is tracked, as in the default configuration, because then there is nothing to renew.
  private var wantedSlack: Duration {
    guard isIdle else { return .zero }
    let isUnused = addressStates.isEmpty && !settings.addresses.values.contains(where: \.isTracked)
    return isUnused ? Self.renewal * 5 : Self.renewal
  }

  /// Whether the cluster has no tracked connections, no keeper, and no recent takeover by this node.
  private var isIdle: Bool {
    own.isEmpty && predecessors.isEmpty && addressStates.values.allSatisfy(\.isHolder)
      && members.values.allSatisfy { $0.connections.isEmpty && $0.addressRoles.values.allSatisfy(\.isHolder) }
  }

  /// Whether the caller should read all open connections from the kernel, and pass them in ``Event/dumped(_:)``. The
  /// kernel's events are not enough, because they omit connections that began while no program was listening for
  /// events.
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
      addressStates[address] = AddressState(isHolder: true, since: now, lastUsefulAt: now)
      nextDump = nextDump.map { min($0, now) }
    }
    for memberLink in new.memberLinks where members[memberLink.node] == nil {
      streamNumber &+= Self.streamNumberSpacing
      members[memberLink.node] = ListExchange(number: streamNumber, at: now)
    }
    for node in Array(members.keys) {
      let link = new.memberLinks.first { $0.node == node }
      members[node]?.connect(to: link)
    }
  }

  private mutating func hold(_ address: IPAddress, at now: Instant) {
    guard addressStates[address]?.isHolder != true else { return }
    let takeover: Takeover = addressStates[address] == nil ? .asNewcomer : .asKeeper
    addressStates[address] = AddressState(isHolder: true, since: now, lastUsefulAt: now, takeover: takeover)
    // Postpone the next dump. It would slow down the move, and would list connections from local programs to the
    // previous holder as if this node served them.
    nextDump = nextDump.map { max($0, now + Self.minDumpDelayAfterTakeover) }
  }

  /// Stops holding an address, and keeps its connections. They are kept after a stall or a lost link too, because this
  /// node may hold the address again in a moment.
  private mutating func release(_ address: IPAddress, at now: Instant) {
    held.remove(address)
    let isPlanned = handovers.remove(address) != nil
    guard addressStates[address]?.isHolder == true else { return }
    predecessors[address] = nil
    addressStates[address] = AddressState(isHolder: false, since: now, lastUsefulAt: now)
    nextDump = nextDump.map { min($0, now + Self.validity) }
    if !isPlanned, !own.keys.contains(where: { $0.address == address }) { abandon(address, at: now) }
  }

  /// Takes an address and its connections out of this node's list.
  private mutating func abandon(_ address: IPAddress, at now: Instant) {
    let connections = own.keys.filter { $0.address == address }
    for connection in connections { own[connection] = nil }
    if addressStates.removeValue(forKey: address)?.isHolder == true {
      // A holder's connections continue, but are no longer listed.
      changes += connections.map(ListMessage.Entry.ended)
    } else {
      abandoned += connections.count
      forgotten += connections
      lost.add(connections, at: now)
      nearbyTickles += connections.filter(isNearby).map { Tickle($0, .ack) }
    }
    changes.append(.abandoned(address))
  }

  /// Drops the lists, predecessors, and lost connections whose time is over.
  private mutating func expire(at now: Instant) {
    for node in Array(members.keys) {
      let expired = members[node]?.expire(at: now) ?? []
      lost.add(expired, at: now)
    }
    let resettable = held.filter { address in isTracked(address) && !resetPauses.contains(address) }
    for node in Array(members.keys) { members[node]?.recordResets(of: resettable) }
    members = members.filter { _, member in member.link != nil || member.end != nil }
    predecessors = predecessors.filter { _, predecessor in now < predecessor.end }
    lost.forget(before: now - Self.retention) { [members, settings] address in
      settings.addresses[address] == nil || members.values.contains { $0.addressRoles[address]?.isHolder == true }
    }
  }

  /// Abandons the addresses that this node no longer serves. For the others, queues any change of the address role for
  /// the members.
  private mutating func updateServices(isSuspended: Bool, at now: Instant) {
    if addressStates.keys.contains(where: isLinkDown) { interruptedAt = now }
    let isKeeping = addressStates.values.contains { !$0.isHolder }
    let openByAddress = Dictionary(grouping: isKeeping ? Array(own.keys) : [], by: \.address)
    for (address, state) in addressStates {
      var isServed = isTracked(address)
      if isServed, !state.isHolder {
        let isInOverlap = now - state.since < Self.overlap && !isSuspended
        let isNeeded = isInOverlap || openByAddress[address] != nil
        isServed = renewKeeping(address, at: now) && isNeeded
      }
      guard isServed else {
        abandon(address, at: now)
        continue
      }
      let role = ListMessage.AddressRole(isHolder: state.isHolder, nextHop: addressInterface(of: address)?.ownAddress)
      if role != state.published { changes.append(.serves(address, role)) }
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
    guard works, now - lastWork < Self.maxGap else { return false }
    let holders = members.values.compactMap { $0.addressRoles[address] }.filter(\.isHolder)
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
    guard let state = addressStates[connection.address], own[connection] == nil, own.count < Self.capacity else {
      return
    }
    if !state.isHolder, !isResumed {
      // A keeper lists a new connection only shortly after the move, when its handshake may have begun before the move.
      let mayBeLateHandshake = !isNearby(connection) && now - state.since < Self.extendedOverlap
      guard mayBeLateHandshake else { return }
    }
    let isServedByMember = isListedByMember(connection) && isNearby(connection)
    if isServedByMember { return }
    own[connection] = now
    if !isLocal(connection) { changes.append(.began(connection)) }
    if !state.isHolder { nextRenewal = now }
  }

  private mutating func remove(_ connection: ClientConnection) {
    guard own.removeValue(forKey: connection) != nil else { return }
    // If the members have not been told yet that the connection began, they need not learn of it at all.
    if let begin = changes.suffix(Self.maxChangesSearched).lastIndex(of: .began(connection)) {
      changes.remove(at: begin)
    } else {
      changes.append(.ended(connection))
    }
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
    let ended = own.keys.filter { !open.contains($0) }
    for connection in ended { remove(connection) }
    for connection in open where !isListedByMember(connection) { add(connection, isResumed: isFirst, at: now) }
    if isFirst {
      // Delete the kernel's entries for addresses that this node does not serve. A killed vipd has left them behind.
      forgotten += open.filter { connection in addressStates[connection.address] == nil && !isNearby(connection) }
    }
  }

  private mutating func takeDueEnvelopes(isRenewal: Bool, validity: Duration, at now: Instant) -> [OutgoingEnvelope] {
    defer { changes = [] }
    let needsWholeList = members.values.contains { $0.maySendList(at: now) }
    let whole = needsWholeList ? list : []
    return Array(members.keys).flatMap { node -> [OutgoingEnvelope] in
      guard let memberLink = members[node]?.link,
        let messages = members[node]?.messages(
          changes: changes, list: whole, isRenewal: isRenewal, validity: validity, at: now)
      else { return [] }
      return messages.map(memberLink.seal)
    }
  }

  /// This node's whole list.
  private var list: [ListMessage.Entry] {
    let addressRoles = addressStates.compactMap { address, state -> ListMessage.Entry? in
      guard let role = state.published else { return nil }
      return .serves(address, role)
    }
    let remoteConnections = own.keys.filter { !isLocal($0) }
    return addressRoles + remoteConnections.map(ListMessage.Entry.began)
  }
}

// MARK: - The members' lists

extension Connections {
  /// Whether any member's list has this connection.
  private func isListedByMember(_ connection: ClientConnection) -> Bool {
    members.values.contains { $0.connections.contains(connection) }
  }

  private mutating func receive(_ bytes: [UInt8], at now: Instant) {
    if let envelope = Envelope(bytes), accept(envelope, at: now) { return }
    if !uselessEnvelopes.tryAcquire(at: now) { floodEnd = now + Self.floodBackoff }
  }

  /// Applies an envelope to the list of the member that sent it.
  ///
  /// - Returns: False if the envelope is not authentic, or is not a new message of that member's current stream.
  private mutating func accept(_ envelope: Envelope, at now: Instant) -> Bool {
    for node in Array(members.keys) {
      guard let message = members[node]?.link?.open(envelope), let abandoned = members[node]?.receive(message, at: now)
      else { continue }
      lost.add(abandoned, at: now)
      for entry in message.entries { react(to: entry, of: node, at: now) }
      return true
    }
    return false
  }

  /// Reacts to an entry of a member's list. If the entry affects forwarding, the kernel's rules are updated immediately
  /// instead of at the next periodic renewal.
  private mutating func react(to entry: ListMessage.Entry, of node: String, at now: Instant) {
    switch entry {
    case .ended: return
    case .began(let connection):
      // After a restart, this node lists connections from local programs and containers without knowing which node
      // serves them. The member serves this one, so remove it from this node's list.
      if own[connection] != nil, isNearby(connection) { remove(connection) }
      guard nextHop(to: connection.address, on: node) != nil else { return }
    case .abandoned(let address):
      if predecessors[address]?.node == node { predecessors[address] = nil }
    case .reset(let address): forgetInterrupted(address, at: now)
    case .serves, .complete: break
    }
    nextRenewal = now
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
    let interrupted = own.filter { connection, firstSeen in
      connection.address == address && firstSeen <= interruptedAt && !isLocal(connection)
    }
    let old = interrupted.map(\.key)
    for connection in old { remove(connection) }
    forgotten += old
    // Reset these connections from this node too, because the member has missed those that were in no list yet.
    lost.add(old, at: now)
  }
}
