import Configuration
import ConfigurationFiles
import ControlAPI
import Docker
import Glibc
import HostTools
import NetworkTypes
import ProblemTypes
import Synchronization

/// Where the cluster file comes from: from disk, or made from vipd's arguments. With `nodes: swarm`, the cluster's
/// nodes are the current managers of the Docker Swarm.
public final class ClusterSource: Sendable {
  /// The file's path, or for messages a description of the arguments.
  let name: String
  let keyFile: KeyFile
  /// Whether vipd was started as root. The next vipd can then open files that this one no longer can.
  private let startsAsRoot = geteuid() == 0
  /// The cluster file that was made from vipd's arguments; nil if the file is on disk.
  private let textOfArguments: String?
  /// The managers that the Swarm had last. Until they are known, the file is read with made-up ones.
  private let managers = Mutex<[SwarmManager]?>(nil)

  public init(file: String, keyPaths: [String] = KeyLocation.paths) {
    name = file
    keyFile = KeyFile(paths: keyPaths, startsAsRoot: startsAsRoot)
    textOfArguments = nil
  }

  public init(name: String, text: String) {
    self.name = name
    keyFile = KeyFile(startsAsRoot: startsAsRoot)
    textOfArguments = text
  }

  /// The first address of each range of --labels; nil if vipd reads a file instead.
  var labelRangeStarts: [InterfaceAddress]? {
    guard let textOfArguments else { return nil }
    // Without the Swarm's managers, the text is read with made-up ones.
    guard let file = ClusterFile.parse(text: textOfArguments, fileName: name).configuration else { return [] }
    return file.labels?.ranges.map { $0.addresses[0] } ?? []
  }

  /// Reads the cluster file. May block.
  func contents() throws(LoadFailure) -> [UInt8] {
    if let textOfArguments { return Array(textOfArguments.utf8) }
    do throws(UnreadableFile) {
      return try ClusterFile.bytes(ofFileAt: name)
    } catch {
      throw LoadFailure(clusterFile: error)
    }
  }

  /// Reads and parses the cluster file. Mistakes in the text are part of the result, and are not thrown.
  func outcome() throws(LoadFailure) -> ClusterFile.Outcome { parse(try contents()) }

  func parse(_ contents: [UInt8]) -> ClusterFile.Outcome {
    ClusterFile.parse(bytes: contents, fileName: name, managers: lastManagers)
  }

  /// Reads on another thread, because disks may be slow. See ``LoadedConfiguration/init(_:reusing:)``.
  nonisolated(nonsending) func load(reusing accepted: LoadedConfiguration? = nil) async throws(ControlFailure)
    -> LoadedConfiguration
  {
    try await WorkerThread.reader.run { () throws(ControlFailure) in
      do throws(LoadFailure) {
        return try LoadedConfiguration(self, reusing: accepted)
      } catch {
        throw ControlFailure(error.description)
      }
    }
  }

  /// How the files on disk differ from those that vipd has loaded.
  enum DiskState: Equatable {
    case unchanged
    case edited
    /// Files must be restored. That comes before any edit, because a reload would fail, or drop a deleted key.
    case unreadable([Problem])
  }

  /// A cluster file that only root may read counts as unchanged if vipd starts as root: it warns of that at its start.
  nonisolated(nonsending) func diskState(since accepted: LoadedConfiguration) async -> DiskState {
    await WorkerThread.reader.run { [self] in
      let problems = accepted.requiredFiles.compactMap { $0.examine(startsAsRoot: startsAsRoot) }
      guard problems.isEmpty else { return .unreadable(problems) }
      guard let present = try? contents() else { return .unchanged }
      return present == accepted.contents ? .unchanged : .edited
    }
  }

  /// The file's path; nil if vipd has arguments instead.
  var path: String? { textOfArguments == nil ? name : nil }

  var lastManagers: [SwarmManager]? { managers.withLock { $0 } }

  /// Updates the list of managers from the Swarm's answer. If this host, whose ID is `own`, is no longer a manager,
  /// only the other managers remain. Without an answer, nothing changes.
  ///
  /// - Returns: Whether the list has changed.
  func adopt(_ membership: SwarmMembership, own: String?) -> Bool {
    managers.withLock { managers in
      let new: [SwarmManager]
      switch membership {
      case .managers(let known, _): new = known
      case .none: new = managers?.filter { $0.id != own } ?? []
      case .unknown: return false
      }
      defer { managers = new }
      return Set(new) != Set(managers ?? [])
    }
  }

  /// Takes the list with which vipd starts.
  func adopt(_ known: [SwarmManager]) { managers.withLock { $0 = known } }
}
