// What this node knows about another one: how to reach it, whether it is alive, and what it has said. ``Members`` has
// all of them.
//
// A node's *first address* is the first one that the cluster file gives it; nodes talk to each other there. A
// *transport* is the way in which an envelope travels: in a UDP datagram, or in a raw Ethernet frame.

import NetworkTypes
import RouterTypes
import VRRP

/// The encrypted channel's record of a peer. The peer counts as a member once ``runsVipd`` is true.
///
/// An unknown host, which has the cluster key but is not in this node's configuration, has such a record too. It gets
/// replies, but its reports are ignored unless it was removed only recently.
public struct Member: Sendable {
  /// The member's configured name, or its address if it was never configured.
  public let node: String
  /// The member's first address in the configuration.
  public let address: IPAddress
  /// This node's first address in the configuration.
  public let ownAddress: IPAddress
  /// Whether the member is in this node's current configuration.
  public private(set) var isConfigured: Bool
  /// When the member was removed from the configuration; nil if it is still configured, or never was.
  public private(set) var removedAt: Instant?
  /// When this node learned of the member.
  public let appearedAt: Instant
  /// Whether the member is known to run vipd. If not, it may run another VRRP implementation.
  public internal(set) var runsVipd = false

  // MARK: The channel

  /// The key for the envelopes to the member; nil while this node has no cluster key.
  var sealingKey: EnvelopeKey?
  var clock = MemberClock()
  public internal(set) var paths = MemberPaths()
  public internal(set) var status = MemberStatus()
  public internal(set) var restarts = Restarts()
  /// The last authentic envelope from the member, which is stored to recognize duplicates without decrypting them.
  var lastEnvelope: (bytes: [UInt8], stamp: PeerMessage.Stamp)?
  /// When this node sent the latest hello that the member has received.
  public internal(set) var confirmedAt: Instant?
  /// When this node last replied to one of the member's hellos.
  var respondedAt: Instant?
  /// When the member's kernel last replied to a probe for its address.
  public internal(set) var probeReplyAt: Instant?
  /// When this node last sent a probe for the member's address.
  var probedAt: Instant?

  // MARK: Its key

  /// The cluster key that has opened the member's latest hello.
  var clusterKey: ClusterKey?
  /// When an envelope that claimed to be from the member last arrived with an unknown key ID. Any host can forge such
  /// an envelope.
  var unknownKeySeenAt: Instant?
  /// When the member last said that it lacks this node's key.
  var lackedOwnKeyAt: Instant?

  // MARK: What it says

  /// How many seconds the member's wall clock is ahead of this host's.
  public private(set) var clockOffset = 0
  /// The member's wall clock time at this host's boot, since 1970. Tickets for the member are calculated from it, so
  /// they stay valid if this host's clock is changed.
  private(set) var clockAtOwnBoot: Duration?
  /// The member's virtual routers, according to its latest hello.
  private var routers: [Hello.RouterReport] = []
  /// The source of the member's advertisements over IPv6 multicast.
  public private(set) var linkLocal: IPAddress?
  /// The networks on which the member would have virtual addresses.
  public private(set) var networks: [AddressDigest] = []
  /// The ID of the key with which the member signs advertisements; nil if it does not sign them.
  public private(set) var signingKey: UInt8?

  /// - Parameter node: the member's configured name; nil for an unknown host.
  init(node: String?, address: IPAddress, ownAddress: IPAddress, at now: Instant) {
    self.node = node ?? address.description
    self.address = address
    self.ownAddress = ownAddress
    isConfigured = node != nil
    appearedAt = now
  }

  /// When the member made its latest hello; nil if none has arrived.
  public var lastHeardAt: Instant? { clock.date }

  /// Whether the member's latest hello is younger than the peer timeout. The election, the status, and the commands all
  /// use this answer.
  public func isAlive(at now: Instant) -> Bool { lastHeardAt.isWithinPeerTimeout(of: now) }

  /// Whether the member's status is missing, but not overdue yet. A new member may start or reload a little later than
  /// this node, and a restarted member's first hello may precede its status.
  public func isStatusAwaited(at now: Instant) -> Bool {
    status.encoded.isEmpty && now - (status.discardedAt ?? appearedAt) < PeerTiming.gracePeriod
  }

  /// Whether the member made its latest hello after `begin`.
  public func hasSpoken(since begin: Instant) -> Bool {
    guard let lastHeardAt else { return false }
    return lastHeardAt > begin
  }

  /// The interface with this node's first address; nil if it is missing or has no link.
  public var interfaceIndex: Int? { paths.interfaceIndex }

  /// The fingerprint of the cluster key with which the member seals; nil before the first contact.
  public var fingerprint: String? { clusterKey?.fingerprint }

  /// The transports over which the member's envelopes currently arrive on the network of ``interfaceIndex``.
  public func transports(at now: Instant) -> [EnvelopeTransport] {
    EnvelopeTransport.allCases.filter(paths.incoming(at: now).contains)
  }

  /// Whether the member's reports about virtual routers should be used. They are still used for
  /// ``PeerTiming/maxRollout`` after its removal from the configuration, because it may hold addresses until it has
  /// reloaded too.
  public func counts(at now: Instant) -> Bool {
    guard let removedAt else { return isConfigured }
    return now - removedAt < PeerTiming.maxRollout
  }

  /// Whether one of the two nodes lacks the key with which the other one seals. An attacker can fake a mismatch for a
  /// dead member, so the result may only cause a warning, or a fallback to plain VRRP.
  public func hasKeyMismatch(at now: Instant) -> Bool {
    let lacksOwnKey = lackedOwnKeyAt.isWithinPeerTimeout(of: now) && !confirmedAt.isWithinPeerTimeout(of: now)
    return lacksOwnKey || usesUnknownKey(at: now)
  }

  func usesUnknownKey(at now: Instant) -> Bool { unknownKeySeenAt.isWithinPeerTimeout(of: now) && !isAlive(at: now) }

  /// Whether the member's hellos arrive, but show that it receives none of this node's. Such a member looks ready, but
  /// would miss a request to take over.
  public func isDeaf(at now: Instant) -> Bool {
    guard isAlive(at: now), let lastHeardAt, let confirmedAt else { return false }
    return lastHeardAt - confirmedAt > PeerTiming.gracePeriod
  }

  /// Whether this node's configuration lacks the member, although the member lists this node as a peer, or competes for
  /// the addresses of `router`. Two nodes without a common virtual router keep exchanging hellos, which is no mistake.
  public func isMissing(from router: VirtualRouterConfiguration) -> Bool {
    guard !isConfigured else { return false }
    let addresses = router.addresses.map(\.ip).filter { !$0.isLinkLocal }.map(AddressDigest.init)
    return routers.contains { report in
      let hasLeft = removedAt != nil && !report.fitness.participates
      // Reports leave out link-local addresses. If there are no others, the VRID alone names the virtual router.
      let isSameRouter =
        addresses.isEmpty
        ? report.addresses.isEmpty && report.vrid == router.vrid : addresses.contains(where: report.addresses.contains)
      let concernsThisNode = report.namesReceiver || isSameRouter
      return !hasLeft && concernsThisNode
    }
  }

  /// Stores what the member's latest hello says about the member.
  ///
  /// - Parameter wallClock: this host's wall clock when the hello was made, in seconds since 1970.
  mutating func update(from hello: Hello, made: Instant, wallClock: Int) {
    runsVipd = true
    clockOffset = Int(hello.clock) - wallClock
    clockAtOwnBoot = .seconds(hello.clock) - made.sinceBoot
    routers = hello.routers
    linkLocal = hello.linkLocal
    signingKey = hello.signingKey
    paths.outgoing = hello.transports
    status.acknowledgedDigest = hello.knownStatus
    if isConfigured { networks = hello.networks }
  }

  /// Returns a copy of this member that is marked as removed from the configuration.
  func asUnknownHost(at now: Instant) -> Member {
    var unknownHost = self
    if isConfigured { unknownHost.removedAt = now }
    unknownHost.isConfigured = false
    unknownHost.networks = []
    return unknownHost
  }
}

extension Instant? {
  /// Whether this instant is less than ``PeerTiming/peerTimeout`` ago; false for nil.
  public func isWithinPeerTimeout(of now: Instant) -> Bool {
    guard let self else { return false }
    return now < self + PeerTiming.peerTimeout
  }
}
