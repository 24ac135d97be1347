import Configuration
import NetworkTypes
import Status

/// What `vipctl apply` needs of a node's status. An unprivileged daemon writes that, so it never names a host to
/// connect to.
struct DaemonState: Codable, Sendable {
  /// A virtual router in which the node takes part, as the node sees it.
  struct Router: Codable, Sendable {
    var name: String
    var addresses: [String]
    var holders: [String]
    /// Why clients may get no answer; nil if nothing speaks against it.
    var fault: String?
    /// Whether that fault is that no node reaches the addresses.
    var isUnreachable: Bool = false
    /// How bad that fault is.
    var state: AddressSummary.State = .held
    /// Whether some node reaches the addresses in spite of it.
    var isReached: Bool = false
    /// Whether the holder is new, or its hooks still run.
    var isInTransition: Bool = false

    /// Whether this earlier view has a fault that is at least as bad as that of a later one.
    func excuses(_ later: Router) -> Bool {
      let hasBecomeUnreachable: Bool = isReached && later.isUnreachable
      return fault != nil && state <= later.state && !hasBecomeUnreachable
    }

    /// A change may rename a virtual router, or replace its addresses.
    func isSame(asNamed other: String, with others: [String]) -> Bool {
      name == other || addresses.contains(where: others.contains)
    }
  }

  var node: String
  var path: String
  /// The digest of the file that is in effect.
  var digest: String
  var membership: Membership
  var keyFingerprint: String?
  /// The nodes whose hellos arrive, which proves a shared key.
  var liveNodes: [String] = []
  var routers: [Router] = []
  var hooks: [HookStatus] = []
  /// Whether the node is healthy, and each address has a ready successor.
  var isReady: Bool = true
  /// Whether the node's own checks and probes have run since the recheck.
  var hasNewEvidence: Bool = true
  /// What `vipctl wait` would wait for, if it had begun with the recheck.
  var waitReason: String?
}

extension DaemonState {
  /// - Parameter recheck: the daemon's uptime at the recheck; nil if there was none.
  init(_ status: NodeStatus, recheck: Duration?) {
    let addresses: [AddressSummary] = status.summary.addresses
    let membership = Membership(
      cluster: status.cluster, virtualAddresses: Set(addresses.flatMap(\.addresses)),
      otherNodes: Set(status.peers.map(\.address)))
    self.init(
      node: status.node, path: status.configuration.file, digest: status.configuration.digest, membership: membership,
      keyFingerprint: status.fingerprint, hooks: status.hooks)
    liveNodes = status.nodes.filter(\.isAlive).map(\.node)
    routers = addresses.map(Router.init)
    isReady = status.health.isHealthy && status.drain == nil && addresses.allSatisfy { $0.isReady && $0.state >= .held }
    guard let recheck else { return }
    hasNewEvidence = status.hasOwnEvidence(since: recheck)
    waitReason = WaitCommand.lines(for: status.waitReasons(since: recheck, plainNodes: [])).first
  }
}

extension DaemonState.Router {
  fileprivate init(_ address: AddressSummary) {
    self.init(name: address.virtualRouter, addresses: address.addresses, holders: address.holders)
    let awaitsProbes: Bool = address.hasJustMoved && address.outsideView != nil
    isInTransition = address.areHooksUnfinished || awaitsProbes
    guard address.state < .held else { return }
    fault = "\(address.affectedTitle) is \(address.stateInWords)"
    state = address.state
    isReached = address.outsideView?.hasResponse == true
    guard let view = address.outsideView, view.state?.isFailure == true else { return }
    fault = "`verify` fails for \(address.affectedTitle): \(view.sentence)"
    isUnreachable = !view.hasResponse
  }
}

/// What shows the cluster to which a host belongs.
struct Membership: Codable, Sendable {
  var cluster: String
  var virtualAddresses: Set<String>
  /// The addresses of the nodes, without the host's own.
  var otherNodes: Set<String>

  /// Whether `file` continues this cluster. It may rename the cluster, or replace its addresses, but not both.
  func isContinued(by file: ClusterConfiguration) -> Bool {
    let new = Membership(of: file, onHostWith: [])
    if !virtualAddresses.isDisjoint(with: new.virtualAddresses) { return true }
    return cluster == new.cluster
      && (otherNodes.isEmpty && file.nodes.count == 1 || !otherNodes.isDisjoint(with: new.otherNodes))
  }
}

extension Membership {
  /// Link-local virtual addresses prove nothing, because each link has its own.
  init(of file: ClusterConfiguration, onHostWith own: Set<String>) {
    self.init(
      cluster: file.name, virtualAddresses: Set(file.virtualAddresses.filter { !$0.isLinkLocal }.map(\.description)),
      otherNodes: Set(file.nodes.flatMap(\.addresses).map(\.description)).subtracting(own))
  }
}
