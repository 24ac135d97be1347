// Binds one virtual router to this host's interfaces, and finds out what a change of those interfaces means for a
// holder.

import NetworkTypes
import RouterTypes
import VRRP

/// The interfaces that one virtual router uses now, or the reason why it has none.
public struct InterfaceBinding: Sendable {
  /// The interfaces in use or, if there are no usable ones now, the last usable ones.
  public private(set) var placement: Placement?
  /// Why there are no usable interfaces now.
  private(set) var placementFailure: ParticipationBlocker?
  /// Each virtual address with the interface and prefix length to install it with; empty without usable interfaces.
  public private(set) var places: [AddressPlacement] = []
  /// When a holder stops waiting for the host's own address to return; nil if it is not waiting.
  ///
  /// DHCP clients and `nmcli up` briefly remove the address from which VRRP is sent, which should not cause a failover.
  /// The holder keeps its role during the wait, but removes the virtual addresses, because the host would use them as
  /// source addresses.
  private(set) var deadline: Instant?

  /// What has changed for a holder.
  enum Change: Equatable {
    /// An interface was deleted and created again, with this name. The addresses on the old one are gone.
    case replaced(String)
    case ownAddressReturned
    /// An interface has a new hardware address, as a bridge or a bond may when its ports change.
    case hardwareAddress
  }

  /// Why the interfaces keep this node out of the election; nil also while a holder waits for its own address.
  var blocker: ParticipationBlocker? { deadline == nil ? placementFailure : nil }

  /// Why VRRP can be neither sent nor received, although the addresses have their interfaces.
  public var vrrpFailure: ParticipationBlocker? { placementFailure == nil ? placement?.vrrpFailure : nil }

  /// Why this host serves only one family; nil also while a holder waits for its own address.
  public var familyFailure: ParticipationBlocker? {
    placementFailure == nil && deadline == nil ? placement?.familyFailure : nil
  }

  /// Returns the root cause of a blocker: if the host's own address is missing and its interface is down, the interface
  /// is reported. systemd-networkd and NetworkManager remove a host's address when its link goes down.
  func cause(of blocker: ParticipationBlocker, on host: HostInterfaces) -> ParticipationBlocker {
    guard case .addressNotHeld = blocker, let used = placement?.vrrpInterfaces.values.map(\.index) else {
      return blocker
    }
    let down = host.interfaces.first { used.contains($0.index) && !$0.isUp }
    return down.map { .interfaceDown($0.name) } ?? blocker
  }

  mutating func stopWaiting() { deadline = nil }

  /// Binds to a new placement, or records why there is none.
  ///
  /// - Returns: The change to which a holder must react; nil if there is none.
  mutating func move(
    to result: Result<Placement, ParticipationBlocker>, for configuration: VirtualRouterConfiguration, isHolder: Bool,
    at now: Instant
  ) -> Change? {
    let wasComplete = placementFailure == nil && placement?.familyFailure == nil
    let gapEnd = wasComplete ? now + max(configuration.interval.duration, Timing.ownAddressGap) : deadline
    switch result {
    case .failure(let blocker):
      deadline = isHolder && blocker.isAboutOwnAddress ? gapEnd : nil
      placementFailure = blocker
      places = []
      return nil
    case .success(let new):
      defer {
        placement = new
        placementFailure = nil
        deadline = isHolder && new.familyFailure != nil ? gapEnd : nil
      }
      places = configuration.addresses.compactMap { address in new.addressInterfaces[address].map(address.placed) }
      guard let old = placement else { return nil }
      if let name = new.replacedInterface(since: old) { return .replaced(name) }
      let hasFamilyReturned = old.familyFailure != nil && new.familyFailure == nil
      let hasGapEnded = placementFailure != nil && deadline != nil
      if hasFamilyReturned || hasGapEnded { return .ownAddressReturned }
      let isSameHardware = new.addressInterfaces.allSatisfy { address, interface in
        guard let oldInterface = old.addressInterfaces[address] else { return true }
        return oldInterface.hardwareAddress == interface.hardwareAddress
      }
      return isSameHardware ? nil : .hardwareAddress
    }
  }

  /// The multicast groups on the interfaces that VRRP uses.
  var memberships: [GroupMembership] {
    (placement?.vrrpInterfaces ?? [:]).map { family, interface in
      GroupMembership(group: family.vrrpGroup, interfaceIndex: interface.index)
    }
  }

  /// Whether an address seen on an interface belongs to this virtual router. The interface must match only for a
  /// link-local address, because other links may use the same one.
  public func has(_ address: IPAddress, on interfaceIndex: Int) -> Bool {
    places.contains { place in
      guard place.ip == address else { return false }
      return !address.isLinkLocal || place.interfaceIndex == interfaceIndex
    }
  }

  /// Whether a card is in the network of an IPv4 address that another card holds.
  func isSecondCard(_ card: NetworkInterface) -> Bool {
    places.contains {
      $0.ip.family == .ipv4 && $0.interfaceIndex != card.index && card.hostAddress(covering: $0.ip) != nil
    }
  }

  /// Whether an interface carries addresses of this virtual router, but not its advertisements.
  func hasAddressesWithoutVRRP(on interfaceIndex: Int) -> Bool {
    let carriesVRRP = placement?.vrrpInterfaces.values.contains { $0.index == interfaceIndex } == true
    return !carriesVRRP && places.contains { $0.interfaceIndex == interfaceIndex }
  }

  /// The addresses for which a Backup probes, one on each interface. Link-local ones are used only if there are no
  /// others, because other clusters may have the same link-local address.
  func probeTargets(for configuration: VirtualRouterConfiguration) -> [WatchedAddress] {
    let global = configuration.addresses.filter { !$0.ip.isLinkLocal }
    var interfaces: Set<Int> = []
    return (global.isEmpty ? configuration.addresses : global).compactMap { address in
      guard let interface = placement?.addressInterfaces[address], interfaces.insert(interface.index).inserted else {
        return nil
      }
      return WatchedAddress(address.ip, on: interface)
    }
  }
}

extension ParticipationBlocker {
  fileprivate var isAboutOwnAddress: Bool {
    switch self {
    case .addressNotHeld, .addressNotOn: true
    default: false
    }
  }
}
