// Defines `Problem`, which the status, the live page, `probe`, `doctor`, the metrics, and the alerts all show. Code
// must branch on a problem's kind, never on its text.
//
// Problems are not stored. They are derived from the current state on each request, so a problem disappears with its
// cause. `not_reloaded` is derived from the last reload, so it lasts until the next one.

import TextOutput

/// Something that is wrong with an address, a node, or a host, and how to fix it.
public struct Problem: Codable, Sendable, Hashable, CustomStringConvertible {
  public var kind: Kind
  public var severity: Severity
  /// The node that has the problem. Nil if the problem concerns all nodes, or is part of a node's report about itself.
  public var node: String?
  /// The affected virtual router; nil if the problem is not specific to one.
  public var virtualRouter: String?
  /// The affected IP address, without a prefix length.
  public var address: String?
  /// Anything else that the problem is about: a node, a tracker, an interface, a file, or a setting.
  public var subject: String?
  /// The sender whose packets the node `subject` does not receive; nil for all other problems.
  public var peer: String?
  /// One sentence, without the node and the fix: `proxy fails: connection refused`.
  public var text: String
  /// Why the problem matters, if `text` does not say so.
  public var consequence: String?
  public var fix: Fix

  public init(
    _ kind: Kind, severity: Severity = .warning, node: String? = nil, virtualRouter: String? = nil,
    address: String? = nil, subject: String? = nil, _ text: String, advice: String? = nil
  ) {
    self.kind = kind
    self.severity = severity
    self.node = node
    self.virtualRouter = virtualRouter
    self.address = address
    self.subject = subject
    self.text = text
    fix = Fix(advice: advice, commands: [])
  }

  /// The subject of a ``Kind/firewall`` that refuses the UDP datagrams between the nodes as well as VRRP.
  public static let allPackets = "VRRP and UDP"

  /// The text, and the advice in parentheses.
  public var sentence: String {
    guard let advice = fix.advice else { return text }
    return "\(text) (\(advice))"
  }

  /// The node and the sentence: `web1: drained by an admin (vipctl resume)`
  public var description: String {
    guard let node else { return sentence }
    return "\(node): \(sentence)"
  }

  enum CodingKeys: String, CodingKey {
    case kind, severity, node, address, subject, peer, text, consequence, fix
    case virtualRouter = "virtual_router"
  }

  public enum Severity: String, Codable, Sendable, Hashable, CaseIterable {
    /// The finding is only informational: everything works.
    case note
    /// No address is known to fail, but the next failure may cause an outage.
    case warning
    /// Something on a host does not work. Only `vipctl doctor` finds these, and does not know whether clients notice.
    case error
    /// An address fails, or may fail.
    case critical
  }

  /// What an admin can do about a problem.
  ///
  /// People paste commands during an outage, and a diagnosis can be wrong. So a command only shows something, or adds
  /// something that does no harm where it was not needed. Any other change is described in words.
  public struct Fix: Codable, Sendable, Hashable {
    /// What to change, in words.
    public var advice: String?
    /// Harmless shell commands, to run in this order. If `advice` is set, their output shows whether it applies.
    public var commands: [String]
    /// Where to run the commands; nil for the host that reports the problem.
    public var host: String?
  }

  /// The identifier by which code and alerts tell problems apart. Not an enum, because a node may report kinds that the
  /// program that reads them does not know yet.
  public struct Kind: RawRepresentable, Codable, Sendable, Hashable, ExpressibleByStringLiteral {
    public var rawValue: String

    public init(rawValue: String) { self.rawValue = rawValue }
    public init(stringLiteral: String) { rawValue = stringLiteral }
  }
}

extension [Problem] {
  /// The most severe problems first, and otherwise in the same order.
  public var worstFirst: [Problem] {
    Problem.Severity.allCases.reversed().flatMap { severity in filter { $0.severity == severity } }
  }

  /// The problems for display: a problem that several nodes report in the same words appears once, and its `node` names
  /// them all.
  public var merged: [Problem] {
    func withoutNode(_ problem: Problem) -> Problem {
      var common = problem
      common.node = nil
      common.fix.host = nil
      return common
    }
    let groups = Dictionary(grouping: self, by: withoutNode)
    return map(withoutNode).uniqued.map { common in
      let alike = groups[common] ?? []
      let nodes = alike.compactMap(\.node).uniqued
      let hosts = alike.compactMap(\.fix.host).uniqued
      var problem = common
      problem.node = nodes.isEmpty ? nil : nodes.inWords
      // Name no host if this host has the problem too, because the commands can then be run here.
      problem.fix.host = hosts.count == alike.count ? hosts.inWords : nil
      return problem
    }
  }
}

// MARK: - What vipd concludes about its cluster

extension Problem.Kind {
  public static let noHolder: Self = "no_holder"
  public static let severalHolders: Self = "several_holders"
  /// The holder's host lacks one of the addresses.
  public static let missingAddress: Self = "missing_address"
  /// A standby's configuration has an address that the holder's configuration lacks.
  public static let orphanedAddress: Self = "orphaned_address"
  /// The holder's service has failed, and no other node is better.
  public static let unhealthyHolder: Self = "unhealthy_holder"
  /// With `verify`: no standby reaches the address.
  public static let unreachable: Self = "unreachable"
  /// With `verify`: only some standbys, or only some attempts, reach the address.
  public static let partlyReachable: Self = "partly_reachable"
  /// No node has ever reached the address, so `verify` itself may be misconfigured.
  public static let neverReached: Self = "never_reached"
  /// This node has lost its network, and knows nothing of the others.
  public static let cutOff: Self = "cut_off"
  /// The successor is healthy, but not ready to take over, for example because it receives no advertisements.
  public static let unreadyStandby: Self = "unready_standby"
  /// With `failover: true`: no node has been able to connect to the port on a healthy standby for a minute.
  public static let closedPort: Self = "closed_port"
  /// The nodes do not all use the same cluster file.
  public static let differentFiles: Self = "different_files"
  public static let silentNode: Self = "silent_node"
  /// A peer is connected only by VRRP: it runs no vipd, or both transports (UDP and Ethernet) are blocked.
  public static let plainVRRP: Self = "plain_vrrp"
  /// Another node's messages arrive, but one of the two nodes lacks the other one's cluster key.
  public static let wrongKey: Self = "wrong_key"
  /// A peer's messages arrive, and show that the peer receives no messages from the reporting node.
  public static let unheardNode: Self = "unheard_node"
  /// The check for a database's primary passes on more than one node.
  public static let severalPrimaries: Self = "several_primaries"
  public static let stoppedNode: Self = "stopped_node"
  /// Another node's vipd has restarted ten times within a minute, and last less than a minute ago.
  public static let crashLoop: Self = "crash_loop"
  /// Another node's clock differs from this host's.
  public static let clockSkew: Self = "clock_skew"
}

// MARK: - What a node knows about itself

extension Problem.Kind {
  public static let drainedNode: Self = "drained_node"
  /// With `failover: true`: the node ranks behind the healthy ones, because the standbys could not connect to it.
  public static let demoted: Self = "demoted"
  /// A health check fails.
  public static let tracker: Self = "tracker"
  /// A health check has stopped running, and keeps its last result.
  public static let stalledTracker: Self = "stalled_tracker"
  /// A hook that is retried is failing: an HTTP request, or a script with `retry`.
  public static let failedHook: Self = "failed_hook"
  /// A hook that runs only once has failed.
  public static let failedScript: Self = "failed_script"
  /// An entry of `alerts` could not be delivered, and is being retried.
  public static let failedAlert: Self = "failed_alert"
  /// The node does not participate in the election, or only as the last resort.
  public static let blocked: Self = "blocked"
  /// A packet filter of this host drops VRRP.
  public static let firewall: Self = "firewall"
  /// The host does not have the address that the cluster file gives its node.
  public static let nodeAddress: Self = "node_address"
  /// The kernel does not send advertisements, for another reason than a packet filter.
  public static let notSent: Self = "not_sent"
  /// The host has a virtual address that vipd did not add.
  public static let unmanagedAddress: Self = "unmanaged_address"
  /// A /32 or /128 is on another interface than its network.
  public static let misplacedAddress: Self = "misplaced_address"
  /// A route of a virtual router cannot be added.
  public static let route: Self = "route"
  /// Connections cannot be kept or forwarded.
  public static let connections: Self = "connections"
  /// The kernel's table for connection tracking is nearly full.
  public static let connectionTracking: Self = "connection_tracking"
  /// The cluster file cannot be used, or does not fit the host.
  public static let clusterFile: Self = "cluster_file"
  /// vipd does not use the latest cluster file.
  public static let notReloaded: Self = "not_reloaded"
  /// vipd can no longer open the cluster file or a key file, which it needs at its next start.
  public static let unreadableFile: Self = "unreadable_file"
  /// The cluster file has a change that a reload cannot apply.
  public static let restartNeeded: Self = "restart_needed"
  /// keepalived runs on the same host as vipd.
  public static let keepalived: Self = "keepalived"
  public static let swarm: Self = "swarm"
  public static let splitBrain: Self = "split_brain"
  /// Advertisements are lost in one direction.
  public static let oneWay: Self = "one_way"
  /// Like ``oneWay``, if the two nodes hear each other only on another network. Only the nodes' reports have this kind.
  public static let silentNetwork: Self = "silent_network"
  /// A standby receives the holder's Ethernet frames, but neither its advertisements nor its UDP datagrams.
  public static let noIPContact: Self = "no_ip_contact"
  /// Like ``noIPContact``, from a node that does exchange UDP with a third one. Only the nodes' reports have this kind.
  public static let isolatedPeer: Self = "isolated_peer"
  /// Another router's advertisements do not match this node's configuration.
  public static let peerMismatch: Self = "peer_mismatch"
  public static let addressConflict: Self = "address_conflict"
  /// This node has no cluster key, so it is a plain VRRP router.
  public static let noKey: Self = "no_key"
  /// Other users can read the cluster key, or a token.
  public static let exposedSecret: Self = "exposed_secret"
  /// The disk for the state and the history is full or read-only.
  public static let stateDisk: Self = "state_disk"
  /// Another program is using the UDP port for the messages between nodes.
  public static let portInUse: Self = "port_in_use"
}

// MARK: - What only `vipctl doctor` finds

extension Problem.Kind {
  public static let interface: Self = "interface"
  public static let bond: Self = "bond"
  public static let capabilities: Self = "capabilities"
  public static let nonlocalBind: Self = "ip_nonlocal_bind"
  public static let reversePathFilter: Self = "rp_filter"
  public static let networkManager: Self = "network_manager"
  public static let foreignVRID: Self = "foreign_vrid"
  public static let peerUnreachable: Self = "peer_unreachable"
  public static let peerUnreadable: Self = "peer_unreadable"
  public static let peerVersion: Self = "peer_version"
  public static let peerInterval: Self = "peer_interval"
  public static let peerAddresses: Self = "peer_addresses"
  public static let peerChecksum: Self = "peer_checksum"
  public static let addressInUse: Self = "address_in_use"
  /// This host's clock was set, or stops while the host sleeps.
  public static let clock: Self = "clock"
  /// Nodes were silent for long enough that another one took over, and then returned.
  public static let silences: Self = "silences"
  public static let daemon: Self = "daemon"
  /// A check that could not run.
  public static let notChecked: Self = "not_checked"
}

extension Problem {
  /// The condition in the advice for a restart that moves the addresses, as one with a changed cluster file does.
  public static let restartCondition = "if the node is the holder, first check that its successor is ready"
}
