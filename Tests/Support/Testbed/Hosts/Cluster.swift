import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// The daemons on the nodes of a test bed, which are started and stopped as their systemd units would do it. The system
/// tests, the rehearsal, the comparison, and the benchmark all use this.
public final class Cluster: Sendable {
  /// Starts what runs on a host besides the daemon.
  public typealias Services = @Sendable (TestbedNode) async throws -> Void

  public let testbed: Testbed
  private let services: Services
  private let state: Mutex<State>

  private struct State {
    /// What a node runs, by its name.
    var program: @Sendable (String) -> DaemonUnderTest
    /// For each node, one process for each start.
    var processes: [String: [NodeProcess]] = [:]
    var watches: [HolderWatch] = []
  }

  /// Starts the services on each node, and no daemon yet.
  ///
  /// - Parameters:
  ///   - program: the daemon for the node with that name.
  ///   - services: also called whenever a host has booted again.
  public init(
    on testbed: Testbed, program: @escaping @Sendable (String) -> DaemonUnderTest, services: @escaping Services
  ) async throws {
    self.testbed = testbed
    self.services = services
    state = Mutex(State(program: program))
    for node in testbed.nodes { try await services(node) }
  }

  public subscript(_ node: String) -> TestbedNode { testbed[node] }

  // MARK: - Daemons

  public func program(on node: String) -> DaemonUnderTest { state.withLock { $0.program }(node) }

  /// Changes what later starts run, on all nodes.
  public func replaceProgram(with program: DaemonUnderTest) {
    state.withLock { state in state.program = { _ in program } }
  }

  /// - Parameter other: runs in place of the node's own program, this once.
  @discardableResult
  public func start(_ node: String, running other: DaemonUnderTest? = nil) throws -> NodeProcess {
    let process = try (other ?? program(on: node)).start(testbed[node])
    state.withLock { $0.processes[node, default: []].append(process) }
    return process
  }

  /// Starts the daemons on all nodes at the same moment.
  public func startAll() throws {
    for node in testbed.nodes { try start(node.name) }
  }

  /// The daemon that was last started on a node.
  public func daemon(_ node: String) throws(TestbedError) -> NodeProcess {
    guard let process = processes(on: node).last else { throw TestbedError(node, cause: "no daemon was started") }
    return process
  }

  public func isRunning(_ node: String) -> Bool { processes(on: node).last?.isRunning == true }

  /// Stops a daemon, and waits until it exits.
  public func stop(_ node: String) async throws {
    try daemon(node).terminate()
    try await daemon(node).wait()
  }

  /// Starts a daemon as soon as its last process has exited.
  public func startAgain(_ node: String) async throws {
    try await daemon(node).wait()
    try start(node)
  }

  /// The logs of all daemons, over all their starts.
  public func logs(lastLines: Int = .max) -> String {
    testbed.nodes.map(\.name).compactMap { node in
      let processes = processes(on: node)
      guard let latest = processes.last else { return nil }
      let lines = processes.flatMap { $0.log.split(separator: "\n") }.suffix(lastLines)
      let end = latest.exitStatus.map { ", ended with \($0)" } ?? ""
      return "\(program(on: node).name) on \(node)\(end):\n" + lines.map { "  \($0)\n" }.joined()
    }.joined()
  }

  private func processes(on node: String) -> [NodeProcess] { state.withLock { $0.processes[node] ?? [] } }

  // MARK: - Hosts

  /// Boots a host after a crash, with its services and its daemon.
  public func boot(_ node: String) async throws {
    let host = testbed[node]
    // A boot empties /run, where the test bed has vipd's saved state. A real host has it on its disk.
    let savedState = "\(host.runDirectory)/vipd"
    let disk = "\(host.runDirectory).disk"
    rename(savedState, disk)
    try testbed.bootHost(host)
    rename(disk, savedState)
    for watch in state.withLock({ $0.watches }) { try watch.begin(host) }
    try await services(host)
    try start(node)
  }

  /// Records from now on which kernels have which addresses, also after ``boot(_:)``.
  public func watchHolders() throws -> HolderWatch {
    let watch = try HolderWatch(testbed)
    state.withLock { $0.watches.append(watch) }
    return watch
  }

  /// Waits until the holders of each address have met a condition for some time.
  public func waitForHolders(
    of addresses: [String], for time: Duration = .zero, where isRight: (_ holders: [String]) -> Bool
  ) async throws {
    var since: Instant?
    var holders: [[String]] = []
    try await eventually(within: .seconds(40), "the right nodes hold \(addresses), not \(holders)") {
      holders = addresses.map { testbed.holders(of: $0).map(\.name) }
      guard holders.allSatisfy(isRight) else {
        since = nil
        return false
      }
      let begin = since ?? .now()
      since = begin
      return Instant.now() - begin >= time
    }
  }
}
