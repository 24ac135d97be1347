import CLinux
import Glibc
import SystemPackage

/// A program that this process has started. It gets default signals, and no descriptors but its three streams.
public struct ChildProcess: Sendable {
  /// Which signals from a terminal, or to a process group, the program shares with this process.
  public enum Isolation: Sendable { case none, group, session }

  public enum Ending: Sendable, Equatable {
    case exited(CInt)
    case signaled(CInt)
  }

  public let id: pid_t

  /// Blocks while the program is on a share that hangs.
  ///
  /// - Parameters:
  ///   - words: the program's path or a name to search for, and its arguments.
  ///   - environment: nil for that of this process.
  public init(
    _ words: [String], environment: [String: String]? = nil, directory: String? = nil, isolation: Isolation = .none,
    input: FileDescriptor = .standardInput, output: FileDescriptor = .standardOutput,
    errors: FileDescriptor = .standardError
  ) throws(Errno) {
    let arguments: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
    let variables: [UnsafeMutablePointer<CChar>?] = (environment ?? [:]).map { strdup("\($0.key)=\($0.value)") } + [nil]
    defer { for text in arguments + variables { free(text) } }
    let streams: [CInt] = [input, output, errors].map(\.rawValue)
    var id: pid_t = 0
    let code: CInt = variables.withUnsafeBufferPointer { own in
      clinux_start_program(
        &id, arguments, environment == nil ? UnsafePointer(environ) : own.baseAddress, streams, directory,
        isolation == .group, isolation == .session)
    }
    guard code == 0 else { throw Errno(rawValue: code) }
    self.id = id
  }

  /// Waits for the end, and reaps the process. Another one may then get its ``id``.
  @discardableResult
  public func wait() throws(Errno) -> Ending {
    var status: CInt = 0
    while waitpid(id, &status, 0) < 0 {
      guard errno == EINTR else { throw Errno(rawValue: errno) }
    }
    // The macros of waitpid(2), which Swift does not import.
    let signal: CInt = status & 0x7F
    return signal == 0 ? .exited((status >> 8) & 0xFF) : .signaled(signal)
  }
}
