// Reports whether a virtual router's hooks have completed for this node's current role.

import ProblemTypes
import RouterTypes
import TextOutput

/// The progress of one virtual router's hooks on this node.
public struct HookStatus: Codable, Sendable, Hashable {
  public var virtualRouter: String
  /// The target role: `active`, `backup`, `fault`, or `stop`.
  public var role: String
  /// Whether all hooks have succeeded.
  public var isDone: Bool
  /// Time since the role began or, if a hook began to fail later, since that failure.
  @Seconds public var since: Duration
  /// What has failed in the last attempt, with its last line of output.
  public var failure: String?
  /// What has failed among the hooks that run only once, with its last line of output.
  public var warning: String?

  enum CodingKeys: String, CodingKey {
    case role, failure, warning
    case virtualRouter = "virtual_router"
    case isDone = "done"
    case since = "since_seconds"
  }

  /// Whether the first attempt is still running.
  public var isRunning: Bool { !isDone && failure == nil }
}

extension HookStatus {
  public init(_ virtualRouter: String, role: String, _ progress: HookProgress, since: Duration) {
    self.init(
      virtualRouter: virtualRouter, role: role, isDone: progress.isDone, since: since, failure: progress.failure,
      warning: progress.warning)
  }

  var scriptProblem: Problem? {
    guard let warning else { return nil }
    return Problem(
      .failedScript, virtualRouter: virtualRouter, "\(virtualRouter): a hook failed in the \(role) role: \(warning)",
      advice: "it will run again at the next role change")
  }

  /// The problem for `failure`:
  /// `ingress: failing since 2026-03-01 02:16 UTC, as active: notify /usr/local/bin/assign: exit status 22`
  func problem(wallClock: Duration) -> Problem? {
    guard let failure else { return nil }
    return Problem(
      .failedHook, virtualRouter: virtualRouter,
      "\(virtualRouter): failing since \((wallClock - since).clockTime), as \(role): \(failure)")
  }
}
