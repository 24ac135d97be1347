import CLinux
import Configuration
import ConfigurationFiles
import ControlAPI
import Dispatch
import Glibc
import HostTools
import LinuxNetwork
import Logging
import NetworkTypes
import Synchronization
import Watches

/// Why vipd cannot start with this configuration. A restart would not help.
private struct ConfigurationFailure: Error {
  var message: String

  init(_ message: String) { self.message = message }
}

/// Starts vipd: reads the file, opens sockets, drops privileges, and runs the VRRP loop on the main thread.
///
/// The order matters:
/// 1. The launcher of the helpers comes first, so that it has none of the sockets.
/// 2. Sockets and real-time scheduling need root.
/// 3. Privileges are dropped before any other thread exists, because the kernel keeps them per thread.
/// 4. The control server, which has its own thread, comes last.
public final class Daemon: Sendable {
  /// The exit statuses EX_CONFIG and EX_OSERR. sysexits(3)
  private static let configurationError: Int32 = 78
  private static let systemError: Int32 = 71

  private let source: ClusterSource
  private let nodeOption: String?
  private let controlOption: String?
  private let logger: Logger
  /// The running control server; nil before its start, and after its end.
  private let server = Mutex<ControlServer?>(nil)

  /// - Parameters:
  ///   - node: this host's node; nil for the one whose address this host has.
  ///   - control: the path of the control socket; nil for the one in the file.
  public init(_ source: ClusterSource, node: String?, control: String?, logLevel: Logger.Level) {
    self.source = source
    nodeOption = node
    controlOption = control
    logger = StandardErrorLog.logger(level: logLevel)
  }

  /// Runs until a signal ends it.
  ///
  /// - Returns: The process's exit status. Errors have those of sysexits(3), for the service manager.
  public func run() -> Int32 {
    clinux_report_crashes("vipd \(vipdVersion)")
    clinux_release_relocations()
    defer { LogOutput.shared.flush(until: .now() + .milliseconds(500)) }
    do {
      return try operate(try assemble())
    } catch let failure as ConfigurationFailure {
      logger.critical("\(failure.message)")
      return Self.configurationError
    } catch let failure as LoadFailure where failure.isMistake {
      logger.critical("\(failure)")
      return Self.configurationError
    } catch {
      // An operation on the host failed, so a restart may help.
      logger.critical("\(error)")
      return Self.systemError
    }
  }

  private struct Parts {
    var lock: NetworkLock
    var runningNode: RunningNode
    var signals: SignalDescriptor
    var control: ControlSocket
    var listen: ClusterConfiguration.Endpoint?
    var permissions: ControlPermissions
  }

  private func assemble() throws -> Parts {
    try Privileges.protectMemory()
    try raiseDescriptorLimit()
    Heap.returnLargeBuffers()
    // The launcher is forked before `load` reads the secrets, so that it has none of them in its memory.
    let file = try source.outcome()
    let allowsRoot = Launcher.usesSystemd || file.configuration?.needsRoot == true
    let connect = try Launcher.start(allowsRoot: allowsRoot)
    let loaded = try load()
    let named = try namedNode(of: loaded.cluster)

    let lock = try takeNetworkLock()
    let signals = try SignalDescriptor.open()
    let host = try LinuxHost()
    let identity = try Privileges.identity()
    let control = try openControl(loaded.cluster.control, identity)

    let disk = try StateDisk(
      beside: control.path, owner: identity.requiresSwitch ? (identity.user, identity.group) : nil)
    if let problem = disk.examine() { self.logger.warning("\(problem)") }
    let state = disk.state
    let logger = logger
    let stateFile = state.map { file in StateFile(file) { text in logger.error("\(text)") } }
    let node: NodeName
    do {
      node = try named ?? findNode(of: loaded.cluster, on: host)
    } catch {
      control.removeFile()
      throw error
    }
    let history = History(disk.history) { logger.warning("\($0)") }
    let exposedCredential = try Credentials.closeDirectory(
      for: identity, cluster: file.configuration ?? loaded.cluster)
    if let exposedCredential { logger.warning("\(exposedCredential)") }

    try confine(to: identity, cluster: file.configuration, writing: [control.path, state?.path].compactMap(\.self))

    let loop = try EpollLoop()
    let runningNode = try RunningNode(
      RunningNode.Setup(
        source: source, configuration: loaded, node: node, isNodeFixed: named != nil, version: vipdVersion,
        logger: logger, connect: connect, allowsRoot: allowsRoot, controlSocket: control.path, storage: stateFile,
        history: history,
        connections: try ConnectionWorker(
          cluster: "\(loaded.cluster.name)", lists: host.connectionSockets, logger: logger),
        watchdog: ServiceManager.watchdog, exposedCredential: exposedCredential, disk: disk),
      loop: loop, host: host)
    // The threads for addresses and connections keep real-time scheduling too. All others get normal scheduling.
    keep_real_time_to_this_thread()
    try WorkerThread.startAll()
    LogOutput.shared.startThread()
    Descriptors.reserve()
    return Parts(
      lock: lock, runningNode: runningNode, signals: signals, control: control, listen: loaded.cluster.control.listen,
      permissions: ControlPermissions(owner: identity.isService ? nil : identity.user))
  }

  private func operate(_ parts: Parts) throws -> Int32 {
    let runningNode = parts.runningNode
    let signals = parts.signals
    try runningNode.loop.watch(signals.number) {
      while let signal = signals.next() { runningNode.assumeIsolated { $0.signalled(signal) } }
    }
    try runningNode.assumeIsolated { runningNode throws in try runningNode.start() }
    let started = startControl(parts)
    server.withLock { $0 = started }
    ServiceManager.notify("READY=1")
    runningNode.loop.run()
    ServiceManager.notify("STOPPING=1")
    switch runningNode.assumeIsolated({ $0.ending }) {
    case .restart: finishForRestart(parts)
    case .stop, nil: finish(parts)
    }
    withExtendedLifetime(parts.lock) {}
    return Launcher.isLost.load(ordering: .relaxed) ? Self.systemError : 0
  }

  private func finish(_ parts: Parts) {
    BoundedWait.run(atMost: .milliseconds(1000)) { await self.stopControl() }
    parts.control.removeFile()
    let helpers = parts.runningNode.assumeIsolated { $0.helpers }
    BoundedWait.run(atMost: .milliseconds(1500)) { for helper in helpers { await helper.finish() } }
    finishWriting(within: .milliseconds(2000))
  }

  /// Cleans up with short time limits, because the addresses' leases are running out. The helpers are not ended: they
  /// keep the hooks in their role until the next vipd has started.
  private func finishForRestart(_ parts: Parts) {
    BoundedWait.run(atMost: .milliseconds(100)) { await self.stopControl() }
    parts.control.removeFile()
    finishWriting(within: .milliseconds(100))
  }

  /// Waits until the state, the history, and the log are written, but not for a disk that hangs.
  private func finishWriting(within limit: DispatchTimeInterval) {
    let deadline = DispatchTime.now() + limit
    WorkerThread.writer.flush(until: deadline)
    LogOutput.shared.flush(until: deadline)
  }
}

// MARK: - Steps

extension Daemon {
  /// Raises the soft limit on descriptors. Throws if the hard limit is so low that vipd could crash later.
  private func raiseDescriptorLimit() throws {
    if let limit = Descriptors.hardLimit, limit < Descriptors.minLimit {
      throw ConfigurationFailure(
        "the hard limit on open files is \(limit), but vipd needs at least \(Descriptors.minLimit) "
          + "(raise LimitNOFILE, or the container's nofile ulimit)")
    }
    Descriptors.raiseLimit()
  }

  private func load() throws -> LoadedConfiguration {
    let loaded = try LoadedConfiguration(source)
    for warning in loaded.warnings { logger.warning("\(warning)") }
    return loaded
  }

  /// Gives up root, and all files that vipd does not need.
  private func confine(to identity: Privileges.Identity, cluster: ClusterConfiguration?, writing paths: [String]) throws
  {
    RealTime.request(logger)
    try Privileges.drop(to: identity)
    try Confinement.apply(
      reading: [source.path] + KeyLocation.paths + (cluster?.signing?.files ?? []),
      writing: paths, logger)
    if identity.requiresSwitch, identity.name != "vipd" {
      logger.warning("user vipd: not found, running as \(identity.name) (adduser --system --group vipd)")
    }
    warnOfUnreadableFile()
  }

  /// Takes the lock that allows only one vipd on a host. Waits for a moment: while a service is updated, Docker may
  /// still be stopping the previous container.
  private func takeNetworkLock() throws -> NetworkLock {
    let end = Instant.now() + .seconds(KeyLocation.isInImage ? 15 : 3)
    repeat {
      if let lock = try NetworkLock() { return lock }
      // The delay is random, so that one of two daemons that start together gets the lock.
      usleep(.random(in: 50_000...250_000))
    } while Instant.now() < end
    let remedy = "one vipd serves all of a host's addresses: put the virtual routers into one cluster file"
    throw ConfigurationFailure("another vipd runs on this host (\(remedy))")
  }

  /// The node from the command line; nil if that names none.
  private func namedNode(of cluster: ClusterConfiguration) throws -> NodeName? {
    guard let nodeOption else { return nil }
    guard let name = NodeName(nodeOption), cluster.node(named: name) != nil else {
      let known = cluster.nodes.map(\.name.rawValue).joined(separator: ", ")
      throw ConfigurationFailure("--node \(nodeOption): the file has no such node (it has \(known))")
    }
    return name
  }

  /// Finds the node whose address this host has, and waits a moment for the network. Neither the host's name nor the
  /// saved state counts, because a cloned disk has those of another node.
  private func findNode(of cluster: ClusterConfiguration, on host: LinuxHost) throws -> NodeName {
    let end = Instant.now() + .seconds(5)
    while true {
      let held = Set(try host.interfaces().flatMap { $0.addresses.map(\.ip) })
      do throws(NodeSearchError) {
        return try cluster.node(holding: held).name
      } catch {
        guard case .noneFits = error else { throw ConfigurationFailure("\(source.path): \(error)") }
        // This is no ConfigurationFailure, so the service manager starts vipd again. The address may exist by then.
        guard .now() < end else { throw ControlFailure("\(source.path): \(error)") }
      }
      usleep(100_000)
    }
  }

  private func openControl(_ control: ClusterConfiguration.Control, _ identity: Privileges.Identity) throws
    -> ControlSocket
  {
    try ControlSocket.bind(
      path: controlOption ?? control.socket, owner: identity.requiresSwitch ? (0, identity.group) : nil)
  }

  /// Starts the control server. If it cannot listen on the TCP address, it uses only the Unix socket.
  private func startControl(_ parts: Parts) -> ControlServer? {
    // The second attempt, with nil, is without TCP.
    for endpoint in [parts.listen, nil] {
      do throws(ControlFailure) {
        // A copy, because the server closes its descriptor if it fails, and the second attempt needs one.
        let server = try ControlServer(
          socket: parts.control.duplicated() ?? parts.control, listen: endpoint, source: parts.runningNode,
          logger: logger,
          permissions: parts.permissions, limits: Descriptors.clientLimits)
        if let listen = parts.listen, endpoint == nil { listenLater(server, on: listen) }
        return server
      } catch {
        logger.error("\(error)")
      }
    }
    return nil
  }

  private func stopControl() async {
    await server.withLock { $0.take() }?.close()
  }

  /// Tries again for five minutes. The vipd before this one may still be stopping, for example in another container.
  private func listenLater(_ server: ControlServer, on address: ClusterConfiguration.Endpoint) {
    Task.detached { [self] in
      for _ in 0..<60 {
        try? await Task.sleep(for: .seconds(5))
        guard self.server.withLock({ $0 === server }) else { return }
        guard (try? await server.changeTCPListener(to: address)) != nil else { continue }
        return logger.notice("\(address): listening now")
      }
    }
  }

  /// Reloads do not run as root. A warning now is better than a failure at the first reload.
  private func warnOfUnreadableFile() {
    guard (try? source.outcome()) == nil else { return }
    logger.warning(
      "\(source.path): not readable by the user that vipd runs as, so a reload will fail (\(ClusterFile.repair(source.path)))"
    )
  }
}

extension RunningNode {
  fileprivate func signalled(_ signal: Int32) {
    switch signal {
    case SIGHUP: Task(executorPreference: loop) { await self.requestReload() }
    case SIGUSR2: Task(executorPreference: loop) { await self.endForRestart() }
    case SIGINT: stop(because: "SIGINT")
    default: stop(because: "SIGTERM")
    }
  }
}
