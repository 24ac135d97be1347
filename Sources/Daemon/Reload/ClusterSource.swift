import Configuration
import ConfigurationFiles
import ControlAPI
import Glibc
import HostTools
import ProblemTypes

/// The cluster file and the cluster key on disk.
public struct ClusterSource: Sendable {
  /// The cluster file's path.
  private(set) var path: String
  let keyFile: KeyFile
  /// Whether vipd was started as root. The next vipd can then open files that this one no longer can.
  private let startsAsRoot = geteuid() == 0

  public init(file: String, keyPaths: [String] = KeyLocation.paths) {
    path = file
    keyFile = KeyFile(paths: keyPaths, startsAsRoot: startsAsRoot)
  }

  /// Reads the cluster file. May block.
  func contents() throws(LoadFailure) -> [UInt8] {
    do throws(UnreadableFile) {
      return try ClusterFile.bytes(ofFileAt: path)
    } catch {
      throw LoadFailure(clusterFile: error)
    }
  }

  /// This source with the staged file in place of the cluster file. May block.
  ///
  /// - Throws: Unless both files have the same owner. In a shared directory, anyone could create the staged one.
  func staged() throws(ControlFailure) -> ClusterSource {
    var staged = self
    staged.path = ClusterFile.stagedPath(for: path)
    guard let owner = staged.owner, owner == self.owner else {
      throw ControlFailure("\(staged.path): it must exist, and have the same owner as \(path)")
    }
    return staged
  }

  private var owner: uid_t? {
    var status = stat()
    return stat(path, &status) == 0 ? status.st_uid : nil
  }

  /// Reads and parses the cluster file. Mistakes in the text are part of the result, and are not thrown.
  func outcome() throws(LoadFailure) -> ClusterFile.Outcome { parse(try contents()) }

  func parse(_ contents: [UInt8]) -> ClusterFile.Outcome {
    ClusterFile.parse(bytes: contents, fileName: path)
  }

  /// Reads on another thread, because disks may be slow.
  nonisolated(nonsending) func load(isStaged: Bool = false) async throws(ControlFailure) -> LoadedConfiguration {
    try await WorkerThread.reader.run { () throws(ControlFailure) in
      let source = isStaged ? try staged() : self
      do throws(LoadFailure) {
        return try LoadedConfiguration(source)
      } catch {
        throw ControlFailure(error.description)
      }
    }
  }

  /// How the files on disk differ from those that vipd has loaded.
  enum DiskState: Equatable {
    case unchanged
    case edited
    /// Files must be restored. That comes before any edit, because a reload would fail.
    case unreadable([Problem])
  }

  /// A cluster file that only root may read counts as unchanged if vipd starts as root: it warns of that at its start.
  nonisolated(nonsending) func diskState(since accepted: LoadedConfiguration) async -> DiskState {
    await WorkerThread.reader.run {
      let problems = accepted.requiredFiles.compactMap { $0.examine(startsAsRoot: startsAsRoot) }
      guard problems.isEmpty else { return .unreadable(problems) }
      guard let present = try? contents() else { return .unchanged }
      return present == accepted.contents ? .unchanged : .edited
    }
  }
}
