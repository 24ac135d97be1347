// Operations on nodes, processes, and clients of a test bed that only tests and benchmarks need.

import CLinux
import CTestTools
import Glibc
import HostTools
import NetworkTypes

extension TestbedNode {
  /// Processes that use every processor, and one that allocates this much memory again and again.
  public func startHogs(memory: String) throws(TestbedError) {
    for _ in 0..<sysconf(Int32(_SC_NPROCESSORS_ONLN)) { try spawn("sh", ["-c", "while :; do :; done"]) }
    // tail keeps a line in memory until it ends.
    try spawn("sh", ["-c", "while :; do head -c \(memory) /dev/zero | tail >/dev/null; done"])
  }

  /// Kills all processes at once. The files and the network remain.
  public func killProcesses() throws(TestbedError) { try signalAll("KILL") }

  func signalAll(_ signal: String) throws(TestbedError) {
    // `kill` fails if there are no other processes.
    try require("sh", ["-c", "kill -\(signal) -1; :"])
  }

  /// Signals the processes whose name matches a regular expression. A host sees only its own, and there may be none.
  public func signal(_ signal: Int32, to name: String) throws(TestbedError) {
    try perform("pkill --signal \(signal) --exact '\(name)' || [ $? = 1 ]")
  }

  /// Whether the node has an address now, which is given without prefix length.
  public func holds(_ address: String) -> Bool { addresses.contains { $0.address == address } }

  /// Runs shell commands that must all succeed.
  public func perform(_ commands: String...) throws(TestbedError) {
    try require("sh", ["-ec", commands.joined(separator: "\n")])
  }

  /// Removes an address as another program would.
  public func deleteAddress(_ address: String, interface: String = "eth0") throws(TestbedError) {
    try require("ip", ["addr", "del", address, "dev", interface])
  }
}

extension TestbedNode {
  /// Whether a process on the node accepts connections to a TCP port.
  public func listens(on port: UInt16) throws(TestbedError) -> Bool {
    try living().inNetwork {
      guard
        let socket = try? Descriptor(
          socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0), for: "a connection")
      else { return false }
      return RawSocketAddress("127.0.0.1", port: port)?.withPointer { connect(socket.number, $0, $1) } == 0
    }
  }
}

extension NodeProcess {
  /// Runs `body` while the thread with this name hangs, and the other threads continue.
  public func whileHanging(_ name: String, _ body: () throws -> Void) throws {
    let tasks = "/proc/\(processIdentifier)/task"
    let found = SmallFile.names(in: tasks).first { SmallFile.text("\(tasks)/\($0)/comm") == name + "\n" }
    guard let thread = found.flatMap({ CInt($0) }), vipd_suspend_thread(thread) == 0 else {
      throw TestbedError("thread \(name)", errno: found == nil ? ESRCH : errno)
    }
    defer { vipd_resume_thread(thread) }
    try body()
  }
}

extension TestbedLayout {
  /// Nodes with the same interfaces, called `name` and a number from 1.
  public init(
    _ name: String, count: Int = 3, client: Interface, interfaces: (_ number: Int) -> [Interface]
  ) {
    self.init(
      nodes: (1...count).map { HostLayout("\(name)\($0)", interfaces($0)) }, client: HostLayout("client", [client]))
  }

  /// Nodes `n1`, `n2`, … at 10.0.10.31, .32, … and fd10::31, ::32, … on one network; the client at .250.
  public static func lan(nodes count: Int = 3) -> TestbedLayout {
    TestbedLayout("n", count: count, client: Interface(addresses: ["10.0.10.250/24", "fd10::250/64"])) { number in
      [Interface(addresses: ["10.0.10.\(30 + number)/24", "fd10::\(30 + number)/64"])]
    }
  }
}

extension Testbed {
  /// Three nodes on one network.
  public convenience init() throws(TestbedError) { try self.init(.lan()) }

  /// Runs `body` with three nodes on one network, and removes them afterwards, also after an error.
  @discardableResult
  public static func with<Result>(_ body: (Testbed) async throws -> Result) async throws -> Result {
    try await with(.lan(), body)
  }

  /// The nodes that have an address now, as reported by their kernels.
  public func holders(of address: String) -> [TestbedNode] { nodes.filter { $0.holds(address) } }
}

extension NodeProcess {
  /// Stops it (SIGSTOP), as if it hung.
  public func suspend() { send(SIGSTOP) }
  public func resume() { send(SIGCONT) }

  /// CPU time of its first thread; nil if the kernel does not report it.
  public var firstThreadTime: Duration? { time(ofThread: "\(processIdentifier)") }

  /// CPU time of the threads that it has now.
  public var timeOfAllThreads: Duration {
    SmallFile.names(in: "/proc/\(processIdentifier)/task").compactMap(time(ofThread:)).reduce(.zero, +)
  }

  private func time(ofThread thread: String) -> Duration? {
    let path = "/proc/\(processIdentifier)/task/\(thread)/schedstat"
    return SmallFile.text(path)?.split(separator: " ").first.flatMap { Int64($0) }.map { .nanoseconds($0) }
  }
}

extension TrafficClient {
  /// Waits until a node answers.
  ///
  /// - Parameters:
  ///   - name: the node that must answer. Default: any.
  ///   - duration: how long it must answer from now on, without an answer from another node.
  public func waitForAnswer(
    from name: String? = nil, for duration: Duration = .zero, within limit: Duration = .seconds(30)
  ) async throws {
    let begin = Instant.now()
    try await eventually(within: limit, "\(name ?? "a node") answers") {
      let record = record
      guard record.ongoingOutage == nil, let last = record.spans.last, name == nil || last.responder == name else {
        return false
      }
      // On a busy machine, an answer is late now and then, which begins a new span.
      let first = record.spans.reversed().prefix { span in span.responder == last.responder }.last ?? last
      return duration == .zero || last.last - max(first.first, begin) >= duration
    }
  }
}

extension HolderWatch {
  /// The durations of the periods between `begin` and `end` in which `isMeant` was true for the number of holders.
  public func spans(
    of address: String, from begin: Instant, to end: Instant, where isMeant: (_ holders: Int) -> Bool
  ) -> [Duration] {
    periods(of: address, from: begin, to: end).split { !isMeant($0.holders) }.map { span in
      span.map(\.duration).reduce(.zero, +)
    }
  }
}

extension TrafficRecord {
  /// The number of requests without a good response.
  public var failed: Int { failures.values.reduce(0, +) }

  /// The nodes that responded, in order, regardless of outages between them.
  public var responders: [String] {
    spans.reduce(into: []) { responders, span in
      if responders.last != span.responder { responders.append(span.responder) }
    }
  }
}

extension Duration {
  public var inMilliseconds: Double { self / .milliseconds(1) }
}

extension EngineState {
  /// The node is drained in the Swarm.
  public static var drained: EngineState {
    var state = EngineState()
    state.answers["/nodes"]?.replace(#""active""#, with: #""drain""#, maxReplacements: 1)
    return state
  }

  /// The service's container runs, and has this ID.
  ///
  /// - Parameter signal: the number of a signal that Docker has sent to it.
  public static func running(container: String, signal: Int? = nil) -> EngineState {
    var state = EngineState()
    state.answers["/containers/json"] = #"200 [{"Id":"\#(container)","State":"running","Status":"Up 3 minutes"}]"#
    state.answers["/events"] =
      if let signal {
        #"200 {"Action":"kill","Actor":{"ID":"\#(container)","Attributes":{"signal":"\#(signal)"}}}"#
      } else {
        #"200 {"Action":"start","Actor":{"ID":"\#(container)"}}"#
      }
    return state
  }

  /// Requests that need the Swarm's quorum fail.
  public static var withoutQuorum: EngineState {
    let error = "rpc error: The swarm does not have a leader."
    var state = EngineState()
    state.answers["/info"]?.replace(#""Error":"""#, with: #""Error":"\#(error)""#)
    state.answers["/nodes"] = #"500 {"message":"\#(error)"}"#
    return state
  }
}
