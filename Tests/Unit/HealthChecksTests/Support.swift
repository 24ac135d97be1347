import CLinux
import Configuration
import Glibc
import NetworkTypes
import Synchronization
import Testing
import TextOutput
// Helpers for the tests of this module: processes with unique names, scripts in temporary directories, and a
// log of tracker reports that tests can wait for.
import Watches

@testable import HealthChecks

func startThread(_ body: @escaping @Sendable () -> Void) {
  final class Box { let body: @Sendable () -> Void; init(_ body: @escaping @Sendable () -> Void) { self.body = body } }
  var thread = pthread_t()
  let started = pthread_create(
    &thread, nil,
    { argument in
      argument.map { Unmanaged<Box>.fromOpaque($0).takeRetainedValue().body() }
      return nil
    }, Unmanaged.passRetained(Box(body)).toOpaque())
  precondition(started == 0)
  pthread_detach(thread)
}

/// Waits until `condition` holds. Records an issue after the time limit.
func eventually(
  _ what: String, within limit: Duration = .seconds(60), sourceLocation: SourceLocation = #_sourceLocation,
  _ condition: () -> Bool
) async {
  let end = ContinuousClock.now + limit
  while !condition() {
    guard ContinuousClock.now < end else {
      Issue.record("never: \(what)", sourceLocation: sourceLocation)
      return
    }
    try? await Task.sleep(for: .milliseconds(2))
  }
}

/// A number that several tasks change.
final class Counter: Sendable { let value = Atomic(0) }

final class ReportLog: Sendable {
  private let log = Mutex<[(report: TrackerReport, time: ContinuousClock.Instant)]>([])

  var reports: [TrackerReport] { log.withLock { $0.map(\.report) } }
  var times: [ContinuousClock.Instant] { log.withLock { $0.map(\.time) } }
  var last: TrackerReport? { log.withLock { $0.last?.report } }

  var wasEverDown: Bool { reports.contains { $0.isUp == false } }
  /// The first report, and those whose `isUp` differs from the one before.
  var changes: [TrackerReport] {
    let reports = reports
    return zip([nil] + reports.map(\.isUp), reports).compactMap { before, report in
      report.isUp == before ? nil : report
    }
  }

  func append(_ report: TrackerReport) { log.withLock { $0.append((report, .now)) } }

  /// When the first report arrived that meets the condition.
  func time(of condition: (TrackerReport) -> Bool) -> ContinuousClock.Instant? {
    log.withLock { $0.first { condition($0.report) }?.time }
  }

  func wait(
    for what: String, sourceLocation: SourceLocation = #_sourceLocation, _ condition: (TrackerReport) -> Bool
  ) async {
    await eventually("\(what); last: \(String(describing: last))", sourceLocation: sourceLocation) {
      last.map(condition) ?? false
    }
  }
}

/// Runs a tracker while `body` runs.
func withTracker(
  _ tracker: ClusterConfiguration.Tracker, mesh: MeshService? = nil,
  descriptors: any DescriptorWaiting = CheckLoop.shared,
  _ body: (ReportLog) async throws -> Void
) async rethrows {
  let log = ReportLog()
  let task = Task { await TrackerHost(descriptors: descriptors).run(tracker, mesh: mesh) { log.append($0) } }
  defer { task.cancel() }
  try await body(log)
  task.cancel()
  await task.value
}

func firstReport(
  _ kind: ClusterConfiguration.TrackerKind, name: String = "test", timeout: Duration = .seconds(60)
) async throws -> TrackerReport {
  var report: TrackerReport?
  await withTracker(tracker(kind, name: name, interval: .seconds(60), timeout: timeout)) { log in
    await eventually("a report of \(kind)") { log.last != nil }
    report = log.reports.first
  }
  return try #require(report)
}

/// A directory that is deleted with this value.
final class TemporaryDirectory: Sendable {
  let path: String

  init() throws {
    var template = Array("/tmp/vipd-probes-XXXXXX".utf8CString)
    path = String(cString: try #require(mkdtemp(&template)))
    chmod(path, 0o755)
  }

  /// A child process writes the file. If this process opened it for writing, a process that another test starts at the same time
  /// could inherit the descriptor, and a program that is open for writing cannot be started.
  func file(_ name: String, _ text: String = "", mode: mode_t = 0o755) throws -> String {
    let file = "\(path)/\(name)"
    try TestProcess("/bin/sh", ["-c", "printf %s \"$1\" >\"$2\"", "sh", text, file]).wait()
    chmod(file, mode)
    return file
  }

  func link(_ name: String, to target: String) -> String {
    symlink(target, "\(path)/\(name)")
    return "\(path)/\(name)"
  }

  /// A program that runs under any name. `sleep` does not: Rust's coreutils are one program, whose name selects the tool.
  func perl(named name: String) -> String { link(name, to: "/usr/bin/perl") }

  func text(_ name: String) -> String {
    guard let stream = fopen("\(path)/\(name)", "re") else { return "" }
    defer { fclose(stream) }
    var bytes = [UInt8](repeating: 0, count: 1 << 16)
    let count = fread(&bytes, 1, bytes.count, stream)
    return String(decoding: bytes.prefix(count), as: UTF8.self)
  }

  deinit { try? TestProcess("/bin/rm", ["-rf", path]).wait() }
}

/// A child of the test process in its own process group.
final class TestProcess: Sendable {
  let pid: pid_t

  init(_ program: String, _ arguments: [String]) throws {
    var child: pid_t = 0
    let argv = ([program] + arguments).map { strdup($0) } + [nil]
    defer { argv.forEach { free($0) } }
    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    posix_spawnattr_setpgroup(&attributes, 0)
    posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP))
    let code = posix_spawn(&child, program, nil, &attributes, argv, nil)
    try #require(code == 0, "\(program): \(systemError(code))")
    pid = child
  }

  func signal(_ number: CInt) { kill(pid, number) }

  func wait() {
    var status: CInt = 0
    while waitpid(pid, &status, 0) < 0, errno == EINTR {}
  }

  /// Kills the process and its process group.
  func end() {
    kill(-pid, SIGKILL)
    wait()
  }
}

/// A process name that is unique on this host, at most 15 bytes long.
func uniqueName() -> String { "vp\(getpid())-\(nameCounter.add(1, ordering: .relaxed).newValue)x" }
private let nameCounter = Atomic<Int>(0)

/// Starts a process with this name that sleeps. Returns when it has its name.
func sleeper(_ name: String, in directory: TemporaryDirectory) async throws -> TestProcess {
  let process = try TestProcess(directory.perl(named: name), ["-e", "sleep"])
  // The system call that starts a process returns a moment before the process has its name.
  await eventually("\(name) has its name") {
    ProcessTable().status(of: process.pid)?.kernelName.elementsEqual(name.utf8.prefix(15)) ?? false
  }
  return process
}

func sleepers(_ count: Int, _ name: String, in directory: TemporaryDirectory) async throws -> [TestProcess] {
  var processes: [TestProcess] = []
  for _ in 0..<count { processes.append(try await sleeper(name, in: directory)) }
  return processes
}

/// Whether a process exists and is not a zombie.
func isAlive(_ pid: pid_t) -> Bool {
  ProcessTable().status(of: pid).map { $0.state != .zombie } ?? false
}

/// Only a check that hangs reaches the default timeout, even on a busy machine.
func tracker(
  _ kind: ClusterConfiguration.TrackerKind, name: String = "test", interval: Duration = .milliseconds(10),
  timeout: Duration = .seconds(60), rise: Int = 1, fall: Int = 1
) -> ClusterConfiguration.Tracker {
  ClusterConfiguration.Tracker(
    name: TrackerName(name)!, kind: kind, interval: interval, timeout: timeout, rise: rise, fall: fall)
}

func processTracker(
  _ name: String, count: Int = 1, interval: Duration = .milliseconds(100), rise: Int = 1, fall: Int = 1
) -> ClusterConfiguration.Tracker {
  tracker(.process(.init(name: name, minimumCount: count)), interval: interval, rise: rise, fall: fall)
}

func shell(_ line: String) -> ClusterConfiguration.TrackerKind { .script(.shell(line)) }

func program(_ path: String, _ arguments: [String] = []) -> ClusterConfiguration.TrackerKind {
  .script(.program(path: path, arguments: arguments))
}
