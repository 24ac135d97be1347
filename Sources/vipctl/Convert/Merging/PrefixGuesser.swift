import Configuration
import NetworkTypes
import RouterTypes

/// Guesses the prefix lengths that virtual addresses lack. On hosts with several networks, only a virtual address's
/// prefix length tells vipd where to advertise. keepalived needs none.
struct PrefixGuesser {
  let nodes: [ClusterConfiguration.NodeEntry]
  let log: FindingLog

  func addingPrefixLengths(to host: SourceHost) -> SourceHost {
    let interfaceCount = Set(host.settings.instances.map(\.interface)).count
    let knowsSeveralNetworks = nodes.allSatisfy { $0.addresses.count >= max(2, interfaceCount) }
    guard knowsSeveralNetworks else { return host }
    var host = host
    for (index, instance) in host.settings.instances.enumerated() where instance.networks.isEmpty {
      host.settings.instances[index].addresses = addressesWithPrefixLengths(of: instance)
    }
    return host
  }

  private func addressesWithPrefixLengths(of instance: KeepalivedSettings.Instance) -> [VirtualAddress] {
    var addresses = instance.addresses
    for (index, virtual) in instance.addresses.enumerated() where instance.isOnVRRPInterface(virtual) {
      guard let network = network(of: virtual.address) else { continue }
      addresses[index].address = network
      log.note(
        "it gets a prefix length, which tells vipd on which network to advertise (correct it if you know the real one)",
        about: "\(network)", at: instance.place)
    }
    return addresses
  }

  /// The smallest network of a usual size that has the virtual address, and exactly one address of each node.
  private func network(of virtual: InterfaceAddress) -> InterfaceAddress? {
    let isAmbiguous = nodes.allSatisfy { node in node.addresses.count { $0.family == virtual.family } > 1 }
    guard isAmbiguous, !virtual.ip.isLinkLocal else { return nil }
    let usualLengths = virtual.family == .ipv4 ? Array((16...24).reversed()) : [64]
    let candidates = usualLengths.compactMap { InterfaceAddress(address: virtual.ip, prefixLength: $0) }
    return candidates.first { candidate in
      !candidate.isReserved && nodes.allSatisfy { node in node.addresses.count(where: candidate.network) == 1 }
    }
  }
}
