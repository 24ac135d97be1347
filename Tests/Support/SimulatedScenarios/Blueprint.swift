import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// A short description of a cluster for tests, and the configuration of each node that follows from it.
public struct Blueprint: Equatable, Sendable {
  public var nodes: [NodePlan] = []
  public var routers: [RouterPlan] = []
  public var clients: [String] = []
  public var checks: [String: PolledCheck] = [:]

  public struct NodePlan: Equatable, Sendable {
    public var name: String
    /// At most one address of each family.
    public var addresses: [IPAddress]
    /// Its addresses on other networks than VRRP's.
    public var homes: [SimulatedCluster.Home] = []
  }

  public struct RouterPlan: Equatable, Sendable, HasVirtualRouterSettings {
    public var name: String
    public var vrid: VRID
    public var addresses: [InterfaceAddress]
    /// The nodes that participate, with their priorities.
    var candidates: [Candidate]
    var interval: AdvertisementInterval = .oneSecond
    public var settings = VirtualRouterSettings.simulated()
    var trackers: [TrackerWeight] = []
    /// What a demotion costs; nil without `failover: true`.
    var demotionStep: Int?
    /// The interface that has the addresses. Default: the one in each address's network, or else the one that VRRP uses.
    var addressInterface: String?
    /// Only for version 2.
    var password: SimplePassword?
    /// Nil without a notify script.
    public var notify: ScriptTimes?
  }

  public struct Candidate: Equatable, Sendable {
    var node: String
    var priority: Priority
  }

  public var cluster: SimulatedCluster {
    SimulatedCluster(
      nodes: nodes.map { plan in
        var node = SimulatedCluster.NodeSetup(
          name: plan.name, virtualRouters: configurations(for: plan.name), homes: plan.homes)
        node.checks = checks
        return node
      },
      clients: clients,
      scripts: routers.reduce(into: [:]) { scripts, router in scripts[router.vrid] = router.notify })
  }

  public func configurations(for node: String) -> [VirtualRouterConfiguration] {
    routers.compactMap { router in
      router.candidates.first { $0.node == node }.map { configuration(of: router, for: $0) }
    }
  }

  private func configuration(of router: RouterPlan, for candidate: Candidate) -> VirtualRouterConfiguration {
    let index = nodes.firstIndex { $0.name == candidate.node }
    let me = index.map { nodes[$0] }
    let families = IPFamily.allCases.compactMap { family -> FamilyConfiguration? in
      let addresses = router.addresses.filter { $0.family == family }.map {
        VirtualAddress($0, interface: router.addressInterface ?? me?.otherNetwork(of: $0))
      }
      guard !addresses.isEmpty, let local = me?.address(family) else { return nil }
      let peers = router.candidates.filter { $0.node != candidate.node }.compactMap { other in
        nodes.first { $0.name == other.node }?.address(family).map {
          Peer(node: other.node, address: $0, healthyPriority: router.healthyPriority(of: other))
        }
      }
      // With multicast over IPv6, advertisements come from a link-local address, which is not in the file (TX-3).
      let linkLocal = index.map { IPAddress.linkLocal(ofHost: $0) }
      return FamilyConfiguration(
        localAddress: local, primaryAddress: router.transport == .multicast && family == .ipv6 ? linkLocal : local,
        peers: peers, addresses: addresses)
    }
    return VirtualRouterConfiguration(
      name: router.name, vrid: router.vrid, settings: router.settings, priority: candidate.priority,
      interval: router.interval, families: families, trackers: router.trackers, demotionStep: router.demotionStep,
      password: router.password,
      hookTimeout: router.notify == nil ? nil : .seconds(30),
      restartTime: router.notify == nil || router.trackers.isEmpty ? nil : .seconds(3),
      firstAddresses: nodes.reduce(into: [:]) { addresses, node in
        if router.candidates.contains(where: { $0.node == node.name }) { addresses[node.name] = node.addresses }
      })
  }
}

extension Blueprint.NodePlan {
  func address(_ family: IPFamily) -> IPAddress? { addresses.first { $0.family == family } }

  /// The interface, other than VRRP's, on which this node is in the network of a virtual address.
  fileprivate func otherNetwork(of virtual: InterfaceAddress) -> String? {
    homes.first { virtual.network(contains: $0.address) }?.network
  }
}

extension Blueprint.RouterPlan {
  /// A member's priority while all its trackers are up.
  fileprivate func healthyPriority(of candidate: Blueprint.Candidate) -> Priority {
    guard candidate.priority != .addressOwner else { return .addressOwner }
    return Priority(clamping: trackers.map(\.weight).filter { $0 > 0 }.reduce(Int(candidate.priority.rawValue), +))
  }
}

/// Unwraps a fixture. Traps if it is invalid.
public func given<Value>(_ value: Value?) -> Value {
  guard let value else { preconditionFailure("invalid fixture") }
  return value
}

extension VirtualRouterSettings {
  /// What scenarios use unless they say otherwise. A delay of preemption would only make each run longer.
  static func simulated(keepsConnections: Bool = true) -> VirtualRouterSettings {
    var settings = VirtualRouterSettings()
    settings.preemption = .immediate
    settings.keepsConnections = keepsConnections
    return settings
  }
}
