import NetworkTypes
import RouterTypes

/// Finds the healthy standbys whose port has been closed for a minute, so that the status can warn before an address
/// moves there. The election does not read this.
///
/// The minute counts only while the standby is healthy. Otherwise a node that returns from a reboot or from maintenance
/// would raise the warning until the next ``PortSurvey``.
public struct ClosedPortWatch: Sendable {
  private static let minDuration = Duration.seconds(60)

  /// A node in one virtual router.
  public struct Standby: Sendable, Hashable {
    var node: String
    var virtualRouter: String
  }

  private var closedSince: [Standby: Instant] = [:]
  /// The standbys whose minute had passed at the last update.
  public private(set) var confirmed: Set<Standby> = []

  public init() {}

  /// Whether any port is closed. The caller must then update about once a second, even if the status does not change.
  public var isCounting: Bool { !closedSince.isEmpty }

  public mutating func update(with view: ClusterView, at now: Instant) {
    let earlier = exchange(&closedSince, with: [:])
    for standby in view.cluster.local.elections.flatMap(view.cluster.closedStandbys) {
      closedSince[standby] = earlier[standby] ?? now
    }
    confirmed = Set(closedSince.filter { now - $0.value >= Self.minDuration }.keys)
  }
}

extension ClusterReports {
  /// The healthy standbys whose port is closed at the moment.
  func closedStandbys(in election: ElectionState) -> [ClosedPortWatch.Standby] {
    guard election.failsOver, !election.followsPrimary else { return [] }
    // Unless the holder's own address accepts connections, the service may listen only on the virtual address.
    guard election.holders.allSatisfy({ portState(of: $0, in: election.name) == .open }) else { return [] }
    return reportedRoles(of: election.name)
      .filter { $0.isHealthyStandby && portState(of: $0.node, in: election.name) == .closed }
      .map { ClosedPortWatch.Standby(node: $0.node, virtualRouter: election.name) }
  }
}
