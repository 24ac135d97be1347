import Configuration
import Glibc
import HostTools
import ProblemTypes
import TextOutput

/// A file that vipd has loaded, and needs again at its next start. A running vipd would not otherwise notice that the
/// file was deleted, or has lost its permissions.
struct RequiredFile: Sendable, Hashable {
  enum Kind: String {
    case clusterFile = "cluster file"
    case clusterKey = "cluster key"
    case signingKey = "signing key"
  }

  let kind: Kind
  let path: String

  /// Opens the file, and returns a warning if the next vipd could not. May block.
  ///
  /// - Parameter startsAsRoot: whether vipd opens its files as root when it starts.
  func examine(startsAsRoot: Bool) -> Problem? {
    guard let descriptor = SmallFile.openRegular(path) else { return problem(after: errno, startsAsRoot: startsAsRoot) }
    close(descriptor)
    return nil
  }

  /// The warning after opening the file has failed with the `errno` `code`; nil if that says nothing about a restart.
  func problem(after code: CInt, startsAsRoot: Bool) -> Problem? {
    let isReadByRoot: Bool = startsAsRoot || PrivateClusterFile.isOffered(for: path)
    let isReadableAtStart = code == EACCES && isReadByRoot
    guard !isShortage(code), !isReadableAtStart else { return nil }

    let isDeletedKey = kind == .clusterKey && code == ENOENT
    let consequence = isDeletedKey ? "a restart would drop the key" : "a restart would fail"
    return Problem(
      .unreadableFile, subject: path,
      "vipd can no longer open the \(kind.rawValue) \(path): \(systemError(code)), so \(consequence)",
      advice: code == EACCES ? "restore its permissions: \(repair)" : "restore the file, for example from another node")
  }

  private var repair: String {
    kind == .clusterFile ? ClusterFile.repair(path) : KeyLocation.repair(path)
  }
}

extension [RequiredFile] {
  /// The files outside of the credentials' directory, which systemd or Docker fills again at each start.
  func excludingCredentials(in directory: String?) -> [RequiredFile] {
    guard let directory else { return self }
    return filter { !$0.path.hasPrefix("\(directory)/") }
  }
}
