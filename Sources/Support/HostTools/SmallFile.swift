// Reads small files of the kernel and of other programs, and lists directories.

import CLinux
import Glibc

package enum SmallFile {
  /// The limit for another program's configuration or script, in bytes.
  package static let maxTextSize = 1 << 20

  /// The whole text of a file. Only for paths that vipd or its admin has chosen: it opens devices and pipes too, and has
  /// no limit. Nil, with `errno`, if it cannot be read.
  package static func text(_ path: String) -> String? {
    guard let file = fopen(path, "re") else { return nil }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65_536)
    while case let count = fread(&chunk, 1, chunk.count, file), count > 0 { bytes += chunk[..<count] }
    guard ferror(file) == 0 else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The first bytes of a regular file. Safe for paths that another user has chosen. Nil, with `errno`, if it cannot be
  /// read.
  package static func head(_ path: String, limit: Int = 4096) -> [UInt8]? {
    guard let file = openRegular(path) else { return nil }
    defer { close(file) }
    return head(of: file, limit: limit)
  }

  /// The same for a file in /proc, whose type needs no check.
  package static func kernelHead(_ path: String) -> [UInt8]? {
    let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard file >= 0 else { return nil }
    defer { close(file) }
    return head(of: file)
  }

  /// The first bytes of an open file. Nil, with `errno`, if it cannot be read.
  package static func head(of descriptor: CInt, limit: Int = 4096) -> [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: limit)
    let count = pread(descriptor, &bytes, limit, 0)
    return count < 0 ? nil : Array(bytes[..<count])
  }

  /// Opens a file for reading, if it is a regular one. Merely opening a device or a FIFO can have an effect: it arms a
  /// watchdog, or wakes a writer.
  ///
  /// - Returns: Nil, with `errno`, if it cannot be opened. That is EISDIR for a directory, and EINVAL for other types.
  package static func openRegular(_ path: String) -> CInt? {
    let handle = clinux_open_path(path)
    guard handle >= 0 else { return nil }
    defer { close(handle) }
    var status = stat()
    guard fstat(handle, &status) == 0 else { return nil }
    guard status.st_mode & S_IFMT == S_IFREG else {
      errno = status.st_mode & S_IFMT == S_IFDIR ? EISDIR : EINVAL
      return nil
    }
    // The path may lead to another file by now, but the handle does not. Only a chroot lacks /proc.
    let hasProc = access("/proc/self", F_OK) == 0
    let file = open(hasProc ? "/proc/self/fd/\(handle)" : path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    return file < 0 ? nil : file
  }

  /// The sorted names in a directory; empty if it cannot be read.
  package static func names(in directory: String) -> [String] {
    guard let stream = opendir(directory) else { return [] }
    defer { closedir(stream) }
    var names: [String] = []
    while let entry = readdir(stream) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) {
        $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      if name != ".", name != ".." { names.append(name) }
    }
    return names.sorted()
  }
}
