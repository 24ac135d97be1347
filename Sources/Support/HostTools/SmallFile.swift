// Reads small files of the kernel and of other programs, and lists directories.

import CLinux
import Glibc
import SystemPackage

/// Blocking reads of files. A function that returns nil leaves the cause in `errno`.
public enum SmallFile {
  /// The limit for another program's configuration or script, in bytes.
  public static let maxTextSize = 1 << 20

  /// The whole text of a file. Only for paths that vipd or its admin has chosen: it opens devices and pipes too. It
  /// stops soon after `limit` bytes. Nil, with `errno`, if it cannot be read.
  public static func text(_ path: String, limit: Int = .max) -> String? {
    guard let file = openForReading(path, options: .closeOnExec) else { return nil }
    defer { try? file.close() }
    guard let bytes = settingErrno({ try file.readToEnd(limit: limit) }) else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The first bytes of a regular file. Safe for paths that another user has chosen. Nil, with `errno`, if it cannot be
  /// read.
  public static func head(_ path: String, limit: Int = 4096) -> [UInt8]? {
    guard let file = openRegular(path) else { return nil }
    defer { try? FileDescriptor(rawValue: file).close() }
    return head(of: file, limit: limit)
  }

  /// The first bytes of a file in /proc, whose type needs no check. Nil, with `errno`, if it cannot be read.
  public static func kernelHead(_ path: String) -> [UInt8]? {
    guard let file = openForReading(path, options: [.closeOnExec, .nonBlocking]) else { return nil }
    defer { try? file.close() }
    return head(of: file.rawValue)
  }

  /// The first bytes of an open file. Nil, with `errno`, if it cannot be read.
  public static func head(of descriptor: CInt, limit: Int = 4096) -> [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: limit)
    let file = FileDescriptor(rawValue: descriptor)
    let count = bytes.withUnsafeMutableBytes { buffer in
      settingErrno { try file.read(fromAbsoluteOffset: 0, into: buffer, retryOnInterrupt: false) }
    }
    guard let count else { return nil }
    return Array(bytes[..<count])
  }

  /// Opens a file for reading, if it is a regular one. Merely opening a device or a FIFO can have an effect: it arms a
  /// watchdog, or wakes a writer.
  ///
  /// - Returns: Nil, with `errno`, if it cannot be opened. That is EISDIR for a directory, and EINVAL for other types.
  public static func openRegular(_ path: String) -> CInt? {
    let handle = clinux_open_path(path)
    guard handle >= 0 else { return nil }
    defer { try? FileDescriptor(rawValue: handle).close() }
    var status = stat()
    guard fstat(handle, &status) == 0 else { return nil }
    let fileType = status.st_mode & S_IFMT
    guard fileType == S_IFREG else {
      errno = fileType == S_IFDIR ? EISDIR : EINVAL
      return nil
    }
    // The path may lead to another file by now, but the handle does not. Only a chroot lacks /proc.
    let hasProc = access("/proc/self", F_OK) == 0
    let checkedPath = hasProc ? "/proc/self/fd/\(handle)" : path
    return openForReading(checkedPath, options: [.closeOnExec, .nonBlocking])?.rawValue
  }

  /// The sorted names in a directory; empty if it cannot be read.
  public static func names(in directory: String) -> [String] {
    guard let stream = opendir(directory) else { return [] }
    defer { closedir(stream) }
    var names: [String] = []
    while let entry = readdir(stream) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) { field in
        String(cString: UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self))
      }
      if name != ".", name != ".." { names.append(name) }
    }
    return names.sorted()
  }

  private static func openForReading(_ path: String, options: FileDescriptor.OpenOptions) -> FileDescriptor? {
    // A `FilePath` would drop a slash at the end, and so open a file where the path asks for a directory.
    path.withCString { path in
      settingErrno { try FileDescriptor.open(path, .readOnly, options: options, retryOnInterrupt: false) }
    }
  }

  /// The result of a call to swift-system; nil, with the error in `errno`, if the call throws.
  private static func settingErrno<Value>(_ call: () throws -> Value) -> Value? {
    do {
      return try call()
    } catch {
      if let code = error as? Errno { errno = code.rawValue }
      return nil
    }
  }
}
