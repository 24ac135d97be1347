// What ``Members`` must know about the cluster file and about this host.

import NetworkTypes
import RouterTypes
import VRRP

/// The other nodes of the cluster file, and the addresses at which this node talks to them.
public struct Roster: Sendable {
  private(set) var entries: [Entry] = []
  /// This node's first address of each family.
  private(set) var ownAddresses: Set<IPAddress> = []
  private(set) var virtualAddresses: Set<IPAddress> = []

  /// Another node, and the pair of addresses between which envelopes travel.
  struct Entry: Sendable, Hashable {
    var node: String
    var address: IPAddress
    var ownAddress: IPAddress

    func describes(_ member: Member) -> Bool {
      member.isConfigured && self == Entry(node: member.node, address: member.address, ownAddress: member.ownAddress)
    }
  }

  /// Updates the roster from a new configuration. If this node has no virtual router left, ``ownAddresses`` stays
  /// unchanged, so that the node can still tell its peers that it has left.
  ///
  /// - Parameter leaving: the virtual routers that were removed from the configuration, but have not released their
  ///   addresses yet.
  public mutating func read(
    _ configurations: [VirtualRouterConfiguration], leaving: [VirtualRouterConfiguration], of name: String
  ) {
    let all = configurations + leaving
    entries = []
    guard !all.isEmpty else { return }
    virtualAddresses = Set(all.flatMap(\.addresses).map(\.ip))
    ownAddresses = Set(all.flatMap { $0.firstAddresses[name] ?? $0.families.map(\.localAddress) })
    for configuration in configurations {
      let own = configuration.firstAddresses[name] ?? configuration.families.map(\.localAddress)
      for peer in configuration.families.flatMap(\.peers) where !entries.contains(where: { $0.node == peer.node }) {
        let theirs = configuration.firstAddresses[peer.node] ?? [peer.address]
        if let entry = Entry(peer.node, at: theirs, from: own) { entries.append(entry) }
      }
    }
  }
}

extension Roster.Entry {
  /// Chooses a pair of addresses; nil if the nodes share no family. Both nodes must choose the same pair: their first
  /// addresses or, if those are of different families, IPv4 before IPv6.
  fileprivate init?(_ node: String, at theirs: [IPAddress], from own: [IPAddress]) {
    let preferred = own.prefix(1).map(\.family).filter { family in family == theirs.first?.family }
    for family in preferred + IPFamily.allCases {
      guard let address = theirs.first(where: { $0.family == family }),
        let ownAddress = own.first(where: { $0.family == family })
      else { continue }
      self.init(node: node, address: address, ownAddress: ownAddress)
      return
    }
    return nil
  }
}

/// The interfaces on which envelopes travel.
public struct ChannelHost: Sendable {
  private(set) var interfaces: [NetworkInterface] = []
  /// The interfaces for the virtual addresses, and the hardware address of each.
  private(set) var servedNetworks: [(interface: Int, source: MACAddress)] = []

  init() {}

  /// - Parameter served: the indices of the interfaces for the virtual addresses.
  public init(_ interfaces: [NetworkInterface], served: [Int]) {
    self.interfaces = interfaces.filter { interface in interface.isUp && !interface.isLocalOnly }
    servedNetworks = self.interfaces.filter { served.contains($0.index) }.compactMap { interface in
      interface.hardwareAddress.map { source in (interface.index, source) }
    }
  }

  /// The interface that has one of this host's addresses; nil if it is missing or has no link.
  func interface(with own: IPAddress) -> NetworkInterface? { interfaces.first { $0.holds(own) } }

  func hardwareAddress(for own: IPAddress) -> MACAddress? { interface(with: own)?.hardwareAddress }

  /// Whether `address` belongs to another host in the same subnet as this host's address `own`.
  func isNeighbor(_ address: IPAddress, of own: IPAddress) -> Bool {
    let network = interface(with: own)?.addresses.map(\.address).first { $0.ip == own }
    return network?.network(contains: address) == true && interface(with: address) == nil
  }
}
