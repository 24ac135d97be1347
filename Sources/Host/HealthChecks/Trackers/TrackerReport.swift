// The result of a tracker's checks, for `vipctl status` and for the node's priority.
//
// A tracker goes down after `fall` failed checks in a row, and up after `rise` successful ones.

import Configuration
import NetworkTypes
import TextOutput

/// The state of one tracker after its latest check.
public struct TrackerReport: Codable, Sendable, Hashable {
  public var name: String
  /// The key of the cluster file: `process`, `script`, …
  public var kind: String
  /// The state after `rise` and `fall`. Nil until the first check has finished, or the second if the first has timed
  /// out.
  public var isUp: Bool?
  /// The latest check in one line of at most 200 characters, free of control characters: `pid 812`,
  /// `exit status 1: “connection refused”`, `timed out after 500ms, process group killed`.
  public var detail: String
  /// Whether the service is being stopped on purpose, and may still finish its open connections.
  public var isStopping = false
  /// Why a failed check is less bad than it looks; nil for an ordinary failure, and while all is well.
  public var benignCause: BenignCause?
  /// How the server has rejected the latest HTTP check; nil for all other results.
  public var rejection: Rejection?
  /// The status with which the latest HTTP check has failed. Nil for other results.
  var httpStatus: Int?
  /// The URL to which a proxy has redirected the latest HTTP check, which has passed on that.
  public var redirect: String?
  /// True if a script has failed for a known cause that calls for no other user, such as a missing file.
  public var needsNoPrivileges: Bool?
  /// Whether the check could not run, so that nothing is known about the service. Only vipd sets it, never a helper.
  public var isHelperFault: Bool = false
  /// The number in a file, which is added to the priority while the tracker is up; nil for other trackers.
  public var dynamicWeight: Int?
  /// The end of a script's output, without control characters and cut like the detail, but longer; nil if there was
  /// none.
  public var output: String?
  public var lastCheckDuration: Duration?
  /// When the latest check began; nil before the first result, and in the report of a single run.
  public var lastCheckBegin: Instant?
  /// Consecutive successful checks; 0 after a failure.
  public var successes = 0
  /// Consecutive failed checks; 0 after a success.
  public var failures = 0
  /// All checks since the tracker was started.
  public var checks = 0
  /// The number of checks that timed out.
  public var timeouts = 0
  /// The verdict of the last check that was counted.
  private var verdict: CheckResult.Verdict?

  private enum CodingKeys: String, CodingKey {
    case name, kind, isUp, detail, isStopping, dynamicWeight, output, lastCheckDuration, lastCheckBegin
    case successes, failures, checks, timeouts, verdict, rejection, httpStatus, redirect, needsNoPrivileges
    // During an upgrade, the daemon and its helpers may differ in version, so no key may be renamed.
    case benignCause = "excuse"
  }

  /// A harmless reason for a failed check. It changes what an admin reads, and never the election.
  public enum BenignCause: String, Codable, Sendable, Hashable {
    /// The Swarm runs the service on other nodes.
    case elsewhere
    /// The Swarm's managers do not answer. Containers continue to serve then.
    case noQuorum
  }

  /// A failure of an HTTP check that a working server causes too, if the check's options are wrong.
  public enum Rejection: String, Codable, Sendable, Hashable {
    /// A status from 400 to 499. RFC 9110 §15.5
    case clientError
    case tlsError
  }

  /// The report before the first check.
  public init(pending tracker: ClusterConfiguration.Tracker) {
    name = tracker.name.rawValue
    kind = tracker.kind.key
    detail = "not checked yet"
  }
}

/// The result of a single check, before `rise` and `fall` are applied.
struct CheckResult: Sendable, Hashable {
  /// The number of characters of a script's output that are kept.
  private static let maxOutputLength = 500

  enum Verdict: Codable, Sendable, Hashable { case success, failure, timeout }

  let verdict: Verdict
  /// One clean line; see ``TrackerReport/detail``.
  let detail: String
  /// See ``TrackerReport/dynamicWeight``.
  let dynamicWeight: Int?
  /// See ``TrackerReport/output``.
  let output: String?
  /// See ``TrackerReport/isStopping``.
  let isStopping: Bool
  /// See ``TrackerReport/benignCause``.
  var benignCause: TrackerReport.BenignCause?
  /// See ``TrackerReport/rejection``.
  let rejection: TrackerReport.Rejection?
  /// See ``TrackerReport/httpStatus``.
  let httpStatus: Int?
  /// See ``TrackerReport/redirect``.
  var redirect: String?
  /// See ``TrackerReport/needsNoPrivileges``.
  var needsNoPrivileges: Bool?

  init(
    _ verdict: Verdict, _ detail: String, dynamicWeight: Int? = nil, output: String? = nil, isStopping: Bool = false,
    rejection: TrackerReport.Rejection? = nil, httpStatus: Int? = nil
  ) {
    self.rejection = rejection
    self.httpStatus = httpStatus
    self.isStopping = isStopping
    self.verdict = verdict
    self.detail = oneLine(detail)
    self.dynamicWeight = dynamicWeight
    self.output = output.map { oneLine($0, limit: Self.maxOutputLength) }
  }
}

extension TrackerReport {
  /// How many results in a row are each reported, because an admin may be watching after a change.
  private static let eagerChecks: Int = 5
  /// How far the counters in vipd's status may lag behind.
  private static let maxCounterAge: Duration = .seconds(5)

  /// Where the guide has a `location` for nginx that reaches the application.
  public static let loginAdvice: String = "see \"Check past a login\" in /usr/share/doc/vipd/guides/HealthChecks.md"

  /// What to change if the check itself is wrong; nil unless the server has rejected it. Other nodes get only the first
  /// 200 characters.
  ///
  /// The check must fail everywhere: a correct failover serves clients too. `status` comes last, because a check that
  /// accepts the proxy's own refusal passes while the application is dead.
  public var advice: String? {
    guard let rejection else { return nil }
    let lastResort = "add the code to `status` only if your application itself sends it"
    let cure =
      switch (rejection, httpStatus) {
      case (.tlsError, _): "set its `host` or `verify: false`"
      case (.clientError, 401): "\(Self.loginAdvice); \(lastResort)"
      case (.clientError, 403): "allow loopback in the web server, or correct the check's `host`; \(lastResort)"
      case (.clientError, _): "correct its `url` or `host`; \(lastResort)"
      }
    return "if the check fails on every node although clients are served, \(cure)"
  }

  /// Why the tracker is in its state. While `rise` counts, that is not the result of the last check alone.
  public func explanation(rise: Int) -> String {
    guard isUp == false, successes > 0 else { return detail }
    return "it is recovering, and has passed \(successes) of the \(rise) checks that `rise` requires"
  }

  /// Whether the last check has timed out.
  public var hasTimedOut: Bool { verdict == .timeout }

  /// Whether the last check has timed out, and the one before it has not failed.
  var hasUnconfirmedTimeout: Bool { hasTimedOut && failures == 1 }

  /// Whether this report has nothing new for vipd but its counters, and those of `earlier` are recent enough.
  func repeats(_ earlier: TrackerReport) -> Bool {
    guard let begin = lastCheckBegin, let earlierBegin = earlier.lastCheckBegin else { return false }
    // While `rise` or `fall` counts, the streak is that of the other state.
    let streak = isUp == true ? successes : failures
    guard streak > Self.eagerChecks, begin - earlierBegin < Self.maxCounterAge else { return false }
    var updated = earlier
    updated.lastCheckBegin = lastCheckBegin
    updated.lastCheckDuration = lastCheckDuration
    updated.successes = successes
    updated.failures = failures
    updated.checks = checks
    return updated == self
  }

  /// Whether a result differs from the last one that was counted.
  func contradicts(_ result: CheckResult) -> Bool { result.verdict != verdict }

  /// Copies a result's details into the report, without counting the result for `rise` or `fall`.
  mutating func update(with result: CheckResult) {
    detail = result.detail
    output = result.output
    rejection = result.rejection
    httpStatus = result.httpStatus
    redirect = result.redirect
    needsNoPrivileges = result.needsNoPrivileges
    isStopping = result.isStopping
    // Until `rise` checks have passed, the last failure is why the tracker is down.
    if result.verdict != .success || isUp == true { benignCause = result.benignCause }
    // A failed check has no weight. The last weight applies as long as the tracker is up.
    if result.verdict == .success { dynamicWeight = result.dynamicWeight }
  }

  /// Adds the result of a check. The first one decides alone. After that, `fall` consecutive failures mark the tracker
  /// as down, and `rise` consecutive successes mark it as up.
  ///
  /// A single timeout decides nothing: a busy or paused host causes one although its service works.
  mutating func record(_ result: CheckResult, of tracker: ClusterConfiguration.Tracker, took duration: Duration) {
    let isSuccess = result.verdict == .success
    successes = isSuccess ? successes + 1 : 0
    failures = isSuccess ? 0 : failures + 1
    verdict = result.verdict
    if !hasUnconfirmedTimeout {
      switch isUp {
      case nil: isUp = isSuccess
      case true?: isUp = failures < tracker.fall
      case false?: isUp = successes >= tracker.rise
      }
    }
    update(with: result)
    lastCheckDuration = duration
    checks += 1
    if result.verdict == .timeout { timeouts += 1 }
  }
}
