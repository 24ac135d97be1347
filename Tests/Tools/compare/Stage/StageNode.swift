// One node of a stage: its host, its service, and its daemon, which is started and stopped as its systemd unit would.

import Glibc
import HostTools
import NetworkTypes
import Synchronization
import Testbed

final class StageNode: Sendable {
  let number: Int
  let host: TestbedNode
  let daemon: Contender
  let service: Service

  private let setup: Setup
  /// One for each start of the daemon.
  private let processes = Mutex<[NodeProcess]>([])

  init(number: Int, host: TestbedNode, daemon: Contender, setup: Setup) throws {
    self.number = number
    self.host = host
    self.daemon = daemon
    self.setup = setup
    service = Service(host: host, setup: setup)
    try service.install()
  }

  /// What the daemon has logged, in all its runs.
  var log: String { processes.withLock { $0.map(\.log).joined() } }

  var isDaemonRunning: Bool { process?.isRunning == true }

  private var process: NodeProcess? { processes.withLock { $0.last } }

  // MARK: - The daemon

  func startDaemon() throws {
    let program: DaemonUnderTest =
      switch daemon {
      case .vipd: .vipd(file: setup.vipdFile)
      case .keepalived: .keepalived { [setup, number] _ in setup.keepalivedFile(forNode: number) }
      }
    let process = try program.start(host)
    processes.withLock { $0.append(process) }
  }

  /// Starts the daemon as soon as its last run has ended.
  func startDaemonAgain() async throws {
    try await process?.wait()
    try startDaemon()
  }

  /// vipd ends with this status if it has lost its launcher, so that its supervisor starts it again.
  func superviseDaemon() throws {
    if process?.exitStatus == .exited(71) { try startDaemon() }
  }

  func stopDaemon() { process?.terminate() }

  /// vipd.service has `RestartKillSignal=SIGUSR2`.
  func restartDaemon() async throws {
    process?.send(daemon == .vipd ? SIGUSR2 : SIGTERM)
    try await startDaemonAgain()
  }

  func reloadDaemon() { process?.send(SIGHUP) }

  /// What `vipctl probe` says here. Nil on a node without a running vipd, and if there is no status by `end`.
  func probe(until end: Instant) async throws -> ProbeAnswer? {
    guard daemon == .vipd, host.isAlive, isDaemonRunning else { return nil }
    let probe = try host.spawn(Programs.beside("vipctl"), ["probe"])
    while probe.isRunning, .now() < end { try await Task.sleep(for: .milliseconds(20)) }
    return ProbeAnswer(line: probe.log, at: .now())
  }

  /// Signals the processes whose name matches a regular expression. A host sees only its own, and there may be none.
  func signal(_ signal: Int32, to name: String) throws {
    try host.perform("pkill --signal \(signal) --exact '\(name)' || [ $? = 1 ]")
  }

  // MARK: - The host

  /// Boots the host after a crash, up to the start of the daemon.
  func boot(in testbed: Testbed) throws {
    // A boot empties /run, where the test bed has vipd's saved state. A real host has it on its disk.
    let state = "\(host.runDirectory)/vipd"
    let disk = "\(host.runDirectory).disk"
    rename(state, disk)
    try testbed.bootHost(host)
    rename(disk, state)
    try service.install()
  }
}
