// The input of all checks: the cluster file, this host's node and interfaces, and the status of the running vipd.

import Configuration
import Failover
import HealthChecks
import LinuxNetwork
import NetworkTypes
import RouterTypes
import Status
import VRRP

/// What the doctor knows before it examines the host.
public struct DoctorContext: Sendable {
  /// The cluster file that `configuration` was read from.
  public struct File: Sendable {
    var path: String
    /// The digest of the file's content, from `ClusterFile.Outcome`; nil if the status comes from the TCP port, whose
    /// digest cannot be compared with it.
    var digest: String?
    var warnings: [Diagnostic]
    /// Why the doctor must neither run this file's checks nor ask their sockets; nil if it may.
    var trustProblem: String?

    public init(path: String, digest: String?, warnings: [Diagnostic] = [], trustProblem: String? = nil) {
      self.path = path
      self.digest = digest
      self.warnings = warnings
      self.trustProblem = trustProblem
    }
  }

  public var configuration: ClusterConfiguration
  public var file: File
  /// This host's node.
  public var node: ClusterConfiguration.NodeEntry
  public var interfaces: [HostInterface]
  /// The status of vipd on this host. Nil if vipd does not run.
  public var status: NodeStatus?
  /// The time that all examinations of scripts share.
  let budget = ExaminationBudget()

  public init(
    configuration: ClusterConfiguration, file: File, node: ClusterConfiguration.NodeEntry,
    interfaces: [HostInterface], status: NodeStatus? = nil
  ) {
    self.configuration = configuration
    self.file = file
    self.node = node
    self.interfaces = interfaces
    self.status = status
  }

  /// The virtual routers in which this node participates.
  var routers: [ClusterConfiguration.VirtualRouterEntry] {
    configuration.virtualRouters.filter { router in configuration.participants(in: router).contains(node) }
  }

  /// The health checks that this node runs.
  var trackers: [ClusterConfiguration.Tracker] {
    let names = Set(routers.flatMap { router in router.on(node.name).trackers.map(\.tracker) })
    return configuration.trackers.filter { names.contains($0.name) }
  }

  /// The other nodes of this node's virtual routers, in the file's order.
  public var peers: [ClusterConfiguration.NodeEntry] {
    configuration.nodes.filter { other in
      other.name != node.name && routers.contains { configuration.participants(in: $0).contains(other) }
    }
  }

  /// The interfaces that the file names for this node's virtual routers and their addresses.
  var namedInterfaces: Set<String> {
    Set(routers.flatMap { [$0.interface] + $0.addresses.map(\.interface) }.compactMap(\.self))
  }

  /// The interfaces for advertisements: those that the file names, or that have the node's addresses.
  var vrrpInterfaces: [HostInterface] {
    let named = Set(routers.compactMap(\.interface))
    let hasRouterWithoutInterface = routers.contains { $0.interface == nil }
    return interfaces.filter { interface in
      if named.contains(interface.name) { return true }
      return hasRouterWithoutInterface && node.addresses.contains(where: interface.holds)
    }
  }

  /// This node's virtual routers as vipd configures them on this host, and the interfaces that it chooses.
  var placedRouters: [(configuration: VirtualRouterConfiguration, placement: Placement?)] {
    HostInterfaces.place(configuration.virtualRouters(for: node.name), on: interfaces.map(\.link.interface))
  }

  /// The virtual addresses that vipd puts on each interface, by the interface's index.
  var addressesByInterface: [Int: [VirtualAddress]] {
    let places = placedRouters.compactMap(\.placement).flatMap(\.addressInterfaces)
    return Dictionary(grouping: places, by: \.value.index).mapValues { $0.map(\.key) }
  }

  /// The virtual addresses of this node's virtual routers.
  var virtualAddresses: [InterfaceAddress] { routers.flatMap(\.addresses).map(\.address) }

  /// The interfaces for virtual addresses, sorted by index.
  var addressInterfaces: [HostInterface] {
    let used = addressesByInterface.keys
    return interfaces.filter { used.contains($0.index) }
  }
}

/// An interface of this host.
public struct HostInterface: Sendable, Hashable {
  let link: HostLink

  var name: String { link.interface.name }
  var index: Int { link.interface.index }
  /// Whether an admin has set the interface up. It may still lack a carrier.
  var isUp: Bool { link.isEnabled }
  var hasCarrier: Bool { link.interface.isUp }
  public var addresses: [InterfaceAddress] { link.interface.addresses.map(\.address) }
  /// The MAC address. Nil if this is not an Ethernet interface.
  var hardwareAddress: MACAddress? { link.interface.hardwareAddress }
  var isLocalOnly: Bool { link.interface.isLocalOnly }

  func holds(_ address: IPAddress) -> Bool { addresses.contains { $0.ip == address } }

  /// All interfaces of this host, sorted by index. Empty if they cannot be read.
  public static func all() -> [HostInterface] { ((try? HostLink.all()) ?? []).map(HostInterface.init) }
}

extension [HostInterface] {
  /// The addresses that are only on `lo` or a dummy interface, and the name of that interface.
  public var localOnlyAddresses: [IPAddress: String] {
    let reachable = Set(filter { !$0.isLocalOnly }.flatMap(\.addresses).map(\.ip))
    var found: [IPAddress: String] = [:]
    for interface in self {
      for own in interface.addresses where !reachable.contains(own.ip) { found[own.ip] = interface.name }
    }
    return found
  }
}
