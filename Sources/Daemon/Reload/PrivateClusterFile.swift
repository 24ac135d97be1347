import Configuration
import ConfigurationFiles
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import Synchronization
import SystemPackage

/// Reads a cluster file that only root can open, through `vipd-file.socket`. For each connection, systemd starts a
/// process as root, which sends the file and exits. So there is no copy that could be old, or be found by other users.
public final class PrivateClusterFile: Sendable {
  private static let socketPath: String = "/run/vipd-file.sock"
  /// Follows the contents, and shows that they are complete.
  private static let endMark: UInt8 = 0
  /// The whole response if the sender must not, or cannot, read the file until an admin corrects that.
  private static let refusalMark: UInt8 = 1
  /// For how long a copy serves the regular comparisons if vipd cannot see the file's version, as behind a link into a
  /// closed directory.
  private static let maxAgeWithoutVersion: Duration = .seconds(300)

  enum Transfer: Sendable, Equatable {
    case sent([UInt8])
    case refused
    /// The sender was too slow, or has died. Another attempt may succeed.
    case failed

    init(response: [UInt8]?) {
      if let response, response.last == endMark {
        self = .sent(response.dropLast())
      } else {
        self = response == [refusalMark] ? .refused : .failed
      }
    }
  }

  /// The last transfer, with the file's inode and change time. It saves a process every few seconds.
  private let cache: Mutex<(version: [Int]?, time: Instant, transfer: Transfer)?> = Mutex(nil)

  static func isOffered(for path: String) -> Bool { path == ClusterFile.standardPath && access(socketPath, W_OK) == 0 }

  /// May block.
  func transfer(acceptingRecentCopy: Bool) -> Transfer {
    var status = stat()
    let hasVersion: Bool = stat(ClusterFile.standardPath, &status) == 0
    // Just after a change, another one could get the same time.
    let isSettled: Bool = hasVersion && abs(time(nil) - status.st_ctim.tv_sec) > 1
    let version: [Int]? =
      isSettled ? [Int(truncatingIfNeeded: status.st_ino), status.st_ctim.tv_sec, status.st_ctim.tv_nsec] : nil
    if let known = cache.withLock({ $0 }) {
      // A refusal can end with a change of the directory alone.
      let isCurrent: Bool = version != nil && known.version == version && known.transfer != .refused
      let isRecent: Bool =
        .now() - known.time < Self.maxAgeWithoutVersion && (!hasVersion || isSettled && known.version == version)
      if isCurrent || acceptingRecentCopy && isRecent { return known.transfer }
    }
    let transfer = Transfer(response: Self.receive())
    if transfer != .failed { cache.withLock { $0 = (version, .now(), transfer) } }
    return transfer
  }

  private static func receive() -> [UInt8]? {
    guard let client = RawSocketAddress(path: socketPath)?.openStream(timeoutSeconds: 10) else { return nil }
    defer { close(client) }
    return try? FileDescriptor(rawValue: client).readToEnd()
  }

  /// The other end, which runs as root. It reads nothing from the connection.
  ///
  /// - Throws: If another user could have put a link to one of root's files in the cluster file's place.
  public static func send() throws {
    do throws(LoadFailure) {
      let response: [UInt8] = try trustedContents() + [endMark]
      _ = try? FileDescriptor.standardOutput.writeAll(response)
    } catch {
      if error.isMistake { try FileDescriptor.standardOutput.writeAll([refusalMark]) }
      throw error
    }
  }

  private static func trustedContents() throws(LoadFailure) -> [UInt8] {
    let path: String = ClusterFile.standardPath
    var problem: String?
    let contents: [UInt8]
    do throws(UnreadableFile) {
      contents = try ClusterFile.bytes(ofFileAt: path) { status in
        problem = FileTrust().problem(with: path, opened: status)
      }
    } catch {
      throw LoadFailure(clusterFile: error)
    }
    if let problem { throw LoadFailure(problem) }
    return contents
  }
}
