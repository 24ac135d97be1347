import RouterTypes

/// The processes beside vipd. Each has other rights, and runs only while it has a job.
public enum HelperKind: String, Sendable, Codable, CaseIterable {
  /// Trackers and programs, without any privileges.
  case checks
  /// Requests to Docker. This helper starts no programs.
  case docker
  /// Programs and trackers with `root: true` or a `user`.
  case root
  /// The HTTP requests of `notify` and `alerts`. It starts no programs, so no script has the user that may read their
  /// tokens.
  case requests

  /// The advice for a health check that has failed only because its helper could not run it.
  public static let faultAdvice: String = "vipd's helper could not run the check, so the service itself may be working"

  /// The name of its process and of its systemd unit.
  public var name: String { "vipd-\(rawValue)" }

  public init(for tracker: ClusterConfiguration.Tracker) {
    if tracker.user != nil {
      self = .root
    } else if tracker.kind.engineSocket != nil {
      self = .docker
    } else {
      self = .checks
    }
  }

  public init(for program: ClusterConfiguration.Program) {
    if program.request != nil {
      self = .requests
    } else {
      self = program.user == nil ? .checks : .root
    }
  }
}

extension ClusterConfiguration {
  /// Whether anything in the file runs in the root helper.
  public var needsRoot: Bool {
    if trackers.contains(where: { $0.user != nil }) { return true }
    return (virtualRouters.flatMap(\.notify) + alerts).contains { $0.user != nil }
  }

  /// The helpers that look up a job of `node` in this file.
  public func helpers(on node: NodeName) -> Set<HelperKind> {
    let ownRouters = virtualRouters(for: node)
    let tracked = Set(ownRouters.flatMap(\.trackers).map(\.tracker))
    let ownVRIDs = Set(ownRouters.map(\.vrid))
    let entries = virtualRouters.filter { ownVRIDs.contains($0.vrid) }
    let programs = entries.flatMap(\.notify).filter { $0.runs(on: node) } + alerts

    var helpers = Set(programs.map(HelperKind.init(for:)))
    helpers.formUnion(trackers.filter { tracked.contains($0.name.rawValue) }.map(HelperKind.init(for:)))
    if entries.contains(where: { $0.verify != nil }) { helpers.insert(.checks) }
    return helpers
  }
}
