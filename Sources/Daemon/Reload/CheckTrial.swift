import Configuration
import ControlAPI
import HealthChecks
import TextOutput

/// Judges the first result of a health check that a new cluster file adds, changes, or makes stricter.
struct CheckTrial {
  let check: ClusterConfiguration.Tracker
  /// Nil if the helper has not reported in time.
  var report: TrackerReport?
  /// Whether the check passes in the file that is in effect; nil if that file does not have it.
  var wasUp: Bool?
  /// Whether the new file makes the check count more for addresses that this node holds.
  var isStricterOnHolder: Bool = false
  /// The services of a drained node may be stopped for maintenance.
  var isDrained: Bool = false

  private var passes: Bool { report?.isUp == true }

  private var isMeantToFail: Bool {
    guard let report, report.isUp == false, !report.isHelperFault else { return false }
    let isElsewhere = check.isPrimary || report.benignCause == .elsewhere
    let hasExcuse = isDrained || isElsewhere
    return hasExcuse && wasUp != true
  }

  /// Whether the check is a reason to refuse the file.
  var makesThingsWorse: Bool {
    guard !passes, !isMeantToFail else { return false }
    return wasUp != false || isStricterOnHolder
  }

  var result: ReloadPlan.Check {
    ReloadPlan.Check(name: check.name.rawValue, passes: passes, text: "tracker \(check.name) \(verdict)")
  }

  private var redirectWarning: String? {
    guard case .http(let http) = check.kind,
      let site = report?.redirect.flatMap(ClusterConfiguration.HTTPCheck.init(url:))
    else { return nil }
    let harm: String = "only on a redirect, which the proxy also sends while the site is down"
    return printable("\(harm) (\(http.cure(forRedirectTo: site)))")
  }

  private var verdict: String {
    if passes { return redirectWarning.map { "passes, but \($0)" } ?? "passes" }
    var detail = report?.detail ?? "it has no result"
    let hasKnownCause: Bool = report?.isHelperFault == true || report?.needsNoPrivileges == true
    if !hasKnownCause, let advice = check.privilegeAdvice { detail += " (\(advice))" }
    if isMeantToFail { return "does not pass on this node: \(detail)" }
    return "\(makesThingsWorse ? "now" : "still") fails: \(detail)"
  }
}
