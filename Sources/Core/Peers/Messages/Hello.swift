// The message in which a node reports its state to each member, once a second and after each change.
//
// VRRP advertisements alone are not reliable enough: a firewall may drop them, their network may fail, the receiver may
// not have their sender configured yet, and any host can forge them. A hello travels in an authenticated envelope, so
// the receiver knows who sent it, and when.
//
// Nodes talk to each other at their *first address*, the first one that the configuration lists for them. The
// *transport* of an envelope is UDP or raw Ethernet.

import NetworkTypes
import RouterTypes
import VRRP

/// A node's heartbeat to one member, with its state in each virtual router.
public struct Hello: Sendable, Hashable {
  /// Whether the receiver should reply immediately.
  public var requestsReply = false
  public var hearing = Hearing.members
  /// The transports over which the sender has lately received something from the receiver, on the interface with the
  /// sender's first address.
  public var transports: Set<EnvelopeTransport> = []
  /// The sender's wall clock, in seconds since 1970. No election depends on it.
  public var clock: UInt32 = 0
  /// Acknowledges the last status that the sender got from the receiver, by its digest; 0 if it has none.
  public var knownStatus: UInt64 = 0
  /// The hardware address of the interface with the sender's first address; nil in a tunnel.
  public var hardwareAddress: MACAddress?
  /// The link-local source address of the sender's IPv6 multicast advertisements. The receiver cannot learn it from the
  /// configuration.
  public var linkLocal: IPAddress?
  /// The ID of the key with which the sender signs advertisements; nil if it does not sign them. For display only.
  public var signingKey: UInt8?
  /// Whether the receiver's envelopes arrive with a cluster key that the sender does not have.
  public var lacksKey = false
  /// The networks on which the sender would have virtual addresses: at most ``maxNetworks``.
  public var networks: [AddressDigest]
  public var routers: [RouterReport]

  public static let maxNetworks = 32

  public init(requestsReply: Bool = false, networks: [AddressDigest] = [], routers: [RouterReport] = []) {
    self.requestsReply = requestsReply
    self.networks = networks
    self.routers = routers
  }

  /// The sender's state in one virtual router. The latest one replaces all earlier ones.
  public struct RouterReport: Sendable, Hashable {
    public var vrid: VRID
    public var fitness: Fitness
    /// The priority that the sender has while all trackers are up.
    public var healthyPriority: Priority
    public var interval: AdvertisementInterval
    /// Whether the sender holds the addresses. With priority 0, it is the holder only until another node takes over.
    public var isHolder = false
    public var request = Request.none
    /// The response to ``Request/prepare``: whether the sender could install the addresses now.
    public var isReady = false
    /// Whether the sender has taken over, and its kernel has not confirmed the addresses yet.
    public var isInstalling = false
    /// Whether the sender's own firewall refuses its UDP datagrams.
    public var isUDPRefused = false
    /// Whether the sender can serve only one of the two address families.
    public var lacksFamily = false
    /// The weights of the checks whose latest run has failed, regardless of `rise` and `fall`; nil if the virtual
    /// router has no health checks on the sender.
    public var rawPenalty: UInt32?
    /// The weights of the checks that are still up, but doubt their Swarm's quorum. ``rawPenalty`` lacks them.
    public var quorumDoubt: UInt32 = 0
    /// Which of those failed runs the sender still tolerates; nil if it has no polled trackers.
    public var toleratedFailures: ToleratedFailures?
    /// A number that identifies a request to rerun the receiver's health checks now; 0 if there is no request.
    public var recheckRequest: UInt32 = 0
    /// Echoes the receiver's ``recheckRequest`` once ``rawPenalty`` reflects checks that started after that request;
    /// otherwise 0.
    public var recheckResponse: UInt32 = 0
    /// How long the sender has been in its current role, for display only.
    public var roleAge = Duration.zero
    /// Which node would take over next, and why each standby does not take over now; empty unless the sender is the
    /// holder.
    public var succession = Succession()
    /// Why the holder is giving up the addresses, as text for the history of moves.
    public var cause: String?
    /// From a holder: the time since its last advertisement. From a standby that knows no holder: how long it has been
    /// waiting for one.
    public var silence = Duration.zero
    /// Whether the sender has just removed the addresses, so that the holder should announce them again.
    public var hasYielded = false
    /// Whether the sender's cluster file has the receiver in this virtual router.
    public var namesReceiver = true
    /// Whether the receiver is Active, but its advertisements do not arrive.
    public var lacksAdvertisements = false
    /// Whether an admin wants the receiver to take over.
    public var isPinRequest = false
    /// Whether the sender advertises by multicast. Over IPv6, its primary address is then a link-local one.
    public var isMulticast = false
    /// Whether the sender is Active, and a hook has not succeeded yet.
    public var isUnfinished = false
    /// The virtual addresses. Only the first 112 are sent.
    public var addresses: [AddressDigest] = []

    public init(vrid: VRID, fitness: Fitness, healthyPriority: Priority, interval: AdvertisementInterval) {
      self.vrid = vrid
      self.fitness = fitness
      self.healthyPriority = healthyPriority
      self.interval = interval
    }
  }

  /// What the sender of a hello is able to receive from the network.
  public enum Hearing: UInt8, Sendable, Hashable {
    /// The normal state: the members' messages arrive.
    case members = 0
    /// No member replies to the sender's requests, but the sender cannot tell that nothing arrives. Its interface may
    /// still count packets that are dropped later, or may have fallen silent only a moment ago.
    case noMember = 1
    /// Nothing at all has arrived for seconds.
    case nothing = 2
  }

  /// What a holder asks of the receiver.
  public enum Request: UInt8, Sendable, Hashable {
    case none = 0
    /// The prepare step of a handover: the receiver should report when it is ready.
    case prepare = 4
    /// The transfer step of a handover: the receiver should take over now.
    case takeOver = 1
  }
}

/// The polled trackers of one virtual router that are still up, although their latest run has failed.
///
/// Their names might not fit into an envelope. So this is a bit mask, which only a node with the same trackers can read.
public struct ToleratedFailures: Sendable, Hashable {
  /// The digest of the names and weights of all polled trackers.
  public let trackersDigest: UInt32
  /// A bit for each polled tracker, in the order of their names. A cluster file has at most 32 trackers.
  let mask: UInt32

  /// Whether the tracker at this position among the sorted trackers has a tolerated failure.
  public func contains(_ position: Int) -> Bool { mask & (1 << position) != 0 }
}

extension ToleratedFailures {
  /// - Parameters:
  ///   - positions: the indices in `trackers` of those with a tolerated failure.
  ///   - trackers: all polled trackers, sorted by name.
  public init(at positions: [Int], among trackers: [TrackerWeight]) {
    let lines = trackers.map { "\($0.tracker) \($0.weight)\n" }
    trackersDigest = UInt32(truncatingIfNeeded: lines.joined().utf8.fnv1aHash)
    mask = positions.reduce(0) { mask, position in mask | (1 << position) }
  }
}

/// The holder's view of which node takes over next, and why each standby does not take over now. Nodes are identified
/// by their primary addresses.
public struct Succession: Sendable, Hashable {
  /// The node to which the holder would hand over if it left now.
  public var next: AddressDigest?
  /// Why each standby does not take over now. Only 12 are sent.
  public var obstacles: [AddressDigest: HandoverObstacle] = [:]

  public init() {}

  /// What keeps a node from taking over; nil if nothing does, or if the holder does not know that node.
  public subscript(node: IPAddress) -> HandoverObstacle? { obstacles[AddressDigest(node)] }
}

/// Four bytes that stand for an address in hellos.
public struct AddressDigest: Sendable, Hashable {
  public var rawValue: UInt32

  init(rawValue: UInt32) { self.rawValue = rawValue }

  public init(_ address: IPAddress) {
    switch address {
    case .v4(let address): rawValue = address.rawValue
    // An IPv6 address is hashed. Its last 32 bits enter unchanged, because they tell a cluster's addresses apart.
    case .v6(let address):
      let words = [96, 64, 32, 0].map { shift in UInt32(truncatingIfNeeded: address.rawValue >> shift) }
      rawValue = words.reduce(0) { digest, word in (digest &* 0x9e37_79b1) ^ word }
    }
  }
}
