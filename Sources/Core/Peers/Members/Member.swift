// What this node knows about another one: how to reach it, whether it is alive, and what it has said. ``Members`` has
// all of them.
//
// A node's *first address* is the first one that the cluster file gives it; nodes talk to each other there. A *carrier*
// is the way in which an envelope travels: in a UDP datagram, or in a raw Ethernet frame.

import NetworkTypes

/// Another node that the cluster file names. Or a host with the cluster key whose own file names this node: it gets
/// answers, but what it says does not count.
public struct Member: Sendable {
  /// The member's name in the file, or its address if the file does not name it.
  public let node: String
  /// The member's first address in the file, and this node's.
  public let address: IPAddress
  public let ownAddress: IPAddress
  /// Whether the file names the member.
  public private(set) var isConfigured: Bool
  /// When the file stopped naming the member; nil if it still does, or never did.
  public private(set) var removed: Instant?
  /// When this node learned of the member.
  public let appeared: Instant
  /// Whether this node has last talked to a vipd at its address. Otherwise it may run another VRRP implementation.
  public internal(set) var runsVipd = false

  // MARK: The channel

  /// The key for the envelopes to the member; nil while this node has no cluster key.
  var sealingKey: EnvelopeKey?
  var clock = MemberClock()
  public internal(set) var paths = MemberPaths()
  public internal(set) var status = MemberStatus()
  /// Its last authentic envelope.
  var lastEnvelope: (bytes: [UInt8], stamp: PeerMessage.Stamp)?
  /// When this node sent the latest hello that the member has received.
  public internal(set) var received: Instant?
  /// When this node last replied to one of the member's hellos.
  var replied: Instant?
  /// When the member's kernel last replied to a probe for its address.
  public internal(set) var answered: Instant?
  /// When this node last sent a probe for the member's address.
  var probed: Instant?

  // MARK: Its key

  /// The cluster key that has opened the member's latest hello.
  var clusterKey: ClusterKey?
  /// When an envelope that names the member as its sender last had a key that this node lacks. Any host can forge such
  /// an envelope.
  var usedUnknownKey: Instant?
  /// When the member last said that it lacks this node's key.
  var lackedOwnKey: Instant?

  // MARK: What it says

  /// By how many seconds its wall clock is ahead of this host's.
  public private(set) var clockOffset = 0
  /// What its wall clock showed when this host booted, as time since 1970. Setting this host's clock does not change
  /// that.
  private(set) var clockAtOwnBoot: Duration?
  /// Whether the member was removed, and its hellos show that it has left all virtual routers.
  public private(set) var hasLeft = false
  /// The source of the member's advertisements over IPv6 multicast.
  public private(set) var linkLocal: IPAddress?
  /// The networks on which the member would have virtual addresses.
  public private(set) var networks: [AddressDigest] = []
  /// The ID of the key with which it signs advertisements; nil if it does not.
  public private(set) var signingKey: UInt8?

  /// - Parameter node: nil if the file does not name it.
  init(node: String?, address: IPAddress, ownAddress: IPAddress, at now: Instant) {
    self.node = node ?? address.description
    self.address = address
    self.ownAddress = ownAddress
    isConfigured = node != nil
    appeared = now
  }

  /// When the member made its latest hello; nil if none has arrived.
  public var heard: Instant? { clock.date }

  /// Whether the member's latest hello is younger than the peer timeout. The election, the status, and the commands all
  /// use this answer.
  public func isAlive(at now: Instant) -> Bool { heard.isWithinPeerTimeout(of: now) }

  /// Whether the member made its latest hello after `begin`.
  public func hasSpoken(since begin: Instant) -> Bool {
    guard let heard else { return false }
    return heard > begin
  }

  /// The interface with this node's first address; nil if it is missing or has no link.
  public var interfaceIndex: Int? { paths.interfaceIndex }

  /// The fingerprint of the cluster key with which the member seals; nil before the first contact.
  public var fingerprint: String? { clusterKey?.fingerprint }

  /// The carriers by which its envelopes arrive on the network of the first addresses.
  public func carriers(at now: Instant) -> [EnvelopeCarrier] {
    EnvelopeCarrier.allCases.filter(paths.incoming(at: now).contains)
  }

  /// Whether what the member says about virtual routers counts. A node that was removed from the file holds the
  /// addresses until it has read the file too. The others wait for that, but not for long.
  public func counts(at now: Instant) -> Bool {
    guard let removed else { return isConfigured }
    return now - removed < PeerTiming.maxRollout
  }

  /// Whether one of the two nodes lacks the key with which the other one seals. An attacker can make a dead member
  /// look like this, so it may only cause a warning, or a fallback to plain VRRP.
  public func hasKeyMismatch(at now: Instant) -> Bool {
    let lacksOwnKey = lackedOwnKey.isWithinPeerTimeout(of: now) && !received.isWithinPeerTimeout(of: now)
    return lacksOwnKey || usesUnknownKey(at: now)
  }

  func usesUnknownKey(at now: Instant) -> Bool { usedUnknownKey.isWithinPeerTimeout(of: now) && !isAlive(at: now) }

  /// Whether the member's hellos arrive, but show that it receives none of this node's. Such a member looks ready, but
  /// would miss a request to take over.
  public func isDeaf(at now: Instant) -> Bool {
    guard isAlive(at: now), let heard, let received else { return false }
    return heard - received > PeerTiming.gracePeriod
  }

  /// Stores what the member's latest hello says about the member.
  ///
  /// - Parameter wallClock: this host's wall clock when the hello was made, in seconds since 1970.
  mutating func update(from hello: Hello, made: Instant, wallClock: Int) {
    runsVipd = true
    clockOffset = Int(hello.clock) - wallClock
    clockAtOwnBoot = .seconds(hello.clock) - made.sinceBoot
    hasLeft = removed != nil && hello.routers.allSatisfy { $0.fitness.priority == 0 }
    linkLocal = hello.linkLocal
    signingKey = hello.signingKey
    paths.outgoing = hello.carriers
    status.acknowledgedDigest = hello.knownStatus
    if isConfigured { networks = hello.networks }
  }

  /// This member as it is after the file has stopped naming it.
  func asUnknownHost(at now: Instant) -> Member {
    var unknownHost = self
    if isConfigured { unknownHost.removed = now }
    unknownHost.isConfigured = false
    unknownHost.networks = []
    return unknownHost
  }
}

extension Instant? {
  /// Whether this instant is less than ``PeerTiming/peerTimeout`` ago; false for nil.
  public func isWithinPeerTimeout(of now: Instant) -> Bool {
    guard let self else { return false }
    return now - self < PeerTiming.peerTimeout
  }
}
