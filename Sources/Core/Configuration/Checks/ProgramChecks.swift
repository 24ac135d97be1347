import NetworkTypes
import TextOutput

/// Warns about the scripts that cannot work on the host that reads the file, if that host is one of its nodes.
///
/// The caller examines the host. This type chooses the scripts, and finds their places in the file.
public struct ProgramChecks {
  /// What is wrong with one script.
  public enum Finding: Sendable {
    case cannotWork(cause: String, advice: String?)
    case mayNotWork(cause: String)
    case notExamined(cause: String)
    /// The value says what to change.
    case dependsOnKeepalived(String)
  }

  private let hostAddresses: Set<IPAddress>
  private let examine: (ClusterConfiguration.Script) -> [Finding]

  public init(hostAddresses: Set<IPAddress>, examine: @escaping (ClusterConfiguration.Script) -> [Finding]) {
    self.hostAddresses = hostAddresses
    self.examine = examine
  }

  /// - Parameter cluster: a resolved configuration.
  func diagnostics(in cluster: ClusterConfiguration, root: YAMLNode) -> Diagnostics {
    var diagnostics = Diagnostics()
    guard let node = try? cluster.node(holding: hostAddresses) else { return diagnostics }
    for script in cluster.scripts(on: node.name) {
      let title = script.origin.title
      let position = script.origin.command(in: root)?.position
      let risk =
        script.isTracker
        ? [
          "a reload refuses a new check that fails; after a restart, the check may move the address, or miss a failure"
        ] : []
      for finding in examine(script) {
        switch finding {
        case .cannotWork(let cause, let advice):
          diagnostics.warn(
            "\(title) cannot work on this host (\(node.name)): \(printable(cause))", at: position, details: risk,
            hint: advice)
        case .mayNotWork(let cause):
          diagnostics.warn(
            "\(title) may not work on this host (\(node.name)): \(printable(cause))", at: position, details: risk)
        case .notExamined(let cause): diagnostics.warn("\(title) was not examined: \(cause)", at: position)
        case .dependsOnKeepalived(let change):
          diagnostics.warn("\(title) was written for keepalived: \(change)", at: position)
        }
      }
    }
    return diagnostics
  }
}

extension ClusterConfiguration.Script.Origin {
  fileprivate var title: String {
    switch self {
    case .tracker(let name): "tracker '\(name)'"
    case .hook(let router, _): "a notify script of '\(router)'"
    case .alert: "an alert script"
    }
  }

  fileprivate func command(in root: YAMLNode) -> YAMLNode? {
    switch self {
    case .tracker(let name): return root["trackers"]?[name.rawValue]?["script"]
    case .hook(let name, let index):
      let router = root.entries(of: "virtual_routers").first { $0["name"]?.text == name.rawValue }
      return router?["notify"]?.command(ofProgram: index)
    case .alert(let index): return root["alerts"]?.command(ofProgram: index)
    }
  }
}

extension YAMLNode {
  /// The command of a program in this value, which is either one program or a list of them.
  fileprivate func command(ofProgram index: Int) -> YAMLNode {
    guard case .sequence(let programs) = content else { return self["run"] ?? self }
    return programs[index]["run"] ?? programs[index]
  }
}
