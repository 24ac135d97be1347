import CLinux
import Glibc
import SystemPackage

/// Opens a directory in which vipd changes a mode or an owner. Whoever can write to a directory on the way could lead
/// root anywhere with a symbolic link, so root follows only the links that no other user can change.
///
/// Each step starts from the descriptor of the previous one, so a rename cannot slip a link into the walk.
enum SafeDirectory {
  /// The maximum number of nested links, as in the kernel. path_resolution(7)
  private static let maxLinks = 40

  /// - Throws: `ELOOP` for a link that root does not follow, or the error of open(2).
  static func open(_ path: FilePath) throws(Errno) -> FileDescriptor {
    let handle = try handle(of: path)
    defer { close(handle) }
    return FileDescriptor(rawValue: try require(openat(handle, ".", O_DIRECTORY | O_CLOEXEC)))
  }

  /// The same as a handle, which needs no permission to read the directory. O_PATH in open(2)
  static func handle(of path: FilePath, from start: CInt = AT_FDCWD, linksLeft: Int = maxLinks) throws(Errno) -> CInt {
    guard let name = path.lastComponent?.string else {
      return try require(clinux_open_entry(start, path.isAbsolute ? "/" : ".", O_DIRECTORY))
    }
    let parent = try handle(of: path.removingLastComponent(), from: start, linksLeft: linksLeft)
    defer { close(parent) }
    // O_DIRECTORY triggers an automount, and fails for a link.
    let directory = clinux_open_entry(parent, name, O_DIRECTORY)
    guard directory < 0, errno == ENOTDIR else { return try require(directory) }

    var entry = stat()
    _ = try require(fstatat(parent, name, &entry, AT_SYMLINK_NOFOLLOW))
    guard entry.st_mode & S_IFMT == S_IFLNK else { throw .notDirectory }
    guard linksLeft > 0, mayFollow(entry, in: parent) else { throw .tooManySymbolicLinkLevels }
    var target = [CChar](repeating: 0, count: Int(PATH_MAX) + 1)
    _ = try require(readlinkat(parent, name, &target, Int(PATH_MAX)))
    return try handle(of: FilePath(platformString: target), from: parent, linksLeft: linksLeft - 1)
  }

  private static func mayFollow(_ link: stat, in parent: CInt) -> Bool {
    guard geteuid() == 0 else { return true }
    var directory = stat()
    guard link.st_uid == 0, fstat(parent, &directory) == 0, directory.st_uid == 0 else { return false }
    // In a sticky directory, others cannot replace what is not theirs.
    return directory.st_mode & (S_IWGRP | S_IWOTH) == 0 || directory.st_mode & S_ISVTX != 0
  }

  private static func require<Result: SignedInteger>(_ result: Result) throws(Errno) -> Result {
    guard result >= 0 else { throw Errno(rawValue: errno) }
    return result
  }
}
