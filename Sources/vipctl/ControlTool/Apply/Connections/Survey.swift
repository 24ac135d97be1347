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
  private(set) var responders: Set<String> = []
  /// The removed nodes that have since joined another cluster.
  private(set) var departed: [String] = []
  /// The names of all nodes that a file has, including the skipped ones.
  private(set) var known: [String] = []

  private let file: ClusterConfiguration
  private let options: ApplyCommand
  private let fleet: Fleet
  private let ownAddresses: Set<IPAddress> = Set(HostInterface.all().flatMap(\.addresses).map(\.ip))

  init(for file: ClusterConfiguration, _ options: ApplyCommand, through fleet: Fleet) throws {
    self.file = file
    self.options = options
    self.fleet = fleet
    var entries: [ClusterConfiguration.NodeEntry] = file.nodes
    while !entries.isEmpty {
      known += entries.map(\.name.rawValue)
      try connect(to: entries.filter { !options.skip.contains($0.name.rawValue) })
      let oldFiles: [[UInt8]] = nodes.compactMap(\.before.file).uniqued
      let named: [ClusterConfiguration.NodeEntry] = oldFiles.flatMap { oldFile in
        ClusterFile.parse(bytes: oldFile, fileName: "").configuration?.nodes ?? []
      }
      let names: [String] = named.map(\.name.rawValue).uniqued.filter { !known.contains($0) }
      entries = names.compactMap { name in named.first { $0.name.rawValue == name } }
    }
  }

  /// Tries each node's name, which the admin's ssh configuration may know, and then its addresses.
  private mutating func connect(to entries: [ClusterConfiguration.NodeEntry]) throws {
    var pending: [(entry: ClusterConfiguration.NodeEntry, hosts: [String?])] = entries.map { entry in
      let isThisHost: Bool = !ownAddresses.isDisjoint(with: entry.addresses)
      return (entry, isThisHost ? [nil] : [entry.name.rawValue] + entry.addresses.map(\.description))
    }
    while !pending.isEmpty {
      let started: [AgentLink] = try pending.map { node in
        try fleet.start(AgentCommandLine(host: node.hosts[0], user: options.user))
      }
      var remaining: [(entry: ClusterConfiguration.NodeEntry, hosts: [String?])] = []
      for ((entry, hosts), link) in zip(pending, started) {
        guard try !open(entry, through: link), hosts.count > 1 else { continue }
        remaining.append((entry, Array(hosts.dropFirst())))
      }
      pending = remaining
    }
  }

  /// - Returns: False if another way to the node is worth a try.
  private mutating func open(_ entry: ClusterConfiguration.NodeEntry, through link: AgentLink) throws -> Bool {
    let name: String = entry.name.rawValue
    var isIdentified: Bool = false
    var isOtherHost: Bool = false
    do {
      try fleet.awaitAgent(link)
      guard case .host(let host) = try fleet.ask(link, to: .open(path: options.path, revision: ApplyProtocol.revision))
      else {
        throw CommandFailure.unexpectedResponse
      }
      guard !host.addresses.isDisjoint(with: entry.addresses) else {
        isOtherHost = true
        throw CommandFailure("this host does not have \(entry.addresses.map(\.description).inWords)")
      }
      isIdentified = true
      failures[name] = nil
      let node: ApplyNode = ApplyNode(name, before: host, under: file)
      if node.role == .removed, node.otherCluster(than: file) != nil {
        departed.append(name)
        link.close()
        return true
      }
      if let obstacle = node.obstacle(under: file, path: options.path) { throw CommandFailure(obstacle) }
      nodes.append(node)
      links[name] = link
    } catch is Fleet.WrongPassword {
      throw CommandFailure("no node was changed, because sudo on \(name) has rejected the password")
    } catch {
      try fleet.console.throwIfInterrupted()
      let hasAgent: Bool = link.isReady && !isOtherHost
      if hasAgent { responders.insert(name) }
      link.abandon()
      let way: String = isIdentified ? "" : link.commandLine.host.map { "ssh \($0): " } ?? ""
      failures[name, default: []].append("\(way)\(error)")
    }
    return isIdentified
  }
}

extension CommandFailure {
  static let unexpectedResponse: CommandFailure = CommandFailure("its response does not fit the request")
}
