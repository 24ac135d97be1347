// Says what each kind of problem that vipd reports means. A new kind gets an entry, and a place in one of the ranks.

// MARK: - Ranks

// The first line of the status names the earliest kind in these lists as the cause.
extension Problem.Kind {
  /// The problems that put an address in doubt.
  public static let doubts: [Self] = [
    .splitBrain, .addressConflict, .unmanagedAddress, .partlyReachable, .neverReached,
  ]
  /// The problems that keep a node from taking over, with causes before their effects.
  public static let nodeFaults: [Self] = [
    .silentNode, .stoppedNode, .crashLoop, .firewall, .nodeAddress, .blocked, .tracker, .demoted, .drainedNode,
  ]
  /// All other problems. Their order does not matter.
  static let unranked: [Self] = [
    .noHolder, .severalHolders, .missingAddress, .orphanedAddress, .unhealthyHolder, .unreachable, .cutOff,
    .unreadyStandby, .closedPort, .differentFiles, .plainVRRP, .wrongKey, .unheardNode, .severalPrimaries, .clockSkew,
    .stalledTracker, .failedHook, .failedScript, .failedAlert, .notSent, .misplacedAddress, .route, .connections,
    .connectionTracking, .clusterFile, .notReloaded, .unreadableFile, .restartNeeded, .keepalived, .swarm, .oneWay,
    .silentNetwork, .noIPContact, .isolatedPeer, .peerMismatch, .noKey, .exposedSecret, .stateDisk, .portInUse,
    .withheldFailback, .lostRoute, .refusedAddress, .wrongCard,
  ]
}

// MARK: - What vipd concludes about its cluster

extension Problem.Kind {
  public static let noHolder = Self(
    "no_holder", headline: { "no node holds \($0.addresses)" }, why: "clients get no answer", commands: .anywhere([]))
  public static let severalHolders = Self(
    "several_holders", headline: { "two nodes hold \($0.addresses)" }, why: mayReachEither,
    commands: .anywhere([Problem.showAdvertisements]))
  /// The holder's host lacks one of the addresses.
  public static let missingAddress = Self(
    "missing_address", headline: { "\($0.address) is not held: its holder lacks it" }, why: mayGetNoAnswer,
    commands: .here(["ip -brief link"]), isCriticalOnHolder: true,
    followsFrom: { problem, other in
      let isClustersVerdict = other.kind == problem.kind && other.node == nil
      return problem.node != nil && isClustersVerdict && other.virtualRouter == problem.virtualRouter
    })
  /// A standby's configuration has an address that the holder's configuration lacks.
  public static let orphanedAddress = Self(
    "orphaned_address", headline: { "no node holds \($0.address)" }, why: "clients get no answer")
  /// The holder's service has failed, and no other node is better.
  public static let unhealthyHolder = Self(
    "unhealthy_holder", headline: { "\($0.addresses) is unhealthy: its health check fails" }, why: mayGetNoAnswer,
    commands: .anywhere([]))
  /// With `verify`: no standby reaches the address.
  public static let unreachable = Self(
    "unreachable", headline: { "\($0.unanswered) is unreachable from the standbys" }, why: mayGetNoAnswer)
  /// With `verify`: only some standbys, or only some attempts, reach the address.
  public static let partlyReachable = Self(
    "partly_reachable", headline: { "\($0.unanswered) answers only some probes from the standbys" },
    why: mayGetNoAnswer)
  /// No node has ever reached the address, so `verify` itself may be misconfigured.
  public static let neverReached = Self(
    "never_reached", headline: { "\($0.unanswered) has never answered the standbys" }, why: mayGetNoAnswer)
  /// This node has lost its network, and knows nothing of the others.
  public static let cutOff = Self(
    "cut_off", headline: { "\($0.node) has lost its network" }, why: "the others cannot reach this node",
    commands: .anywhere(["ip -brief address"]))
  /// The successor is healthy, but not ready to take over, for example because it receives no advertisements.
  public static let unreadyStandby = Self(
    "unready_standby", headline: { "the successor for \($0.addresses) is not ready" },
    why: "if the holder fails now, clients may get no answer", commands: .anywhere([]),
    followsFrom: { problem, other in other.isAboutLostAdvertisements && other.subject == problem.subject })
  /// With `failover: true`: no node can connect to the port on a standby, or could on a holder that is now alone.
  public static let closedPort = Self(
    "closed_port", headline: { "\($0.subject ?? "the port") is closed on \($0.nodes)" },
    why: "clients may get no answer while that node holds the address",
    commands: .anywhere(["ss --listening --tcp --numeric"]),
    followsFrom: { problem, other in
      let isWorse = other.kind == problem.kind && other.severity == .critical && problem.severity != .critical
      return isWorse && other.virtualRouter == problem.virtualRouter
    })
  /// The nodes do not all use the same cluster file.
  public static let differentFiles = Self(
    "different_files", headline: { _ in "the nodes have different configurations" },
    why: "the cluster may behave differently after a failover")
  public static let silentNode = Self(
    "silent_node", headline: { "\($0.nodes) \($0.isPlural ? "do" : "does") not answer" }, why: mayNotTakeOver,
    commands: .serviceStatus)
  /// A peer is connected only by VRRP: it runs no vipd, or both transports (UDP and Ethernet) are blocked.
  public static let plainVRRP = Self(
    "plain_vrrp", headline: { "no vipd messages arrive from \($0.nodes)" }, why: mayNotTakeOver,
    commands: .serviceStatus)
  /// Another node's messages arrive, but one of the two nodes lacks the other one's cluster key.
  public static let wrongKey = Self(
    "wrong_key", headline: { "messages from \($0.node) have a different cluster key" }, why: cannotCommunicate,
    commands: .anywhere(["vipctl status --details"]))
  /// A peer's messages arrive, and show that the peer receives no messages from the reporting node.
  public static let unheardNode = Self(
    "unheard_node", headline: { "\($0.subject ?? "another node") receives no vipd messages from \($0.node)" },
    why: mayBeUnable, isMutual: true)
  /// The check for a database's primary passes on more than one node.
  public static let severalPrimaries = Self(
    "several_primaries", headline: { "two nodes are the primary of the database at \($0.addresses)" },
    why: "both may accept writes", commands: .anywhere([]))
  public static let stoppedNode = Self(
    "stopped_node", headline: { "vipd is stopped on \($0.nodes)" }, why: mayNotTakeOver, commands: .serviceStatus)
  /// Another node's vipd has restarted ten times within a minute, and last less than a minute ago.
  public static let crashLoop = Self(
    "crash_loop", headline: { "vipd keeps restarting on \($0.nodes)" }, why: mayBeUnable)
  /// Another node's clock differs from this host's.
  public static let clockSkew = Self(
    "clock_skew", headline: { "the clock of \($0.node) differs from another node's" },
    why: "the nodes' logs cannot be compared")
}

// MARK: - What a node knows about itself

extension Problem.Kind {
  public static let drainedNode = Self(
    "drained_node", headline: { "\($0.nodes) \($0.isPlural ? "are" : "is") drained" },
    why: "it does not replace an unhealthy holder, nor, after --force, a dead one",
    commands: .anywhere(["vipctl history"]))
  /// With `failover: true`: the node ranks behind the healthy ones, because the standbys could not connect to it.
  public static let demoted = Self(
    "demoted",
    headline: { "\($0.nodes) \($0.isPlural ? "were unreachable and are" : "was unreachable and is") demoted" },
    why: "it takes over only if no healthy node can", commands: .anywhere(["vipctl history"]))
  /// The node's demotion has expired, but nothing shows that it was repaired.
  public static let withheldFailback = Self(
    "withheld_failback", headline: { "\($0.node) was unreachable, and does not take \($0.addresses) back" },
    why: "if it is still broken, a failover to it causes an outage", commands: .anywhere(["vipctl history"]))
  /// A host lacks a default route that it has had since its boot.
  public static let lostRoute = Self(
    "lost_route", headline: { "\($0.nodes) \($0.isPlural ? "have" : "has") lost the default route" },
    why: "clients behind a router get no answer while that node holds the address", commands: .here(["ip route"]))
  /// vipd has started with a file that a reload had refused for this address.
  public static let refusedAddress = Self(
    "refused_address", headline: { "another host has the new address \($0.address)" },
    why: "it is left out until that host no longer answers", commands: .here(["vipctl reload --dry-run"]))
  /// A health check fails.
  public static let tracker = Self(
    "tracker", headline: { "\($0.named("the health check")) fails on \($0.nodes)" },
    why: "a node with a failed health check takes over only if no healthy node can", commands: .healthCheck)
  /// A health check has stopped running, and keeps its last result.
  public static let stalledTracker = Self(
    "stalled_tracker", headline: { "\($0.named("the health check")) has stopped running on \($0.nodes)" },
    why: "the check's last result still decides which node holds the address")
  /// A hook that is retried is failing: an HTTP request, or a script with `retry`.
  public static let failedHook = Self(
    "failed_hook", headline: { "a hook for \($0.addresses) fails on \($0.node)" }, why: "its work may be incomplete",
    isCriticalOnHolder: true)
  /// A hook that runs only once has failed.
  public static let failedScript = Self(
    "failed_script", headline: { "a hook for \($0.addresses) fails on \($0.node)" }, why: "its work may be incomplete")
  /// An entry of `alerts` could not be delivered, and is being retried.
  public static let failedAlert = Self(
    "failed_alert", headline: { "\($0.nodes) cannot deliver an alert" }, why: "you may not be told of an outage")
  /// The node does not participate in the election, or only as the last resort.
  public static let blocked = Self(
    "blocked", headline: { "\($0.node) is unable to hold \($0.addresses)" }, why: mayBeUnable)
  /// A packet filter of this host drops VRRP.
  public static let firewall = Self(
    "firewall", headline: { "the firewall of \($0.node) drops its advertisements" }, why: mayBeUnable)
  /// The host does not have the address that the cluster file gives its node.
  public static let nodeAddress = Self(
    "node_address", headline: { "\($0.node) lacks its own address \($0.address)" }, why: mayBeUnable,
    commands: .anywhere(["ip -brief address"]))
  /// The kernel does not send advertisements, for another reason than a packet filter.
  public static let notSent = Self(
    "not_sent", headline: { "\($0.node) cannot send advertisements" }, why: mayBeUnable)
  /// The host has a virtual address that vipd did not add.
  public static let unmanagedAddress = Self(
    "unmanaged_address", headline: { "another program has added \($0.address) on \($0.node)" },
    why: "clients may reach that host while another node is the holder", commands: .here(["ip -brief address"]),
    doubt: .addressOnStandby)
  /// A /32 or /128 is on another interface than its network.
  public static let misplacedAddress = Self(
    "misplaced_address", headline: { "\($0.subject ?? $0.addresses) uses the wrong interface on \($0.nodes)" },
    why: "clients may get no answer, especially after a failover")
  /// A route of a virtual router cannot be added.
  public static let route = Self(
    "route", headline: { "\($0.node) cannot add a route for \($0.addresses)" }, why: mayBeUnable)
  /// Connections cannot be kept or forwarded.
  public static let connections = Self(
    "connections", headline: { "\($0.node) cannot keep open connections" },
    why: "open connections break when an address moves", commands: .here(["vipctl explain connections"]))
  /// The kernel's table for connection tracking is nearly full.
  public static let connectionTracking = Self(
    "connection_tracking", headline: { "the connection tracking table of \($0.node) is nearly full" },
    why: "when it is full, the kernel may drop new connections")
  /// The cluster file cannot be used, or does not fit the host.
  public static let clusterFile = Self(
    "cluster_file", headline: { "the cluster file does not match the host of \($0.node)" }, why: mayBeUnable)
  /// vipd does not use the latest cluster file.
  public static let notReloaded = Self(
    "not_reloaded", headline: { "\($0.node) does not use its latest cluster file" },
    why: "vipd keeps the previous configuration", commands: .fileCheck)
  /// vipd can no longer open the cluster file or a key file, which it needs at its next start.
  public static let unreadableFile = Self(
    "unreadable_file", headline: { "vipd can no longer open \($0.subject ?? "a file") on \($0.nodes)" },
    why: "vipd works now, but needs this file after a reboot or an upgrade", commands: .anywhere([]))
  /// The cluster file has a change that a reload cannot apply.
  public static let restartNeeded = Self(
    "restart_needed", headline: { "vipd needs a restart on \($0.nodes)" }, why: "vipd keeps the previous configuration",
    commands: .anywhere([]))
  /// keepalived runs on the same host as vipd.
  public static let keepalived = Self(
    "keepalived", headline: { "keepalived runs alongside vipd on \($0.node)" },
    why: "keepalived takes the clients away from the holder when it announces the address")
  /// A Swarm service has no task. Any node's report counts: the holder may be a worker, which cannot see that.
  public static let swarm = Self(
    "swarm", headline: { "\($0.named("the service")) runs on no node" }, why: mayGetNoAnswer, doubt: .virtualRouter,
    isCriticalOnHolder: true)
  public static let splitBrain = Self(
    "split_brain", headline: { "two nodes hold \($0.addresses)" }, why: mayReachEither,
    commands: .anywhere([Problem.showAdvertisements]), doubt: .virtualRouter, isMutual: true,
    followsFrom: { problem, other in other.kind == .severalHolders && other.virtualRouter == problem.virtualRouter })
  /// Advertisements are lost in one direction.
  public static let oneWay = Self(
    "one_way",
    headline: { terms in
      if terms.problem.isAboutReceivingNothing { return "\(terms.node) receives no packets" }
      let network = terms.problem.isAboutSilentNetwork ? " for \(terms.addresses)" : ""
      return "advertisements\(network) do not reach \(terms.subject ?? terms.node)"
    },
    why: mayBeUnable, doubt: .wholeHolder, isMutual: true)
  /// Like ``oneWay``, if the two nodes hear each other only on another network. Only the nodes' reports have this kind.
  public static let silentNetwork = Self(
    "silent_network", headline: { "advertisements for \($0.addresses) do not reach \($0.subject ?? $0.node)" },
    why: mayBeUnable)
  /// A standby receives the holder's Ethernet frames, but neither its advertisements nor its UDP datagrams.
  public static let noIPContact = Self(
    "no_ip_contact", headline: { "no IP packets pass between \($0.subject ?? "two nodes")" },
    why: "clients may not reach the node at fault, and the election ignores that")
  /// Like ``noIPContact``, from a node that does exchange UDP with a third one. Only the nodes' reports have this kind.
  public static let isolatedPeer = Self(
    "isolated_peer", headline: { "no IP packets reach \($0.subject ?? $0.node)" }, why: mayBeUnable)
  /// Like ``noIPContact``, if the packets do reach the standby, but on another interface than that of VRRP.
  public static let wrongCard = Self(
    "wrong_card", headline: { "the holder's packets reach \($0.node) on the wrong network card" }, why: mayBeUnable)
  /// Another router's advertisements do not match this node's configuration.
  public static let peerMismatch = Self(
    "peer_mismatch", headline: { "\($0.node) receives advertisements that do not match its cluster file" },
    why: mayBeUnable, isMutual: true)
  public static let addressConflict = Self(
    "address_conflict", headline: { "another host claims \($0.address)" }, why: mayReachEither,
    commands: .anywhere(["ip -brief address"]), doubt: .address, isMutual: true,
    followsFrom: { problem, other in other.kind == .severalHolders && other.address == problem.address })
  /// This node has no cluster key, so it is a plain VRRP router.
  public static let noKey = Self(
    "no_key", headline: { "\($0.node) has no cluster key" }, why: cannotCommunicate, commands: .anywhere([]))
  /// Other users can read the cluster key, or a token.
  public static let exposedSecret = Self(
    "exposed_secret", headline: { "other users on \($0.node) can read a vipd secret" },
    why: "a user who has the key can move the addresses", commands: .anywhere([]))
  /// The disk for the state and the history is full or read-only.
  public static let stateDisk = Self(
    "state_disk", headline: { "\($0.node) cannot save vipd's state" },
    why: "failover works without it, but a drained node may take the address back after a restart",
    commands: .anywhere([]))
  /// Another program is using the UDP port for the messages between nodes.
  public static let portInUse = Self(
    "port_in_use", headline: { "another program is using vipd's UDP port on \($0.node)" }, why: mayBeUnable)
}

// MARK: - Consequences that several kinds share

private let mayGetNoAnswer: String = "clients may get no answer"
private let mayReachEither: String = "clients may reach either one"
private let mayNotTakeOver: String = "it may not take over if the holder fails"
let mayBeUnable: String = "it may not be able to take over, or to hold its addresses"
private let cannotCommunicate: String =
  "the nodes cannot communicate, so moves are slower, and a broken standby goes unnoticed"
