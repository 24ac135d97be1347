import NetworkTypes

/// Finds the healthy standbys whose port has been closed for a minute, so that the status can warn before an address
/// moves there. ``ClosedStandbyRule`` is faster, but leaves out nodes without a health check.
///
/// The minute counts only while the standby is healthy. Otherwise a node that returns from a reboot or from maintenance
/// would raise the warning until the next port survey.
public struct ClosedPortWatch: Sendable {
  private static let minDuration = Duration.seconds(60)

  /// A node in one virtual router.
  public struct Standby: Sendable, Hashable {
    public let node: String
    public let virtualRouter: String

    public init(node: String, virtualRouter: String) {
      self.node = node
      self.virtualRouter = virtualRouter
    }
  }

  private var closedSince: [Standby: Instant] = [:]
  /// The standbys whose minute had passed at the last update.
  public private(set) var confirmed: Set<Standby> = []

  /// Whether any port is closed. The caller must then update about once a second, even if the status does not change.
  public var isCounting: Bool { !closedSince.isEmpty }

  mutating func update(closed: [Standby], at now: Instant) {
    let earlier = exchange(&closedSince, with: [:])
    for standby in closed {
      closedSince[standby] = earlier[standby] ?? now
    }
    confirmed = Set(closedSince.filter { now - $0.value >= Self.minDuration }.keys)
  }
}
