import FoundationEssentials
import Glibc

/// An open descriptor. The last reference closes it.
public final class Descriptor: Sendable {
  public let number: Int32

  /// - Parameters:
  ///   - number: the result of the system call that opened it; if that failed, errno is the cause of the error.
  ///   - subject: for errors: the part that needs the file.
  public init(_ number: Int32, for subject: String) throws(TestbedError) {
    guard number >= 0 else { throw TestbedError(subject, errno: errno) }
    self.number = number
  }

  deinit { close(number) }
}

/// Descriptors and files, with errors that say what failed.
public enum Files {
  /// Creates the file, or replaces its contents.
  public static func write(_ text: String, to path: String) throws(TestbedError) {
    let failure = "cannot write \(path)"
    guard let file = fopen(path, "we") else { throw TestbedError(failure, errno: errno) }
    let count = fwrite(text, 1, text.utf8.count, file)
    guard fclose(file) == 0, count == text.utf8.count else { throw TestbedError(failure, errno: errno) }
  }

  /// Creates a directory and its missing parents.
  public static func makeDirectory(_ path: String) throws(TestbedError) {
    if let parent = parent(of: path), !exists(parent) { try makeDirectory(parent) }
    guard mkdir(path, 0o755) == 0 || errno == EEXIST else {
      throw TestbedError("cannot make the directory \(path)", errno: errno)
    }
  }

  /// Nil for the root.
  public static func parent(of path: String) -> String? {
    guard let slash = path.lastIndex(of: "/"), path.count > 1 else { return nil }
    return slash == path.startIndex ? "/" : String(path[..<slash])
  }

  public static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

  /// Removes a file, or a directory with its contents. Ignores errors.
  public static func remove(_ path: String) { try? FileManager.default.removeItem(atPath: path) }

  /// The path without links. Nodes have a different working directory, so they need it for programs.
  public static func absolutePath(_ path: String) throws(TestbedError) -> String {
    guard let resolved = realpath(path, nil) else { throw TestbedError(path, errno: errno) }
    defer { free(resolved) }
    return String(cString: resolved)
  }
}
