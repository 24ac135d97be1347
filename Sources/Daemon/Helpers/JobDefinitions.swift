// Finds what a job means in the cluster file. A helper runs nothing else, whatever vipd sends.

import Configuration
import ControlAPI
import Glibc
import HealthChecks
import HookScheduling

/// The parts of the cluster file that jobs refer to. A look-up reads the file again if it finds nothing, and throws if
/// it still finds nothing, or if the job is not for this kind of helper.
struct JobDefinitions {
  private let kind: HelperKind
  private let source: ClusterSource
  /// The cluster's name.
  private(set) var cluster = ""
  // The keys of these tables are the digests that jobs carry.
  private var trackers: [String: ClusterConfiguration.Tracker] = [:]
  private var verifications: [String: ClusterConfiguration.Verification] = [:]
  private var virtualRouters: [String: ClusterConfiguration.VirtualRouterEntry] = [:]
  private var alerts: [String: ClusterConfiguration.Program] = [:]

  /// Reads the file, which may be readable only until the helper drops its privileges.
  init(for kind: HelperKind, in source: ClusterSource) {
    self.kind = kind
    self.source = source
    try? read()
  }

  var dockerSockets: [String] {
    trackers.values.compactMap(\.kind.engineSocket) + [ClusterConfiguration.DockerCheck.standardSocket]
  }

  mutating func tracker(_ digest: String) throws(ControlFailure) -> ClusterConfiguration.Tracker {
    if trackers[digest] == nil { try read() }
    guard let tracker = trackers[digest], HelperKind(for: tracker) == kind else { throw fileMismatch }
    return tracker
  }

  mutating func verification(_ digest: String) throws(ControlFailure) -> ClusterConfiguration.Verification {
    if verifications[digest] == nil { try read() }
    guard let verification = verifications[digest], kind == .checks else { throw fileMismatch }
    return verification
  }

  mutating func alert(_ digest: String) throws(ControlFailure) -> ClusterConfiguration.Program {
    if alerts[digest] == nil { try read() }
    guard let alert = alerts[digest], HelperKind(for: alert) == kind else { throw fileMismatch }
    return alert
  }

  /// The virtual router whose hooks must reach `target`.
  ///
  /// - Parameter known: the virtual router of the job's previous target. The file may have changed since.
  mutating func virtualRouter(
    for target: TargetRole, known: ClusterConfiguration.VirtualRouterEntry?
  ) throws(ControlFailure) -> ClusterConfiguration.VirtualRouterEntry {
    if let known, known.hookDigest == target.digest { return known }
    if virtualRouters[target.digest] == nil { try read() }
    // What the Active role has started must stop, even if the file was edited.
    let edited = target.isHolding ? nil : virtualRouters.values.first { $0.name.rawValue == target.virtualRouter }
    guard let router = virtualRouters[target.digest] ?? edited, kind != .docker else { throw fileMismatch }
    return router
  }

  private var fileMismatch: ControlFailure {
    ControlFailure("\(source.path): it differs from what vipd has read (vipctl reload)")
  }

  private mutating func read() throws(ControlFailure) {
    if kind == .root {
      guard geteuid() == 0 else { throw ControlFailure("not root (start vipd as root, or with its systemd units)") }
      if let problem = FileTrust().problem(with: source.path) { throw ControlFailure(problem) }
    }
    let outcome: ClusterFile.Outcome
    do throws(LoadFailure) {
      outcome = try source.outcome()
    } catch {
      throw ControlFailure(error.description)
    }
    guard let file = outcome.configuration else {
      // A helper that has seen a valid file keeps what it knows.
      if trackers.isEmpty { trackers = Self.index(outcome.validTrackers, by: \.digest) }
      throw ControlFailure("\(source.path): it has errors (vipctl check)")
    }
    cluster = file.name
    trackers = Self.index(file.trackers, by: \.digest)
    verifications = Self.index(file.virtualRouters.compactMap(file.verification(of:)), by: \.digest)
    virtualRouters = Self.index(file.virtualRouters, by: \.hookDigest)
    alerts = Self.index(file.alerts) { $0.alertDigest(inCluster: file.name) }
  }

  private static func index<Value>(_ values: [Value], by digest: (Value) -> String) -> [String: Value] {
    var table: [String: Value] = [:]
    for value in values { table[digest(value)] = value }
    return table
  }
}
