import NetworkTypes
import RouterTypes
import VRRP

/// Tells which node will hold the addresses of a new cluster file. Only that node may have one as a static address.
public struct ExpectedHolders {
  private let node: Node
  private let now: Instant

  public init(seenFrom node: Node, at now: Instant) {
    self.node = node
    self.now = now
  }

  /// The addresses that are not `known`, and that this host has without vipd, although another node will hold them.
  public func ownStaticCopies(under configurations: [VirtualRouterConfiguration], except known: Set<IPAddress>)
    -> [(virtualRouter: String, address: IPAddress)]
  {
    HostInterfaces.place(configurations, on: node.host.interfaces).flatMap {
      router, placement -> [(String, IPAddress)] in
      guard let placement, holder(of: router) != node.conditions.name else { return [] }
      let copies: [VirtualAddress] = router.addresses.filter { address in
        !known.contains(address.ip) && !address.ip.isLinkLocal && node.host.unmanaged(address, in: placement) != nil
      }
      return copies.map { (router.name, $0.ip) }
    }
  }

  /// The present holder; for a new virtual router, the node with the highest priority.
  func holder(of router: VirtualRouterConfiguration) -> String {
    if let holder = node.routers[router.vrid]?.holders(at: now).first { return holder }
    func priority(of peer: Peer) -> Priority { peer.healthyPriority ?? .least }
    let better: [Peer] = router.families.flatMap(\.peers).filter { priority(of: $0) > router.healthyPriority }
    return better.max { priority(of: $0) < priority(of: $1) }?.node ?? node.conditions.name
  }
}
