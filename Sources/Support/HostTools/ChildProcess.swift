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

  public static var ownEnvironment: [String: String] {
    var variables: [String: String] = [:]
    for entry in sequence(first: environ, next: { $0 + 1 }).prefix(while: { $0.pointee != nil }).compactMap(\.pointee) {
      let text = String(cString: entry)
      guard let sign = text.firstIndex(of: "=") else { continue }
      variables[String(text[..<sign])] = String(text[sign...].dropFirst())
    }
    return variables
  }

  /// Blocks while the program is on a share that hangs.
  ///
  /// - Parameter words: the program's path or a name to search for, and its arguments.
  public init(
    _ words: [String], environment: [String: String] = ownEnvironment, directory: String? = nil,
    isolation: Isolation = .none,
    input: FileDescriptor = .standardInput, output: FileDescriptor = .standardOutput,
    errors: FileDescriptor = .standardError
  ) throws(Errno) {
    let arguments: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
    let variables: [UnsafeMutablePointer<CChar>?] = environment.map { strdup("\($0.key)=\($0.value)") } + [nil]
    defer { for text in arguments + variables { free(text) } }
    let streams: [CInt] = [input, output, errors].map(\.rawValue)
    var id: pid_t = 0
    let code: CInt = clinux_start_program(
      &id, arguments, variables, streams, directory, isolation == .group, isolation == .session)
    guard code == 0 else { throw Errno(rawValue: code) }
    self.id = id
  }

  /// A descriptor that is readable once the process has ended. The caller closes it. pidfd_open(2)
  public func watchEnd() throws(Errno) -> FileDescriptor {
    let descriptor: CInt = clinux_open_process(id)
    guard descriptor >= 0 else { throw Errno(rawValue: errno) }
    return FileDescriptor(rawValue: descriptor)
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

extension FileDescriptor {
  public func isReadable(within time: Duration = .zero) -> Bool {
    var entry = pollfd(fd: rawValue, events: Int16(POLLIN), revents: 0)
    return poll(&entry, 1, CInt(time / .milliseconds(1))) == 1
  }

  /// A file in memory with these bytes, to be read from its start.
  public static func inMemory(_ bytes: [UInt8] = []) throws(Errno) -> FileDescriptor {
    let descriptor: CInt = clinux_file_in_memory(bytes, bytes.count)
    guard descriptor >= 0 else { throw Errno(rawValue: errno) }
    return FileDescriptor(rawValue: descriptor)
  }
}
