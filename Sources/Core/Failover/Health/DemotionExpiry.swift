import NetworkTypes
import VRRP

/// Ends this node's demotions without an admin: after ten minutes, once its checks pass and another node can connect to
/// its port.
///
/// An open port alone is not enough, because an overloaded node recovers as soon as the clients have left, so the
/// addresses would flap. Time alone is not enough, because the addresses would return to a port that is still closed.
public struct DemotionExpiry: Sendable {
  private static let minDuration = Duration.seconds(600)

  /// What is known about this node in a virtual router in which it is demoted.
  public struct Evidence: Sendable {
    /// Without this condition, a check that fails on all nodes would let this node take the addresses while unhealthy.
    var checksPass: Bool
    /// Whether another node can connect to the verified port on this node's own address.
    var isPortOpen: Bool

    public init(checksPass: Bool, isPortOpen: Bool) {
      self.checksPass = checksPass
      self.isPortOpen = isPortOpen
    }
  }

  /// When each demotion was first seen. This is not saved, so a restart of vipd restarts the ten minutes.
  private var demotedSince: [VRID: Instant] = [:]

  public init() {}

  /// Returns the virtual routers in which this node's demotion must end now.
  ///
  /// - Parameter demotions: the evidence for each virtual router in which this node is demoted, as holder or standby.
  public mutating func evaluate(_ demotions: [VRID: Evidence], at now: Instant) -> [VRID] {
    let earlier = exchange(&demotedSince, with: [:])
    var expired: [VRID] = []
    for (vrid, evidence) in demotions {
      let since = earlier[vrid] ?? now
      demotedSince[vrid] = since
      if now - since >= Self.minDuration, evidence.checksPass, evidence.isPortOpen { expired.append(vrid) }
    }
    return expired.sorted()
  }
}
