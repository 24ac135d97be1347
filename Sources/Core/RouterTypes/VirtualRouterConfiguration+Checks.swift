// Checks a received advertisement, or another configuration, against a virtual router's configuration.
//
// IDs such as RX-9 name the rules in Protocol.md.

import NetworkTypes
import VRRP

extension VirtualRouterConfiguration {
  /// Why this virtual router must discard an advertisement; nil if the advertisement is accepted.
  public func discards(_ received: ReceivedAdvertisement) -> DiscardReason? {
    if received.hopLimit < settings.minimumHopLimit { return .ttl }  // RX-1
    if received.advertisement.version != settings.version { return .version }  // RX-2
    guard let family = family(received.family) else { return .vrid }  // RX-6: not configured for this family
    switch settings.transport {  // RX-10
    case .unicast:
      if peer(at: received.source) == nil { return .peer }
      if received.destination != family.localAddress { return .destination }
    case .multicast:
      if received.source == family.primaryAddress { return .peer }
      if received.destination != received.family.vrrpGroup { return .destination }
    }
    if settings.version == .v2 {  // RX-11
      if received.advertisement.interval != interval { return .intervalMismatch }
      if received.advertisement.password != password { return .authentication }
    }
    return nil
  }
}

extension FamilyConfiguration {
  /// The addresses for an advertisement. Each is listed once, although a link-local one may be on several interfaces.
  public var advertisedAddresses: [IPAddress] {
    var linkLocals: Set<IPAddress> = []
    return addresses.map(\.ip).filter { address in
      !address.isLinkLocal || linkLocals.insert(address).inserted
    }
  }

  /// Whether an advertisement has any of these addresses. If not, it is from another cluster that uses the same VRID.
  public func sharesAddress(with advertisement: Advertisement) -> Bool {
    let global = addresses.map(\.ip).filter { !$0.isLinkLocal }
    return global.isEmpty || global.contains(where: advertisement.addresses.contains)
  }
}

extension VirtualRouterConfiguration {
  /// Whether the virtual router can switch from `old` to this configuration without a restart. The node's own addresses
  /// and interfaces must stay the same, and so must whether it is the address owner.
  public func canReconfigureInPlace(from old: VirtualRouterConfiguration) -> Bool {
    let hasSameOwnership = (priority == .addressOwner) == (old.priority == .addressOwner)
    let hasSameAddresses = families.map(\.localAddress) == old.families.map(\.localAddress)
    let hasSameInterfaces = families.map(\.interface) == old.families.map(\.interface)
    return hasSameOwnership && hasSameAddresses && hasSameInterfaces
  }

  /// The parameters of the state machine. Both families share one, which uses the first family's primary address.
  public var parameters: VirtualRouter.Parameters {
    VirtualRouter.Parameters(version: settings.version, primaryAddress: families[0].primaryAddress, interval: interval)
  }
}
