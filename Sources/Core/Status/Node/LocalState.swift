import Failover
import NetworkTypes
import RouterTypes
import VRRP

/// What this node knows first-hand: its own report, and what its election has seen of the other nodes. Holders, roles,
/// and liveness come from here, because hellos are fresher than reports.
public struct LocalState: Sendable {
  /// This node's name in the cluster file.
  var name: String
  var report: NodeReport
  var uptime: Duration
  var file: ConfigurationStatus
  /// This node and its peers, in the cluster file's order.
  var nodeNames: [String]
  var elections: [ElectionState]
  var peers: [PeerState]
  /// Whether this node is a plain VRRP router. It then knows the other nodes only by the holder's advertisements.
  var lacksKey: Bool = false
  var evidence = Rechecks.Evidence()
  var recheck = Rechecks.Message()

  /// For how long this node's roles and cluster file have been the same.
  var unchanged: Duration { elections.map(\.since).reduce(file.loaded, min) }

  func peer(_ name: String) -> PeerState? { peers.first { $0.name == name } }
}

/// The election of one virtual router, as this node sees it.
struct ElectionState: Sendable {
  /// The virtual router's name.
  var name: String
  var vrid: VRID
  /// All virtual addresses, including link-local ones.
  var addresses: [IPAddress]
  var interval: Duration
  var followsPrimary = false
  /// Whether `verify` has `failover: true`.
  var failsOver = false
  /// The port of `verify`; nil without that key.
  var verifiedPort: UInt16?
  /// For how long this node has been in its state.
  var since: Duration
  /// The nodes that hold the addresses: usually one.
  var holders: [String]
  /// The successor that the holder has named; nil if there is none.
  var successor: String?
  var outlook = AddressSummary.Outlook()
  /// The roles in the live members' hellos, by name.
  var memberRoles: [String: MemberRole] = [:]
  /// Whether this node stays out of the election because its host has no network for the virtual router.
  var isCutOff = false
  /// Whether this node holds the addresses, and may hand them over in a moment.
  var isMovePending = false
  /// Whether a hook is still running or being retried on the holder.
  var areHooksUnfinished = false
  /// By how much faults other than a demotion have lowered each node's priority, by name.
  var penalties: [String: Int] = [:]
  /// This node's demotion, which may have expired.
  var demotion: Demotion?
  /// An address that this host lacks although this node is the holder.
  var missing: (address: InterfaceAddress, cause: String?)?

  /// `port 443`, for messages.
  var verifiedPortInWords: String { verifiedPort.map { "port \($0)" } ?? "the port" }
}

/// Another node's state in a virtual router, and for how long it has had it.
struct MemberRole: Sendable {
  var state: StateName
  var since: Duration
}

/// What this node currently receives from one peer.
struct PeerState: Sendable {
  enum Contact: Sendable {
    case hellos
    /// The peer's kernel replies to probes, but no hellos arrive.
    case hostOnly
    case hostDown
    /// The peer is silent, and its kernel cannot be probed because it is behind a router.
    case unknown
  }

  var name: String
  var address: IPAddress
  var contact = Contact.unknown
  /// Whether this node or the peer lacks the cluster key with which the other one encrypts.
  var hasKeyMismatch = false
  /// Time since the peer's last advertisement; nil if there was none.
  var lastAdvertisement: Duration?
  /// The peer's latest report; nil until one has arrived.
  var report: EncodedReport?
  /// Whether ``report`` is missing, but not overdue yet.
  var isReportAwaited = false
  var isInCrashLoop = false
  var restartsRepeatedly: Bool = false

  /// A member's report, as the channel between nodes has received it.
  struct EncodedReport: Sendable, Hashable {
    /// The bytes for ``ReportMessage/init(decoding:)``.
    var encoded: [UInt8]
    /// The digest of `encoded`.
    var digest: UInt64
    /// Time since the peer's last hello.
    var age: Duration
    /// By how many seconds the peer's clock is ahead of this host's.
    var clockOffset: Int
  }
}
