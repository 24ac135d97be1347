import NetworkTypes

/// Checks the key `labels`: each address in its ranges must be able to become a virtual router.
enum LabelChecks {
  /// An error if the ranges overlap, or have more addresses than there are free VRIDs.
  static func diagnostics(in cluster: ClusterConfiguration, root: YAMLNode) -> Diagnostics {
    var diagnostics = Diagnostics()
    let addresses = cluster.labels?.addresses.map(\.ip) ?? []
    let room = PriorityRules.maxVirtualRouters - cluster.virtualRouters.count
    if Set(addresses).count < addresses.count {
      diagnostics.error("the ranges overlap", at: root["labels"])
    } else if addresses.count > room {
      diagnostics.error(
        "\(addresses.count) addresses for labels, but only \(room) are allowed", at: root["labels"],
        hint: "each needs its own VRID; make the ranges smaller")
    }
    return diagnostics
  }
}
