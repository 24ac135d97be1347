import Configuration
import Status

/// What a node has at one moment: its addresses, its cluster file, and its vipd's status.
struct HostState: Sendable {
  /// The words of `ip address`, which include the host's addresses.
  var addresses: Set<String> = []
  /// Nil if vipd is not running.
  var status: NodeStatus?
  var hasKey: Bool = true
  /// The cluster file on disk; nil if there is none.
  var file: [UInt8]?

  var parsedFile: ClusterFile.Outcome? { file.map { ClusterFile.parse(bytes: $0, fileName: "") } }
  /// The digest of the file that is in effect; nil if vipd is not running.
  var runningDigest: String? { status?.configuration.digest }

  var isFileInEffect: Bool { runningDigest != nil && runningDigest == file.map(ClusterFile.digest) }

  func hasSameFiles(as other: HostState) -> Bool { file == other.file && runningDigest == other.runningDigest }

  /// Why `apply` cannot use this host as `node`; nil if it can.
  func obstacle(toBeing node: ApplyNode, path: String) -> String? {
    if let status, status.node != node.name { return "this host is \(status.node), not \(node.name)" }
    if addresses.isDisjoint(with: node.addresses) {
      if let address = node.addresses.first { return "this host does not have \(address)" }
      if status == nil { return "nothing shows that this host is \(node.name)" }
    }
    guard let status else { return node.isAlive ? "vipd runs, but vipctl cannot reach it (see `vipctl status`)" : nil }
    if status.version.split(separator: ".").compactMap({ Int($0) }).lexicographicallyPrecedes([0, 12]) {
      return "vipd \(status.version) cannot try a file (upgrade it to 0.12 or later first)"
    }
    let used = status.configuration.file
    return used == path ? nil : "vipd reads \(used), not \(path) (see --path)"
  }

  /// Which file the node has, compared with the time before `apply`: `has the old file`.
  func description(since before: HostState, newDigest: String) -> String {
    func name(_ digest: String?) -> String {
      if digest == nil { return "no file" }
      if digest == newDigest { return "the new file" }
      return digest == (before.runningDigest ?? before.parsedFile?.digest) ? "the old file" : "another file"
    }
    let onDisk = file.map(ClusterFile.digest)
    guard let runningDigest else { return "has \(name(onDisk)), and vipd is not running" }
    if runningDigest == onDisk { return "has \(name(onDisk))" }
    return "runs \(name(runningDigest)), but has \(name(onDisk)) on disk, which a restart would apply"
  }
}
