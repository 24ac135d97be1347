// The two files that outlive vipd, and whether their disk still takes writes. Failover works without them.

import ControlAPI
import Dispatch
import Glibc
import ProblemTypes
import Synchronization

final class StateDisk: Sendable {
  private let files: Result<(state: LastingFile, history: LastingFile), ControlFailure>
  private let lastLook = Mutex<(problem: Problem?, isBusy: Bool)>((nil, false))

  /// The parameters are those of ``LastingFile``.
  init(beside socket: String, owner: (user: uid_t, group: gid_t)?) {
    do throws(ControlFailure) {
      let state = try LastingFile("state.json", beside: socket, owner: owner)
      let history = try LastingFile("history.jsonl", beside: socket, owner: owner)
      files = .success((state, history))
    } catch {
      files = .failure(error)
    }
  }

  /// Both are nil if they could not be opened.
  var state: LastingFile? { try? files.get().state }
  var history: LastingFile? { try? files.get().history }

  /// The result of the last look at the disk. It starts the next one on another thread, because a disk may hang.
  var problem: Problem? {
    let (problem, wasBusy) = lastLook.withLock { ($0.problem, exchange(&$0.isBusy, with: true)) }
    if !wasBusy { DispatchQueue.global().async { self.look() } }
    return problem
  }

  /// May block.
  @discardableResult
  func look() -> Problem? {
    let problem = presentProblem
    lastLook.withLock { $0 = (problem, false) }
    return problem
  }

  private var presentProblem: Problem? {
    let consequence = "so a restart of vipd may lose a drain and the history"
    if case .failure(let failureToOpen) = files {
      return Problem(.stateDisk, "\(failureToOpen), \(consequence)", advice: "repair the disk, and restart vipd")
    }
    guard let obstacle = state?.obstacle ?? history?.obstacle else { return nil }
    return Problem(.stateDisk, "\(obstacle), \(consequence)")
  }
}
