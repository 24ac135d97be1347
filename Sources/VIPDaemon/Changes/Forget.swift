// `vipctl forget`: an admin declares that a node is gone, so that this one no longer waits for it to confirm a list of voters.

import ClusterConfiguration
import ControlAPI
import FailoverNode
import HostTools
import NetworkTypes

package struct ForgetRequest: Sendable {
  var node: String

  /// From a request's query: `node=NAME`.
  init(query: Substring) throws(ControlFailure) {
    node = String(query.trimmingPrefix("node="))
    guard query.hasPrefix("node="), NodeName(node) != nil else {
      throw ControlFailure("node: name the node that is gone (node=NAME)")
    }
  }
}

extension NodeDriver {
  package func forget(_ request: ForgetRequest) async -> Result<String, ControlFailure> {
    if let obstacle = node.forgetObstacle(request.node, at: .now()) {
      return .failure(ControlFailure("\(request.node): \(obstacle)"))
    }
    publish(.daemon, "an admin has declared that \(request.node) is gone")
    handle(.forget(request.node))
    rearm()
    return .success("\(name) no longer waits for \(request.node) (run this on the other nodes too)")
  }
}
