// Reads cluster files from disk, up to a maximum size.

import Configuration
import Glibc
import HostTools
import NetworkTypes
import SystemPackage
import TextOutput

extension ClusterFile {
  /// Reads a file from disk; `-` is standard input.
  /// - Throws: `UnreadableFile` if it cannot be read. Errors in the contents are in the outcome.
  public static func load(path: String, localOnly: [IPAddress: String] = [:], programs: ProgramChecks? = nil)
    throws(UnreadableFile) -> Outcome
  {
    let fileName = path == standardInputPath ? "<stdin>" : path
    return parse(bytes: try bytes(ofFileAt: path), fileName: fileName, localOnly: localOnly, programs: programs)
  }

  /// A file's contents, for ``parse(bytes:fileName:localOnly:programs:)``.
  ///
  /// - Parameter examine: gets the file's status while it is open, so that no other file can have its inode number.
  public static func bytes(ofFileAt path: String, examine: (stat) -> Void = { _ in }) throws(UnreadableFile) -> [UInt8]
  {
    let file = try open(path)
    defer { try? file.close() }
    var status = stat()
    guard fstat(file.rawValue, &status) == 0 else {
      throw UnreadableFile(path: path, doing: "examine", Errno(rawValue: errno))
    }
    if path != standardInputPath { try prepareForReading(file, status, path: path) }
    examine(status)
    do {
      // The parser rejects a file that exceeds the limit.
      return try file.readToEnd(limit: maxSize)
    } catch {
      throw UnreadableFile(path: path, doing: "read", error)
    }
  }

  private static func open(_ path: String) throws(UnreadableFile) -> FileDescriptor {
    do {
      if path == standardInputPath { return try FileDescriptor.standardInput.duplicate() }
      // A blocking open of a FIFO would wait for a writer. The path is a C string, because `FilePath` would drop a
      // slash at its end.
      return try path.withCString { try FileDescriptor.open($0, .readOnly, options: [.closeOnExec, .nonBlocking]) }
    } catch {
      throw UnreadableFile(path: path, doing: "open", error)
    }
  }

  /// Requires a regular file or a pipe, such as a shell's `<(…)`, and makes reads from it block.
  private static func prepareForReading(_ file: FileDescriptor, _ status: stat, path: String) throws(UnreadableFile) {
    switch status.st_mode & S_IFMT {
    case S_IFREG, S_IFIFO: _ = fcntl(file.rawValue, F_SETFL, 0)
    case S_IFDIR: throw UnreadableFile(path: path, reason: "is a directory (add the name of the cluster file)")
    default: throw UnreadableFile(path: path, reason: "is not a file")
    }
  }
}

/// A file that could not be read.
public struct UnreadableFile: Error, Sendable, Hashable, CustomStringConvertible {
  public let path: String
  /// Why the file could not be read, with a remedy if there is one.
  public let reason: String
  /// The `errno` of the failed system call; nil if the file has the wrong type.
  public var code: CInt?

  public var description: String { "\(path): \(reason)" }
}

extension UnreadableFile {
  fileprivate init(path: String, doing verb: String, _ error: any Error) {
    // `FileDescriptor` throws only `Errno`, but does not declare that.
    let code = error as? Errno ?? .ioError
    let remedy = code == .permissionDenied ? " (it must be readable by the user that runs this)" : ""
    self.init(path: path, reason: "cannot \(verb): \(systemError(code.rawValue))\(remedy)", code: code.rawValue)
  }
}
