// Which hosts reach each other on which network, as the checkers see it.

import NetworkTypes
import Simulator
import VRRP

extension ClusterModel {
  /// Whether the node's link to a network is up.
  ///
  /// - Parameter network: the name of the interface; nil for the VRRP network.
  public func hasLink(_ node: NodeModel, on network: String?) -> Bool {
    guard let network, network != networks.names[0] else { return node.hasLink }
    return !node.downLinks.contains(network)
  }

  /// The network of a virtual router's addresses; nil if they are on several.
  func network(of vrid: VRID) -> String? {
    let all = Set(nodes.compactMap { $0.configuration(of: vrid) }.flatMap(\.addresses).map(\.interface))
    return all.count == 1 ? (all.first ?? nil) ?? networks.names[0] : nil
  }

  /// Whether two hosts receive each other's frames on any network.
  func connects(_ one: NodeModel, _ other: NodeModel) -> Bool {
    networks.names.contains {
      hasLink(one, on: $0) && hasLink(other, on: $0) && networks.connects(one.name, other.name, on: $0)
    }
  }

  /// Whether clients on the network of the addresses reach this node.
  func reachesClients(_ node: NodeModel, on network: String) -> Bool {
    node.hasPower && hasLink(node, on: network)
      && clients.allSatisfy { networks.connects(node.name, $0, on: network) }
  }

  var isAttacked: Bool { time < attackEnd }

  /// How long a node may take to detect that it is cut off from a network, or that the network works again.
  var networkReviewTime: Duration { max(.seconds(1), longestInterval) * 5 }

  /// Whether some node may have lowered its priority because the network of its addresses is faulty, or was until
  /// recently.
  var mayLackNetwork: Bool {
    lastNetworkFault != nil
      && (time < networkReviewEnd || !networks.isWhole || nodes.contains { !$0.downLinks.isEmpty })
  }

  /// When all nodes know that their networks work again.
  var networkReviewEnd: Instant {
    lastNetworkFault.map { max($0, lastInterruption) + networkReviewTime } ?? Instant(sinceBoot: .zero)
  }
}
