import NetworkTypes
import RouterTypes
import VRRP

/// The input of a simulation: the hosts of a cluster, each with its part of the cluster file, and clients, whose
/// neighbor tables show whether traffic would reach the holder.
public struct SimulatedCluster: Sendable, Hashable {
  public var nodes: [NodeSetup]
  /// Hosts that use the virtual addresses, but not VRRP.
  public var clients: [String]
  /// The virtual routers that have a notify script on each node.
  public var scripts: [VRID: ScriptTimes]

  /// - Parameters:
  ///   - nodes: at least one. The names of all nodes and clients are different.
  public init(nodes: [NodeSetup], clients: [String] = [], scripts: [VRID: ScriptTimes] = [:]) {
    self.nodes = nodes
    self.clients = clients
    self.scripts = scripts
  }

  public struct NodeSetup: Sendable, Hashable {
    public var name: String
    /// The part of the cluster file that concerns this node.
    public var virtualRouters: [VirtualRouterConfiguration]
    /// Its own addresses on other networks than VRRP's.
    public var homes: [Home]
    /// The trackers that have an interval, by name. The others report each change at once.
    public var checks: [String: PolledCheck] = [:]

    public init(name: String, virtualRouters: [VirtualRouterConfiguration], homes: [Home] = []) {
      self.name = name
      self.virtualRouters = virtualRouters
      self.homes = homes
    }
  }

  /// An address of a host.
  public struct Home: Sendable, Hashable {
    /// The name of the interface.
    public var network: String
    public var address: IPAddress

    public init(network: String, address: IPAddress) {
      self.network = network
      self.address = address
    }
  }
}

extension [VirtualRouterConfiguration] {
  /// All trackers that these virtual routers use, without duplicates, in order of appearance.
  var trackerNames: [String] {
    reduce(into: []) { names, configuration in
      for tracker in configuration.trackers.map(\.tracker) where !names.contains(tracker) { names.append(tracker) }
    }
  }
}
