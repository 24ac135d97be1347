import Configuration
import ControlAPI
import Glibc
import HealthChecks
import HookScheduling

/// Finds what a job means in the cluster file. A helper runs nothing else, whatever vipd sends.
///
/// Three versions of the file count: the one in effect, the one on disk, and the one that `vipctl apply` has staged. A
/// look-up reads the disk again if it finds nothing, and throws if it still finds nothing, or if the job is not for this
/// kind of helper.
struct JobDefinitions {
  private let kind: HelperKind
  private let source: ClusterSource
  private let keptFile: KeptFile?
  private var inEffect: Version?
  private var onDisk: Version?
  private var staged: Version?

  /// A valid cluster file. The keys of its tables are the digests that jobs carry.
  private struct Version {
    let contents: [UInt8]
    let digest: String
    let cluster: String
    let trackers: [String: ClusterConfiguration.Tracker]
    let verifications: [String: ClusterConfiguration.Verification]
    let virtualRouters: [String: ClusterConfiguration.VirtualRouterEntry]
    let alerts: [String: ClusterConfiguration.Program]
  }

  /// Reads the file, which may be readable only until the helper drops its privileges.
  init(for kind: HelperKind, in source: ClusterSource, keptFile: KeptFile? = nil) {
    self.kind = kind
    self.source = source
    self.keptFile = keptFile
    _ = readDisk()
    inEffect = keptFile?.contents.flatMap(version)
  }

  private var versions: [Version] { [inEffect, onDisk, staged].compactMap(\.self) }

  /// The cluster's name.
  var cluster: String { versions.first?.cluster ?? "" }

  var dockerSockets: [String] {
    versions.flatMap(\.trackers.values).compactMap(\.kind.engineSocket)
      + [ClusterConfiguration.DockerCheck.standardSocket]
  }

  /// Keeps the file with this digest, because vipd has applied it. A helper that has never seen it has no job from it.
  mutating func keep(_ digest: String) {
    guard let applied = try? find({ $0.digest == digest ? $0 : nil }) else { return }
    inEffect = applied
    keptFile?.replace(with: applied.contents)
  }

  mutating func tracker(_ digest: String) throws(ControlFailure) -> ClusterConfiguration.Tracker {
    let tracker = try find { $0.trackers[digest] }
    guard HelperKind(for: tracker) == kind else { throw fileMismatch }
    return tracker
  }

  mutating func verification(_ digest: String) throws(ControlFailure) -> ClusterConfiguration.Verification {
    guard kind == .checks else { throw fileMismatch }
    return try find { $0.verifications[digest] }
  }

  mutating func alert(_ digest: String) throws(ControlFailure) -> ClusterConfiguration.Program {
    let alert = try find { $0.alerts[digest] }
    guard HelperKind(for: alert) == kind else { throw fileMismatch }
    return alert
  }

  /// The virtual router whose hooks must reach `target`.
  ///
  /// - Parameter known: the virtual router of the job's previous target. The file may have changed since.
  mutating func virtualRouter(
    for target: TargetRole, known: ClusterConfiguration.VirtualRouterEntry?
  ) throws(ControlFailure) -> ClusterConfiguration.VirtualRouterEntry {
    if let known, known.hookDigest == target.digest { return known }
    guard kind != .docker else { throw fileMismatch }
    do {
      return try find { $0.virtualRouters[target.digest] }
    } catch {
      // What the Active role has started must stop, even if the file was edited.
      let edited = onDisk?.virtualRouters.values.first { $0.name.rawValue == target.virtualRouter }
      guard let edited, !target.isHolding else { throw error }
      return edited
    }
  }

  private var fileMismatch: ControlFailure {
    ControlFailure("\(source.path): it differs from what vipd has read (vipctl reload)")
  }

  private mutating func find<Value>(_ lookUp: (Version) -> Value?) throws(ControlFailure) -> Value {
    if let value = versions.compactMap(lookUp).first { return value }
    let failure = readDisk()
    guard let value = versions.compactMap(lookUp).first else { throw failure ?? fileMismatch }
    return value
  }

  /// - Returns: Why the cluster file cannot be used. The version that was read before then stays.
  private mutating func readDisk() -> ControlFailure? {
    staged = try? read(source.staged())
    do {
      onDisk = try read(source)
      return nil
    } catch {
      return error
    }
  }

  private func read(_ source: ClusterSource) throws(ControlFailure) -> Version {
    if kind == .root {
      guard geteuid() == 0 else { throw ControlFailure("not root (start vipd as root, or with its systemd units)") }
      if let problem = FileTrust().problem(with: source.path) { throw ControlFailure(problem) }
    }
    let contents: [UInt8]
    do throws(LoadFailure) {
      contents = try source.contents()
    } catch {
      throw ControlFailure(error.description)
    }
    guard let version = version(of: contents) else {
      throw ControlFailure("\(source.path): it has errors (vipctl check)")
    }
    return version
  }

  /// Nil if the text has errors.
  private func version(of contents: [UInt8]) -> Version? {
    if let known = versions.first(where: { $0.contents == contents }) { return known }
    let outcome = source.parse(contents)
    guard let file = outcome.configuration else { return nil }
    return Version(
      contents: contents, digest: outcome.digest, cluster: file.name,
      trackers: Self.index(file.trackers, by: \.digest),
      verifications: Self.index(file.virtualRouters.compactMap(file.verification(of:)), by: \.digest),
      virtualRouters: Self.index(file.virtualRouters, by: \.hookDigest),
      alerts: Self.index(file.alerts) { $0.alertDigest(inCluster: file.name) })
  }

  private static func index<Value>(_ values: [Value], by digest: (Value) -> String) -> [String: Value] {
    Dictionary(values.map { (digest($0), $0) }, uniquingKeysWith: { _, last in last })
  }
}
