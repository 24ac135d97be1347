extension Concern {
  /// What to do about a standby whose port is closed.
  public static let closedPortAdvice: String =
    "check its service and its firewall; if the service runs only on the holder, remove `failover`"

  /// All that the status and the commands say about a concern.
  public struct Words: Sendable {
    /// A few words that follow "web2, not ready:".
    public let cause: String
    /// A sentence that names the node, for a refusal.
    public let explanation: String
    public let remedy: String?
    /// What a delayed command waits for: `port 443 is open on web2`.
    public let awaited: String
  }

  public func words(about node: String) -> Words {
    func unreachable(_ cause: String, because reason: String? = nil, remedy: String, awaited: String) -> Words {
      let explanation: String = "clients may not reach \(node), because \(reason ?? cause)"
      return Words(cause: cause, explanation: explanation, remedy: remedy, awaited: awaited)
    }
    func unready(_ cause: String, remedy: String? = nil, awaited: String) -> Words {
      Words(cause: cause, explanation: "\(node) is not ready, because \(cause)", remedy: remedy, awaited: awaited)
    }
    switch self {
    case .unfit(let fault):
      return unready(fault, awaited: "\(node) is healthy")
    case .failedRun(let check):
      return unready(
        "the last run of \(check) has failed", remedy: "`vipctl status --details` on \(node) shows why",
        awaited: "\(check) passes on \(node)")
    case .lostRoute:
      return unreachable(
        "it has lost its default route",
        remedy: "restore it; if it is gone on purpose, run `vipctl resume --force` on \(node)",
        awaited: "\(node) has its default route again")
    case .noIPContact(let holder, let diagnosis, let cause):
      return unreachable(
        cause ?? "no IP packets pass between it and \(holder)", because: diagnosis, remedy: "repair \(node)",
        awaited: "IP packets pass between \(node) and \(holder)")
    case .mute(let holder):
      return unreachable(
        "no IP packets from it reach \(holder)", remedy: "repair \(node)",
        awaited: "IP packets from \(node) reach \(holder)")
    case .silentNetwork(let holder):
      return unreachable(
        "its switch port may lack the VLAN", remedy: "repair \(node)",
        awaited: "\(node) receives the advertisements of \(holder)")
    case .closedPort(let port):
      return unreachable(
        "\(port) is closed", because: "\(port) is closed on \(node)",
        remedy: "repair \(node): \(Self.closedPortAdvice)",
        awaited: "\(port) is open on \(node)")
    case .missesAdvertisements(let holder):
      return unready(
        "it does not receive the advertisements of \(holder)",
        awaited: "\(node) receives the advertisements of \(holder)")
    case .missingAddress(let address, _):
      return Words(
        cause: "its cluster file lacks \(address)",
        explanation: "\(node) would drop \(address), because its cluster file lacks it",
        remedy: "`vipctl edit` gives all nodes the same file",
        awaited: "\(node) has the holder's addresses in its file")
    case .unprovenRepair:
      return unreachable(
        "no repair was seen since its demotion", remedy: "after the repair, run `vipctl resume` on \(node)",
        awaited: "\(node) is resumed")
    case .probation:
      return unready("it has not been healthy for long enough", awaited: "\(node) has been healthy for long enough")
    case .unsurveyedPort(let port):
      return unready(
        "no other node has tested \(port) there yet", remedy: "try again; if this lasts, see `vipctl status`",
        awaited: "the nodes have tested \(port)")
    case .oldEvidence:
      return unready(
        "its checks have not all passed again yet", remedy: "`vipctl status --details` on \(node) shows them",
        awaited: "the checks of \(node) have passed again")
    }
  }
}
