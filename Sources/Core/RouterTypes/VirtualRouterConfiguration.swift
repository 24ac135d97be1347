// The configuration of one virtual router on one node, made from the cluster file. It contains no file, socket, or
// interface index.

import NetworkTypes
import VRRP

/// A virtual router as this node sees it: one VRID, with addresses of one family or both.
///
/// On the wire, each family is a VRRP Virtual Router of its own (RFC 9568 §1). Here both share one election, so that
/// their addresses always move together: an advertisement in either family counts for both.
public struct VirtualRouterConfiguration: Sendable, Hashable, HasVirtualRouterSettings {
  public var name: String
  /// The ID of this virtual router within vipd, which is unique on this host.
  public var vrid: VRID
  /// The VRID in advertisements, which is unique on its network. The node converts between it and ``vrid``.
  public var advertisedVRID: VRID
  public var settings: VirtualRouterSettings
  /// The configured priority. Trackers change the effective one.
  public var priority: Priority
  public var interval: AdvertisementInterval
  /// The settings of each address family in use, IPv4 first.
  public var families: [FamilyConfiguration]
  public var trackers: [TrackerWeight]
  /// By how much a demotion lowers the priority; nil unless `verify` has `failover: true`, and can demote this node.
  public var demotionStep: Int?
  /// VRRPv2's simple password, sent in clear text; nil for none.
  public var password: SimplePassword?
  /// The routes that are installed and removed with the addresses.
  public var routes: [Route]
  /// The time limit of each hook; nil if there are none on any node.
  public var hookTimeout: Duration?
  /// How long the health checks may need to pass again if a script restarts the service at a takeover; nil without such
  /// a script.
  public var restartTime: Duration?
  /// The settings for signed advertisements; nil for none. They are equal in all virtual routers of a node, except for
  /// the window.
  public var signing: Signing?
  /// The addresses at which the vipd daemons reach each other, by node name: each node's first configured address of
  /// each family. If there is no entry, the addresses for VRRP are used.
  public var firstAddresses: [String: [IPAddress]]

  public init(
    name: String, vrid: VRID, advertisedVRID: VRID? = nil, settings: VirtualRouterSettings = VirtualRouterSettings(),
    priority: Priority, interval: AdvertisementInterval = .oneSecond, families: [FamilyConfiguration],
    trackers: [TrackerWeight] = [], demotionStep: Int? = nil, password: SimplePassword? = nil, routes: [Route] = [],
    hookTimeout: Duration? = nil, restartTime: Duration? = nil,
    signing: Signing? = nil,
    firstAddresses: [String: [IPAddress]] = [:]
  ) {
    self.name = name
    self.vrid = vrid
    self.advertisedVRID = advertisedVRID ?? vrid
    self.settings = settings
    self.priority = priority
    self.interval = interval
    self.families = families
    self.trackers = trackers
    self.demotionStep = demotionStep
    self.password = password
    self.routes = routes
    self.hookTimeout = hookTimeout
    self.restartTime = restartTime
    self.signing = signing
    self.firstAddresses = firstAddresses
  }
}

/// The settings of a virtual router for one address family.
public struct FamilyConfiguration: Sendable, Hashable {
  /// This node's configured address. It determines the interface, and peers identify this node by it.
  public var localAddress: IPAddress
  /// The source address of this node's advertisements, which also breaks ties between equal priorities. RFC 9568 §1.7
  ///
  /// The same as `localAddress`, except for multicast over IPv6: there it is the interface's link-local address (TX-3),
  /// which is filled in when the interface is known.
  public var primaryAddress: IPAddress
  /// The interface for VRRP; nil for the one that has `localAddress`.
  public var interface: String?
  /// The other nodes that participate.
  public var peers: [Peer]
  /// The virtual addresses: at least one, in configuration order. For IPv6, the first one is link-local.
  public var addresses: [VirtualAddress]

  /// - Parameter primaryAddress: nil for `localAddress`.
  public init(
    localAddress: IPAddress, primaryAddress: IPAddress? = nil, interface: String? = nil, peers: [Peer],
    addresses: [VirtualAddress]
  ) {
    self.localAddress = localAddress
    self.primaryAddress = primaryAddress ?? localAddress
    self.interface = interface
    self.peers = peers
    self.addresses = addresses
  }

  public var family: IPFamily { localAddress.family }
}

/// Another node that participates in a virtual router.
public struct Peer: Sendable, Hashable {
  public var node: String
  public var address: IPAddress
  /// The peer's priority while every tracker is up, according to this node's configuration; nil if unknown. A peer that
  /// advertises less is unhealthy.
  public var healthyPriority: Priority?

  public init(node: String, address: IPAddress, healthyPriority: Priority? = nil) {
    self.node = node
    self.address = address
    self.healthyPriority = healthyPriority
  }
}

/// A virtual address, which moves between nodes.
public struct VirtualAddress: Sendable, Hashable {
  public var address: InterfaceAddress
  /// The address without its prefix length.
  public var ip: IPAddress { address.ip }
  /// The interface for the address; nil for the one that VRRP uses.
  public var interface: String?
  /// IPv4 only: the name under which `ifconfig` and older programs see the address.
  public var label: String?

  public init(_ address: InterfaceAddress, interface: String? = nil) {
    self.address = address
    self.interface = interface
  }
}

/// How a tracker changes the priority of a virtual router.
public struct TrackerWeight: Sendable, Hashable {
  public var tracker: String
  /// The change of the priority. Negative: added while the tracker is down, which lowers the priority. Positive: added
  /// while it is up. Zero: this node does not participate while it is down.
  public var weight: Int
  /// Whether the tracker is expected to pass on one node only. Its weight is 0.
  public var isPrimary: Bool

  public init(tracker: String, weight: Int, isPrimary: Bool = false) {
    self.isPrimary = isPrimary
    self.tracker = tracker
    self.weight = weight
  }
}
