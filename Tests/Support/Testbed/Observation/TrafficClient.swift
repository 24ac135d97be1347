import Glibc
import HostTools
import Synchronization

/// The measuring client: sends a request to a virtual address every millisecond, each over a new TCP connection, like
/// many different clients, and records the responses.
///
/// It has its own thread in a node's network namespace. The thread sleeps between requests, to leave the CPU to the
/// daemons that are being measured.
public final class TrafficClient: Sendable {
  private let state: Mutex<State>
  private let thread = Mutex<HostThread?>(nil)

  private struct State {
    var tally: TrafficTally
    var isStopping = false
    /// Whether the thread ends even if requests are open.
    var isAbandoned = false
    /// Set after the thread has ended.
    var record: TrafficRecord?
  }

  /// Starts sending requests immediately.
  ///
  /// - Parameters:
  ///   - node: the node that sends the requests.
  ///   - address: without prefix length.
  ///   - period: the time from one request to the next.
  ///   - deadline: the timeout of a request. During an outage, `deadline / period` connections are open.
  ///   - noticed: the shortest time without an answer that counts as an outage.
  public init(
    from node: TestbedNode, to address: String, port: UInt16 = 80, period: Duration = .milliseconds(1),
    deadline: Duration = .milliseconds(500), noticed: Duration = .milliseconds(5)
  ) throws(TestbedError) {
    guard let target = RawSocketAddress(address, port: port) else {
      throw TestbedError(address, cause: "not an IP address")
    }
    // An outage at 1,000 requests per second needs hundreds of descriptors.
    var limit = rlimit()
    getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    limit.rlim_cur = max(limit.rlim_cur, min(limit.rlim_max, 16384))
    setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)

    let namespaces = try node.living()
    let loop = try RequestLoop(target, period, deadline)
    state = Mutex(State(tally: TrafficTally(startedAt: .now(), noticed: noticed)))
    let thread = try startThread(named: "vipd-traffic") { [self] in
      guard namespaces.enterNetwork() == 0 else { return }
      HostThread.becomeRealTime()
      var loop = loop
      repeat { loop.wait() } while state.withLock { Self.work(&loop, &$0) }
    }
    self.thread.withLock { $0 = thread }
    node.beforePowerOff { [weak self] in
      self?.state.withLock { $0.isAbandoned = true }
      self?.stop()
    }
  }

  /// The record so far.
  public var record: TrafficRecord { state.withLock { $0.record ?? $0.tally.record(at: .now()) } }

  /// The node that responded last; nil before the first response, and during an outage.
  public var responder: String? {
    let record = record
    return record.ongoingOutage == nil ? record.responder : nil
  }

  /// Stops sending requests, and waits for the open ones until their timeout.
  @discardableResult
  public func stop() -> TrafficRecord {
    state.withLock { $0.isStopping = true }
    thread.withLock { $0 }?.join()
    let record = record
    state.withLock { $0.record = record }
    return record
  }

  /// Returns false if the thread must end.
  private static func work(_ loop: inout RequestLoop, _ state: inout State) -> Bool {
    loop.work(&state.tally, asking: !state.isStopping)
    return !state.isStopping || !state.isAbandoned && loop.hasOpenRequests
  }
}
