// Runs programs and records their output.

import CLinux
import ControlAPI
import Glibc
import HostTools
import Synchronization

/// The vipctl that was built with these tests.
let vipctlPath: String = {
  var buffer = [UInt8](repeating: 0, count: 4096)
  let count = max(0, readlink("/proc/self/exe", &buffer, buffer.count))
  // This process is the tests' own program, or a tool that loads the bundle in its arguments.
  let bundle =
    CommandLine.arguments.first { $0.hasSuffix(".xctest") } ?? String(decoding: buffer[..<count], as: UTF8.self)
  return String(bundle[..<(bundle.lastIndex(of: "/") ?? bundle.startIndex)]) + "/vipctl"
}()

struct RunResult: Sendable, Equatable {
  var code: Int32
  var output: String
  var errors: String
}

func vipctl(_ arguments: String..., environment: [String] = []) async throws -> RunResult {
  try await vipctl(arguments, environment: environment)
}

func vipctl(_ arguments: [String], environment: [String] = []) async throws -> RunResult {
  try await runProgram(vipctlPath, arguments, environment: environment)
}

func runProgram(_ path: String, _ arguments: [String], environment: [String]) async throws -> RunResult {
  let process = try Spawned(path, arguments, environment: environment)
  let code = await process.exitCode()
  return RunResult(
    code: code, output: try await process.output { _ in false }, errors: try await process.errors { _ in false })
}

/// A running program. Separate threads read its output.
final class Spawned: Sendable {
  let pid: pid_t
  private let standardOutput: Pipe
  private let standardError: Pipe

  init(_ path: String, _ arguments: [String], environment: [String] = []) throws {
    standardOutput = try Pipe()
    standardError = try Pipe()
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
    posix_spawn_file_actions_adddup2(&actions, standardOutput.writeEnd, STDOUT_FILENO)
    posix_spawn_file_actions_adddup2(&actions, standardError.writeEnd, STDERR_FILENO)
    var argv: [UnsafeMutablePointer<CChar>?] = ([path] + arguments).map { strdup($0) } + [nil]
    var envp: [UnsafeMutablePointer<CChar>?] = environment.map { strdup($0) } + [nil]
    defer { for string in argv + envp { free(string) } }
    var pid: pid_t = 0
    let code = posix_spawn(&pid, path, &actions, nil, &argv, &envp)
    guard code == 0 else { throw ControlFailure("\(path): \(String(cString: strerror(code)))") }
    self.pid = pid
    standardOutput.startReading()
    standardError.startReading()
  }

  func kill() {
    Glibc.kill(pid, SIGKILL)
    var status: Int32 = 0
    waitpid(pid, &status, 0)
  }

  /// Waits until the program ends. Returns −1 if a signal ended it.
  func exitCode() async -> Int32 {
    await withCheckedContinuation { continuation in
      HostThread.run { [pid] in
        var status: Int32 = 0
        while waitpid(pid, &status, 0) < 0, errno == EINTR {}
        continuation.resume(returning: status & 0x7f == 0 ? status >> 8 & 0xff : -1)
      }
    }
  }

  /// Waits until the output contains `text`, and returns the output.
  func output(until text: String) async throws -> String { try await output { $0.contains(text) } }
  func errors(until text: String) async throws -> String { try await errors { $0.contains(text) } }

  /// Waits until the output is enough or the program ends, and returns the output.
  func output(_ isEnough: (String) -> Bool) async throws -> String { try await standardOutput.text(isEnough) }
  func errors(_ isEnough: (String) -> Bool) async throws -> String { try await standardError.text(isEnough) }

  private final class Pipe: Sendable {
    let readEnd: CInt
    let writeEnd: CInt
    private let state = Mutex<(bytes: [UInt8], isClosed: Bool)>(([], false))

    init() throws {
      var ends: [CInt] = [0, 0]
      // A socket pair is created with the close-on-exec flag. The flag of a pipe is set later, and a program that another test
      // starts in between could inherit the pipe.
      let kind = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
      guard socketpair(AF_UNIX, kind, 0, &ends) == 0 else { throw ControlFailure("cannot make a pair of sockets") }
      (readEnd, writeEnd) = (ends[0], ends[1])
    }

    func startReading() {
      close(writeEnd)
      HostThread.run { [self] in
        var chunk = [UInt8](repeating: 0, count: 4096)
        while true {
          let count = read(readEnd, &chunk, chunk.count)
          if count < 0, errno == EINTR { continue }
          guard count > 0 else { break }
          state.withLock { $0.bytes += chunk[..<count] }
        }
        close(readEnd)
        state.withLock { $0.isClosed = true }
      }
    }

    func text(_ isEnough: (String) -> Bool) async throws -> String {
      let limit = ContinuousClock.now + .seconds(30)
      while ContinuousClock.now < limit {
        let (bytes, isClosed) = state.withLock { $0 }
        let text = String(decoding: bytes, as: UTF8.self)
        if isClosed || isEnough(text) { return text }
        try await Task.sleep(for: .milliseconds(2))
      }
      throw ControlFailure("not within 30 s, after: \(String(decoding: state.withLock { $0.bytes }, as: UTF8.self))")
    }
  }
}
