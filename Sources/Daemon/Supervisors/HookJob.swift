import Configuration
import HookScheduling
import HostTools
import NetworkTypes
import RouterTypes
import Status
import VRRP

/// What vipd has told the helpers about the hooks of one virtual router, and how far each helper has come.
struct HookJob: Sendable {
  let vrid: VRID
  let target: TargetRole
  /// When the target was set.
  let since = Instant.now()
  private var reports: [HelperKind: HookProgress] = [:]
  /// When a hook failed after all helpers had reported success; nil if that has not happened.
  private var failedSince: Instant?

  init(_ target: TargetRole, of vrid: VRID, for helpers: [HelperKind]) {
    self.vrid = vrid
    self.target = target
    for kind in helpers { reports[kind] = .running }
  }

  var helpers: [HelperKind] { HelperKind.allCases.filter { reports[$0] != nil } }
  var progress: HookProgress { HookProgress(combining: helpers.compactMap { reports[$0] }) }

  mutating func record(_ report: HookProgress, from kind: HelperKind, at now: Instant) {
    if progress.isDone, !report.isDone { failedSince = now }
    var report = report
    // A helper that was started again does not know that a script has failed.
    if report.warning == nil { report.warning = reports[kind]?.warning }
    reports[kind] = report
  }

  func status(of name: String, at now: Instant) -> HookStatus {
    HookStatus(name, role: target.role.rawValue, progress, since: now - (failedSince ?? since))
  }
}

/// The roles for which the scripts had run when vipd ended for a restart.
struct SavedHookRoles: Codable, Sendable, Hashable {
  var time: Instant
  /// The role of each virtual router, by its name.
  var roles: [String: ClusterConfiguration.Role]

  /// The keys in the state file, which never change.
  private enum CodingKeys: String, CodingKey { case time, roles }
}
