import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// A program that runs on a node. Signals go through a pidfd, so they never reach another process with the same id.
public final class NodeProcess: Sendable {
  /// The name that it was started with, for messages.
  public let name: String
  /// The id on this machine. In the node, the process has a different one.
  public let processIdentifier: pid_t

  /// A pidfd.
  let descriptor: Descriptor
  /// A file with its standard output and standard error.
  private let output: Descriptor
  private let status = Mutex<ProgramExit?>(nil)

  /// - Parameter process: a child of this process that was not waited for.
  init(name: String, process: pid_t, output: Descriptor) throws(TestbedError) {
    self.name = name
    self.processIdentifier = process
    self.output = output
    descriptor = try Descriptor(clinux_open_process(process), for: name)
  }

  public var isRunning: Bool { exitStatus == nil }

  /// Nil while it runs.
  public var exitStatus: ProgramExit? { collect(WNOHANG) }

  /// Its output so far.
  public var log: String { SmallFile.text("/proc/self/fd/\(output.number)") ?? "" }

  public func send(_ signal: Int32) {
    status.withLock { status in
      if status == nil { _ = clinux_signal_process(descriptor.number, signal) }
    }
  }

  /// SIGKILL
  public func kill() { send(SIGKILL) }
  /// SIGTERM
  public func terminate() { send(SIGTERM) }

  /// Waits until it ends.
  /// - Throws: `TestbedError` if it still runs after `limit`.
  @discardableResult
  public func wait(within limit: Duration = .seconds(30)) async throws -> ProgramExit {
    try await eventually(within: limit, "\(name) ends") { self.exitStatus != nil }
    return waitBlocking()
  }

  /// Waits until it ends, without a timeout. Only for processes that got SIGKILL or are about to end.
  @discardableResult
  public func waitBlocking() -> ProgramExit { collect(0) ?? .exited(-1) }

  /// Blocks until it ends. Kills it after ten minutes.
  public func result() -> CommandResult {
    var end = pollfd(fd: descriptor.number, events: Int16(POLLIN), revents: 0)
    while poll(&end, 1, 600_000) < 0, errno == EINTR {}
    if end.revents == 0 { kill() }
    return CommandResult(status: waitBlocking(), output: log)
  }

  private func collect(_ options: Int32) -> ProgramExit? {
    status.withLock { known in
      var status: Int32 = 0
      while known == nil {
        switch waitpid(processIdentifier, &status, options) {
        case 0: return nil
        case processIdentifier: known = ProgramExit(waitStatus: status)
        default: if errno != EINTR { known = .exited(-1) }  // already waited for elsewhere
        }
      }
      return known
    }
  }
}

/// How a program ended.
public enum ProgramExit: Sendable, Hashable, CustomStringConvertible {
  case exited(Int32)
  case killed(signal: Int32)

  init(waitStatus: Int32) {
    let signal = waitStatus & 0x7f
    self = signal == 0 ? .exited((waitStatus >> 8) & 0xff) : .killed(signal: signal)
  }

  public var isSuccess: Bool { self == .exited(0) }

  public var description: String {
    switch self {
    case .exited(let status): "exit status \(status)"
    case .killed(let signal): "signal \(signal)"
    }
  }
}

/// The output of a program, and how it ended.
public struct CommandResult: Sendable, Hashable {
  public var status: ProgramExit
  /// Standard output and standard error together.
  public var output: String

  /// Throws an error with the output if the program failed.
  public func requireSuccess(_ subject: String) throws(TestbedError) {
    guard !status.isSuccess else { return }
    throw TestbedError(subject, cause: "\(output.split(separator: "\n").joined(separator: "; ")) (\(status))")
  }
}

/// Waits until `condition` is true. Checking it takes at most a twentieth of the time, because the daemons need the CPU too.
/// - Throws: `TestbedError` if it does not within `limit`, `CancellationError` if the task is cancelled meanwhile.
public func eventually(
  within limit: Duration = .seconds(30), _ what: @autoclosure () -> String,
  _ condition: () async throws -> Bool
) async throws {
  var asked = Instant.now()
  let end = asked + limit
  while try await !condition() {
    let now = Instant.now()
    guard now < end else {
      throw TestbedError("waiting until \(what())", cause: "timed out after \(limit)")
    }
    try await Task.sleep(for: min(max(.milliseconds(2), (now - asked) * 19), .milliseconds(250)))
    asked = .now()
  }
}
