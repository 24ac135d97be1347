// A problem that `vipctl doctor` found: what was seen, why it matters, and what to do.
//
// People paste the commands during an outage, and a diagnosis can be wrong. So a command only shows something, or adds something that
// does no harm where it was not needed. Any other change, and each change of the cluster file, is described in words.

public struct Finding: Codable, Sendable, Hashable {
  /// For scripts.
  public var kind: Kind
  public var severity: Severity
  /// An interface, a node, a virtual router, or a setting.
  public var subject: String
  public var seen: String
  /// Why it matters.
  public var why: String
  /// The change that solves it, if no harmless command can make it.
  public var advice: String?
  /// Harmless shell commands, to run in this order on the node `on`. With `advice`, they show whether that is right.
  public var fix: [String]
  /// Nil for this node.
  public var on: String?

  public init(
    _ kind: Kind, _ severity: Severity, _ subject: String, seen: String, why: String, advice: String? = nil,
    fix: [String], on node: String? = nil
  ) {
    self.kind = kind
    self.severity = severity
    self.subject = subject
    self.seen = seen
    self.why = why
    self.advice = advice
    self.fix = fix
    self.on = node
  }

  /// A command that prints the next ten advertisements.
  static let showAdvertisements = "tcpdump -n -v -c 10 -i any proto 112"

  public enum Severity: String, Codable, Sendable, Hashable, CaseIterable {
    /// Everything works.
    case note
    /// Something may fail later.
    case warning
    /// Something does not work.
    case error
  }

  public enum Kind: String, Codable, Sendable, Hashable, CaseIterable {
    case clusterFile = "cluster_file"
    case interface
    case bond
    case capabilities
    case nonlocalBind = "ip_nonlocal_bind"
    case reversePathFilter = "rp_filter"
    case promoteSecondaries = "promote_secondaries"
    case firewall
    case connections
    case networkManager = "network_manager"
    case foreignVRID = "foreign_vrid"
    case peerUnreachable = "peer_unreachable"
    case peerSilent = "peer_silent"
    case peerUnreadable = "peer_unreadable"
    case peerVersion = "peer_version"
    case peerInterval = "peer_interval"
    case peerAddresses = "peer_addresses"
    case peerChecksum = "peer_checksum"
    case oneWay = "one_way"
    case splitBrain = "split_brain"
    case addressInUse = "address_in_use"
    case keepalived
    case swarm
    case notReloaded = "not_reloaded"
    case addressConflict = "address_conflict"
    case clock
    case tracker
    /// What vipd says about its cluster.
    case cluster
    case daemon
    /// A check that could not run.
    case notChecked = "not_checked"
  }
}

extension [Finding] {
  /// Nil if there are no findings.
  public var worst: Finding.Severity? {
    Finding.Severity.allCases.last { severity in contains { $0.severity == severity } }
  }

  /// 0 if there is no problem, 2 if something may fail, 3 if something does not work.
  public var exitCode: Int32 {
    switch worst {
    case nil, .note?: 0
    case .warning?: 2
    case .error?: 3
    }
  }
}
