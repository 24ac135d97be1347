// What this node knows about another one: its address and its secret, when it said something last, and what.

import NetworkTypes
import VRRP

/// Another node that the cluster file names. Or a host whose own file names this node: it gets answers, but what it says does not
/// count.
package struct Member: Sendable {
  /// Its name in the file, or its address if the file does not name it.
  package let node: String
  /// Its address on VRRP's own network, and this node's address there.
  package let address: IPAddress
  package internal(set) var ownAddress: IPAddress
  package private(set) var isNamed: Bool
  /// When the file stopped naming it; nil if it still does, or never did.
  private(set) var removed: Instant?
  /// Whether it was removed, and its hellos show that it has left all virtual routers.
  var hasLeft = false
  /// When a host that the file does not name first said something.
  var appeared: Instant?
  /// The interface of VRRP's own network; nil if it is missing or has no link.
  var interfaceIndex: Int?

  /// With what it signs its hellos to this node.
  let ownSecret: Secret
  /// With what this node signs its hellos to it; nil if it has not said so yet.
  var secret: Secret?
  var keyed = KeyedSecrets()
  /// The ID of the key in its latest hello; nil if it had none.
  var key: UInt8?
  /// The hardware address that answers for its address.
  var hardwareAddress: MACAddress?
  /// When that last answered, and when this node last asked.
  var answered: Instant?
  var probed: Instant?

  var clock = MemberClock()
  /// When its latest hello was sent; nil if there was none.
  package var heard: Instant?
  /// When this node sent the latest hello that it has received.
  var received: Instant?
  /// When this node last answered it, on each network.
  var replied: [Int: Instant] = [:]
  /// The hardware address from which its latest hello came, on each network, and the time in that hello.
  private(set) var sources: [Int: (hardwareAddress: MACAddress, time: UInt64)] = [:]
  var linkLocal: IPAddress?
  /// Time between its hellos.
  var helloInterval = Duration.seconds(1)
  /// What it says about each of its virtual routers, and what it last said about each of this node's.
  var reports: [VRID: Standing] = [:]
  var standings: [VRID: Standing] = [:]
  var networks: [Hello.Network] = []
  var steady: SteadyPeriod?

  /// What it last said about a virtual router.
  struct Standing: Sendable {
    var report: Hello.Router
    var time: Instant
    /// Since when it says that it is Active.
    var activeSince: Instant?
    /// When the first of its requests for the addresses arrived.
    var requestSince: Instant?
  }

  /// Any host can repeat a hello from its own hardware address, so only the first copy counts.
  mutating func noteSource(of hello: Hello, _ frame: ReceivedFrame) {
    guard sources[frame.interfaceIndex]?.time != hello.time,
      let hardwareAddress = MACAddress(bytes: Array(frame.bytes[6..<12]))
    else { return }
    sources[frame.interfaceIndex] = (hardwareAddress, hello.time)
  }

  func has(_ hardware: MACAddress) -> Bool {
    hardwareAddress == hardware || sources.values.contains { $0.hardwareAddress == hardware }
  }

  /// After the file has stopped naming it.
  func asUnknownHost(at now: Instant) -> Member {
    var unknownHost = self
    if isNamed { unknownHost.removed = now }
    unknownHost.isNamed = false
    unknownHost.reports = [:]
    unknownHost.standings = [:]
    unknownHost.networks = []
    return unknownHost
  }

  /// Whether its hellos arrive: one of the last two.
  package func isHeard(at now: Instant) -> Bool { isHeard(since: now - helloInterval * 3 / 2) }

  func isHeard(since begin: Instant) -> Bool { heard.map { $0 > begin } ?? false }
}

/// The clock that hellos name: microseconds since a random time, so that hellos from before a restart are recognized.
struct HelloClock: Sendable {
  let start: UInt64

  func time(at now: Instant) -> UInt64 { start &+ now.sinceBoot.microseconds }

  /// When this node sent a hello with this time; nil if it never did.
  func instant(of time: UInt64, at now: Instant) -> Instant? {
    let sinceBoot = time &- start
    guard sinceBoot <= now.sinceBoot.microseconds else { return nil }
    return Instant(sinceBoot: .microseconds(Int64(sinceBoot)))
  }
}

/// When a member said something, by this node's clock. So a hello that an attacker repeats counts from its true time.
struct MemberClock: Sendable {
  /// A time of the member, and when it was, or shortly before that. Known from an answer that came quickly.
  private var reference: (theirs: UInt64, ours: Instant)?
  /// The latest time that was received.
  var latest: UInt64 = 0

  private static let quick = Duration.milliseconds(100)
  /// Clocks drift apart: then a new answer is needed.
  private static let lifetime = Duration.seconds(30)

  /// - Parameter echo: when this node sent the hello that the member had received last.
  /// - Returns: nil if it is unknown.
  mutating func date(_ time: UInt64, echo: Instant?, at now: Instant) -> Instant? {
    if let echo, now - echo <= Self.quick {
      reference = (time, echo)
      return echo
    }
    guard let reference else { return echo }
    guard let distance = Self.microseconds(from: reference.theirs, to: time) else {
      self.reference = nil
      return echo
    }
    let date = min(reference.ours + .microseconds(distance), now)
    return max(date, echo ?? date)
  }

  func needsAnswer(at now: Instant) -> Bool { reference.map { now - $0.ours > Self.lifetime } ?? true }
}

/// What a node must know about members after a restart. Otherwise it could not recognize them while VRRP's network is down.
public struct MemberMemory: Codable, Sendable, Hashable {
  /// The secrets that members get are derived from it.
  public var key: Secret
  /// With what this node signs its hellos.
  public var secrets: [IPAddress: Secret] = [:]
  /// Members that answer for their address, but send no hellos: they run another VRRP implementation.
  public var others: Set<IPAddress> = []
  /// Whether this node has been on VRRP's network long enough to know `others`.
  public var isComplete = false
  /// The virtual routers for which an admin has chosen this node. Nil in older files.
  public var chosen: Set<VRID>?
  /// Whether vipd was stopped in order, and did not fail. Only kept for `chosen`.
  public var wasStopped: Bool?
  /// For virtual routers with `when_cut_off: release`.
  public var voters: [VRID: VoterLists]?

  /// - Parameter key: random.
  public init(key: Secret) { self.key = key }
}

extension Duration {
  /// Rounded up, so that the answer to a hello never seems to be older than the hello.
  fileprivate var microseconds: UInt64 { UInt64(clamping: (attoseconds + 999_999_999_999) / 1_000_000_000_000) }
}

extension MemberRole {
  var isActive: Bool { if case .active = self { true } else { false } }
}
