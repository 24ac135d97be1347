import AddressProbing
import Configuration
import Failover
import NetworkTypes

/// Judges the addresses of a cluster file on a host where no vipd can try it yet, by the rules of a reload.
public struct FirstStart {
  private let file: ClusterConfiguration
  private let node: NodeName
  /// Without the addresses that a stopped vipd has left until their lease expires.
  private let interfaces: [NetworkInterface] = HostInterface.all().map { host in
    var interface: NetworkInterface = host.link.interface
    interface.addresses.removeAll(where: \.isOurs)
    return interface
  }

  /// Nil if this host is none of the file's nodes.
  public init?(with file: ClusterConfiguration) {
    guard let node = try? file.node(holding: Set(interfaces.flatMap(\.addresses).map(\.ip))) else { return nil }
    self.file = file
    self.node = node.name
  }

  /// A sentence for each virtual address that an unknown host has. This asks the network, which needs root.
  public func addressesInUse() throws(HostNetworkFailure) -> [String] {
    let searches: [AddressSearch] = AddressSearch.all(for: file.virtualRouters(for: node), except: [], on: interfaces)
    return try searches.findConflicts().sorted { $0.address < $1.address }.map(\.sentence)
  }

  /// A sentence for each new address that belongs to none of this host's networks.
  public func addressesOutside(since old: ClusterConfiguration?) -> [String] {
    file.addressesOutside(interfaces, of: node, since: old)
  }
}
