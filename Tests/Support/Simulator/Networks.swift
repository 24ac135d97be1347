import NetworkTypes
import RouterTypes
import VRRP

/// The networks of a simulated cluster. Each host has an interface in each of them, with the same name and index
/// everywhere.
public struct Networks: Sendable {
  /// The names of the interfaces. VRRP uses the first one.
  public private(set) var names: [String]
  /// One for each network.
  public internal(set) var segments: [Segment]
  private let endpoints: [String]

  public init(_ cluster: SimulatedCluster) {
    endpoints = cluster.nodes.map(\.name) + cluster.clients
    let own = cluster.nodes.lazy.flatMap { $0.virtualRouters.flatMap(\.families) }.compactMap(\.interface).first
    names = [own ?? "eth0"]
    segments = [Segment(endpoints: endpoints)]
    for node in cluster.nodes {
      add(node.virtualRouters)
      for home in node.homes { add(home.network) }
    }
  }

  /// Adds the interfaces that a cluster file names.
  public mutating func add(_ configurations: [VirtualRouterConfiguration]) {
    for family in configurations.flatMap(\.families) {
      for name in [family.interface] + family.addresses.map(\.interface) { name.map { add($0) } }
    }
  }

  private mutating func add(_ name: String) {
    guard !names.contains(name) else { return }
    names.append(name)
    segments.append(Segment(endpoints: endpoints))
  }

  /// The number of a host or a client.
  public func number(of endpoint: String) -> Int { segments[0].number(of: endpoint) }

  /// The index of the interface in this network, on every host.
  public func interface(_ name: String) -> Int {
    guard let position = names.firstIndex(of: name) else { preconditionFailure("no network is called \(name)") }
    return position + 1
  }

  /// Applies an event that concerns the links between hosts. Others change nothing.
  public mutating func apply(_ incident: ExternalEvent) {
    if case .on(let name, let incident) = incident {
      segments[interface(name) - 1].apply(incident)
    } else {
      for index in segments.indices { segments[index].apply(incident) }
    }
  }

  /// Whether frames of any client reach a host. The clients' numbers follow those of the hosts.
  func hearsClient(_ host: Int, on interface: Int, of hostCount: Int) -> Bool {
    (hostCount..<endpoints.count).contains { segments[interface - 1].reaches(host, from: $0) }
  }

  /// Whether a host reaches no other endpoint of a network: its switch port may lack the VLAN.
  public func isAlone(_ host: Int, on interface: Int) -> Bool {
    endpoints.indices.allSatisfy { $0 == host || !segments[interface - 1].reaches(host, from: $0) }
  }
}
