import Configuration
import HostTools
import Logging
import NetworkTypes
import RouterTypes
import Synchronization
import TextOutput

/// Keeps one helper at its jobs. Each connection starts a new process, so a helper that has ended or hangs is replaced
/// by connecting again.
///
/// The link has a thread of its own while there are jobs, so that the VRRP thread never parses what a helper sends.
/// `HelperWatch` has all the timing for a silent helper, and `StallWatch` for a silent job in a working helper.
final class HelperLink: Sendable {
  /// Starts a helper, and returns the socket to it; nil if that failed.
  typealias Connect = @Sendable (HelperKind) -> CInt?
  typealias Channel = JobChannel<Job, Job.Result>
  /// For a job that must report regularly. `onStall` is called on the link's thread, at each heartbeat of a stall.
  typealias StallDetection = (watch: StallWatch, onStall: @Sendable () -> Void)

  private let kind: HelperKind
  private let connect: Connect
  private let logger: Logger
  private let state = Mutex(State())

  private struct State {
    var jobs: [String: Entry] = [:]
    var serial = 0
    /// Names the cluster file that is in effect. Unlike the jobs, it is no reason to start a helper.
    var fileMessage: JobMessage<Job>?
    var channel = Channel.disconnected
    var hasThread = false
    /// The calls of `finish()` that wait for the thread's end.
    var waiters: [CheckedContinuation<Void, Never>] = []
  }

  private struct Entry {
    var message: JobMessage<Job>
    var report: @Sendable (Job.Result) -> Void
    /// Whether the present helper has reported a result.
    var hasResult = false
    /// The timeout of a health check; nil for other jobs.
    var timeout: Duration?
    var stallDetection: StallDetection?

    /// The timeout, if a silent helper would hide a failure.
    var activeTimeout: Duration? {
      switch message.content {
      case .tracker(_, wasUp: true, _, _): timeout ?? HelperWatch.maxResultAge
      case .verify: timeout
      default: nil
      }
    }
  }

  init(_ kind: HelperKind, logger: Logger, connect: @escaping Connect) {
    self.kind = kind
    self.logger = logger
    self.connect = connect
  }

  /// Starts or replaces a job. `report` is called on the link's thread.
  ///
  /// - Parameter timeout: the time without a heartbeat after which a health check fails. It is raised to at least 3 s.
  func start(
    _ id: String, _ job: Job, timeout: Duration? = nil, stallDetection: StallDetection? = nil,
    report: @escaping @Sendable (Job.Result) -> Void
  ) {
    state.withLock { state in
      state.serial += 1
      let message = JobMessage(id: id, serial: state.serial, content: job)
      state.jobs[id] = Entry(message: message, report: report, timeout: timeout, stallDetection: stallDetection)
      state.channel.send(message)
    }
    if !startThreadIfNeeded() {
      logger.error("\(kind.name): not started yet, because the host cannot create a thread; retrying")
    }
  }

  /// Starts the thread that sends the jobs, unless it runs or there are none.
  ///
  /// - Returns: False if the host cannot create a thread now. The jobs then wait for the next call.
  @discardableResult
  func startThreadIfNeeded() -> Bool {
    state.withLock { state in
      guard !state.hasThread, !state.jobs.isEmpty else { return true }
      state.hasThread = HostThread(named: "to-\(kind.name)") { self.run() } != nil
      return state.hasThread
    }
  }

  func end(_ id: String) {
    state.withLock { state in
      state.jobs[id] = nil
      state.channel.send(JobMessage(id: id, serial: 0, content: nil))
    }
  }

  /// Asks for an early check of a tracker job. The next helper need not know, because it begins with a check.
  func recheck(_ id: String) {
    state.withLock { $0.channel.send(JobMessage(id: "recheck \(id)", serial: 0, content: .recheck(of: id))) }
  }

  /// Tells this helper, and each later one, which cluster file is in effect.
  func keepFile(_ digest: String) {
    let message = JobMessage<Job>(id: "file", serial: 0, content: .keepFile(digest: digest))
    state.withLock { state in
      state.fileMessage = message
      state.channel.send(message)
    }
  }

  /// Shows the helper that the calling thread runs.
  func sendHeartbeat() { state.withLock { $0.channel.sendHeartbeat() } }

  /// Ends all jobs, and returns when the helper has ended.
  func finish() async {
    await withCheckedContinuation { continuation in
      state.withLock { state in
        state.jobs = [:]
        state.channel.finish()
        if state.hasThread { state.waiters.append(continuation) } else { continuation.resume() }
      }
    }
  }
}

// MARK: - The thread

extension HelperLink {
  private var jobs: [Entry] { state.withLock { Array($0.jobs.values) } }

  private func run() {
    var watch = HelperWatch(at: .now())
    while watch.phase != .absent || keepThreadIfNeeded() {
      if watch.mustStart(at: .now()) { startHelper(&watch) }
      let channel = state.withLock { $0.channel }
      switch channel.receive(until: watch.deadline) {
      case .message(let message): deliver(message)
      case .unknown: break
      case .heartbeat:
        watch.heartbeatArrived(at: .now())
        handleStalls(&watch)
        if jobs.isEmpty { disconnect(&watch) }
      case .timeout:
        watch.timerFired(at: .now())
        handleSilence(&watch)
      case .closed: disconnect(&watch, because: "it has exited")
      }
    }
  }

  private func startHelper(_ watch: inout HelperWatch) {
    watch.started(at: .now())
    guard let socket = connect(kind) else { return watch.ended() }
    attach(Channel(socket))
  }

  private func handleSilence(_ watch: inout HelperWatch) {
    let jobs = jobs
    for job in jobs where watch.hasJobFailed(timeout: job.activeTimeout, hasResult: job.hasResult) {
      job.report(.failed("the process \(kind.name) does not answer (vipd's log says why)"))
    }
    guard !jobs.isEmpty else { return disconnect(&watch) }
    guard watch.mustReplace(shortestTimeout: jobs.compactMap(\.activeTimeout).min()) else { return }
    disconnect(&watch, because: "no answer for \(watch.silence.inWords)")
  }

  /// Counts a heartbeat against the jobs that must report regularly.
  private func handleStalls(_ watch: inout HelperWatch) {
    updateJobs { $0.stallDetection?.watch.heartbeatArrived() }
    let detections = jobs.compactMap(\.stallDetection)
    for detection in detections where detection.watch.verdict == .stalled { detection.onStall() }
    guard detections.contains(where: { $0.watch.verdict == .needsNewHelper }) else { return }
    updateJobs { $0.stallDetection?.watch.helperReplaced() }
    disconnect(&watch, because: "a health check has stopped running")
  }

  private func updateJobs(_ update: (inout Entry) -> Void) {
    state.withLock { state in
      for index in state.jobs.values.indices { update(&state.jobs.values[index]) }
    }
  }

  /// Closes the connection, which makes the helper exit.
  private func disconnect(_ watch: inout HelperWatch, because failure: String? = nil) {
    attach(.disconnected)
    watch.ended()
    // During a long outage, the status reports the failed jobs, and the log stays quiet.
    guard let failure, watch.outage <= HelperWatch.maxOutage, !jobs.isEmpty else { return }
    logger.warning("\(kind.name): \(failure); starting it again")
  }

  /// Returns whether there are jobs. If not, the thread must end, because the next job starts a new one.
  private func keepThreadIfNeeded() -> Bool {
    state.withLock { state in
      state.hasThread = !state.jobs.isEmpty
      if !state.hasThread {
        for waiter in exchange(&state.waiters, with: []) { waiter.resume() }
      }
      return state.hasThread
    }
  }

  /// Makes `channel` the connection to the helper, and sends all jobs over it.
  private func attach(_ channel: Channel) {
    state.withLock { state in
      state.channel = channel
      if let message = state.fileMessage { channel.send(message) }
      for (id, entry) in state.jobs {
        state.jobs[id]?.hasResult = false
        channel.send(entry.message)
      }
    }
  }

  private func deliver(_ response: JobMessage<Job.Result>) {
    guard let result = response.content else { return }
    let entry = state.withLock { state -> Entry? in
      guard var entry = state.jobs[response.id], entry.message.serial == response.serial else { return nil }
      entry.message.content = entry.message.content?.continued(after: result)
      entry.hasResult = result.hookProgress?.isRunning != true
      entry.stallDetection?.watch.reportArrived()
      state.jobs[response.id] = entry
      return entry
    }
    entry?.report(result)
  }
}
