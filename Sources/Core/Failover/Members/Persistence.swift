// The state that a node persists across restarts, and the detection of plain peers, which depends on that state.
//
// `PersistedState` is the persisted value: which peers run vipd, the pins, and the demotions.
// `Persistence` tracks changes to it. At the end of each event, `Node` calls `takeChange`, and tells the daemon to save
// the result.
//
// A peer whose host replies to probes, but which sends no hellos, is taken to be a plain peer. That matters when VRRP's
// network loses its link: hellos on another interface can replace advertisements only if every peer understands them.
// The classification is persisted, because a vipd that starts while that network is down could not repeat it.

import NetworkTypes
import Peers
import VRRP

/// The state that a node persists across restarts. It contains no secrets.
public struct PersistedState: Encodable, Sendable, Hashable {
  /// The first addresses of the members that run vipd.
  public var vipds: Set<IPAddress> = []
  /// The first addresses of the plain peers: their hosts reply to probes, but they send no hellos.
  public var others: Set<IPAddress> = []
  /// Whether this node has been on VRRP's network long enough to know `others`.
  public var isComplete = false
  /// The virtual routers that `vipctl move` has pinned to this node.
  public var pinned: Set<VRID>?
  /// The virtual routers in which this node is demoted. A boot ends the demotions.
  public var demotions: [VRID: Demotion]?
  /// The uplinks on which the host has had a default route since its boot.
  public var uplinks: Set<Uplink>?
  /// See ``NewAddresses``.
  public var heldAddresses: Set<IPAddress>?
  public var staticCopies: Set<IPAddress>?

  /// The keys in the state file, which never change.
  public enum CodingKeys: String, CodingKey {
    case vipds, others, isComplete
    case pinned = "chosen"
    case demotions, uplinks, heldAddresses, staticCopies
  }

  public init() {}
}

/// Keeps the ``PersistedState`` up to date, and knows whether it must be saved.
struct Persistence: Sendable {
  private(set) var value: PersistedState
  /// The names of the peers with which this node can speak only VRRP: those that may be up but are not known to run
  /// vipd, and those with a different cluster key. One of them may be the best Backup.
  private(set) var plainPeers: Set<String> = []
  /// Whether any peer sends no hellos although its host may be up, as when its vipd was stopped or was replaced by
  /// another VRRP implementation.
  private(set) var hasSilentPeer = false
  /// Whether all peers are believed to run vipd, so that hellos can replace advertisements while VRRP's network is
  /// down.
  private(set) var allSendHellos = false
  private var isSaved = true

  init(_ value: PersistedState) { self.value = value }

  /// Returns the state to save if it has changed since the last call; otherwise nil.
  mutating func takeChange() -> PersistedState? {
    defer { isSaved = true }
    return isSaved ? nil : value
  }

  mutating func remember(vipdsAmong members: Members) {
    let addresses = Set(members.filter { $0.isConfigured && $0.runsVipd }.map(\.address))
    change { persistedState in
      persistedState.vipds = addresses
      persistedState.others.subtract(addresses)
    }
  }

  mutating func remember(pinned: Set<VRID>) {
    guard pinned != value.pinned ?? [] else { return }
    change { $0.pinned = pinned }
  }

  mutating func remember(demotions: [VRID: Demotion]) {
    guard demotions != value.demotions ?? [:] else { return }
    change { $0.demotions = demotions }
  }

  mutating func remember(_ addresses: NewAddresses) {
    guard addresses.held != value.heldAddresses ?? [] || addresses.staticCopies != value.staticCopies ?? [] else {
      return
    }
    change { state in
      state.heldAddresses = addresses.held
      state.staticCopies = addresses.staticCopies
    }
  }

  mutating func remember(uplinks: Set<Uplink>) {
    guard uplinks != value.uplinks ?? [] else { return }
    change { $0.uplinks = uplinks }
  }

  /// Finds the members that may run another VRRP implementation.
  ///
  /// - Parameter linkedSince: when the link of VRRP's network came up; nil while it is down.
  /// - Returns: Whether ``plainPeers``, ``hasSilentPeer``, or ``allSendHellos`` has changed.
  mutating func findPlainPeers(among members: Members, on host: HostInterfaces, linkedSince: Instant?, at now: Instant)
    -> Bool
  {
    let configured = members.filter(\.isConfigured)
    let others = configured.filter { !$0.runsVipd && $0.probeReplyAt != nil }
    if let linkedSince, now - linkedSince >= Timing.peerDiscoveryTime {
      change { persistedState in
        persistedState.isComplete = true
        persistedState.others.formUnion(others.map(\.address))
      }
    }
    let before = (plainPeers, hasSilentPeer, allSendHellos)
    let replying = others.filter { member in now - (member.probeReplyAt ?? now) < PeerTiming.peerTimeout }
    plainPeers = Set(replying.map(\.node))
    plainPeers.formUnion(configured.filter { $0.hasKeyMismatch(at: now) }.map(\.node))
    // Probes do not reach a peer behind a router, so assume that such a peer is up.
    plainPeers.formUnion(configured.filter { !$0.runsVipd && !host.isNeighbor($0) }.map(\.node))
    hasSilentPeer = configured.contains { member in
      let mayBeUp = member.probeReplyAt.isWithinPeerTimeout(of: now) || !host.isNeighbor(member)
      return mayBeUp && !member.isAlive(at: now)
    }
    let knowsMembers = value.isComplete || configured.isEmpty || configured.contains(where: \.runsVipd)
    let canSendHellos = members.keys != nil || configured.isEmpty
    let hasPlainPeer = !others.isEmpty || configured.contains { value.others.contains($0.address) }
    allSendHellos = canSendHellos && knowsMembers && !hasPlainPeer
    return before != (plainPeers, hasSilentPeer, allSendHellos)
  }

  private mutating func change(_ edit: (inout PersistedState) -> Void) {
    let before = value
    edit(&value)
    if value != before { isSaved = false }
  }
}
