/// The standbys of one virtual router that clients probably cannot reach, although the election would choose them.
///
/// The status finds them in the nodes' reports. Only `vipctl drain` and `vipctl move` act on them, by refusing.
public struct HandoverRisks: Sendable, Equatable {
  /// What the status says about each such standby, by its name: `port 443 is closed on web2`.
  public var warnings: [String: String]
  /// The healthy standbys to suggest in their place.
  public var alternatives: [String]

  public init(warnings: [String: String] = [:], alternatives: [String] = []) {
    self.warnings = warnings
    self.alternatives = alternatives
  }
}
