// Checks that all nodes have the same cluster file, by the digests in the peers' status. Pure: the responses are passed in.

import ClusterConfiguration
import ControlAPI
import NetworkTypes

struct PeerFindings: Sendable {
  let context: DoctorContext
  /// The peers' responses to a request for their status. Empty if the peers do not listen on the network.
  let answers: [NodeName: Result<NodeStatus, any Error>]

  var findings: [Finding] {
    context.peers.compactMap { peer in
      switch answers[peer.name] {
      case nil: nil
      case .failure(let reason)?:
        Finding(
          .notChecked, .note, peer.name.rawValue, seen: "its cluster file was not compared: \(reason)",
          why: "different files on the nodes would go unnoticed",
          fix: ["ssh \(peer.addresses[0]) sha256sum \(context.file.path.shellWord)"])
      case .success(let status)?: file(of: peer, status)
      }
    }
  }

  private func file(of peer: ClusterConfiguration.Node, _ status: NodeStatus) -> Finding? {
    guard let theirs = status.configuration, theirs.digest != context.file.digest else { return nil }
    // This node's path, not the peer's: a response over the network is not trusted.
    let path = context.file.path.shellWord
    let address = peer.addresses[0]
    return Finding(
      .filesDiffer, .error, peer.name.rawValue,
      seen: "its cluster file (digest \(theirs.digest)) differs from this node's (\(context.file.path), digest "
        + "\(context.file.digest))",
      why: "the nodes may disagree on the next holder or on the addresses",
      advice: "copy the right file to the other node, and run `vipctl reload` there",
      fix: ["ssh \(address) cat \(path) | diff - \(path)"])
  }
}
