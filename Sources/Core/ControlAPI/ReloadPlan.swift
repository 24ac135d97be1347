/// What a reload does on one node, or would do: the result of trying a cluster file there.
public struct ReloadPlan: Codable, Sendable, Hashable {
  public enum Verdict: String, Codable, Sendable {
    /// The file and the keys are those that are in effect.
    case unchanged
    case accepted
    /// The file would make things worse. Only `--force` applies it.
    case refused
  }

  /// The first result of a health check that the file adds, changes, or makes stricter.
  public struct Check: Codable, Sendable, Hashable {
    public var name: String
    public var passes: Bool
    /// The result in words: `tracker site now fails: connection refused`.
    public var text: String

    public init(name: String, passes: Bool, text: String) {
      self.name = name
      self.passes = passes
      self.text = text
    }
  }

  public var node: String
  public var verdict: Verdict = .accepted
  /// What differs from the file in effect, one phrase each.
  public var changes: [String] = []
  /// The keys that differ, with their values unless those may be a secret. Only a dry run has them.
  public var settings: [String] = []
  public var checks: [Check] = []
  /// The moves of addresses that the file causes once all nodes have it, one phrase each.
  public var moves: [String] = []
  /// What the file would make worse.
  public var refusals: [String] = []
  /// Whether some changes take effect only when vipd is restarted.
  public var needsRestart: Bool = false
  /// The warnings about the file, one line each.
  public var warnings: [String] = []

  public init(node: String) { self.node = node }

  enum CodingKeys: String, CodingKey {
    case node, verdict, changes, settings, checks, moves, refusals, warnings
    case needsRestart = "needs_restart"
  }

  /// The plan for an admin, without the warnings.
  public var lines: [String] {
    guard verdict != .unchanged else { return ["a reload would change nothing"] }
    let outcomes = checks.map(\.text) + (moves.isEmpty ? ["no address would move"] : moves)
    let label = verdict == .refused ? "refused" : "forced"
    return changes + settings + outcomes.filter { !refusals.contains($0) } + refusals.map { "\(label): \($0)" }
  }
}
