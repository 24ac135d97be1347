import Configuration
import ConfigurationFiles
import ControlAPI
import Glibc
import HostTools
import ProblemTypes
import Status

/// The cluster file and the cluster key on disk.
public struct ClusterSource: Sendable {
  /// The cluster file's path.
  private(set) var path: String
  let keyFile: KeyFile
  /// Whether a copy of a private file will do, although vipd cannot see whether that file has changed since.
  var acceptsRecentCopy: Bool = false
  private let privateFile = PrivateClusterFile()
  /// Whether vipd was started as root. The next vipd can then open files that this one no longer can.
  private let startsAsRoot = geteuid() == 0
  /// Whether vipd uses the file's `control.socket`, because its command line names none.
  private let namesSocket: Bool

  public init(file: String, keyPaths: [String] = KeyLocation.paths, namesSocket: Bool = true) {
    path = file
    self.namesSocket = namesSocket
    keyFile = KeyFile(paths: keyPaths, startsAsRoot: startsAsRoot)
  }

  /// Reads the cluster file. May block.
  func contents() throws(LoadFailure) -> [UInt8] {
    do throws(UnreadableFile) {
      return try ClusterFile.bytes(ofFileAt: path)
    } catch {
      guard error.code == EACCES, PrivateClusterFile.isOffered(for: path) else { throw LoadFailure(clusterFile: error) }
      switch privateFile.transfer(acceptingRecentCopy: acceptsRecentCopy) {
      case .sent(let contents): return contents
      case .refused: throw LoadFailure(clusterFile: error)
      case .failed: throw LoadFailure("\(path): vipd-file.socket has not sent it in time", code: ETIMEDOUT)
      }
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
        return try source.loadForNextStart()
      } catch {
        throw ControlFailure(error.description)
      }
    }
  }

  /// Also throws if the next vipd could not create its control socket. This one keeps the socket that it has. May block.
  private func loadForNextStart() throws(LoadFailure) -> LoadedConfiguration {
    let loaded = try LoadedConfiguration(self)
    let control: ClusterConfiguration.Control = loaded.cluster.control
    guard namesSocket, let obstacle = control.obstacleToSocket else { return loaded }
    throw LoadFailure("\(path): \(obstacle) (\(control.socketAdvice))")
  }

  /// How the files on disk differ from those that vipd has loaded.
  ///
  /// A cluster file that only root may read counts as unchanged if vipd starts as root: it warns of that at its start.
  nonisolated(nonsending) func diskState(in context: NodeContext) async -> FileLedger.DiskState {
    await WorkerThread.reader.run { [accepted = context.file, edit = context.editJudge] in
      let problems = accepted.requiredFiles.compactMap { $0.examine(startsAsRoot: startsAsRoot) }
      guard problems.isEmpty else { return .unreadable(problems) }
      let present: [UInt8]
      do throws(LoadFailure) {
        present = try contents()
      } catch {
        return state(after: error)
      }
      guard present != accepted.contents else { return stateOfKeys(in: accepted) }
      do throws(LoadFailure) {
        return .edited(edit(try loadForNextStart().cluster))
      } catch {
        guard mayPassAtStart(error), let cluster = parse(present).configuration else { return .invalid }
        return .edited(edit(cluster))
      }
    }
  }

  /// Reads the keys again, without the cost of parsing the cluster file.
  private func stateOfKeys(in accepted: LoadedConfiguration) -> FileLedger.DiskState {
    do throws(LoadFailure) {
      _ = try keyFile.read()
      for (id, source) in accepted.signingSources { _ = try Credentials.key(id, from: source) }
      return .unchanged
    } catch {
      return state(after: error)
    }
  }

  private func state(after failure: LoadFailure) -> FileLedger.DiskState {
    guard failure.isMistake else { return .unknown }
    return mayPassAtStart(failure)
      ? .unchanged : .unreadable([Problem(.unreadableFile, "a restart would fail: \(failure)")])
  }

  /// Root may be able to read a secret that this vipd cannot.
  private func mayPassAtStart(_ failure: LoadFailure) -> Bool {
    guard failure.isMistake else { return true }
    return startsAsRoot && failure.isDenied
  }
}
