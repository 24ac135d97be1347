import TextOutput

/// One of the distinct cluster files that the nodes have on disk.
struct FileVersion: Sendable {
  /// How well a file suits as the start of an edit. The better one compares as less.
  enum Standing: Sendable, Comparable {
    case inEffect, valid, invalid
  }

  let digest: String
  /// Nil if no node has sent it, because others than root can have written it.
  let contents: [UInt8]?
  let nodes: [String]
  let standing: Standing
  /// The time since it was last modified, among the nodes where it has that standing.
  let age: Duration

  /// The files of these hosts, the newest one that is in effect first. A host without a file has none to offer.
  static func all(on hosts: [(name: String, state: HostState)]) -> [FileVersion] {
    let versions: [FileVersion] = hosts.compactMap(\.state.digest).uniqued.map { digest in
      let owners: [(name: String, state: HostState)] = hosts.filter { $0.state.digest == digest }
      let states: [HostState] = owners.map(\.state)
      let standing: Standing = states.map(\.standing).min() ?? .invalid
      return FileVersion(
        digest: digest, contents: states.compactMap(\.text).first, nodes: owners.map(\.name).sorted(),
        standing: standing, age: states.filter { $0.standing == standing }.compactMap(\.fileAge).min() ?? .zero)
    }
    return versions.sorted { ($0.standing, $0.age) < ($1.standing, $1.age) }
  }

  /// `n1 and n2: modified 2 h ago, in effect`
  var summary: String {
    let state: String =
      switch standing {
      case .inEffect: "in effect"
      case .valid: "not in effect"
      case .invalid: "invalid"
      }
    return "\(nodes.inWords): modified \(age.ageInWords) ago, \(state)"
  }
}

extension HostState {
  fileprivate var standing: FileVersion.Standing {
    if isFileInEffect { return .inEffect }
    return membership == nil ? .invalid : .valid
  }
}
