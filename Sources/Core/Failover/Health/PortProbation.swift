// A switch port may forward only many seconds after its link is up. A node behind it hears no holder, and takes over.
// When the port opens, that node must lose against the real holder, whatever its priority: otherwise it would defeat
// the failback delay and `preempt: false`.
//
// So a node that takes over without having heard any other host advertises only its rank, counted from the worst node.
// If all nodes are in that state after a reboot of the switch, the best one still wins. An interface's packet counter
// proves nothing, because a blocked port delivers BPDUs.

import NetworkTypes
import RouterTypes
import VRRP

public struct PortProbation: Sendable {
  /// When the probation ends; nil if the node advertises its real priority.
  public private(set) var end: Instant?

  /// Spanning tree blocks a port for up to 50 s: Max Age, and twice Forward Delay. IEEE 802.1D §8.10.2
  private static let maxBlockedTime = Duration.seconds(60)

  /// - Parameter hasHeardNobody: whether no other host was heard since VRRP's network has had link, although the
  ///   members' hosts would answer.
  mutating func update(
    _ configuration: VirtualRouterConfiguration, isHolder: Bool, hasHeardNobody: Bool, at now: Instant
  ) {
    let applies = configuration.preemption.protectsLowerPriority && configuration.priority != .addressOwner
    guard applies, isHolder else {
      end = applies && hasHeardNobody ? now + Self.maxBlockedTime : nil
      return
    }
    // Long enough for the real holder's next advertisement, and too short for a plain peer to preempt this node.
    if let end, !hasHeardNobody { self.end = min(end, now + configuration.interval.duration * 2) }
    _ = end.takeIfDue(at: now)
  }

  /// The most that a node with this priority advertises.
  func limit(for priority: Priority, in configuration: VirtualRouterConfiguration) -> UInt8 {
    guard end != nil else { return .max }
    let worsePeers = configuration.families[0].peers.compactMap(\.healthyPriority).count { $0 < priority }
    return UInt8(clamping: worsePeers + 1)
  }
}
