// What a node must know after a restart, and what it has learned about members that run another VRRP implementation.

import NetworkTypes
import Peers
import VRRP

/// What a node must know about members after a restart, even while their own network is down. It has no secret. A
/// version may add optional properties, and never changes one.
public struct MemberMemory: Codable, Sendable, Hashable {
  /// The first addresses of the members that run vipd.
  public var vipds: Set<IPAddress> = []
  /// Members that answer for their address, but send no hellos: they run another VRRP implementation.
  public var others: Set<IPAddress> = []
  /// Whether this node has been on VRRP's network long enough to know `others`.
  public var isComplete = false
  /// The virtual routers that `vipctl move` has pinned to this node.
  public var pinned: Set<VRID>?
  /// The virtual routers in which this node is demoted. A boot ends the demotions.
  public var demotions: [VRID: Demotion]?
  /// The lists of voters of each virtual router with `when_cut_off: release`.
  public var voters: [VRID: VoterLists]?

  /// The keys in the state file, which other versions of vipd read and write too.
  private enum CodingKeys: String, CodingKey {
    case vipds, others, isComplete
    case pinned = "chosen"
    case demotions, voters
  }

  public init() {}
}

/// Keeps the ``MemberMemory`` up to date, and knows whether it must be saved.
struct Memory: Sendable {
  private(set) var value: MemberMemory
  /// The members whose hosts answer now, but from which no hello has ever come, and those with another key.
  /// One of them may be the best Backup.
  private(set) var plainPeers: Set<String> = []
  /// Whether any member's host may be up, but sends no hellos. Its vipd is stopped, or was replaced.
  private(set) var hasSilentPeer = false
  /// Whether hellos can replace VRRP while its own network has no link: all members understand them.
  private(set) var allSendHellos = false
  private var isSaved = true

  init(_ value: MemberMemory) { self.value = value }

  /// The value, if it has changed since the last call.
  mutating func takeChange() -> MemberMemory? {
    defer { isSaved = true }
    return isSaved ? nil : value
  }

  mutating func remember(vipdsAmong members: Members) {
    let addresses = Set(members.filter { $0.isConfigured && $0.runsVipd }.map(\.address))
    change { memory in
      memory.vipds = addresses
      memory.others.subtract(addresses)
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

  mutating func remember(voters: [VRID: VoterLists]) {
    guard voters != value.voters ?? [:] else { return }
    change { $0.voters = voters }
  }

  /// Finds the members that may run another VRRP implementation.
  ///
  /// - Parameter linkedSince: since when VRRP's own network has had link.
  /// - Returns: Whether ``plainPeers``, ``hasSilentPeer``, or ``allSendHellos`` has changed.
  mutating func findPlainPeers(among members: Members, on host: HostInterfaces, linkedSince: Instant?, at now: Instant)
    -> Bool
  {
    let configured = members.filter(\.isConfigured)
    let others = configured.filter { !$0.runsVipd && $0.answered != nil }
    if let linkedSince, now - linkedSince >= Timing.acquaintance {
      change { memory in
        memory.isComplete = true
        memory.others.formUnion(others.map(\.address))
      }
    }
    let before = (plainPeers, hasSilentPeer, allSendHellos)
    let answering = others.filter { member in now - (member.answered ?? now) < PeerTiming.peerTimeout }
    plainPeers = Set(answering.map(\.node))
    plainPeers.formUnion(configured.filter { $0.hasKeyMismatch(at: now) }.map(\.node))
    // A host behind a router cannot answer, so it may be there.
    plainPeers.formUnion(configured.filter { !$0.runsVipd && !host.isNeighbor($0) }.map(\.node))
    hasSilentPeer = configured.contains { member in
      let mayBeUp = member.answered.isWithinPeerTimeout(of: now) || !host.isNeighbor(member)
      return mayBeUp && !member.isAlive(at: now)
    }
    let knowsMembers = value.isComplete || configured.isEmpty || configured.contains(where: \.runsVipd)
    let canSendHellos = members.keys != nil || configured.isEmpty
    let hasPlainPeer = !others.isEmpty || configured.contains { value.others.contains($0.address) }
    allSendHellos = canSendHellos && knowsMembers && !hasPlainPeer
    return before != (plainPeers, hasSilentPeer, allSendHellos)
  }

  private mutating func change(_ edit: (inout MemberMemory) -> Void) {
    let before = value
    edit(&value)
    if value != before { isSaved = false }
  }
}
