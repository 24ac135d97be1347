import Configuration
import ConfigurationFiles
import Glibc
import HealthChecks
import HostTools
import Synchronization
import SystemPackage

/// Reads a cluster file that only root can open, through `vipd-file.socket`. For each connection, systemd starts a
/// process as root, which sends the file and exits. So there is no copy that could be old, or be found by other users.
public final class PrivateClusterFile: Sendable {
  private static let socketPath: String = "/run/vipd-file.sock"
  /// Follows the contents, and shows that they are complete.
  private static let endMark: UInt8 = 0

  /// The last contents, with the file's inode and change time. They save a process every few seconds.
  private let cache: Mutex<(version: [Int], contents: [UInt8])?> = Mutex(nil)

  static func isOffered(for path: String) -> Bool { path == ClusterFile.standardPath && access(socketPath, W_OK) == 0 }

  /// Nil if the file was not sent. May block.
  func contents() -> [UInt8]? {
    let version: [Int]? = Self.settledVersion
    if let known = cache.withLock({ $0 }), known.version == version { return known.contents }
    guard let contents = Self.receive() else { return nil }
    cache.withLock { cache in cache = version.map { ($0, contents) } }
    return contents
  }

  /// Nil just after a change, when another one could get the same time.
  private static var settledVersion: [Int]? {
    var status: stat = stat()
    guard stat(ClusterFile.standardPath, &status) == 0, abs(time(nil) - status.st_ctim.tv_sec) > 1 else { return nil }
    return [Int(truncatingIfNeeded: status.st_ino), status.st_ctim.tv_sec, status.st_ctim.tv_nsec]
  }

  private static func receive() -> [UInt8]? {
    guard let client = RawSocketAddress(path: socketPath)?.openStream(timeoutSeconds: 10) else { return nil }
    defer { close(client) }
    guard var bytes = try? FileDescriptor(rawValue: client).readToEnd(), bytes.popLast() == endMark else { return nil }
    return bytes
  }

  /// The other end, which runs as root. It reads nothing from the connection.
  ///
  /// - Throws: If another user could have put a link to one of root's files in the cluster file's place.
  public static func send() throws {
    let path: String = ClusterFile.standardPath
    var problem: String?
    let contents: [UInt8] = try ClusterFile.bytes(ofFileAt: path) { status in
      problem = FileTrust().problem(with: path, opened: status)
    }
    if let problem { throw LoadFailure(problem) }
    try FileDescriptor.standardOutput.writeAll(contents + [endMark])
  }
}
