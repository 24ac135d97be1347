import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Finds the addresses that the cluster may have given up while this node was down: its file has them, and that of the
/// running holder does not. Each virtual router is examined once, after the start of vipd.
public struct RetiredAddressWatch: Sendable {
  /// Hellos about many virtual routers come in several parts.
  private static let timeForAllHellos: Duration = .milliseconds(500)

  private var unexamined: Set<VRID>
  private var firstHello: Instant?

  public init(_ routers: [VirtualRouterConfiguration]) { unexamined = Set(routers.map(\.vrid)) }

  public var isDone: Bool { unexamined.isEmpty }

  /// Returns the addresses that another host may have now.
  public mutating func takeSuspects(in node: Node, at now: Instant) -> Set<IPAddress> {
    unexamined = unexamined.filter { node.routers[$0] != nil }
    let livePeers: [String] = node.members.filter { $0.isAlive(at: now) }.map(\.node)
    guard !livePeers.isEmpty else { return [] }
    let knowsAllRouters: Bool = now - (firstHello ?? now) >= Self.timeForAllHellos
    firstHello = firstHello ?? now

    var suspects: Set<IPAddress> = []
    for router in node.routers where unexamined.contains(router.vrid) {
      let own: [IPAddress] = router.configuration.addresses.map(\.ip).filter { !$0.isLinkLocal }
      let holder: MemberState? = router.members.states.first { $0.isActive && $0.isAlive(at: now) }
      if router.isActive {
        // A node that has booted behind a blocked switch port is about to yield.
        guard knowsAllRouters, holder == nil else { continue }
      } else if let holder {
        // A full list may be cut off.
        let held: [AddressDigest] = holder.report.addresses
        if held.count < Hello.RouterReport.maxAddresses {
          suspects.formUnion(own.filter { !held.contains(AddressDigest($0)) })
        }
      } else if knowsAllRouters, router.advertisingHolder(at: now) == nil {
        // The other nodes' files may lack the whole virtual router.
        let hasLivePeer: Bool = router.configuration.families[0].peers.contains { livePeers.contains($0.node) }
        guard hasLivePeer, router.members.states.isEmpty else { continue }
        suspects.formUnion(own)
      } else if !knowsAllRouters {
        continue
      }
      unexamined.remove(router.vrid)
    }
    // This host serves those itself until the holder has the new file.
    return suspects.subtracting(node.newAddresses.staticCopies)
  }
}
