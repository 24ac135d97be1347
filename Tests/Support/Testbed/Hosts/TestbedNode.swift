import CLinux
import Glibc
import HostTools
import Synchronization

/// One host of a test bed, with its own network, processes, mounts, host name, and `/run`.
public final class TestbedNode: Sendable {
  public let name: String
  public let layout: TestbedLayout.HostLayout
  /// The path of the node's `/run` outside the node. Sockets in it can be reached from outside.
  public var runDirectory: String { "\(directory.path)/\(index)-\(name)" }

  public let directory: TestbedDirectory
  let index: Int
  private let crashLog = CrashLog.current
  private let state = Mutex(State())

  private struct State {
    /// Nil while the host is off.
    var namespaces: Namespaces?
    /// Of earlier starts. They have no processes.
    var earlier: [Namespaces] = []
    /// How often the host was started. It is part of the names of its bridge ports, because the old ports exist for a while.
    var generation = 0
    /// The programs that `spawn` has started, including those that have ended.
    var processes: [NodeProcess] = []
    /// Shell commands that print the logs of programs that a service manager has started.
    var logCommands: Set<String> = []
    /// Called before the processes are killed, and afterwards.
    var ends: (before: [@Sendable () -> Void], after: [@Sendable () -> Void]) = ([], [])
  }

  init(_ layout: TestbedLayout.HostLayout, index: Int, in directory: TestbedDirectory) {
    name = layout.name
    self.layout = layout
    self.index = index
    self.directory = directory
  }

  /// Writes a file below the node's `/run`, and returns its path on the node.
  @discardableResult
  public func write(_ text: String, toRun relativePath: String) throws(TestbedError) -> String {
    let path = "\(runDirectory)/\(relativePath)"
    if let parent = Files.parent(of: path) { try Files.makeDirectory(parent) }
    try Files.write(text, to: path)
    return "/run/\(relativePath)"
  }

  // Programs

  /// Starts a program and returns immediately.
  @discardableResult
  public func spawn(
    _ program: String, _ arguments: [String] = [], environment: [String: String] = [:]
  ) throws(TestbedError) -> NodeProcess {
    let baseName = program.split(separator: "/").last.map(String.init) ?? program
    let process = try living().start(program, arguments, environment: environment, name: "\(baseName) on \(name)")
    state.withLock { $0.processes.append(process) }
    return process
  }

  /// Runs a program and blocks until it ends, so only for short ones. The caller must look at its status.
  public func run(
    _ program: String, _ arguments: [String] = [], environment: [String: String] = [:], input: String = ""
  ) throws(TestbedError) -> CommandResult {
    try living().start(program, arguments, environment: environment, input: input).result()
  }

  /// Runs a program that must succeed.
  ///
  /// - Parameter onlyNetwork: whether it joins only the node's network namespace.
  public func require(
    _ program: String, _ arguments: [String], input: String = "", onlyNetwork: Bool = false
  ) throws(TestbedError) {
    try living().start(program, arguments, input: input, onlyNetwork: onlyNetwork).result()
      .requireSuccess("\(name): \(program) \(arguments.joined(separator: " "))")
  }

  /// Whether the host is on.
  public var isAlive: Bool { state.withLock { $0.namespaces != nil } }

  public func living() throws(TestbedError) -> Namespaces {
    guard let namespaces = state.withLock({ $0.namespaces }) else {
      throw TestbedError(name, cause: "this host is dead")
    }
    return namespaces
  }

  // Power

  /// The bridge ports of the interface with this name, or of all interfaces.
  public func ports(_ interface: String? = nil) throws(TestbedError) -> [String] {
    let numbers = layout.interfaces.indices.filter { interface == nil || layout.interfaces[$0].name == interface }
    guard !numbers.isEmpty else { throw TestbedError(name, cause: "has no interface \(interface ?? "at all")") }
    return numbers.map { "p\(index)i\($0)g\(state.withLock { $0.generation })" }
  }

  /// Creates the namespaces, with only the key in `/run`. The interfaces are not connected yet.
  func powerOn() throws(TestbedError) {
    Files.remove(runDirectory)
    try Files.makeDirectory(runDirectory)
    try writeKeys([TestbedKey.text])
    let namespaces = try Namespaces(hostName: name, runDirectory: runDirectory)
    state.withLock { state in
      state.namespaces = namespaces
      state.generation += 1
    }
  }

  /// Registers a function that stops a measurement before the node is powered off. Otherwise the thread would keep the namespace
  /// and run forever.
  public func beforePowerOff(_ stop: @escaping @Sendable () -> Void) { state.withLock { $0.ends.before.append(stop) } }

  /// Registers a function that removes something after the node's processes have ended.
  public func afterPowerOff(_ remove: @escaping @Sendable () -> Void) {
    state.withLock { $0.ends.after.append(remove) }
  }

  /// Registers a shell command that prints more logs for the ``CrashLog``. It runs before the host loses power.
  public func addLogCommand(_ command: String) { state.withLock { _ = $0.logCommands.insert(command) } }

  func scanServiceLogs() {
    for command in state.withLock({ $0.logCommands }) {
      if let result = try? run("sh", ["-c", command]) { crashLog?.scan(result.output, of: name) }
    }
  }

  /// Kills all processes and removes the namespaces. May be called again.
  ///
  /// - Parameter leavesNetwork: whether the network namespace stays, disconnected, until the test bed is closed. While the kernel
  ///   removes a namespace, it holds a lock that delays all changes of addresses, in every namespace. That would slow down the
  ///   node that takes over.
  func powerOff(leavesNetwork: Bool = false) {
    let last = state.withLock { state in
      let last = state
      state = State(generation: last.generation)
      if leavesNetwork { state.earlier = last.earlier + [last.namespaces].compactMap(\.self) }
      return last
    }
    for stop in last.ends.before { stop() }
    last.namespaces?.first.kill()
    // The kernel ends the first process only after all others have been waited for.
    for process in last.processes { process.waitBlocking() }
    last.namespaces?.first.waitBlocking()
    for process in last.processes { crashLog?.scan(process.log, of: name) }
    for remove in last.ends.after { remove() }
  }
}
