// A process beside vipd that does its jobs (`Jobs/Job.swift`): `vipd --helper KIND`, with the socket to vipd as
// standard input. It ends with that connection.

import CLinux
import Configuration
import ControlAPI
import Dispatch
import Docker
import Glibc
import HealthChecks
import HookScheduling
import Hooks
import HostTools
import NetworkTypes
import Watches

/// The main loop of a helper process: it receives jobs from vipd, runs them, and sends their results back.
public struct Helper {
  /// The exit status of a helper or a launcher that cannot start: EX_OSERR of sysexits.h.
  static let startFailureStatus: Int32 = 71

  /// If a heartbeat is sent this much too late, this process has stalled.
  private static let stallThreshold = Duration.milliseconds(500)
  /// How long the helper waits for canceled tasks before it exits.
  private static let cancelTimeout = DispatchTimeInterval.seconds(2)

  private let kind: HelperKind
  private let channel: JobChannel<Job.Result, Job>
  private var definitions: JobDefinitions
  /// The running jobs other than hooks, by their IDs.
  private var tasks: [String: Task<Void, Never>] = [:]
  /// The signal of each tracker job and port survey, by its ID.
  private var recheckSignals: [String: WakeSignal] = [:]
  /// Canceled tasks, whose scripts may still run.
  private let canceledTasks = DispatchGroup()
  private var hooks = HookRunners()
  /// Jobs that the cluster file does not have. They are tried again with each heartbeat.
  private var refused: [String: JobMessage<Job>] = [:]

  /// Drops this process's privileges, and runs jobs until vipd closes the connection on standard input.
  ///
  /// - Returns: The process's exit status.
  public static func main(_ kind: HelperKind, source: ClusterSource) -> Int32 {
    _ = kind.name.withCString { prctl_int(PR_SET_NAME, UInt(bitPattern: $0)) }
    clinux_report_crashes("\(kind.name) \(vipdVersion)")
    clinux_release_relocations()
    Heap.returnLargeBuffers()
    var helper = Helper(kind, source: source, socket: STDIN_FILENO, keptFile: .inherited())
    do throws(ControlFailure) {
      try Privileges.drop(for: kind, dockerSockets: helper.definitions.dockerSockets)
    } catch {
      StandardErrorLog.logger(level: .critical).critical("\(kind.name): \(error)")
      return startFailureStatus
    }
    Descriptors.raiseLimit()
    Descriptors.reserve()
    helper.run()
    return 0
  }

  init(_ kind: HelperKind, source: ClusterSource, socket: CInt, keptFile: KeptFile? = nil) {
    self.kind = kind
    channel = JobChannel(socket)
    definitions = JobDefinitions(for: kind, in: source, keptFile: keptFile)
  }

  /// Blocks until vipd has closed the connection, and all programs have ended.
  mutating func run() {
    var nextHeartbeat = Instant.now()
    while true {
      // Waiting input is read before any timer fires, because it may renew the hooks' lease. With a deadline in the
      // past, the channel would not read it.
      let nextTimer = min(nextHeartbeat, hooks.deadline ?? nextHeartbeat)
      let deadline = channel.hasInput ? .now() + HelperWatch.heartbeatInterval : nextTimer

      switch channel.receive(until: deadline) {
      // After a stall, vipd may have given the job to another helper.
      case .message where channel.isAbandoned: return finish()
      case .message(let message): start(message)
      case .unknown(let job): refuseUnknown(job)
      case .heartbeat: hooks.broadcast(.heartbeat)
      case .timeout:
        let hasStalled = .now() - nextHeartbeat >= Self.stallThreshold
        hooks.broadcast(hasStalled ? .pause : .timer)
        guard nextHeartbeat <= .now() else { continue }
        nextHeartbeat = .now() + HelperWatch.heartbeatInterval
        channel.sendHeartbeat()
        ServiceManager.notify("WATCHDOG=1")
        for message in refused.values { start(message) }
      case .closed: return finish()
      }
    }
  }

  private func refuseUnknown(_ job: JobHeader) {
    let failure = "\(kind.name): it is a different version, and does not support this job (restart vipd)"
    channel.send(JobMessage(id: job.id, serial: job.serial, content: .failed(failure)))
  }

  /// Ends all jobs after vipd has closed the connection.
  private mutating func finish() {
    for task in tasks.values { cancel(task) }
    hooks.finish()
    _ = canceledTasks.wait(timeout: .now() + Self.cancelTimeout)
  }
}

// MARK: - Jobs

extension Helper {
  private typealias Report = @Sendable (Job.Result) -> Void

  /// Replaces the job that has the message's ID, or ends it.
  private mutating func start(_ message: JobMessage<Job>) {
    let id = message.id
    let report: Report = { [channel] result in
      channel.send(JobMessage(id: id, serial: message.serial, content: result))
    }
    if let previous = tasks.removeValue(forKey: id) { cancel(previous) }
    refused[id] = nil
    recheckSignals[id] = nil
    guard let job = message.content else { return hooks.remove(id) }
    do throws(ControlFailure) {
      try start(job, id: id, report: report)
    } catch {
      refused[id] = message
      if case .follow = job { hooks.runner(for: id).handle(.refusedTarget) }
      report(.failed("\(kind.name): \(error)"))
    }
  }

  private mutating func start(_ job: Job, id: String, report: @escaping Report) throws(ControlFailure) {
    var loop: EpollLoop { CheckLoop.shared.executor }
    switch job {
    case .tracker(let digest, let wasUp, let mesh, let isQuiet):
      let tracker = try definitions.tracker(digest)
      let signal = WakeSignal()
      recheckSignals[id] = signal
      // The other kinds read files in /proc, which may block.
      tasks[id] = Task(executorPreference: tracker.kind.isPolled ? loop : nil) {
        await TrackerHost().run(tracker, wasUp: wasUp, mesh: mesh, recheck: signal, isQuiet: isQuiet == true) {
          result in
          report(.tracker(result))
        }
      }
    case .recheck(let tracker): recheckSignals[tracker]?.raise()
    case .verify(let digest, let omitted):
      var verification: ClusterConfiguration.Verification = try definitions.verification(digest)
      verification.addresses.removeAll(where: Set(omitted ?? []).contains)
      let verifier = Verifier(verification)
      tasks[id] = Task(executorPreference: loop) { await verifier.run(report: report) }
    case .outageSurvey(let digest):
      let verifier = Verifier(try definitions.verification(digest))
      tasks[id] = Task(executorPreference: loop) { await verifier.runOutageSurveys { report(.outageSurvey($0)) } }
    case .portSurvey(let digest, let liveNodes):
      let verifier = Verifier(try definitions.verification(digest))
      let signal = WakeSignal()
      recheckSignals[id] = signal
      tasks[id] = Task(executorPreference: loop) {
        await verifier.runPortSurveys(liveNodes: liveNodes ?? [], recheck: signal, report: report)
      }
    case .follow(let target):
      let runner = hooks.runner(for: id)
      let router = try definitions.virtualRouter(for: target, known: runner.router)
      guard let node = NodeName(target.node) else { throw ControlFailure("the job specifies no node") }
      let own = router.notify.filter { HelperKind(for: $0) == kind && $0.runs(on: node) }
      hooks.controlSocket = target.controlSocket
      runner.follow(target, with: own, of: router, cluster: definitions.cluster) { report(.hooks($0)) }
    case .alert(let digest, let message):
      let alert = try definitions.alert(digest)
      guard let message else { return }
      let call = AlertCall(alert, message: message, cluster: definitions.cluster)
      tasks[id] = Task { report(Job.Result(ofAlert: await call.perform())) }
    case .keepFile(let digest): definitions.keep(digest)
    case .mesh:
      guard kind == .docker else { throw ControlFailure("it does not query Docker") }
      tasks[id] = Task { await RoutingMesh.watch { report(.mesh($0)) } }
    }
  }

  private func cancel(_ task: Task<Void, Never>) {
    task.cancel()
    canceledTasks.enter()
    Task { [canceledTasks] in
      await task.value
      canceledTasks.leave()
    }
  }
}
