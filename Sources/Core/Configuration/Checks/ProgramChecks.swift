import NetworkTypes
import RouterTypes

/// Finds the trackers whose program does not exist on the host that reads the file, if that host is one of its nodes.
public struct ProgramChecks {
  private let hostAddresses: Set<IPAddress>
  private let isMissing: (_ path: String) -> Bool

  /// - Parameter isMissing: whether the host certainly has no file at this path.
  public init(hostAddresses: Set<IPAddress>, isMissing: @escaping (_ path: String) -> Bool) {
    self.hostAddresses = hostAddresses
    self.isMissing = isMissing
  }

  /// - Parameter cluster: a resolved configuration.
  func diagnostics(in cluster: ClusterConfiguration, root: YAMLNode) -> Diagnostics {
    var diagnostics = Diagnostics()
    guard let node = try? cluster.node(holding: hostAddresses) else { return diagnostics }
    let tracked = cluster.virtualRouters(for: node.name).flatMap(\.trackers).map(\.tracker)
    for tracker in cluster.trackers where tracked.contains(tracker.name.rawValue) {
      guard case .script(let script) = tracker.kind, let program = script.program, isMissing(program) else { continue }
      diagnostics.warn(
        "tracker '\(tracker.name)' runs \(program.quoted), which does not exist on this host (\(node.name))",
        at: root["trackers"]?[tracker.name.rawValue]?["script"],
        hint: "install the program, or correct the path: a failing check can move the address")
    }
    return diagnostics
  }
}

extension ClusterConfiguration.ScriptCheck {
  /// The program's absolute path; nil for a shell's line that does not plainly begin with one.
  fileprivate var program: String? {
    switch self {
    case .program(let path, _): return path
    case .shell(let line):
      let word = String(line.prefix { !$0.isWhitespace })
      return word.isAbsolutePath && word.isAlphanumeric(orIn: "/._-") ? word : nil
    }
  }
}
