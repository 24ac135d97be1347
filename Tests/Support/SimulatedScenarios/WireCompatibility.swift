import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Records when nodes may discard each other's advertisements, because their versions or transports differ.
struct WireCompatibility: Sendable {
  /// The VRIDs that have ever had differing settings. Only those are compared at each step, which saves time.
  private(set) var mixedVRIDs: [VRID] = []
  /// Until when each virtual router's advertisements may be discarded.
  private(set) var toleratedUntil: [VRID: Instant] = [:]
  private var seen: [VRID: Set<WireSettings>] = [:]

  func toleratesDiscard(in vrid: VRID, at now: Instant) -> Bool {
    guard let end = toleratedUntil[vrid] else { return false }
    return now <= end
  }

  mutating func record(_ configurations: [VirtualRouterConfiguration]) {
    for configuration in configurations { seen[configuration.vrid, default: []].insert(configuration.wireSettings) }
    mixedVRIDs = seen.filter { $0.value.count > 1 }.keys.sorted()
  }

  /// Extends the tolerance while the nodes' settings differ, or while advertisements may be queued for a frozen node.
  mutating func extend(for nodes: [NodeModel], at now: Instant, until end: Instant) {
    for vrid in mixedVRIDs {
      let settings = nodes.filter { $0.isRunning || $0.isStopping }.compactMap { node in
        (node.configuration(of: vrid) ?? node.removed.first { $0.vrid == vrid })?.wireSettings
      }
      let isDivided = settings.contains { $0 != settings[0] }
      let mayBeQueued = nodes.contains(where: \.isFrozen) && toleratesDiscard(in: vrid, at: now)
      if isDivided || mayBeQueued { toleratedUntil[vrid] = end }
    }
  }

  /// Advertisements with a node's old settings may still be in flight, even from a node that has since stopped.
  mutating func recordReload(of node: NodeModel, to configurations: [VirtualRouterConfiguration], until end: Instant) {
    for new in configurations {
      guard let old = node.configuration(of: new.vrid), old.wireSettings != new.wireSettings else { continue }
      toleratedUntil[new.vrid] = end
    }
  }
}

extension ClusterModel {
  /// Whether two nodes accept each other's advertisements for this virtual router. They do not while a cluster is
  /// changed to another version or transport, one node after the other. Until all nodes have changed, each group elects
  /// its own holder.
  public func areCompatible(_ one: NodeModel, _ other: NodeModel, _ vrid: VRID) -> Bool {
    guard let mine = one.configuration(of: vrid), let theirs = other.configuration(of: vrid) else { return false }
    return mine.wireSettings == theirs.wireSettings
  }

  /// Whether two nodes can agree on one holder through hellos, even if their wire settings are incompatible. That
  /// requires a virtual address that both have configured.
  public func understandDirectly(_ one: String, _ other: String, _ vrid: VRID) -> Bool {
    guard let mine = self[one]?.configuration(of: vrid), let theirs = self[other]?.configuration(of: vrid) else {
      return false
    }
    // Other clusters may have the same link-local address, so it does not count.
    let shared = mine.addresses.filter { !$0.address.ip.isLinkLocal && theirs.addresses.contains($0) }
    return !shared.isEmpty
  }

  /// The participating nodes, grouped by whose advertisements they accept.
  public func electorates(_ vrid: VRID) -> [[String]] {
    var electorates: [[NodeModel]] = []
    for node in nodes where effectivePriority(node, vrid) != nil {
      if let index = electorates.firstIndex(where: { areCompatible($0[0], node, vrid) }) {
        electorates[index].append(node)
      } else {
        electorates.append([node])
      }
    }
    return electorates.map { $0.map(\.name) }
  }

  /// Whether an advertisement that arrives now may legitimately be discarded, because the nodes' wire settings are
  /// incompatible, or were when it was sent.
  public func mayMisunderstand(_ vrid: VRID) -> Bool { compatibility.toleratesDiscard(in: vrid, at: time) }

  /// When two running nodes last discarded each other's advertisements; nil if they never did.
  public func lastIncompatibility(_ vrid: VRID) -> Instant? { compatibility.toleratedUntil[vrid] }
}

/// The settings that must match for two routers to accept each other's advertisements: RX-2, RX-10, RX-11.
private struct WireSettings: Sendable, Hashable {
  var version: VRRPVersion
  var transport: Transport
  /// The interval and the password must match only in version 2. They are nil in version 3.
  var interval: AdvertisementInterval?
  var password: SimplePassword?
}

extension VirtualRouterConfiguration {
  fileprivate var wireSettings: WireSettings {
    switch settings.version {
    case .v2:
      WireSettings(version: settings.version, transport: settings.transport, interval: interval, password: password)
    case .v3: WireSettings(version: settings.version, transport: settings.transport)
    }
  }
}
