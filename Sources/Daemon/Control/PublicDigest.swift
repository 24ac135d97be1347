import Peers
import Status

/// What the TCP port shows in place of the hashes of cluster files.
///
/// With such a hash, a stranger could test guesses of a password in the file. The nodes still compare the plain hashes
/// in their encrypted messages, and the Unix socket shows them.
public enum PublicDigest: Sendable {
  /// Each hash is replaced by its tag under the cluster key.
  case keyed(ClusterKey)
  /// For a node without a key, which has no reports of other nodes: a digest of its file without the secrets.
  case fixed(String)

  func applied(to status: NodeStatus) -> NodeStatus {
    var shown = status
    shown.configuration.digest = replacement(for: status.configuration.digest)
    for (index, node) in status.nodes.enumerated() {
      guard let report = node.report else { continue }
      shown.nodes[index].report?.digest = replacement(for: report.digest)
    }
    return shown
  }

  private func replacement(for digest: String) -> String {
    switch self {
    case .keyed(let key): key.tag(of: digest)
    case .fixed(let text): text
    }
  }
}
