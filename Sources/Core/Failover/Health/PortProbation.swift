import NetworkTypes
import RouterTypes
import VRRP

/// A switch port may forward only many seconds after its link is up. A node behind it hears no holder, and takes over.
/// When the port opens, that node must lose against the real holder, whatever its priority: otherwise it would defeat
/// the failback delay and `preempt: false`.
///
/// So a node that takes over without having heard any other host is on probation, and advertises a very low priority: 1
/// for the worst node, 2 for the next, and so on. If all nodes are on probation after a reboot of the switch, the best
/// one still wins. The interface's packet counter cannot show that the port is open, because even a blocked port
/// delivers spanning tree frames (BPDUs).
public struct PortProbation: Sendable {
  /// When the probation ends; nil if the node advertises its real priority.
  public private(set) var end: Instant?

  /// The maximum length of a probation. Spanning tree blocks a port for up to 50 s: Max Age, and twice Forward Delay.
  /// IEEE 802.1D §8.10.2
  static let maxBlockedTime = Duration.seconds(60)

  /// Starts, shortens, or ends the probation.
  ///
  /// - Parameter hasHeardNobody: whether no other host was heard since VRRP's link came up, although there are members
  ///   on the link that would reply to probes.
  mutating func update(
    _ configuration: VirtualRouterConfiguration, isHolder: Bool, hasHeardNobody: Bool, at now: Instant
  ) {
    let applies = configuration.preemption.protectsLowerPriority && configuration.priority != .addressOwner
    guard applies, isHolder else {
      end = applies && hasHeardNobody ? now + Self.maxBlockedTime : nil
      return
    }
    // Once another host is heard, the port is open, so end the probation within two intervals. That is long enough to
    // receive the real holder's next advertisement, and too short for a plain peer to preempt this node.
    if let end, !hasHeardNobody { self.end = min(end, now + configuration.interval.duration * 2) }
    _ = end.takeIfDue(at: now)
  }

  /// The highest priority that this node may advertise: during the probation, one more than the number of peers with a
  /// lower priority; otherwise 255.
  func limit(for priority: Priority, in configuration: VirtualRouterConfiguration) -> UInt8 {
    guard end != nil else { return .max }
    let worsePeers = configuration.families[0].peers.compactMap(\.healthyPriority).count { $0 < priority }
    return UInt8(clamping: worsePeers + 1)
  }
}
