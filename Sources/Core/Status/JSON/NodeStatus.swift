// The response of `GET /v1/status`, which `vipctl status --json` prints. The metrics and vipctl's pages show this
// document. vipd draws no conclusions from it: those come from `NodeReport` and `LocalState`.
//
// vipctl and vipd can have different versions: `--url` asks another host. So unknown keys are ignored, and keys that
// are added after a release must be optional. A default value is not enough, because decoding still requires the key.

/// One node's view of its cluster at one moment.
public struct NodeStatus: Codable, Sendable, Hashable {
  public var cluster: String
  public var node: String
  /// The daemon's version.
  public var version: String
  /// Time since the daemon started.
  @Seconds public var uptime: Duration
  /// One entry for each virtual router and family, in the cluster file's order.
  public var virtualRouters: [VirtualRouterStatus]
  public var trackers: [TrackerStatus]
  public var peers: [PeerStatus]
  /// One entry for each virtual router that has hooks on this node.
  public var hooks: [HookStatus] = []
  public var connections = ConnectionsStatus()

  /// This node's own addresses in the cluster file; nil if the file does not name this node.
  public var addresses: [String]?
  /// All nodes of the cluster file, in its order, as they report themselves.
  public var nodes: [ClusterNodeStatus] = []
  /// Whether something is wrong in the cluster, and where each address is.
  public var summary: ClusterSummary
  /// The silences of the last week, for each virtual router that has had any.
  public var silences: [Silences] = []
  /// Whether this node can hold its addresses, and its problems. `GET /healthz` returns the same.
  public var health = NodeHealth(isHealthy: true)
  public var configuration: ConfigurationStatus
  /// How late the VRRP thread's timers fire.
  public var timerDelay: TimerDelayStatus = .none
  public var pid: Int
  /// How advertisements are signed: `enforce, key 1`; nil if the cluster file has no keys.
  public var signing: String?
  /// The fingerprint of the cluster key with which this node encrypts its envelopes; nil if it has no key.
  public var fingerprint: String?
  /// The fingerprints of the other keys that this node accepts, as during a rotation.
  public var otherFingerprints: [String]?
  /// VRRP packets that belong to no virtual router of this node.
  public var strays = StrayStatus()
  /// Other hosts that claim an address of this node.
  public var addressConflicts: [AddressConflictStatus] = []
  /// Senders in this node's multicast groups that are not in the cluster file.
  public var unknownSenders: [UnknownSenderStatus] = []
  /// Hosts whose advertisements were discarded, and have one of this node's VRIDs, but other addresses.
  public var foreignSenders: [ForeignSenderStatus]?
  /// Set while this node is drained.
  @ExplicitNull public var drain: DrainStatus?
  /// How often and by how much the host's clock was stepped.
  public var clock: ClockStatus = .none
  /// How new the evidence is.
  public var freshness = Freshness(maxRegularAge: .zero, filesExaminedAt: .zero)

  enum CodingKeys: String, CodingKey {
    case cluster, node, version, trackers, peers, addresses, nodes, summary, health, configuration, pid, strays, drain
    case clock, hooks, signing, fingerprint, connections, silences, freshness
    case uptime = "uptime_seconds"
    case virtualRouters = "virtual_routers"
    case timerDelay = "timer_delay"
    case addressConflicts = "address_conflicts"
    case unknownSenders = "unknown_senders"
    case otherFingerprints = "other_fingerprints"
    case foreignSenders = "foreign_senders"
  }
}

/// The current cluster file.
public struct ConfigurationStatus: Codable, Sendable, Hashable {
  /// How often vipd compares its files on disk with those in effect.
  public static let examinationInterval: Duration = .seconds(10)

  public var file: String
  /// A hash of the file's text, which shows whether two nodes have the same configuration. The TCP port shows a
  /// substitute, from which no secret follows.
  public var digest: String
  /// Time since the file was applied.
  @Seconds public var loaded: Duration
  /// Why the last reload was rejected; nil if it was successful.
  public var rejected: String?
  /// Why a restart with the files on disk would fail, or apply what a reload refuses; nil if nothing is known against it.
  public var restartObstacle: String?

  enum CodingKeys: String, CodingKey {
    case file, digest
    case rejected
    case restartObstacle = "restart_obstacle"
    case loaded = "loaded_seconds"
  }
}

/// How long after their deadlines the VRRP thread's timers fired.
public struct TimerDelayStatus: Codable, Sendable, Hashable {
  /// Timers that fired since the daemon started.
  public var timers = 0
  @Seconds public var maximum = Duration.zero
  /// The most recent timer's delay.
  @Seconds public var last = Duration.zero
  /// The sum of all delays, in seconds. Unlike the other times, it is not rounded to milliseconds.
  public var sum = 0.0
  /// The cumulative histogram of the delays, the shortest first.
  public var buckets = Self.bucketLimits.map { Bucket(within: $0, timers: 0) }

  /// The buckets' limits in seconds: from the usual delay of a real-time thread to one that makes a peer take over.
  private static let bucketLimits = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1]

  enum CodingKeys: String, CodingKey {
    case timers, buckets
    case maximum = "max_seconds"
    case last = "last_seconds"
    case sum = "sum_seconds"
  }

  /// The number of timers that fired within a delay.
  public struct Bucket: Codable, Sendable, Hashable {
    /// The bucket's inclusive upper bound, in seconds.
    public var within: Double
    public var timers: Int

    enum CodingKeys: String, CodingKey {
      case timers
      case within = "within_seconds"
    }
  }
}

extension TimerDelayStatus {
  /// The status before any timer has fired.
  public static let none = TimerDelayStatus()

  /// Counts a timer that has fired this long after its deadline. A negative delay counts as zero.
  public mutating func record(_ delay: Duration) {
    timers += 1
    last = max(delay, .zero)
    maximum = max(maximum, last)
    let seconds = last / .seconds(1)
    sum += seconds
    for index in buckets.indices where seconds <= buckets[index].within { buckets[index].timers += 1 }
  }
}

/// Steps of the host's clock since the daemon started.
public struct ClockStatus: Codable, Sendable, Hashable {
  /// How often the clock was set by more than half a second.
  public var steps: Int
  /// The size of the last step; negative if the clock was set back.
  @OptionalSeconds public var lastStep: Duration? = nil
  @OptionalSeconds public var sinceLastStep: Duration? = nil

  enum CodingKeys: String, CodingKey {
    case steps
    case lastStep = "last_step_seconds"
    case sinceLastStep = "since_last_step_seconds"
  }
}

/// The current drain.
public struct DrainStatus: Codable, Sendable, Hashable {
  /// Whether the node releases its addresses even if no other node takes over.
  public var forced: Bool
  /// Time until the drain ends; nil if it lasts until `vipctl resume`.
  @OptionalSeconds public var remaining: Duration?

  enum CodingKeys: String, CodingKey {
    case forced
    case remaining = "remaining_seconds"
  }
}

/// Packets of VRRP's protocol number that belong to no virtual router of this node.
public struct StrayStatus: Codable, Sendable, Hashable {
  /// Number of packets that were read, by the reason for discarding them.
  public var discarded: [String: Int] = [:]
  /// Number of packets that were dropped unread, because there were too many. Most were rejected by the kernel's
  /// filter.
  public var unexamined: Int = 0
  /// Number of invalid ARP messages and neighbor advertisements that seemed to claim an address of this node, by
  /// defect.
  public var malformedClaims: [String: Int] = [:]
  /// Number of envelopes that failed authentication. A few are normal after a node has started.
  public var unsigned: Int = 0

  enum CodingKeys: String, CodingKey {
    case discarded, unexamined, unsigned
    case malformedClaims = "malformed_claims"
  }
}

/// Another host that claims an address of this node.
public struct AddressConflictStatus: Codable, Sendable, Hashable {
  /// The claimed address.
  public var address: String
  /// The other host's hardware address.
  public var hardwareAddress: String
  /// The other host's name in the cluster file; nil for an unknown host.
  public var node: String?
  /// The interface that received the claims.
  public var interface: String
  /// Time since the first claim.
  @Seconds public var since: Duration
  /// Time since the last claim.
  @Seconds public var lastHeard: Duration
  /// Number of claims that were read. During a flood only a sample is read.
  public var claims: Int

  enum CodingKeys: String, CodingKey {
    case address, node, interface, claims
    case hardwareAddress = "hardware_address"
    case since = "since_seconds"
    case lastHeard = "last_heard_seconds"
  }
}

// Initializers for the parts that the daemon puts into a `StatusSnapshot`.

extension ConfigurationStatus {
  public init(_ file: String, digest: String, loaded: Duration, rejected: String?) {
    self.init(file: file, digest: digest, loaded: loaded, rejected: rejected)
  }
}

extension ClockStatus {
  /// The status of a clock that was never stepped.
  public static let none = ClockStatus(steps: 0)

  public init(_ steps: Int, last: Duration?, since: Duration?) {
    self.init(steps: steps, lastStep: last, sinceLastStep: since)
  }
}
