import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// What one virtual router has been told: its configuration, its interfaces, the members' hellos, and the node's state.
/// The other parts of `RouterController` only read it.
struct RouterInputs: Sendable {
  private(set) var configuration: VirtualRouterConfiguration
  /// The configuration's `maxAbsence`, which is stored because each event needs it.
  private(set) var maxAbsence: Duration
  /// Whether a reload has removed this virtual router, or this node from it. The node deletes it after its handover.
  private(set) var isRemoved = false
  var binding = InterfaceBinding()
  var members = RouterMembers()
  var nodeEnvironment: NodeEnvironment

  init(_ configuration: VirtualRouterConfiguration, _ conditions: NodeConditions) {
    self.configuration = configuration
    maxAbsence = configuration.maxAbsence
    nodeEnvironment = NodeEnvironment(conditions: conditions)
  }

  mutating func adoptConfiguration(of setup: RouterSetup, at now: Instant) {
    configuration = setup.configuration
    maxAbsence = configuration.maxAbsence
    isRemoved = setup.isRemoved
    if !isRemoved { members.refresh(for: configuration, at: now) }
  }

  @inline(__always) var conditions: NodeConditions { nodeEnvironment.conditions }
  var nodeName: String { nodeEnvironment.conditions.name }
  /// Whether this host can serve only one of the virtual router's two address families.
  var lacksFamily: Bool { binding.placement?.familyFailure != nil }

  /// The name of the peer that sends from this address; nil if it is not known.
  func node(at address: IPAddress) -> String? { members.node(at: address, in: configuration) }

  /// A peer's name for a message, or its address if the name is not known.
  func name(of address: IPAddress) -> String { node(at: address) ?? address.description }

  func isPeer(_ node: String) -> Bool { configuration.families[0].peers.contains { $0.node == node } }

  func isFromPeer(_ received: ReceivedAdvertisement) -> Bool {
    members.isPeer(received.source, received.advertisement, in: configuration)
  }

  /// Whether a member's hellos arrive only over networks that carry neither this virtual router's advertisements nor its
  /// addresses.
  func isHeardOnlyOnOtherNetworks(_ member: Member, at now: Instant) -> Bool {
    guard let placement = binding.placement else { return false }
    let own = placement.vrrpInterfaces.values.map(\.index) + placement.addressInterfaces.values.map(\.index)
    return member.paths.arrivesOnly(outside: Set(own), at: now)
  }

  /// Whether `vipctl move` has pinned the addresses to another holder. The priority of a pin is not enough to tell,
  /// because any VRRP router may advertise it, so the holder's hellos must confirm the pin.
  func isPinned(to holder: ActiveRouter) -> Bool {
    holder.priority == .contending(.pinned) && members[name(of: holder.address)]?.report.fitness.isPinned == true
  }
}
