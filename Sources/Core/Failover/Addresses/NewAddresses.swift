import NetworkTypes
import Peers

/// Follows the virtual addresses that a cluster file adds, until a holder has them.
///
/// During a rollout, only the standbys' files have such an address, and no client misses it yet. A standby may also
/// have it as a static address, which it serves until then.
public struct NewAddresses: Sendable {
  /// The file's addresses that this node has seen on a holder.
  public private(set) var held: Set<IPAddress>
  /// The static addresses of this host that an admin has made virtual ones.
  private(set) var staticCopies: Set<IPAddress>
  /// Those of them that another node holds, so that this host must give them up.
  private(set) var supersededCopies: [AddressPlacement] = []
  private var unheld: Set<IPAddress> = []

  init(_ state: PersistedState) {
    held = state.heldAddresses ?? []
    staticCopies = state.staticCopies ?? []
  }

  mutating func read(fileAddresses: Set<IPAddress>) {
    held.formIntersection(fileAddresses)
    unheld = fileAddresses.subtracting(held).filter { !$0.isLinkLocal }
  }

  mutating func cede(_ addresses: Set<IPAddress>) { staticCopies.formUnion(addresses) }

  /// - Returns: Whether anything has changed that must be saved.
  mutating func update(_ routers: Routers, on host: HostInterfaces, _ outbox: inout Outbox, at now: Instant) -> Bool {
    guard !unheld.isEmpty || !staticCopies.isEmpty else { return false }
    let counts: [Int] = [unheld.count, staticCopies.count]
    var remainingCopies: Set<IPAddress> = []
    supersededCopies = []
    for router in routers {
      let holders: [MemberState] = router.members.states.filter { $0.isActive && $0.isAlive(at: now) }
      let elsewhere: Set<AddressDigest> = Set(holders.flatMap(\.report.addresses))
      for address in router.configuration.addresses {
        let isHeldElsewhere: Bool = elsewhere.contains(AddressDigest(address.ip))
        if router.isActive || isHeldElsewhere, unheld.remove(address.ip) != nil { held.insert(address.ip) }

        let interface: Int? = router.binding.placement?.addressInterfaces[address]?.index
        guard staticCopies.contains(address.ip), let copy = host.present[address.ip, on: interface], !copy.held.isOurs
        else { continue }
        remainingCopies.insert(address.ip)
        guard isHeldElsewhere, !router.isActive, let interface else { continue }
        supersededCopies.append(AddressPlacement(address: copy.held.address, interfaceIndex: interface))
        outbox.logOccasionally("removing the static address \(copy.held.address), which the holder now has", at: now)
        outbox.request(.desiredState)
      }
    }
    staticCopies = remainingCopies
    return counts != [unheld.count, staticCopies.count]
  }
}
