import Configuration
import NetworkTypes
import TextOutput
import VRRP

/// Finds the nodes and their addresses. keepalived does not need to know the other hosts. vipd ignores a host that its
/// file does not name, so a missing one would be a second holder.
struct NodeFinder {
  /// The hosts with a file, followed by the hosts that only `--address` or `unicast_peer` names.
  private(set) var hosts: [SourceHost]
  /// One node for each host. `NodeRanking` sets the priorities.
  private(set) var nodes: [ClusterConfiguration.NodeEntry] = []
  /// The arguments for `--address` that the admin must fill in: `swarm1=IPV4_ON_eth0`.
  private(set) var missingAddresses: [String] = []

  /// The addresses from `--address`, by the name of the node.
  private let givenAddresses: [String: [IPAddress]]
  private let log: FindingLog

  init(hosts: [SourceHost], givenAddresses: [String: [IPAddress]], log: FindingLog) {
    self.hosts = hosts
    let byNodeName = givenAddresses.map { name, addresses in (NodeName(cleaning: name).rawValue, addresses) }
    self.givenAddresses = Dictionary(byNodeName, uniquingKeysWith: +)
    self.log = log
    for host in hosts { addNode(host, addresses: ownAddresses(of: host)) }
    addGivenHosts()
    refuseSharedSources()
    addUnicastPeers()
  }

  private var allInstances: [KeepalivedSettings.Instance] { hosts.flatMap(\.settings.instances) }

  private func hasHost(named name: String) -> Bool { hosts.contains { $0.name.rawValue == name } }

  /// Refuses a source address that another host has too, as happens when a file is copied. The error is at the instances
  /// of the host whose file contradicts that address most.
  private func refuseSharedSources() {
    for source in allInstances.compactMap(\.source).uniqued {
      let users: [NodeName] = nodes.filter { $0.addresses.contains(source) }.map(\.name)
      guard users.count > 1 else { continue }
      let claimants: [SourceHost] = hosts.filter { host in host.settings.instances.contains { $0.source == source } }
      let maxContradictions: Int? = claimants.map { contradictions(of: source, on: $0) }.max()
      for host in claimants where contradictions(of: source, on: host) == maxContradictions {
        let others: String = users.filter { $0 != host.name }.map(\.rawValue).inWords
        for instance in host.settings.instances where instance.source == source {
          log.error(
            "\(host.name) advertises from \(source), which is also given to \(others) "
              + "(correct unicast_src_ip or mcast_src_ip, or --address)", about: instance.name,
            at: instance.sourcePlace ?? instance.place)
        }
      }
    }
  }

  /// How often a host's file treats an address as another host's: as a peer, or by advertising from a different one.
  private func contradictions(of address: IPAddress, on host: SourceHost) -> Int {
    let instances: [KeepalivedSettings.Instance] = host.settings.instances
    let otherSources: Int = instances.compactMap(\.source).count { $0.family == address.family && $0 != address }
    return otherSources + instances.count { $0.peers.contains(address) }
  }

  /// Adds the hosts that `--address` names, and that have no file.
  private mutating func addGivenHosts() {
    for (name, addresses) in givenAddresses.sorted(by: { $0.key < $1.key }) where !hasHost(named: name) {
      let peerAddresses = unknownPeers().first { !Set($0).isDisjoint(with: addresses) } ?? []
      addHostWithoutFile(name, addresses: (addresses + peerAddresses).uniqued)
    }
  }

  /// Adds the hosts that only `unicast_peer` names. Asks for a second host if there is no sign of one.
  private mutating func addUnicastPeers() {
    let peers = unknownPeers()
    // Until each host with a file has an address, any peer may be one of them.
    if nodes.allSatisfy({ !$0.addresses.isEmpty }) {
      for addresses in peers {
        addHostWithoutFile("node-\(addresses[0])".replacing(".", with: "-"), addresses: addresses)
      }
    }
    if hosts.count == 1, peers.isEmpty {
      missingAddresses += placeholders(for: "OTHER_HOST", with: hosts[0].settings, knownFamilies: [])
    }
  }

  private mutating func addNode(_ host: SourceHost, addresses: [IPAddress]) {
    nodes.append(.init(name: host.name, addresses: addresses, priority: .least))
    let name = host.name.rawValue
    let missing = placeholders(for: name, with: host.settings, knownFamilies: addresses.map(\.family))
    guard !missing.isEmpty else { return }
    // The admin's next command must also say which peer a made-up name stands for.
    let hasMadeUpName = !hasHost(named: name) && givenAddresses[name] == nil
    if hasMadeUpName { missingAddresses += addresses.map { "\(host.name)=\($0)" } }
    missingAddresses += missing
  }

  /// An argument for `--address` for each family and interface in which the host needs an address.
  private func placeholders(for host: String, with settings: KeepalivedSettings, knownFamilies: [IPFamily]) -> [String]
  {
    var arguments: [String] = []
    for instance in settings.instances {
      let suffix = instance.interface.map { "_ON_\($0)" } ?? ""
      for family in instance.families where !knownFamilies.contains(family) {
        arguments.append("\(host)=\(family.label.uppercased())\(suffix)")
      }
    }
    return arguments.uniqued
  }

  /// The addresses of a host, from `--address` and from the files.
  private func ownAddresses(of host: SourceHost) -> [IPAddress] {
    let given = givenAddresses[host.name.rawValue] ?? []
    let found = host.settings.instances.compactMap { instance -> IPAddress? in
      if let source = instance.source { return source }
      let isGiven = given.contains { $0.family == instance.family }
      return isGiven ? nil : inferredSource(of: instance)
    }
    return (given + found).uniqued
  }

  /// The source address of a unicast instance that names none: the only peer that other hosts name and this one does
  /// not.
  private func inferredSource(of instance: KeepalivedSettings.Instance) -> IPAddress? {
    guard !instance.peers.isEmpty else { return nil }
    let sameRouter = allInstances.filter { $0.vrid == instance.vrid && $0.virtualIPs == instance.virtualIPs }
    let candidates = Set(sameRouter.flatMap(\.peers)).subtracting(instance.peers + sameRouter.compactMap(\.source))
    return candidates.count == 1 ? candidates.first : nil
  }

  /// The addresses of each peer that is not a node. On several networks, the same position in the lists is taken for
  /// the same host.
  private func unknownPeers() -> [[IPAddress]] {
    let known = Set(nodes.flatMap(\.addresses))
    var peers: [[IPAddress]] = []
    for instance in allInstances {
      // A list that names only known hosts has fewer entries than there are hosts. Unknown addresses in such a short
      // list are taken for further addresses of the known hosts.
      guard Set(instance.peers).count >= hosts.count else { continue }
      for address in instance.peers where !known.contains(address) && !peers.joined().contains(address) {
        if let index = peers.firstIndex(where: { Set($0).isDisjoint(with: instance.peers) }) {
          peers[index].append(address)
        } else {
          peers.append([address])
        }
      }
    }
    return peers
  }

  /// Adds a host with the settings of the first host, and the lowest priority.
  private mutating func addHostWithoutFile(_ name: String, addresses: [IPAddress]) {
    let model = hosts[0]
    var host = SourceHost(name: NodeName(cleaning: name), settings: model.settings)
    for (index, instance) in model.settings.instances.enumerated() {
      let priorities = allInstances.filter { $0.vrid == instance.vrid }.map(\.effectivePriority)
      let minPriority = priorities.reduce(KeepalivedSettings.maxBackupPriority, min)
      host.settings.instances[index].priority = max(1, minPriority - 1)
      host.settings.instances[index].source = instance.peers.first(where: addresses.contains)
    }
    log.warning(
      "a host without a file: it gets the checks and scripts of \(model.name), and a lower priority (add its file, or correct that)",
      about: host.name.rawValue, at: model.settings.instances[0].place)
    addNode(host, addresses: addresses)
    hosts.append(host)
  }
}
