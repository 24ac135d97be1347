// The bodies of the control API's short responses: errors and confirmations.

/// The body of a response that reports an error: `{"error": "…"}`.
public struct ControlFailure: Codable, Sendable, Hashable, Error, CustomStringConvertible {
  /// The message, in the form `subject: cause (remedy)`
  public var error: String
  /// What may become true within seconds, so that the same command succeeds: `port 443 is open on web2`. The command has
  /// changed nothing. Nil for other errors.
  public var awaitedCondition: String?

  public init(_ error: String) { self.error = error }

  enum CodingKeys: String, CodingKey {
    case error
    case awaitedCondition = "awaited_condition"
  }

  public var description: String { error }
}

/// The body of the response to a successful command: `{"message": "…"}`.
public struct ControlConfirmation: Codable, Sendable, Hashable {
  public var message: String
  /// The names of the virtual routers that a move has chosen; nil for other commands.
  public var virtualRouters: [String]?
  /// The warnings about the file that a reload has applied, one line each; nil for other commands.
  public var warnings: [String]?

  public init(_ message: String, virtualRouters: [String]? = nil, warnings: [String]? = nil) {
    self.message = message
    self.virtualRouters = virtualRouters
    self.warnings = warnings
  }

  enum CodingKeys: String, CodingKey {
    case message, warnings
    case virtualRouters = "virtual_routers"
  }
}
