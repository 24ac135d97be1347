import Configuration
import ControlAPI
import Failover
import HostTools
import Logging
import NetworkTypes
import RouterTypes
import Status

/// What the supervisors and the commands share. All of it belongs to the VRRP thread.
final class NodeContext {
  /// This node's name in the cluster file.
  let name: NodeName
  /// Whether the command line names the node. Otherwise vipd has found it by this host's addresses.
  private let isNodeFixed: Bool
  let startedAt = Instant.now()
  let driver: NodeDriver
  let reporter: Reporter
  let store: StateStore

  /// The cluster file that is in effect.
  private(set) var cluster: ClusterConfiguration
  /// The file from which ``cluster`` comes.
  private(set) var file: LoadedConfiguration
  private(set) var ledger: FileLedger
  /// When ``cluster`` was last replaced.
  private(set) var configuredAt = Instant.now()
  /// Whether vipd has begun to end. It then takes no more commands, files, or results of checks.
  private(set) var isStopping = false
  /// Whether vipd prepares to exit for a restart. It then takes no more commands or files, but its checks still count.
  private(set) var isRestarting = false
  private(set) var helpers: [HelperKind: HelperLink] = [:]
  private let connect: HelperLink.Connect

  init(
    name: NodeName, isNodeFixed: Bool, file: LoadedConfiguration, ledger: FileLedger, driver: NodeDriver,
    reporter: Reporter, store: StateStore,
    connect: @escaping HelperLink.Connect
  ) {
    self.name = name
    cluster = file.cluster
    self.isNodeFixed = isNodeFixed
    self.file = file
    self.ledger = ledger
    self.driver = driver
    self.reporter = reporter
    self.store = store
    self.connect = connect
    use(file)
  }

  /// The virtual routers of ``cluster`` in which this node participates.
  var ownRouters: [VirtualRouterConfiguration] { cluster.virtualRouters(for: name, without: withheldAddresses) }

  /// The addresses of ``cluster`` that this node leaves out.
  var withheldAddresses: Set<IPAddress> { ledger.withheld.all }

  func record(_ event: FileLedger.Event) {
    let old: FileLedger = ledger
    ledger.handle(event, at: .now())
    saveFiles()
    let isNews: Bool = ledger.problems != old.problems || ledger.restartObstacle != old.restartObstacle
    if isNews || ledger.rejection != old.rejection { reporter.statusChanged() }
  }

  /// Saves what the next vipd must know about the files.
  func saveFiles() {
    let inUse: Set<IPAddress> = ledger.addressesInUse
    store.update { state in
      state.refusedAddresses = inUse.isEmpty ? nil : inUse
      state.fileDigest = file.digest
    }
  }

  /// Tells what the next vipd would make of a file on this host. Any thread may call it.
  var editJudge: @Sendable (ClusterConfiguration) -> FileLedger.Edit {
    { [name, isNodeFixed, cluster, ledger, running = driver.snapshot()] next in
      let hostAddresses: Set<IPAddress> = Set(running.host.interfaces.flatMap(\.addresses).map(\.ip))
      let node: NodeName? = isNodeFixed ? next.node(named: name)?.name : (try? next.node(holding: hostAddresses))?.name
      let routers: [VirtualRouterConfiguration] = next.virtualRouters(for: node ?? name, without: ledger.addressesInUse)
      let isSame: Bool = routers == cluster.virtualRouters(for: name, without: ledger.withheld.all)
      let rejection: String? = isSame ? nil : CommandChecks(of: running, at: .now()).rejection(of: routers)
      return FileLedger.Edit(next, node: node, rejection: rejection)
    }
  }

  func use(_ file: LoadedConfiguration) {
    self.file = file
    for helper in helpers.values { helper.keepFile(file.digest) }
    use(file.cluster)
  }

  func use(_ cluster: ClusterConfiguration) {
    self.cluster = cluster
    configuredAt = .now()
    driver.isSigning = cluster.signing != nil
  }

  func beginStopping() {
    isStopping = true
  }

  func beginRestarting() {
    isRestarting = true
  }

  func requireRunning() throws(ControlFailure) {
    guard !isStopping, !isRestarting else { throw ControlFailure("vipd is stopping") }
  }

  /// Throws if the client of the present command has hung up.
  func requireUninterrupted() throws(ControlFailure) {
    guard !Task.isCancelled else { throw ControlFailure("the command was interrupted, and has changed nothing") }
  }

  /// The link to a helper. Its process starts with its first job.
  func helper(_ kind: HelperKind) -> HelperLink {
    if let helper = helpers[kind] { return helper }
    let helper = HelperLink(kind, logger: reporter.logger, connect: connect)
    helper.keepFile(file.digest)
    helpers[kind] = helper
    return helper
  }
}
