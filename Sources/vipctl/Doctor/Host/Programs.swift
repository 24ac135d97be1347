// Runs programs such as `nft` and `systemctl`, with a timeout.

import Glibc
import HostTools
import SystemPackage

/// What a program printed.
struct ProgramResult: Sendable {
  var isSuccess: Bool
  var output: String
}

/// Runs the tools of this host.
enum Programs {
  private static let timeout = Duration.seconds(10)
  private static let maxOutputBytes = 1 << 20

  /// Runs a program until it ends, for ten seconds at most. Its output is parsed, so systemd's colors are turned off.
  ///
  /// - Parameter program: a name to search for.
  /// - Returns: nil if the program does not exist or timed out.
  static func run(_ program: String, _ arguments: [String]) async -> ProgramResult? {
    await withCheckedContinuation { continuation in
      HostThread.run { continuation.resume(returning: try? result(of: [program] + arguments)) }
    }
  }

  /// The output goes into a file, so that nothing must be read while the program runs.
  private static func result(of words: [String]) throws -> ProgramResult? {
    let null = try FileDescriptor.open("/dev/null", .readWrite, options: .closeOnExec)
    defer { try? null.close() }
    let output = try FileDescriptor.inMemory()
    defer { try? output.close() }
    let environment: [String: String] = ChildProcess.ownEnvironment.merging(["SYSTEMD_COLORS": "0"]) { _, new in new }
    let process = try ChildProcess(
      words, environment: environment, directory: "/", input: null, output: output, errors: null)
    let end: FileDescriptor? = try? process.watchEnd()
    defer { try? end?.close() }
    guard end?.isReadable(within: timeout) == true else {
      kill(process.id, SIGKILL)
      // It may hang in the kernel.
      HostThread.run { _ = try? process.wait() }
      return nil
    }
    let isSuccess: Bool = try process.wait() == .exited(0)
    var bytes = [UInt8](repeating: 0, count: maxOutputBytes)
    let count: Int = try bytes.withUnsafeMutableBytes { try output.read(fromAbsoluteOffset: 0, into: $0) }
    guard count < maxOutputBytes else { return nil }
    return ProgramResult(isSuccess: isSuccess, output: String(decoding: bytes[..<count], as: UTF8.self))
  }
}
