import Failover
import NetworkTypes
import ProblemTypes
import RouterTypes

/// A /32 or /128 that is on VRRP's interface, although another interface has its network.
///
/// The status and the doctor only warn about it. If vipd moved such an address, nodes that disagree about its network
/// would keep each other from holding it.
public struct MisplacedAddress: Sendable {
  private let address: InterfaceAddress
  private let usedInterface: String
  /// The interface that has the address's network, and that network's prefix length.
  private let network: (interface: String, prefixLength: Int)

  /// A warning for each misplaced address of a virtual router. None if the cluster file names the router's interface.
  public static func problems(
    of configuration: VirtualRouterConfiguration, in placement: Placement?, among interfaces: [NetworkInterface]
  ) -> [Problem] {
    guard configuration.families.allSatisfy({ $0.interface == nil }) else { return [] }
    return configuration.addresses.compactMap { address in
      guard let interface = placement?.addressInterfaces[address] else { return nil }
      return MisplacedAddress(address, on: interface, among: interfaces)?.problem
    }
  }

  /// Nil if the address belongs on `interface`, or if the cluster file names its interface.
  public init?(_ virtual: VirtualAddress, on interface: NetworkInterface, among interfaces: [NetworkInterface]) {
    guard virtual.interface == nil, !virtual.address.showsNetwork, !virtual.ip.isLinkLocal else { return nil }
    let external = interfaces.filter { !$0.isLocalOnly && !NetworkInterface.isForContainers($0.name) }
    let networks = external.flatMap { candidate in
      let covering = candidate.configuredAddresses.filter { $0.ip != virtual.ip && $0.network(contains: virtual.ip) }
      return covering.map { (interface: candidate.name, prefixLength: $0.prefixLength) }
    }
    // As in routing, the longest prefix wins.
    guard let best = networks.max(by: { $0.prefixLength < $1.prefixLength }) else { return nil }
    if let own = interface.hostAddress(covering: virtual.ip), own.prefixLength >= best.prefixLength { return nil }
    address = virtual.address
    usedInterface = interface.name
    network = best
  }

  public var problem: Problem {
    Problem(
      .misplacedAddress, address: "\(address.ip)", subject: "\(address)",
      "clients may not reach \(address): vipd adds it to \(usedInterface), but its network is on \(network.interface)",
      advice: "write \(address.ip)/\(network.prefixLength), or give the address `interface: \(network.interface)`")
  }
}
