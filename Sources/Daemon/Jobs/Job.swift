// What the process that reads packets asks of a helper, and what it gets back. `Security.md` has the design.
//
// A job is a state, not an event: a helper that was started again gets all jobs again. A job has no commands, only the
// digest of a part of the cluster file, which the helper reads itself. So a vipd that an attacker controls cannot
// choose what runs.
//
// After an upgrade, a running vipd may start a helper of the next version. So a version may add cases and optional
// properties, and never changes one. `HelperFormatTests` has the messages of the last release.

import Configuration
import HealthChecks
import HookScheduling
import NetworkTypes
import RouterTypes
import Status

/// What vipd asks a helper to do until further notice. The names of cases and labels are JSON keys.
enum Job: Codable, Sendable {
  /// Repeat a health check, and report its results.
  ///
  /// - Parameters:
  ///   - wasUp: the state that an earlier helper has reported. `rise` and `fall` continue from there.
  ///   - mesh: the service in Swarm's routing mesh that the tracker checks, if any.
  ///   - isQuiet: whether results that only repeat the last ones may be left out.
  case tracker(digest: String, wasUp: Bool?, mesh: MeshService?, isQuiet: Bool? = nil)
  /// Run the tracker job or the port survey with the given ID now. That job reports the result.
  case recheck(of: String)
  /// Connect to the addresses of a virtual router once a second, except to those that no node is meant to hold yet.
  case verify(digest: String, except: [IPAddress]? = nil)
  /// Connect to the port of `verify` on the other nodes' own addresses once a second.
  case outageSurvey(digest: String)
  /// Connect to the port of `verify` on the other nodes' own addresses every ten seconds, and once a second on those
  /// of the live nodes where it is closed.
  case portSurvey(digest: String, liveNodes: [String]?)
  /// Bring the hooks of a virtual router to a role.
  case follow(TargetRole)
  /// Deliver a message to an entry of `alerts`, once. Without a message, the job only keeps the helper running, so that
  /// it still knows the entry after a faulty edit of the cluster file.
  case alert(digest: String, AlertMessage?)
  /// Report the services in the routing mesh every few seconds.
  case mesh
  /// Keep a copy of the cluster file with this digest, which is now in effect. There is no result.
  case keepFile(digest: String)

  private enum CodingKeys: String, CodingKey {
    case tracker, recheck, verify, portSurvey, follow, alert, mesh, keepFile
    case outageSurvey = "crossCheck"
  }

  enum Result: Codable, Sendable {
    case tracker(TrackerReport)
    case attempt(
      ConnectionAttempt, outageSurvey: OutageSurvey?, failedAddresses: [IPAddress]?, timedOut: [IPAddress]? = nil,
      begin: Instant?)
    case outageSurvey(OutageSurvey)
    /// `begin` is that of the last survey of all nodes.
    case portSurvey(PortSurvey, begin: Instant?)
    case hooks(HookProgress)
    /// The alert was delivered.
    case delivered
    /// The services in the routing mesh; nil if the Swarm does not respond now.
    case mesh([MeshService]?)
    /// The job has failed for this reason, and is tried again. Only an alert has `retryAfter`, the delay that its
    /// receiver has asked for.
    case failed(String, retryAfter: Duration? = nil)

    private enum CodingKeys: String, CodingKey {
      case tracker, attempt, portSurvey, hooks, delivered, mesh, failed
      case outageSurvey = "crossCheck"
    }

    private enum AttemptCodingKeys: String, CodingKey {
      case _0, failedAddresses, timedOut, begin
      case outageSurvey = "crossCheck"
    }
  }

  /// The job that the next helper gets if the present helper ends after reporting `result`.
  func continued(after result: Result) -> Job {
    switch (self, result) {
    case (.tracker(let digest, _, let mesh, let isQuiet), .tracker(let report)):
      return .tracker(digest: digest, wasUp: report.isUp, mesh: mesh, isQuiet: isQuiet)
    case (.follow(var target), _):
      target.isDone = result.hookProgress?.isDone == true
      return .follow(target)
    default: return self
    }
  }
}

extension Job.Result {
  /// - Parameter failure: nil if the alert was delivered.
  init(ofAlert failure: HookFailure?) {
    self = failure.map { .failed($0.cause, retryAfter: $0.retryAfter) } ?? .delivered
  }

  /// The minimum time until the next attempt. It is limited, because a script may have taken control of the helper.
  var retryAfter: Duration {
    guard case .failed(_, let delay?) = self else { return .zero }
    return min(max(delay, .zero), HookFailure.maxRetryAfter)
  }

  /// Nil for the results of other jobs than ``Job/follow(_:)``.
  var hookProgress: HookProgress? {
    switch self {
    case .failed(let failure, _): HookProgress(failure: failure)
    case .hooks(let progress): progress
    case .tracker, .attempt, .outageSurvey, .portSurvey, .delivered, .mesh: nil
    }
  }
}

/// One message in either direction.
struct JobMessage<Content: Codable & Sendable>: Codable, Sendable {
  var id: String
  /// A number that distinguishes a job, and its results, from an earlier job with the same ID.
  var serial: Int
  /// The job or its result. Nil ends the job.
  var content: Content?
}

/// What every version can read of a message.
struct JobHeader: Decodable, Sendable, Hashable {
  var id: String
  var serial: Int
}
