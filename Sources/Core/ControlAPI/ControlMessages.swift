// The bodies of the control API's short responses: errors and confirmations.

/// The body of a response that reports an error: `{"error": "…"}`.
public struct ControlFailure: Codable, Sendable, Hashable, Error, CustomStringConvertible {
  /// The message, in the form `subject: cause (remedy)`
  public var error: String
  /// What may become true within seconds, so that the same command succeeds: `port 443 is open on web2`. The command has
  /// changed nothing. Nil for other errors.
  public var awaitedCondition: String?
  /// What a repetition of that drain sends as `first_request`, so that a later command can cancel it.
  public var firstRequest: Int?
  /// The plan of a reload that was refused, or of a dry run that has found changes; nil for other errors.
  public var plan: ReloadPlan?

  public init(_ error: String, plan: ReloadPlan? = nil) {
    self.error = error
    self.plan = plan
  }

  enum CodingKeys: String, CodingKey {
    case error, plan
    case awaitedCondition = "awaited_condition"
    case firstRequest = "first_request"
  }

  public var description: String { error }
}

/// The body of the response to a successful command: `{"message": "…"}`.
public struct ControlConfirmation: Codable, Sendable, Hashable {
  public var message: String
  /// The names of the virtual routers that a move has chosen, or a drain has handed over; nil for other commands.
  public var virtualRouters: [String]?
  /// The warnings about the file that a reload has applied, one line each; nil for other commands.
  public var warnings: [String]?
  /// What a reload has done; nil for other commands.
  public var plan: ReloadPlan?

  public init(_ message: String, virtualRouters: [String]? = nil, plan: ReloadPlan? = nil) {
    self.message = message
    self.virtualRouters = virtualRouters
    self.plan = plan
    warnings = plan?.warnings
  }

  enum CodingKeys: String, CodingKey {
    case message, warnings, plan
    case virtualRouters = "virtual_routers"
  }
}

/// The options of `vipctl reload`.
public struct ReloadRequest: Sendable, Hashable {
  /// Whether the file is only tried.
  public var isDryRun: Bool
  /// Whether the file is applied even if it makes things worse.
  public var isForced: Bool
  /// Whether a dry run tries the staged file instead of the cluster file.
  public var isStaged: Bool
  /// Whether a forced reload only restores an earlier file. It then leaves out the addresses that another host has.
  public var isRollback: Bool
  /// Whether a dry run accepts a missing cluster key, because that is installed with the file.
  public var expectsKey: Bool
  /// The admin's login, for the history. It travels in the header ``authorHeader``, and vipd cannot verify it.
  public var author: String?

  public static let authorHeader: String = "From"

  public init(
    isDryRun: Bool = false, isForced: Bool = false, isStaged: Bool = false, isRollback: Bool = false,
    expectsKey: Bool = false, author: String? = nil
  ) {
    self.author = author
    self.expectsKey = expectsKey
    self.isDryRun = isDryRun
    self.isForced = isForced
    self.isStaged = isStaged
    self.isRollback = isRollback
  }

  /// `?dry_run=true&force=true`; empty without options.
  public var query: String {
    let options: [(String, Bool)] = [
      ("dry_run", isDryRun), ("force", isForced), ("staged", isStaged), ("rollback", isRollback),
      ("expect_key", expectsKey),
    ].filter(\.1)
    return options.isEmpty ? "" : "?" + options.map { name, _ in "\(name)=true" }.joined(separator: "&")
  }
}

/// What a `resume` ends. The raw values are the queries of its request.
public enum ResumeScope: String, Sendable {
  /// A drain, the pins, and the demotions, unless this node's port is closed.
  case usual = ""
  /// The same, whatever the other nodes' surveys say.
  case forced = "force=true"
  case onlyDrain = "only=drain"
}
