import ControlAPI
import Glibc
import ProblemTypes
import Synchronization
import TextOutput

/// The two files that outlive vipd, and whether their disk still takes writes. Failover works without them.
final class StateDisk: Sendable {
  private let files: Result<(state: PersistentFile, history: PersistentFile), PersistentFile.OpenFailure>
  private let lastCheck = Mutex(Check())

  private struct Check {
    var problem: Problem?
    /// Whether the next check has been started.
    var hasNextCheckStarted = false
  }

  /// Opens both files. The parameters are those of ``PersistentFile``. A failure shows up in ``problem``.
  ///
  /// - Throws: If the host is short of files or memory. Another start can succeed, whereas this one would lose a drain.
  init(beside socket: String, owner: (user: uid_t, group: gid_t)?) throws {
    do throws(PersistentFile.OpenFailure) {
      let state = try PersistentFile("state.json", beside: socket, owner: owner)
      let history = try PersistentFile("history.jsonl", beside: socket, owner: owner)
      files = .success((state, history))
    } catch {
      if isShortage(error.code) { throw error }
      files = .failure(error)
    }
  }

  /// The file with the node's saved state; nil unless both files could be opened.
  var state: PersistentFile? { try? files.get().state }
  /// The file with transitions and moves; nil unless both files could be opened.
  var history: PersistentFile? { try? files.get().history }

  /// Brings both files up to date in the background, if a write has failed.
  func retryFailedWrites() {
    state?.retryFailedWrite()
    history?.retryFailedWrite()
  }

  /// The result of the last check of the disk. Reading it starts the next check on another thread, because a disk may
  /// hang.
  var problem: Problem? {
    let last = lastCheck.withLock { check in
      defer { check.hasNextCheckStarted = true }
      return check
    }
    if !last.hasNextCheckStarted {
      WorkerThread.writer.submit { self.examine() }
    }
    return last.problem
  }

  /// Checks whether the disk takes writes, and returns the problem if it does not. May block.
  @discardableResult
  func examine() -> Problem? {
    let problem = presentProblem
    lastCheck.withLock { $0 = Check(problem: problem) }
    return problem
  }

  private var presentProblem: Problem? {
    let consequence = "so a restart of vipd may lose a drain and the history"
    if case .failure(let failureToOpen) = files {
      let linkRemedy = "root follows no link that another user can change; replace the link, or change STATE_DIRECTORY"
      let remedy = failureToOpen.code == ELOOP ? linkRemedy : "repair the disk"
      return Problem(.stateDisk, "\(failureToOpen), \(consequence)", advice: "\(remedy), and restart vipd")
    }
    guard let obstacle = state?.obstacle ?? history?.obstacle else { return nil }
    return Problem(.stateDisk, "\(obstacle), \(consequence)")
  }
}
