// The kernel's part in keeping and resetting connections. It makes no decisions. Its calls may wait for other programs
// that change the packet filter, so it needs a thread of its own.
//
// A kept address is one that has moved away, while this host still serves its old connections.
// It is on the loopback interface, so that old sockets can send from it, but its local route is deleted. So
// this host does not answer ARP for it, and its own programs connect to the holder. Only packets that `RuleScript`
// marks are delivered here.
//
// Each address family has up to three nftables tables: one keeps and forwards old connections, one resets connections
// (both `RuleScript`), and one holds back the kernel's own resets (`ResetPauseScript`). An owned table is one that the
// kernel removes when this process ends.

import CLinux
import Glibc
import HostTools
import NetworkTypes

/// This host's connection tracking, nftables tables, and routing rules, as one cluster uses them.
public final class ConnectionHost {
  /// How long to wait for the kernel to add a local route. A longer wait would endanger the renewal of the rules' lease.
  private static let maxLocalRouteDelay = Duration.seconds(1)

  public let tracking: ConnectionTracking
  private let route: NetlinkSocket
  /// The sockets on which lists of connections travel between nodes.
  public let lists: EnvelopeSockets
  /// The filter that `lists` still needs; nil once the kernel has accepted it.
  private var pendingListFilter: EnvelopeFilter?
  /// The raw sockets that send whole IP packets to clients.
  private var senders: [IPFamily: SocketDescriptor] = [:]
  private let nftables = NftablesSession()
  private let cluster: String
  /// A random text that tells this process's tables from those of another vipd. Process IDs do not differ between
  /// containers.
  private let identifier = String(UInt32.random(in: .min ... .max), radix: 16)
  /// Whether the kernel removes the table for resets when this process ends. Otherwise the table stays after a crash,
  /// where it matches no packet, until the next vipd of this cluster replaces it.
  private lazy var ownsTables = (try? nftables.run(trialTable(.ipv4).ownershipTrial, isDryRun: true)) != nil
  /// The families that have the table for resets.
  private var preparedFamilies: Set<IPFamily> = []
  /// The families that have the table that holds back resets.
  private var pausedFamilies: Set<IPFamily> = []
  /// Tables that the kernel has not accepted yet.
  private var untriedTables: [RuleScript] = []
  /// The rules that were last written to each family's table. Without an entry, the table may exist and have anything.
  private var writtenRules: [IPFamily: ConnectionRules] = [:]
  /// The addresses that may be on the loopback interface, and their interfaces. The interface is nil if only an earlier
  /// vipd may have kept the address.
  private var kept: [IPAddress: ConnectionRules.AddressInterface?] = [:]
  /// The addresses that an earlier vipd has left on the loopback interface. Empty once the first rules are applied.
  private var resumed: Set<IPAddress> = []

  /// Opens the netlink sockets.
  ///
  /// - Throws: If a socket cannot be opened.
  public init(cluster: String, lists: EnvelopeSockets) throws(HostNetworkFailure) {
    tracking = try ConnectionTracking()
    route = try NetlinkSocket(queueBytes: 1 << 20)
    self.lists = lists
    self.cluster = cluster
  }

  /// Sets which connections are reported, and which envelopes `lists` receives. See ``EnvelopeFilter/keyIDs``.
  public func watch(_ scope: ConnectionScope, keyIDs: [UInt32]) {
    // An earlier vipd may have left its routing rule.
    for address in scope.addresses.subtracting(tracking.scope.addresses) where kept[address] == nil {
      let unknownInterface: ConnectionRules.AddressInterface? = nil
      kept.updateValue(unknownInterface, forKey: address)
    }
    tracking.scope = scope
    pendingListFilter = EnvelopeFilter(keyIDs: keyIDs)
    // After a failure, `prepare()` tries again, and reports the error.
    try? attachListFilter()
  }

  private func attachListFilter() throws(HostNetworkFailure) {
    guard let filter = pendingListFilter else { return }
    try lists.setFilter(filter)
    pendingListFilter = nil
  }

  /// How full the kernel's table for connection tracking is; nil if that cannot be read.
  public var trackingTable: (entries: Int, limit: Int)? {
    func read(_ name: String) -> Int? {
      SmallFile.text("/proc/sys/net/netfilter/nf_conntrack_\(name)").flatMap { Int($0.prefix(while: \.isNumber)) }
    }
    guard let entries = read("count"), let limit = read("max") else { return nil }
    return (entries, limit)
  }

  /// Turns on connection tracking, unless the scope is empty, and tries everything that a move will need.
  public func prepare() throws(HostNetworkFailure) {
    let families = Set(tracking.scope.addresses.map(\.family))
    if !families.isEmpty { try attachListFilter() }
    try openSenders(for: families)
    try installResetTables(for: families)
    try runTrials()
  }

  private func openSenders(for families: Set<IPFamily>) throws(HostNetworkFailure) {
    let queueBytes: CInt = 8 << 20
    for family in families where senders[family] == nil {
      let socket = try SocketDescriptor(
        family.addressFamily, SOCK_RAW, CInt(IPPROTO_RAW), for: .openRawSocket, subject: "connections")
      _ = setIntegerOption(socket.number, SOL_SOCKET, SO_MARK, CInt(RuleScript.tickleMark))
      _ = setIntegerOption(socket.number, SOL_SOCKET, SO_SNDBUFFORCE, queueBytes)
      senders[family] = socket
    }
  }

  /// Makes sure that exactly these families have the table for resets.
  private func installResetTables(for families: Set<IPFamily>) throws(HostNetworkFailure) {
    removeResetTables(of: preparedFamilies.subtracting(families))
    // `nft flush ruleset` removes a table that has no owner.
    if !preparedFamilies.isEmpty, !ownsTables {
      preparedFamilies = preparedFamilies.filter { family in tryToRun(resetTable(family).resetsTrial) }
    }
    for family in families.subtracting(preparedFamilies) {
      try nftables.run(resetTable(family).removalIfPresent + resetTable(family).resetsDefinition(isOwned: ownsTables))
      preparedFamilies.insert(family)
      untriedTables.append(trialTable(family))
    }
  }

  /// Adds the table and the routing rule of a move, and removes them again, to see whether the kernel accepts them.
  private func runTrials() throws(HostNetworkFailure) {
    while let trial = untriedTables.last {
      try nftables.run(trial.definition + trial.removal)
      if let address = tracking.scope.addresses.first(where: { $0.family == trial.family }) {
        try sendOrThrow(KeptAddress(address, on: nil).trial)
      }
      untriedTables.removeLast()
    }
  }

  /// Removes the tables that the kernel would not remove at the end of this process.
  public func prepareToEnd() {
    if !preparedFamilies.isEmpty, !ownsTables { removeResetTables(of: preparedFamilies) }
    try? pauseResets([:])
  }

  /// Removes the tables for resets. Errors are ignored: a table may be gone already.
  private func removeResetTables(of families: Set<IPFamily>) {
    for family in families { try? nftables.run(resetTable(family).removal) }
    preparedFamilies.subtract(families)
  }

  /// The table for old connections, which the next vipd takes over.
  private func keepingTable(_ family: IPFamily) -> RuleScript { RuleScript(family: family, name: "vipd-\(cluster)") }

  /// A table that exists only within one transaction.
  private func trialTable(_ family: IPFamily) -> RuleScript {
    RuleScript(family: family, name: "vipd-trial-\(identifier)")
  }

  /// The table for resets. If it has an owner, it cannot be shared, and so its name is unique to this process.
  private func resetTable(_ family: IPFamily) -> RuleScript {
    ownsTables ? RuleScript(family: family, name: "vipd-resets-\(identifier)") : unownedResetTable(family)
  }

  private func unownedResetTable(_ family: IPFamily) -> RuleScript {
    RuleScript(family: family, name: "vipd-resets-\(cluster)")
  }
}

// MARK: - Holding back resets

extension ConnectionHost {
  /// Drops the resets and ICMP errors with which the kernel refuses unknown connections to these addresses, for each
  /// address's duration. All other addresses return to normal.
  public func pauseResets(_ pauses: [IPAddress: Duration]) throws(HostNetworkFailure) {
    let families = Set(pauses.keys.map(\.family))
    let updates = families.map { family in pauseTable(family).update(to: pauses.filter { $0.key.family == family }) }
    let deletions = pausedFamilies.subtracting(families).map { family in
      pauseTable(family).removalIfPresent(isOwned: ownsTables)
    }
    func script(defining new: Set<IPFamily>) -> String {
      let definitions = new.map { family in pauseTable(family).definition(isOwned: ownsTables) }
      return (definitions + updates + deletions).joined()
    }
    guard !families.isEmpty || !pausedFamilies.isEmpty else { return }
    // An update fails if another program has flushed the packet filter.
    if !tryToRun(script(defining: families.subtracting(pausedFamilies))) {
      try nftables.run(script(defining: families))
    }
    pausedFamilies = families
  }

  private func pauseTable(_ family: IPFamily) -> ResetPauseScript {
    ResetPauseScript(family: family, name: "vipd-pause-\(ownsTables ? identifier : cluster)")
  }
}

// MARK: - Connections and lists

extension ConnectionHost {
  /// Whether packets to the address are delivered to this host. For a new IPv6 address, the kernel adds that route a
  /// moment later.
  public func receivesPackets(to address: IPAddress) -> Bool {
    RouteLookup(to: address, asking: route) == .local
  }

  /// Sends tickles to this host's programs and containers. Their replies get a reset from this host, although it no
  /// longer holds the address.
  public func sendNearby(_ tickles: [(packet: [UInt8], connection: ClientConnection)]) {
    for (packet, connection) in tickles {
      guard let socket = senders[connection.address.family] else { continue }
      var info = clinux_packet_info(from: connection.address, to: connection.client)
      // The kernel finds no route from an address that is not local. The packet has its source in its header.
      info.source = clinux_packet_info().source
      _ = setIntegerOption(socket.number, SOL_SOCKET, SO_MARK, CInt(RuleScript.nearbyTickleMark))
      _ = clinux_send_packet(socket.number, packet, packet.count, &info)
      _ = setIntegerOption(socket.number, SOL_SOCKET, SO_MARK, CInt(RuleScript.tickleMark))
    }
  }

  /// Sends a whole IP packet to a connection's client.
  ///
  /// - Throws: Only if this host's firewall has dropped it.
  public func send(_ packet: [UInt8], for connection: ClientConnection) throws(HostNetworkFailure) {
    guard let socket = senders[connection.address.family] else { return }
    var info = clinux_packet_info(from: connection.address, to: connection.client)
    if clinux_send_packet(socket.number, packet, packet.count, &info) < 0, errno == EPERM {
      throw HostNetworkFailure(.forwardConnections, on: "firewall", code: EPERM)
    }
  }
}

// MARK: - Rules

extension ConnectionHost {
  /// Removes what an earlier vipd has left for addresses that are no longer tracked. Errors are ignored: leftovers
  /// match no packet.
  public func removeLeftovers(of ignored: Set<IPAddress>, keeping tracked: Set<IPAddress>) {
    for address in ignored { _ = route.exchange(KeptAddress(address, on: nil).removal) }
    // Removing harmless tables is not worth the risk of calling libnftables. See `NftablesSession`.
    guard !tracked.isEmpty else { return }
    for family in IPFamily.allCases where !tracked.contains(where: { $0.family == family }) {
      for table in [keepingTable(family), unownedResetTable(family)] { try? nftables.run(table.removal) }
    }
    for family in IPFamily.allCases where !ownsTables { try? nftables.run(pauseTable(family).removal) }
  }

  /// Takes over the addresses that an earlier vipd has kept and whose lease has not ended, and returns them.
  public func resumeKeeping() -> [IPAddress] {
    resumed = keptAddressesInKernel()
    return Array(resumed)
  }

  /// The addresses that vipd has put on the loopback interface.
  private func keptAddressesInKernel() -> Set<IPAddress> {
    let all = (try? route.dump(RouteRequest.listAddresses) { ReportedAddress($0) }) ?? []
    return Set(all.filter(\.isOnlyForOldConnections).map(\.entry.ip))
  }

  /// Puts these rules in force, or renews their lease.
  public func apply(_ rules: ConnectionRules) throws(HostNetworkFailure) {
    lazy var keptInKernel = keptAddressesInKernel()
    for (address, interface) in kept where rules.kept[address] == nil {
      let old = KeptAddress(address, on: interface)
      // Without an interface, an earlier vipd has kept the address, which ends with its lease.
      let ownsAddress = interface != nil && keptInKernel.contains(address)
      var requests = old.removal
      if ownsAddress { requests.append(old.addressRemoval) }
      _ = route.exchange(requests)
      kept[address] = nil
    }
    for family in preparedFamilies.union(writtenRules.keys) { try write(rules, keepingTable(family)) }
    var withPendingRoute: [KeptAddress] = []
    for (address, interface) in rules.kept {
      let oldInterface = kept.updateValue(interface, forKey: address)
      let isNew = oldInterface != interface && !resumed.contains(address)
      let getsRouteLater = isNew && address.family == .ipv6 && !keptInKernel.contains(address)
      let keptAddress = KeptAddress(address, on: interface)
      try sendOrThrow(keptAddress.installation(lease: rules.lease))
      // Errors are ignored, because these requests fail while the interface is down.
      _ = route.exchange(keptAddress.pathToHolder(isNew: isNew, lease: rules.lease))
      let hadRoute = removeLocalRoute(of: keptAddress)
      if getsRouteLater, !hadRoute { withPendingRoute.append(keptAddress) }
    }
    removeLateLocalRoutes(of: withPendingRoute)
    resumed = []
  }

  /// Brings one family's table to these rules: updates it, replaces it, or deletes it.
  private func write(_ rules: ConnectionRules, _ script: RuleScript) throws(HostNetworkFailure) {
    let old = writtenRules[script.family]
    let wasNeeded = if let old { script.isNeeded(for: old) } else { false }
    // Whether the table has exactly what this process has written.
    let isKnown = old?.isComplete == true
    let hasKnownTable = wasNeeded && isKnown
    let mayHaveObsoleteTable = !isKnown && rules.isComplete
    if script.isNeeded(for: rules) {
      let mayUpdate = hasKnownTable || !rules.isComplete
      var isUpdated = false
      if mayUpdate {
        let definition = wasNeeded ? "" : script.definition
        // An update fails if another program has flushed the packet filter.
        isUpdated = tryToRun(definition + script.update(from: old, to: rules))
      }
      if !isUpdated {
        try nftables.run(script.removalIfPresent + script.definition + script.update(from: nil, to: rules))
      }
    } else if wasNeeded || mayHaveObsoleteTable {
      try nftables.run(script.removalIfPresent)
    }
    writtenRules[script.family] = rules
  }

  /// Removes the route with which this host would still take new connections to a kept address.
  ///
  /// - Returns: False if the kernel has no such route.
  private func removeLocalRoute(of address: KeptAddress) -> Bool {
    route.exchange([address.localRouteRemoval])[0].code != ESRCH
  }

  /// Waits for the local routes of new IPv6 addresses, and removes them.
  ///
  /// The kernel adds them from a work queue that all network namespaces share (`addrconf_dad_work` in
  /// net/ipv6/addrconf.c). A route that comes even later stays until the next renewal.
  private func removeLateLocalRoutes(of addresses: [KeptAddress]) {
    let backoffMicroseconds: useconds_t = 1000
    let deadline = Instant.now() + Self.maxLocalRouteDelay
    for address in addresses {
      while !removeLocalRoute(of: address), Instant.now() < deadline { usleep(backoffMicroseconds) }
    }
  }

  /// Sends routing requests, and throws the first refusal. It is no error if the kernel has an entry already.
  private func sendOrThrow(_ requests: [[UInt8]]) throws(HostNetworkFailure) {
    guard let refusal = route.exchange(requests).first(where: { !$0.confirmsAddition }) else { return }
    throw HostNetworkFailure(.keepConnections, on: "routing", code: refusal.code, explanation: refusal.explanation)
  }

  /// Runs an nft script, and returns whether it has succeeded.
  private func tryToRun(_ script: String) -> Bool { (try? nftables.run(script)) != nil }
}
