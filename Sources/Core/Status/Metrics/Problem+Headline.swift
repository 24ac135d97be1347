// Describes a problem for alerts and for the first line of the status. The wording stays the same for as long as the
// problem lasts.

import ProblemTypes
import TextOutput

extension Problem {
  /// Whether this problem says that no packets at all arrive at its node.
  var isAboutReceivingNothing: Bool { kind == .oneWay && subject == nil && virtualRouter == nil }

  /// Whether this problem of the summary says that some nodes do not hear each other at all on one address's network.
  public var isAboutSilentNetwork: Bool { kind == .oneWay && address != nil }

  /// The problem in a few words, without details that change.
  ///
  /// - Parameter nodes: all nodes that have this problem, if they should be named together.
  func headline(among addresses: [AddressSummary], on nodes: [String] = []) -> String {
    let node = node ?? "a node"
    let all = nodes.isEmpty ? node : nodes.inWords
    let summary = addresses.first { $0.virtualRouter == virtualRouter }
    let isFromVerify = [.unreachable, .partlyReachable, .neverReached].contains(kind)
    let title = isFromVerify ? summary?.affectedTitle : summary?.title
    let concernsOneAddress = [.addressConflict, .orphanedAddress, .unmanagedAddress, .missingAddress, .nodeAddress]
      .contains(kind)
    let address = (concernsOneAddress ? address : title ?? address) ?? "an address"
    let subjectAndSpace = if let subject { subject + " " } else { "" }
    return switch kind {
    case .noHolder, .orphanedAddress: "no node holds \(address)"
    case .missingAddress: "\(address) is not held: its holder lacks it"
    case .unhealthyHolder: "\(address) is unhealthy: its health check fails"
    case .unreachable: "\(address) is unreachable from the standbys"
    case .partlyReachable: "\(address) answers only some probes from the standbys"
    case .neverReached: "\(address) has never answered the standbys"
    case .stateDisk: "\(node) cannot save vipd's state"
    case .severalHolders, .splitBrain: "two nodes hold \(address)"
    case .severalPrimaries: "two nodes are the primary of the database at \(address)"
    case .cutOff: "\(node) has lost its network"
    case .unreadyStandby: "the successor for \(address) is not ready"
    case .closedPort: "\(subject ?? "the port") is closed on \(all)"
    case .silentNode: "\(all) \(nodes.count > 1 ? "do" : "does") not answer"
    case .stoppedNode: "vipd is stopped on \(all)"
    case .crashLoop: "vipd keeps restarting on \(all)"
    case .plainVRRP: "no vipd messages arrive from \(all)"
    case .unheardNode: "\(subject ?? "another node") receives no vipd messages from \(node)"
    case .clockSkew: "the clock of \(node) differs from another node's"
    case .drainedNode: "\(all) \(nodes.count > 1 ? "are" : "is") drained"
    case .demoted: "\(all) \(nodes.count > 1 ? "were unreachable and are" : "was unreachable and is") demoted"
    case .tracker: "the health check \(subjectAndSpace)fails on \(all)"
    case .stalledTracker: "the health check \(subjectAndSpace)has stopped running on \(all)"
    case .failedHook, .failedScript: "a hook for \(address) fails on \(node)"
    case .failedAlert: "\(all) cannot deliver an alert"
    case .blocked: "\(node) is unable to hold \(address)"
    case .nodeAddress: "\(node) lacks its own address \(address)"
    case .firewall: "the firewall of \(node) drops its advertisements"
    case .notSent: "\(node) cannot send advertisements"
    case .oneWay where isAboutReceivingNothing: "\(node) receives no packets"
    case .oneWay where isAboutSilentNetwork: "advertisements for \(address) do not reach \(subject ?? node)"
    case .oneWay: "advertisements do not reach \(subject ?? node)"
    case .noIPContact: "no IP packets pass between \(subject ?? "two nodes")"
    case .unmanagedAddress: "another program has added \(address) on \(node)"
    case .misplacedAddress: "\(subject ?? address) uses the wrong interface on \(all)"
    case .addressConflict: "another host claims \(address)"
    case .keepalived: "keepalived runs alongside vipd on \(node)"
    case .route: "\(node) cannot add a route for \(address)"
    case .connections: "\(node) cannot keep open connections"
    case .connectionTracking: "the connection tracking table of \(node) is nearly full"
    case .clusterFile: "the cluster file does not match the host of \(node)"
    case .notReloaded: "\(node) does not use its latest cluster file"
    case .unreadableFile: "vipd can no longer open \(subject ?? "a file") on \(all)"
    case .restartNeeded: "vipd needs a restart on \(all)"
    case .differentFiles: "the nodes have different configurations"
    case .swarm: "the service \(subjectAndSpace)runs on no node"
    case .peerMismatch: "\(node) receives advertisements that do not match its cluster file"
    case .noKey: "\(node) has no cluster key"
    case .wrongKey: "messages from \(node) have a different cluster key"
    case .exposedSecret: "other users on \(node) can read a vipd secret"
    case .portInUse: "another program is using vipd's UDP port on \(node)"
    default: "\(node) reports a problem of the kind \(kind.rawValue)"
    }
  }
}
