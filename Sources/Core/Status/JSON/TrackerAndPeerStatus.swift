// The status of a node's trackers, its peers, and unknown senders.

import NetworkTypes

/// The state of one health check on this node.
public struct TrackerStatus: Codable, Sendable, Hashable {
  public var name: String
  /// The kind of check, as its key in the cluster file: `process`, `script`, …
  public var kind: String
  public var up: Bool
  /// The tracker's effect on a priority; nil (null in JSON) if virtual routers give it different weights.
  @ExplicitNull public var weight: Int?
  /// Time since the tracker went up or down.
  @Seconds public var since: Duration
  /// The last result in one line: `pid 812`, `exit status 1`, `no answer within 500 ms`.
  public var detail: String
  /// Which of the check's keys may be wrong; nil if the result does not suggest that.
  public var advice: String?

  /// Whether there is no result yet. Then `up` is only an assumption.
  public var pending: Bool = false
  /// Whether the check passes only on a database's primary.
  @OmittedIfFalse public var primary: Bool = false
  /// Set if the tracker is down only because the Swarm runs its service on other nodes.
  @OmittedIfFalse public var elsewhere: Bool = false
  /// Set if the tracker is down only because the Swarm has no quorum.
  @OmittedIfFalse public var lacksQuorum: Bool = false
  /// How long the last check took.
  @OptionalSeconds public var duration: Duration? = nil
  /// The beginning of the last check's output.
  public var output: String?
  /// Number of consecutive results like the last one.
  public var streak: Int?
  /// Number of checks.
  public var checks: Int?
  /// Number of checks that timed out.
  public var timeouts: Int?
  /// Whether the tracker is still up, although its last check has failed.
  @OmittedIfFalse public var isFalling: Bool = false
  /// Whether the last check has timed out, or the Swarm's managers have not answered it. Not in the JSON.
  public var hasTimedOut: Bool = false
  /// When the last check began; nil while the tracker is pending. Not in the JSON.
  public var lastBegin: Instant?

  enum CodingKeys: String, CodingKey {
    case name, kind, up, primary, elsewhere, weight, detail, advice, pending, output, streak, checks, timeouts
    case since = "since_seconds"
    case lacksQuorum = "lacks_quorum"
    case duration = "duration_seconds"
    case isFalling = "falling"
  }
}

/// What this node has received from one address of another node.
public struct PeerStatus: Codable, Sendable, Hashable {
  public var node: String
  public var address: String
  /// Time since the peer's last advertisement; nil (null in JSON) if there was none. A Backup Router sends none.
  @OptionalSeconds public var lastHeard: Duration?
  /// Whether a hello of the peer has arrived since vipd started. Only vipd sends them.
  public var sendsHellos: Bool = false
  /// Whether the peer's hellos arrive now.
  public var isAlive: Bool?
  /// Whether the peer's vipd or its kernel replies; nil if the peer is silent and behind a router, where it cannot be
  /// probed.
  public var isHostUp: Bool?

  /// The checksum that the sender uses for VRRPv3 over IPv4: `rfc9568` or `pseudo_header`.
  public var checksum: String?
  /// The priority in its last advertisement; 0 if it released the role.
  public var priority: Int?
  public var advertisementsReceived: Int?
  /// The VRRP version that the sender uses: 2 or 3.
  public var protocolVersion: Int?
  /// The interval in its last advertisement.
  @OptionalSeconds public var interval: Duration? = nil
  /// The TTL or hop limit of its last packet. It should be 255.
  public var hopLimit: Int?
  /// The ID of the key with which the peer signs; nil if it does not, or has sent nothing yet.
  public var key: Int?
  /// Differences from this node's configuration, and why its packets are discarded. One sentence for each.
  public var mismatches: [String] = []
  /// The fingerprint of the cluster key with which the peer encrypts; nil until a message has arrived from it.
  public var fingerprint: String?
  /// Set if this node or the peer lacks the cluster key with which the other one encrypts.
  @OmittedIfFalse public var hasKeyMismatch: Bool = false
  /// The transports over which the peer's messages currently arrive: `udp`, `ethernet`, both, or none.
  public var carriers: [String]?

  enum CodingKeys: String, CodingKey {
    case node, address, checksum, priority, key, mismatches, fingerprint, carriers
    case lastHeard = "last_heard_seconds"
    case hasKeyMismatch = "key_mismatch"
    case isAlive = "alive"
    case isHostUp = "host_up"
    case sendsHellos = "sends_hellos"
    case advertisementsReceived = "advertisements_received"
    case protocolVersion = "protocol_version"
    case interval = "interval_seconds"
    case hopLimit = "hop_limit"
  }
}

/// A sender in one of this node's multicast groups that is not in the cluster file.
public struct UnknownSenderStatus: Codable, Sendable, Hashable {
  public var address: String
  @Seconds public var lastHeard: Duration
  /// The virtual routers of this node that it advertises.
  public var vrids: [Int]
  /// The priority in its last advertisement; 0 if it released the role.
  public var priority: Int
  /// The checksum that the sender uses for VRRPv3 over IPv4: `rfc9568` or `pseudo_header`.
  public var checksum: String?
  public var advertisementsReceived: Int

  enum CodingKeys: String, CodingKey {
    case address, vrids, priority, checksum
    case lastHeard = "last_heard_seconds"
    case advertisementsReceived = "advertisements_received"
  }
}

/// A host of another cluster that uses the VRID of one of this node's virtual routers.
public struct ForeignSenderStatus: Codable, Sendable, Hashable {
  public var address: String
  public var virtualRouter: String
  @Seconds public var lastHeard: Duration

  enum CodingKeys: String, CodingKey {
    case address
    case virtualRouter = "virtual_router"
    case lastHeard = "last_heard_seconds"
  }
}

extension TrackerStatus {
  /// A tracker that has no result yet.
  public init(pending name: String, kind: String, since: Duration) {
    self.init(name: name, kind: kind, up: false, weight: nil, since: since, detail: "not checked yet", pending: true)
  }

  /// Whether the tracker is down, and an admin should do something about that.
  public var isFailing: Bool { !up && !pending && !primary && !elsewhere }
}
