/// The progress of one virtual router's hooks for the node's current role. Each helper process reports its own value,
/// and the node and the status read the combination of them.
public struct HookProgress: Codable, Sendable, Hashable {
  /// Whether a hook has not finished its first attempt.
  public var isRunning: Bool
  /// Whether a script runs for the first time since a takeover, and so may be restarting the service.
  public var isTakeoverScriptRunning = false
  /// The error of a failed hook that will be retried.
  public var failure: String?
  /// The error of a failed script that will not be retried.
  public var warning: String?

  public init(isRunning: Bool = false, failure: String? = nil, warning: String? = nil) {
    self.isRunning = isRunning
    self.failure = failure
    self.warning = warning
  }

  /// The progress of several helpers together.
  public init(combining parts: [HookProgress]) {
    isRunning = parts.contains(where: \.isRunning)
    isTakeoverScriptRunning = parts.contains(where: \.isTakeoverScriptRunning)
    failure = Self.summary(of: parts.compactMap(\.failure))
    warning = Self.summary(of: parts.compactMap(\.warning))
  }

  public static let running = HookProgress(isRunning: true)
  /// The progress when all hooks have finished, or the node has none.
  public static let done = HookProgress()

  /// Whether nothing is left to do for the role.
  public var isDone: Bool { !isRunning && failure == nil }

  private static let maxReportedCauses = 4

  /// The first few causes in one line; nil if there are none.
  public static func summary(of causes: [String]) -> String? {
    causes.isEmpty ? nil : causes.prefix(maxReportedCauses).joined(separator: "; ")
  }
}
