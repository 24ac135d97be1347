import Configuration
import ControlAPI
import HostTools
import Logging
import NetworkTypes
import RouterTypes

/// What the supervisors and the commands share. All of it belongs to the VRRP thread.
final class NodeContext {
  /// This node's name in the cluster file.
  let name: NodeName
  let startedAt = Instant.now()
  let driver: NodeDriver
  let reporter: Reporter
  let store: StateStore

  /// The cluster file that is in effect.
  private(set) var cluster: ClusterConfiguration
  /// The addresses of ``cluster`` that this node leaves out. See ``RefusedAddresses``.
  var withheldAddresses: Set<IPAddress>
  private var digest: String
  /// When ``cluster`` was last replaced.
  private(set) var configuredAt = Instant.now()
  /// Whether vipd has begun to end. It then takes no more commands, files, or results of checks.
  private(set) var isStopping = false
  /// Whether vipd prepares to exit for a restart. It then takes no more commands or files, but its checks still count.
  private(set) var isRestarting = false
  private(set) var helpers: [HelperKind: HelperLink] = [:]
  private let connect: HelperLink.Connect

  init(
    name: NodeName, file: LoadedConfiguration, driver: NodeDriver, reporter: Reporter, store: StateStore,
    connect: @escaping HelperLink.Connect
  ) {
    self.name = name
    cluster = file.cluster
    withheldAddresses = RefusedAddresses.withheld(from: file.cluster, given: store.state)
    digest = file.digest
    self.driver = driver
    self.reporter = reporter
    self.store = store
    self.connect = connect
    use(file)
  }

  /// The virtual routers of ``cluster`` in which this node participates.
  var ownRouters: [VirtualRouterConfiguration] { cluster.virtualRouters(for: name, without: withheldAddresses) }

  func use(_ file: LoadedConfiguration) {
    digest = file.digest
    for helper in helpers.values { helper.keepFile(digest) }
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

  /// The link to a helper. Its process starts with its first job.
  func helper(_ kind: HelperKind) -> HelperLink {
    if let helper = helpers[kind] { return helper }
    let helper = HelperLink(kind, logger: reporter.logger, connect: connect)
    helper.keepFile(digest)
    helpers[kind] = helper
    return helper
  }
}
