// In-place upgrade: the installed version replaces this program in the same process (execve). It continues as after a crash: the
// addresses are still installed, and no other node can have taken over.
//
// The order:
//   1. `vipctl upgrade`, as root, checks that the new program starts with this vipd's arguments.
//   2. The cluster file is read again.
//   3. vipd waits until no hook runs and no address is about to move. Everything else continues.
//   4. The file is checked once more, because an admin may have changed it during the wait.
//   5. The control server ends. The holder advertises, so that the new program has three intervals to start.
//   6. exec. The helpers end with their connections, and the new program starts new ones.
// If a step fails, this program continues. If vipd is stopped in the meantime, the upgrade is canceled.

import ControlAPI
import FailoverNode
import Glibc

extension NodeDriver {
  /// Replaces this program with the installed version. The upgrade itself begins after this function has returned.
  func upgrade() async throws(ControlFailure) -> String {
    guard setup.endControl != nil else { throw ControlFailure("vipd cannot replace itself here") }
    if let changeBlocker { throw changeBlocker }
    _ = try await reload().get()
    if let changeBlocker { throw changeBlocker }
    isUpgrading = true
    logger.notice("handing over to vipd's installed version")
    Task {
      await programsEnded()
      guard isUpgrading else { return }
      handle(.upgrade)
      rearm()
    }
    return "the installed version takes over in process \(getpid())"
  }

  /// Why neither a reload nor an upgrade can begin now; nil if they can.
  var changeBlocker: ControlFailure? {
    if isStopping { return ControlFailure("vipd is stopping") }
    return isUpgrading
      ? ControlFailure("vipd is being upgraded, and the new version reads the cluster file when it starts") : nil
  }

  /// Stops everything that exec would interrupt, and then the loop. Called when no address is about to move.
  func prepareExec() async {
    await programsEnded()
    let file = await readFile()
    guard isUpgrading else { return }
    if case .failure(let problem) = file { return upgradeFailed(because: problem.error) }
    await setup.endControl?()
    guard isUpgrading else { return }
    await worker.suspendConnections()
    handle(.refresh)
    await worker.finish()
    if isUpgrading { loop.stop() }
  }

  private func programsEnded() async {
    while areProgramsRunning, isUpgrading { try? await Task.sleep(for: .milliseconds(10)) }
  }

  /// Continues with this program, because the new one did not start.
  func upgradeFailed(because reason: String) {
    isUpgrading = false
    logger.error("\(reason); the old version continues")
    publish(.daemon, "\(reason); the old version continues")
    rearm()
    reloadIfAsked()
  }

  var succession: Succession {
    Succession(
      node: setup.node.rawValue, startedAt: startedAt, count: (setup.succession?.count ?? 0) + 1, time: .now(),
      states: node.states, checksums: node.checksums, trackers: node.trackers, weights: node.weights,
      drain: saved.drain,
      followed: Set(
        followers.values.filter { $0.isDone && node.router($0.vrid)?.repetitions.isEmpty == true }.map(\.mark))
    )
  }
}
