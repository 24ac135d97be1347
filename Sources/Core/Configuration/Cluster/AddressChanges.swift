// Names the virtual addresses that a reload removes and adds, because a typing error in one removes the live address.

import NetworkTypes
import RouterTypes
import TextOutput

extension ClusterConfiguration {
  private static let maxListedAddresses = 4

  /// `removed 10.0.10.39/24` and `added 10.0.10.93/24`; empty if both files have the same virtual addresses.
  public func addressChanges(since old: ClusterConfiguration) -> [String] {
    let before = old.writtenAddresses
    let after = writtenAddresses
    let changes = [("removed", before.subtracting(after)), ("added", after.subtracting(before))]
    return changes.compactMap { verb, addresses in
      addresses.isEmpty ? nil : "\(verb) \(Self.shortList(of: addresses))"
    }
  }

  /// The virtual addresses, without the link-local ones that vipd derives from a VRID.
  private var writtenAddresses: Set<InterfaceAddress> {
    let written = virtualRouters.flatMap { router in
      router.addresses.map(\.address).filter { $0 != Self.linkLocalAddress(for: router.vrid) }
    }
    return Set(written)
  }

  private static func shortList(of addresses: Set<InterfaceAddress>) -> String {
    var words = addresses.sorted { $0.ip < $1.ip }.prefix(maxListedAddresses).map(\.description)
    if words.count < addresses.count { words.append("\(addresses.count - words.count) more") }
    return words.inWords
  }
}
