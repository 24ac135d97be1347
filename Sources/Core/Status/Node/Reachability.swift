import NetworkTypes

/// One node's result of `verify` for one virtual router.
public struct Reachability: Codable, Sendable, Hashable {
  public enum Result: String, Codable, Sendable, Hashable {
    case unknown
    /// At least one of the last two attempts succeeded.
    case reachable
    /// At least one of the last two attempts succeeded, but attempts fail repeatedly.
    case unreliable
    /// The last two attempts have failed.
    case unreachable
  }

  public var result = Result.unknown
  /// Why attempts fail (`port 443 times out`), or why the result is unknown.
  public var detail: String?
  /// Whether any attempt has succeeded, even before this vipd started. If none has, `verify` may be misconfigured.
  public var hasSucceeded = false
  /// When the present outage began, in seconds since 1970; nil if there is none.
  public var outageBegan: Int?
  /// The result of trying the same port on the other nodes. With `failover: true`, a standby sets it while it cannot
  /// connect to the addresses, and the holder then sets it too. Otherwise it is nil.
  public var outageSurvey: OutageSurvey?
  /// The addresses that did not answer in the last failed attempt; nil unless attempts fail.
  public var failedAddresses: [IPAddress]?
  /// Nil without `failover: true`, or without a recent result.
  public var portSurvey: PortSurvey?
  /// See ``PacketLoss/percent``.
  public var lossPercent: Int?

  enum CodingKeys: String, CodingKey {
    case result, detail
    case hasSucceeded = "has_succeeded"
    // Other versions of vipd and vipctl use this name, so it differs from the property's.
    case outageSurvey = "cross_check"
    case failedAddresses = "failed_addresses"
    case portSurvey = "port_survey"
    case outageBegan = "outage_began"
    case lossPercent = "loss_percent"
  }

  public var isFailure: Bool { result == .unreachable || result == .unreliable }

  /// What a node reports while it lacks its own network.
  var withoutFailure: Reachability {
    var reported = isFailure ? Reachability(hasSucceeded: hasSucceeded, outageSurvey: outageSurvey) : self
    reported.portSurvey = portSurvey?.updated(liveNodes: [])
    reported.lossPercent = nil
    return reported
  }

  /// The result as these nodes see it: `port 443 times out from web2`.
  public func sentence(from nodes: String) -> String {
    switch result {
    case .reachable: "reachable from \(nodes)"
    case .unreachable: "\(detail ?? "it fails") from \(nodes)"
    case .unreliable: "\(detail ?? "it fails") repeatedly from \(nodes)"
    case .unknown: "\(nodes) cannot verify it: \(detail ?? "no result yet")"
    }
  }
}

/// A ``PortSurvey`` that was made while a standby cannot connect to a virtual address. It distinguishes a broken holder
/// from a broken standby.
public struct OutageSurvey: Codable, Sendable, Hashable {
  /// The nodes that accept connections to the same port on their own addresses.
  public var openNodes: [String]

  public init(openNodes: [String]) { self.openNodes = openNodes }

  enum CodingKeys: String, CodingKey {
    case openNodes = "open_nodes"
  }
}
