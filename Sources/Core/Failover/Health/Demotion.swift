/// Records that the other nodes could not connect to this one, in one virtual router.
public struct Demotion: Codable, Sendable, Hashable {
  /// The raw values are in the state file.
  public enum Kind: String, Codable, Sendable {
    /// The node was the holder, and its port was closed on its own address too. An open port shows the repair.
    case closedHolder = "closed_holder"
    /// The node was the holder, and only the virtual address failed. No survey can show the repair.
    case unreachableHolder = "unreachable_holder"
    /// The node was a standby. See ``ClosedStandbyRule``.
    case closedStandby = "closed_standby"
    /// What is left of ``unreachableHolder`` after its expiry. The node has its full priority again, and replaces a
    /// holder that fails, but not one that works.
    case expired
  }

  /// The explanation for admins, such as `10.0.10.39 was unreachable: port 443 times out from web2 and web3`.
  public var cause: String
  private var storedKind: Kind?

  public var kind: Kind { storedKind ?? .closedHolder }

  /// The keys in the state file, which never change.
  private enum CodingKeys: String, CodingKey {
    case cause
    case storedKind = "kind"
  }

  public init(_ kind: Kind = .closedHolder, cause: String) {
    self.cause = cause
    storedKind = kind == .closedHolder ? nil : kind
  }

  /// What is left when ``DemotionExpiry`` ends this demotion; nil if the open port has shown a repair.
  public var afterExpiry: Demotion? { kind == .unreachableHolder ? Demotion(.expired, cause: cause) : nil }

  /// The demotion of a standby to whose port, such as `port 443`, no other node can connect.
  public static func closedStandby(port: String) -> Demotion {
    Demotion(.closedStandby, cause: "no other node can connect to \(port) there")
  }

  /// A routine `vipctl resume` must not send the addresses to a port that is still closed. Only `--force` does.
  public var endsWithResume: Bool { kind != .closedStandby }

  /// Whether the node still has the role for which the demotion was decided.
  func applies(toHolder isHolder: Bool) -> Bool {
    switch kind {
    case .closedHolder, .unreachableHolder: isHolder
    case .closedStandby: !isHolder
    case .expired: true
    }
  }
}
