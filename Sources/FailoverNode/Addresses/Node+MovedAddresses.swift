// An address that a new file moves from one virtual router to another. The nodes read the file one after another. Until all have, one
// node must hold the address: the old virtual router's holder keeps it until the new one's holder has read the file.

import NetworkTypes
import VRRP
import VRRPWire

extension Node {
  /// Whether a member holds this address for another virtual router.
  func isHeldElsewhere(_ address: VirtualAddress, than index: Int, at now: Instant) -> Bool {
    let digest = AddressDigest(address.address.address)
    return members.contains { member in
      member.isHeard(at: now)
        && member.reports.contains { $0.key != routers[index].vrid && $0.value.report.isHolder(of: digest) }
    }
  }

  /// Keeps an address that the new file gives to another virtual router, if that has a holder without the new file.
  mutating func keepMoved(_ installed: PlacedAddress) -> Bool {
    let address = installed.place.address.address
    // Hellos do not have link-local addresses.
    guard !address.isLinkLocal,
      let router = newFile.first(where: { $0.addresses.contains { $0.address.address == address } }),
      router.majority == nil, !isActive(router.vrid), isUnknownToHolder(address, of: router.vrid)
    else { return false }
    moved.append(MovedAddress(place: installed.place, vrid: router.vrid, lease: router.lease))
    return true
  }

  private func isUnknownToHolder(_ address: IPAddress, of vrid: VRID) -> Bool {
    let holder = members.lazy.compactMap { $0.reports[vrid]?.report }.first { $0.role.isActive }
    return holder.map { !$0.addresses.contains(AddressDigest(address)) } ?? false
  }

  /// Once a second, and after each change that members report.
  mutating func reviewMoved(at now: Instant) {
    for index in routers.indices where !routers[index].awaited.isEmpty {
      let free = routers[index].awaited.filter { !isHeldElsewhere($0, than: index, at: now) }
      guard !free.isEmpty, routers[index].isActive else { continue }
      routers[index].awaited.removeAll(where: free.contains)
      install(free, of: index, at: now)
      announce(free, of: index)
    }
    for (position, address) in moved.enumerated().reversed()
    where isActive(address.vrid) || !isUnknownToHolder(address.place.address.address, of: address.vrid) {
      moved.remove(at: position)
      if !isActive(address.vrid) { remove(AddressChange(vrid: address.vrid, places: [address.place])) }
    }
  }

  mutating func renewMoved() {
    for address in moved {
      output.append(.renew(AddressChange(vrid: address.vrid, places: [address.place]), lease: address.lease))
    }
  }
}

/// An address that this node keeps for another virtual router.
struct MovedAddress: Sendable {
  var place: AddressPlacement
  /// The virtual router that has it in the new file.
  var vrid: VRID
  var lease: Duration?
}

extension Hello.Router {
  fileprivate func isHolder(of digest: AddressDigest) -> Bool { role.isActive && addresses.contains(digest) }
}

extension MemberRole {
  var isActive: Bool { if case .active = self { true } else { false } }
}
