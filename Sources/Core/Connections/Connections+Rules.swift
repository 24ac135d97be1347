// Derives the kernel's rules and the status counters from the nodes' connection lists. `Connections.swift` defines the
// terms. In addition, a connection is *nearby* if its client reaches this host without going through the holder, as
// local programs and containers do.

import Failover
import NetworkTypes
import VRRP

extension Connections {
  /// The rules that the kernel should have now.
  ///
  /// A Backup has rules too. They have no effect until its kernel has the address, and then they are needed
  /// immediately.
  func rules(lease: Duration, isSuspended: Bool, at now: Instant) -> ConnectionRules {
    var rules = ConnectionRules(lease: lease)
    guard works else { return rules }
    if isSuspended, addressStates.isEmpty { return rules }
    rules.isComplete = now - start >= Renewals.validity
    addKeeping(to: &rules)
    addPredecessors(to: &rules)
    addForwarding(to: &rules)
    let keepsOrForwards = !rules.kept.isEmpty || !rules.keepers.isEmpty
    if keepsOrForwards { addInterfaces(to: &rules) }
    return rules
  }

  /// Adds the addresses whose old connections this node serves, and the nearby ones among those connections.
  private func addKeeping(to rules: inout ConnectionRules) {
    for (address, state) in addressStates where [.keeping, .installing(wasKeeping: true)].contains(state.phase) {
      rules.kept[address] = addressInterface(of: address)
    }
    // An address that is kept since `start` was resumed from the previous vipd. Which node serves its nearby
    // connections is not known until the members' lists have had time to arrive.
    let known = Set(rules.kept.keys.filter { address in rules.isComplete || addressStates[address]?.since != start })
    guard !known.isEmpty else { return }
    rules.here = Set(
      own.connections.filter { connection in known.contains(connection.address) && isNearby(connection) })
  }

  /// Forwards TCP segments that belong to no known connection to the previous holder of their address.
  private func addPredecessors(to rules: inout ConnectionRules) {
    for (address, predecessor) in predecessors {
      if let node = predecessor.node, let role = members.byNode[node]?.addressRoles[address] {
        rules.predecessors[address] = role.nextHop
      } else {
        rules.predecessors[address] = predecessor.nextHop
      }
    }
    rules.keepers = rules.predecessors
  }

  /// Adds forwarding rules for the connections that members keep. An address has only one entry in `keepers`, so if
  /// several members keep it, the member with the most connections is used.
  private func addForwarding(to rules: inout ConnectionRules) {
    let shortestListFirst = members.byNode.sorted { $0.value.connections.count < $1.value.connections.count }
    for (node, member) in shortestListFirst {
      var nextHops: [IPAddress: IPAddress] = [:]
      for address in member.addressRoles.keys { nextHops[address] = nextHop(to: address, on: node) }
      guard !nextHops.isEmpty else { continue }
      for connection in member.connections where !own.contains(connection) {
        guard let nextHop = nextHops[connection.address] else { continue }
        rules.keepers[connection.address] = nextHop
        if !canWait(connection, on: node) { rules.elsewhere[connection] = nextHop }
      }
    }
  }

  private func addInterfaces(to rules: inout ConnectionRules) {
    for address in settings.addresses.keys where isTracked(address) {
      guard let interface = interface(of: address) else { continue }
      rules.interfaces[address] = interface.name
      rules.ownAddresses.formUnion(interface.addresses.map(\.ip))
    }
  }

  /// Whether a connection's forwarding rule can be added after the move. Adding thousands of rules would delay the
  /// move, and in the meantime all unknown segments are forwarded to the previous holder anyway.
  private func canWait(_ connection: ClientConnection, on node: String) -> Bool {
    guard case .installing = addressStates[connection.address]?.phase else { return false }
    return predecessors[connection.address]?.node == node && !isNearby(connection)
  }

  /// The next hop for packets that are forwarded to a member; nil unless the member keeps connections to the address,
  /// or is about to.
  func nextHop(to address: IPAddress, on node: String) -> IPAddress? {
    guard let role = members.byNode[node]?.addressRoles[address], isTracked(address) else { return nil }
    let isKeeper = !role.isHolder || predecessors[address]?.node == node
    return isKeeper ? role.nextHop : nil
  }

  func interface(of address: IPAddress) -> NetworkInterface? {
    settings.interfaces.first { $0.index == settings.addresses[address]?.interfaceIndex }
  }

  /// The interface of a virtual address, and this host's own address there; nil if other nodes cannot forward packets
  /// to this host.
  func addressInterface(of address: IPAddress) -> ConnectionRules.AddressInterface? {
    guard works, let interface = interface(of: address) else { return nil }
    let others = interface.addresses.map(\.ip).filter { $0.family == address.family && !$0.isLinkLocal }
    guard let ownAddress = interface.hostAddress(covering: address)?.ip ?? others.first else { return nil }
    return ConnectionRules.AddressInterface(interface, ownAddress: ownAddress)
  }

  /// Whether the client is a program on this host.
  func isLocal(_ connection: ClientConnection) -> Bool {
    connection.client == connection.address || settings.interfaces.contains { $0.holds(connection.client) }
  }

  /// Whether the client reaches this host without passing the holder, as a container does.
  func isNearby(_ connection: ClientConnection) -> Bool {
    if isLocal(connection) { return true }
    let addressInterfaceIndex = settings.addresses[connection.address]?.interfaceIndex
    return settings.interfaces.contains { interface in
      interface.index != addressInterfaceIndex && interface.hostAddress(covering: connection.client) != nil
    }
  }
}

// MARK: - For the driver

extension Connections {
  /// The connections that the kernel must report.
  public var scope: ConnectionScope { settings.scope }

  /// The cluster file's addresses whose connections are not tracked.
  public var ignored: Set<IPAddress> { Set(settings.addresses.keys.filter { !isTracked($0) }) }

  /// The key IDs with which the members' envelopes begin, for the kernel's filter; empty during a flood.
  public var keyIDs: [UInt32] { members.floodEnd == nil ? Set(settings.memberLinks.flatMap(\.keyIDs)).sorted() : [] }

  /// A harmless packet for testing whether this host's firewall would block forwarded packets; nil if there is no
  /// member to send it to.
  public var firewallProbe: Tickle? {
    guard let memberLink = settings.memberLinks.first else { return nil }
    let discardPort: UInt16 = 9  // RFC 863
    let connection = ClientConnection(from: (memberLink.address, discardPort), to: (memberLink.ownAddress, discardPort))
    return Tickle(connection: connection, flags: .reset)
  }

  /// What the status shows about connections.
  public struct Summary: Sendable {
    /// The number of connections that this node serves.
    public var open: Int
    /// The connections to addresses that this node no longer holds, and when each was first seen, the oldest first; nil
    /// if it keeps no address.
    public var old: [(key: ClientConnection, value: Instant)]?
    /// The number of old connections of each member that has any.
    public var oldOfMembers: [String: Int]
    /// The number of old connections that this node has given up since its start.
    public var abandoned: Int
    /// The number of lost connections that this node has reset as the holder since its start.
    public var resets: Int
    /// Why this host cannot keep connections although it is configured to; nil if it can.
    public var obstacle: ConnectionSettings.KeepingObstacle?
    /// The addresses for which the configuration does not ask to keep connections.
    public var ignored: [IPAddress]
  }

  public var summary: Summary {
    let oldOfMembers = members.byNode.mapValues(\.oldConnectionCount).filter { _, count in count > 0 }
    let neverKept = settings.addresses.filter { _, setting in setting.keeping == .never }
    return Summary(
      open: own.connections.count, old: oldConnections, oldOfMembers: oldOfMembers, abandoned: abandoned,
      resets: lost.resets,
      obstacle: obstacle, ignored: neverKept.keys.sorted())
  }

  private var oldConnections: [(key: ClientConnection, value: Instant)]? {
    if addressStates.values.allSatisfy(\.isHolder) { return nil }
    return own.firstSeen.lazy
      .filter { connection, _ in addressStates[connection.address]?.isHolder == false }
      .sorted { $0.value < $1.value }
  }

  private var obstacle: ConnectionSettings.KeepingObstacle? {
    let wanted = settings.addresses.filter { $0.value.keeping != .never }.sorted { $0.key < $1.key }
    for (address, setting) in wanted {
      if let obstacle = setting.obstacle { return obstacle }
      let isUnreachable = works && interface(of: address)?.isUp == true && addressInterface(of: address) == nil
      if isUnreachable { return .noOwnAddress(beside: address) }
    }
    return nil
  }
}
