import Configuration
import Doctor
import NetworkTypes
import TextOutput

/// Finds, identifies, and locks the hosts that `vipctl apply` must change.
///
/// These are the nodes of the new file, and those that the present files of these nodes name.
struct Survey {
  private(set) var nodes: [ApplyNode] = []
  private(set) var links: [String: AgentLink] = [:]
  /// For each node that cannot be used, the reasons.
  private(set) var failures: [String: [String]] = [:]
  /// The nodes that are up, because vipctl has responded there.
  private var responders: Set<String> = []
  /// The nodes for which ssh has found a host, but could not log in.
  private var refusers: Set<String> = []
  /// The removed nodes that have since joined another cluster.
  private(set) var departed: [String] = []
  /// The names of all nodes that a file has, including the skipped ones.
  private(set) var known: [String] = []
  /// The first node, if it has denied the login. No other one was tried then.
  private(set) var deniedNode: String?

  private let file: ClusterConfiguration
  private let options: ApplyOptions
  private let fleet: Fleet
  private let ownAddresses: Set<IPAddress> = HostInterface.ownAddresses
  private var hasDeniedLogin: Bool = false

  private typealias Entry = ClusterConfiguration.NodeEntry
  private typealias Connection = (name: String, link: AgentLink)

  init(for file: ClusterConfiguration, _ options: ApplyOptions, through fleet: Fleet) throws {
    self.file = file
    self.options = options
    self.fleet = fleet
    var entries: [ClusterConfiguration.NodeEntry] = file.nodes
    while !entries.isEmpty {
      var wanted: [Entry] = entries.filter { !options.skip.contains($0.name.rawValue) }
      let first: [Connection] = known.isEmpty ? try reachFirst(of: &wanted) : []
      guard deniedNode == nil else { return }
      known += entries.map(\.name.rawValue)
      try open(first + reach(wanted))
      let oldFiles: [[UInt8]] = nodes.compactMap(\.before.file).uniqued
      let named: [ClusterConfiguration.NodeEntry] = oldFiles.flatMap { oldFile in
        ClusterFile.parse(bytes: oldFile, fileName: "").configuration?.nodes ?? []
      }
      let names: [String] = named.map(\.name.rawValue).uniqued.filter { !known.contains($0) }
      entries = names.compactMap { name in named.first { $0.name.rawValue == name } }
    }
  }

  /// Whether a node that cannot be used is known to run.
  func isUp(_ name: String) -> Bool { nodes.isAlive(name) || responders.contains(name) }

  /// Why a node of the file cannot be used, and what to do if it may be down.
  func explanation(ofAbsent name: String) -> [String] {
    let lines: [String] = failures[name, default: []].flatMap(printableLines).uniqued
    if isUp(name) || refusers.contains(name) { return lines }
    return lines + ["if it is down, add `--skip \(name)`, and run `vipctl edit` when it is back"]
  }

  private func isThisHost(_ entry: Entry) -> Bool { !ownAddresses.isDisjoint(with: entry.addresses) }

  /// Tries the login on one node before all get it. ssh's options do not reach a jump host, which would get empty
  /// passwords for each node, and ban the admin.
  private mutating func reachFirst(of entries: inout [Entry]) throws -> [Connection] {
    guard let index = entries.firstIndex(where: { !isThisHost($0) }) else { return [] }
    let name: String = entries[index].name.rawValue
    let reached: [Connection] = try reach([entries.remove(at: index)])
    if reached.isEmpty, hasDeniedLogin { deniedNode = name }
    return reached
  }

  /// Tries each node's name, which the admin's ssh configuration may know, and then its addresses.
  private mutating func reach(_ entries: [Entry]) throws -> [Connection] {
    var pending: [(entry: Entry, hosts: ArraySlice<String?>)] = entries.map { entry in
      (entry, isThisHost(entry) ? [nil] : [entry.name.rawValue] + entry.addresses.map(\.description))
    }
    var reached: [Connection] = []
    while !pending.isEmpty {
      let started: [AgentLink] = try pending.map { node in
        try fleet.start(AgentCommandLine(host: node.hosts[node.hosts.startIndex], user: options.user))
      }
      for ((entry, hosts), link) in zip(exchange(&pending, with: []), started) {
        if try identifies(entry, through: link) {
          reached.append((entry.name.rawValue, link))
        } else if hosts.count > 1, !responders.contains(entry.name.rawValue) {
          pending.append((entry, hosts.dropFirst()))
        }
      }
    }
    return reached
  }

  private mutating func identifies(_ entry: Entry, through link: AgentLink) throws -> Bool {
    let name: String = entry.name.rawValue
    do {
      guard try !fleet.awaitGreeting(from: link).isDisjoint(with: entry.addresses) else {
        throw CommandFailure("this host does not have \(entry.addresses.map(\.description).inWords)")
      }
      failures[name] = nil
      responders.insert(name)
      return true
    } catch {
      try fleet.console.throwIfInterrupted()
      if error is ApplyProtocol.Mismatch { responders.insert(name) }
      if link.isRefused { refusers.insert(name) }
      hasDeniedLogin = hasDeniedLogin || link.isLoginDenied
      link.abandon()
      failures[name, default: []].append("\(link.commandLine.host.map { "ssh \($0): " } ?? "")\(error)")
      return false
    }
  }

  private mutating func open(_ connections: [Connection]) throws {
    let refusals: [String: any Error] = try fleet.becomeRoot(connections)
    for (name, link) in connections {
      do {
        if let refusal = refusals[name] { throw refusal }
        let node = ApplyNode(name, before: try fleet.open(options.path, through: link), under: file)
        if node.role == .removed, node.otherCluster(than: file) != nil {
          departed.append(name)
          link.close()
          continue
        }
        if let obstacle = node.obstacle(under: file, path: options.path) { throw CommandFailure(obstacle) }
        nodes.append(node)
        links[name] = link
      } catch {
        try fleet.console.throwIfInterrupted()
        link.abandon()
        failures[name] = ["\(error)"]
      }
    }
  }
}

extension CommandFailure {
  static let unexpectedResponse = CommandFailure("its response does not fit the request")
}
