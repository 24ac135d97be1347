import CLinux
import Configuration
import Glibc
import HostTools
import NetworkTypes
import Watches

/// The tracker kind `process`: are enough processes of a name running?
///
/// While enough run, this watches only them: a pidfd reports the end of a process immediately, and each interval checks
/// them again. When one is missing, it searches all of /proc, immediately and then at each interval.
struct ProcessProbe: Probe {
  /// The time within which the start of a process is noticed, whatever the interval. Its end is noticed immediately.
  private static let maxSearchInterval = Duration.seconds(1)
  private static let maxListedPIDs = 3

  private let match: ProcessMatch
  private let minCount: Int
  private let table: ProcessTable

  /// At most `minCount` matching processes. While all of them run, there are enough.
  private var watched: [WatchedProcess] = []
  /// For the detail: the latest process whose end left too few running.
  private var ended: pid_t?

  init(_ check: ClusterConfiguration.ProcessCheck, table: ProcessTable = ProcessTable()) {
    match = check.match
    minCount = check.minimumCount
    self.table = table
  }

  mutating func check() async -> CheckResult {
    let areEnough = watched.count == minCount && watched.allSatisfy { $0.blocker == nil && isStillRunning($0) }
    return areEnough ? success() : search()
  }

  func rest(until nextCheck: Instant, _ descriptors: any DescriptorWaiting) async {
    let pidfds = watched.map(\.descriptor).filter { $0 >= 0 }
    _ = await descriptors.untilReadable(pidfds, or: min(nextCheck, .now() + Self.maxSearchInterval))
  }

  // MARK: Searching

  private mutating func search() -> CheckResult {
    let candidates: [ProcessStatus]
    do {
      candidates = try table.processes(match)
    } catch {
      watched = []
      return CheckResult(.failure, error.reason)
    }

    let missing = watched.first { old in
      !candidates.contains { $0.isSameProcess(as: old.status) && $0.state != .zombie }
    }
    watched = watch(candidates)
    if watched.count == minCount {
      ended = nil
      return success()
    }
    ended = missing?.status.pid ?? ended
    return failure(candidates)
  }

  /// Watches the oldest running processes, as many as are required. In a server with workers, the oldest is the one
  /// that starts them.
  private func watch(_ candidates: [ProcessStatus]) -> [WatchedProcess] {
    let isInOwnPIDNamespace = table.isInOwnPIDNamespace
    var result: [WatchedProcess] = []
    for candidate in candidates where candidate.state == .running && result.count < minCount {
      // A process without a pidfd is opened again: the limit for descriptors may have been reached only briefly.
      if let known = watched.first(where: { $0.status.isSameProcess(as: candidate) }), known.blocker == nil {
        result.append(known)
        continue
      }
      let process = WatchedProcess(candidate, watchable: isInOwnPIDNamespace)
      // Check again: before the pidfd was open, the pid could have been reused.
      if isStillRunning(process) { result.append(process) }
    }
    return result
  }

  private func isStillRunning(_ process: WatchedProcess) -> Bool {
    guard let status = table.status(of: process.status.pid) else { return false }
    return status.isSameProcess(as: process.status) && status.state == .running
  }

  // MARK: Messages

  private func success() -> CheckResult {
    let pids = pidList(watched.map(\.status.pid))
    guard let blocker = watched.lazy.compactMap(\.blocker).first else { return CheckResult(.success, pids) }
    return CheckResult(.success, "\(pids) (its exit is detected late: \(blocker))")
  }

  private func failure(_ candidates: [ProcessStatus]) -> CheckResult {
    let stopped = candidates.filter { $0.state == .stopped }.map(\.pid)
    let zombies = candidates.filter { $0.state == .zombie }.map(\.pid)
    var reasons: [String] = []
    if !stopped.isEmpty { reasons.append("stopped: \(pidList(stopped))") }
    if !zombies.isEmpty { reasons.append("exited, not yet reaped by its parent: \(pidList(zombies))") }
    if reasons.isEmpty, let ended { reasons.append("pid \(ended) has exited") }

    let running = watched.map(\.status.pid)
    var detail =
      minCount == 1
      ? "no running process \(match.description)"
      : "\(running.count) of \(minCount) processes \(match.description) are running"
    if !running.isEmpty { detail += ": \(pidList(running))" }
    if !reasons.isEmpty { detail += " (\(reasons.joined(separator: ", ")))" }
    return CheckResult(.failure, detail)
  }

  /// `pid 812`; `pids 812, 813`; `pids 812, 813, 814 and 7 more`.
  private func pidList(_ pids: [pid_t]) -> String {
    let noun = pids.count == 1 ? "pid" : "pids"
    let listed = pids.prefix(Self.maxListedPIDs).map(String.init).joined(separator: ", ")
    let omitted = pids.count - Self.maxListedPIDs
    return omitted > 0 ? "\(noun) \(listed) and \(omitted) more" : "\(noun) \(listed)"
  }
}
