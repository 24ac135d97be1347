// How far the hooks of one virtual router have come with the node's present role. Each helper reports this value, and
// the election and the status read the sum of them.

public struct HookProgress: Codable, Sendable, Hashable {
  /// Whether a hook has not finished its first attempt.
  public var isRunning: Bool
  /// Whether a script runs for the first time since a takeover, and so may be restarting the service.
  public var isTakeoverScriptRunning = false
  /// Why a hook has failed that will be tried again.
  public var failure: String?
  /// Why a script has failed that runs only once.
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
  /// Also the progress of a node without hooks.
  public static let done = HookProgress()

  /// Whether nothing is left to do for the role.
  public var isDone: Bool { !isRunning && failure == nil }

  private static let maxReportedCauses = 4

  /// The first few causes in one line; nil if there are none.
  public static func summary(of causes: [String]) -> String? {
    causes.isEmpty ? nil : causes.prefix(maxReportedCauses).joined(separator: "; ")
  }
}
