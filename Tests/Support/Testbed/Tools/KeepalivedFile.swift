import TextOutput

/// Writes keepalived.conf, for the comparison, the benchmark, and tests with keepalived as a peer.
public struct KeepalivedFile: Sendable {
  public var instances: [KeepalivedInstance]
  /// More lines for `global_defs`.
  public var globals: [String] = []
  /// Whether the instances move together, as two families of one virtual router do.
  public var isSyncGroup = false

  /// - Parameter instances: at least one. All have the same version.
  public init(_ instances: [KeepalivedInstance]) { self.instances = instances }

  /// The text for one of `nodes`. All of them participate.
  public func text(for node: String, among nodes: [TestbedLayout.HostLayout]) -> String {
    let names = instances.indices.map { "VI_\($0 + 1)" }
    let scripts = instances.flatMap(\.scripts).uniqued
    let basics = ["vrrp_version \(instances[0].version)", "enable_script_security", "script_user root"]
    var lines = block("global_defs", basics + globals) + scripts.flatMap(\.lines)
    if isSyncGroup {
      // Without this, a group's members ignore scripts with a weight.
      let weights = scripts.contains { $0.weight != 0 } ? ["sync_group_tracking_weight"] : []
      lines += block("vrrp_sync_group all", block("group", names) + weights)
    }
    for (name, instance) in zip(names, instances) {
      lines += block("vrrp_instance \(name)", instance.lines(for: node, among: nodes))
    }
    return lines.joined(separator: "\n") + "\n"
  }
}

/// One VRRP instance. Defaults: version 3, unicast peers.
public struct KeepalivedInstance: Sendable, Hashable {
  public var vrid = 12
  /// In seconds, as in keepalived.conf: "1", "0.1".
  public var interval = "1"
  /// By node name.
  public var priorities: [String: Int]
  /// With prefix lengths, all of one family.
  public var addresses: [String]
  public var interface = "eth0"
  public var version = 3
  /// For `auth_type PASS`, which only version 2 supports.
  public var password: String?
  /// To 224.0.0.18 or ff02::12.
  public var isMulticast = false
  /// Hop limit of unicast IPv6 packets. keepalived's default is 64.
  public var unicastTTL: Int?
  /// More lines for the instance, for example `nopreempt`.
  public var more: [String] = []
  /// `vrrp_script` blocks, and the references to them.
  public var scripts: [Script] = []

  public struct Script: Sendable, Hashable {
    public var name: String
    public var command: String
    public var interval: String
    public var weight: Int
    /// In seconds. Default: the interval.
    public var timeout: Int?

    public init(name: String, command: String, interval: String, weight: Int) {
      self.name = name
      self.command = command
      self.interval = interval
      self.weight = weight
    }

    fileprivate var lines: [String] {
      var settings = ["script \"\(command)\"", "interval \(interval)", "weight \(weight)"]
      if let timeout { settings.append("timeout \(timeout)") }
      return block("vrrp_script \(name)", settings)
    }
  }

  public init(priorities: [String: Int], addresses: [String]) {
    self.priorities = priorities
    self.addresses = addresses
  }

  /// A file with only this instance, for one of `nodes`.
  public func configuration(for node: TestbedNode, among nodes: [TestbedNode]) -> String {
    KeepalivedFile([self]).text(for: node.name, among: nodes.map(\.layout))
  }

  fileprivate func lines(for node: String, among nodes: [TestbedLayout.HostLayout]) -> [String] {
    var lines = [
      "state BACKUP", "interface \(interface)", "virtual_router_id \(vrid)", "priority \(priorities[node] ?? 100)",
      "advert_int \(interval)",
    ]
    lines += more
    if let password { lines += block("authentication", ["auth_type PASS", "auth_pass \(password)"]) }
    if !isMulticast {
      lines += nodes.filter { $0.name == node }.compactMap(ownAddress).map { "unicast_src_ip \($0)" }
      if let unicastTTL { lines.append("unicast_ttl \(unicastTTL)") }
      lines += block("unicast_peer", nodes.filter { $0.name != node }.compactMap(ownAddress))
    }
    lines += block("virtual_ipaddress", addresses)
    if !scripts.isEmpty { lines += block("track_script", scripts.map(\.name)) }
    return lines
  }

  /// The address from which a node advertises, without its prefix length.
  private func ownAddress(of node: TestbedLayout.HostLayout) -> String? {
    let isIPv6 = addresses.contains { $0.contains(":") }
    let candidates = node.interfaces.filter { $0.name == interface }.flatMap(\.addresses)
    guard let address = candidates.first(where: { $0.contains(":") == isIPv6 }) else { return nil }
    return String(address.prefix { $0 != "/" })
  }
}

private func block(_ title: String, _ lines: [String]) -> [String] {
  ["\(title) {"] + lines.map { "  \($0)" } + ["}"]
}
