// A valid cluster file as values, for vipd, the simulator, and `vipctl`. `ClusterFile` reads it; no other code needs to
// check it again.

import NetworkTypes
import VRRP

/// A whole cluster: the same on every node.
public struct ClusterConfiguration: Sendable, Hashable {
  /// The cluster's name, to tell clusters apart.
  public var name: String
  /// The hosts, in order of preference. There is at least one, and names and addresses are unique.
  public var nodes: [NodeEntry]
  /// The health checks, in the file's order. Names are unique.
  public var trackers: [Tracker]
  /// The virtual routers, in the file's order: at least one. Names, VRIDs and addresses are unique.
  public var virtualRouters: [VirtualRouterEntry]
  /// The programs and requests that get the cluster's status. Their roles, nodes, and retries are not used.
  public var alerts: [Program] = []
  /// How advertisements are signed; nil if the file has no `signing`.
  public var signing: SigningEntry?
  public var control = Control()

  public init(
    name: String, nodes: [NodeEntry], trackers: [Tracker] = [], virtualRouters: [VirtualRouterEntry]
  ) {
    self.name = name
    self.nodes = nodes
    self.trackers = trackers
    self.virtualRouters = virtualRouters
  }

  /// One host of the cluster: a VRRP Router.
  public struct NodeEntry: Sendable, Hashable {
    public var name: NodeName
    /// The source addresses of its advertisements: one for each network, IPv4 first.
    public var addresses: [IPAddress]
    /// The node's VRRP priority. Default: 250, 240, 230, … in the file's order.
    public var priority: Priority

    public init(name: NodeName, addresses: [IPAddress], priority: Priority) {
      self.name = name
      self.addresses = addresses
      self.priority = priority
    }

    /// The node's first address of that family; nil if it has none.
    public func address(_ family: IPFamily) -> IPAddress? { addresses.first { $0.family == family } }
  }

  /// How `vipctl` and monitoring reach the daemon.
  public struct Control: Sendable, Hashable {
    /// The absolute path of the Unix socket for `vipctl`.
    public var socket = Control.standardSocket
    /// The address of the read-only HTTP server; nil for none (`listen: off`).
    public var listen: Endpoint? = .standard

    public static let standardSocket = "/run/vipd/vipd.sock"
  }

  /// An address and a TCP port.
  public struct Endpoint: Sendable, Hashable, CustomStringConvertible {
    public var address: IPAddress
    public var port: UInt16

    public init(address: IPAddress, port: UInt16) {
      self.address = address
      self.port = port
    }

    /// The default of `control.listen`: 127.0.0.1:9112.
    public static let standard = Endpoint(address: .v4(IPv4Address(rawValue: 0x7f00_0001)), port: 9112)

    /// `127.0.0.1:9112`, `[::1]:9112`
    public var description: String { HostAndPort(host: "\(address)", port: port).description }
  }
}

extension ClusterConfiguration {
  public func node(named name: NodeName) -> NodeEntry? { nodes.first { $0.name == name } }
  public func tracker(named name: TrackerName) -> Tracker? { trackers.first { $0.name == name } }
  public func virtualRouter(named name: VirtualRouterName) -> VirtualRouterEntry? {
    virtualRouters.first { $0.name == name }
  }

  /// The entries of `alerts` to which a node sends. A removed node has none, because it no longer sees the cluster.
  public func alerts(on name: NodeName) -> [Program] { node(named: name) == nil ? [] : alerts }
}
