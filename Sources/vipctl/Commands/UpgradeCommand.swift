// vipctl upgrade: switch the running daemon to the installed version.

import ArgumentParser
import ControlAPI
import Diagnosis
import Glibc
import HostTools
import TextOutput

struct UpgradeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "upgrade",
    abstract: "Switch the running vipd to the installed version.",
    discussion: """
      Checks that the new version would start, and then replaces the running one in its own process: no address moves, and no peer \
      misses an advertisement. If the cluster file has errors, or the new version does not start, the old version keeps running. \
      Needs root.

      Exit codes: 0 the new version runs; 1 it does not.
      """)

  @OptionGroup var daemon: DaemonOptions

  func run() async throws {
    let before = try await daemon.client.status()
    for line in before.successors { Terminal.tell(line) }
    let version = try await checkInstalledVersion()
    _ = try await daemon.client.upgrade()
    try await waitForNewVersion(after: before)
    Terminal.write(printable("\(version) takes over in process \(before.pid ?? 0)") + "\n")
  }

  /// Runs the installed version like the running one, but only until it would open its sockets.
  ///
  /// - Returns: its name and version.
  private func checkInstalledVersion() async throws(ClientFailure) -> String {
    guard case .unix(let socket) = daemon.client.endpoint else {
      throw .rejected(status: 403, "an upgrade needs vipd's control socket (run vipctl on vipd's host, without --url)")
    }
    guard let program = RunningProgram(listeningOn: socket) else {
      throw .rejected(status: 403, "vipd's process: \(systemError(errno)) (sudo vipctl upgrade, on vipd's host)")
    }
    // Never as root: another program of vipd's user may have replaced the socket. vipd itself has dropped its privileges.
    guard program.user != 0 else { throw .rejected(status: 403, "\(program.path): runs as root, so it is not vipd") }
    let groups = program.groups.map(String.init).joined(separator: ",")
    let identity = ["--reuid=\(program.user)", "--regid=\(program.group)", "--no-new-privs"]
    // The environment is also the user's, so it does not apply before.
    let answer = await Programs.run(
      "setpriv",
      identity + [groups.isEmpty ? "--clear-groups" : "--groups=\(groups)", "env", "--ignore-environment", "--"]
        + program.environment + [program.path] + program.arguments + ["--check"], directory: program.directory)
    guard let answer, answer.isSuccess, let version = answer.output.split(separator: "\n").last,
      version.hasPrefix("vipd ")
    else {
      let reason = answer.map { $0.error.isEmpty ? "it is not vipd" : $0.error } ?? "it cannot be run, or hangs"
      throw .rejected(status: 422, "\(program.path) would not start: \(reason); the old version continues")
    }
    return String(version)
  }

  /// Waits until the new version responds.
  private func waitForNewVersion(after before: NodeStatus) async throws {
    // The upgrade waits up to 10 s for a move, and for programs until their timeout.
    var limit = ContinuousClock.now + .seconds(15)
    var failure = ClientFailure.failed(daemon.client.endpoint, "still the old version (journalctl -u vipd)")
    while ContinuousClock.now < limit {
      do throws(ClientFailure) {
        let status = try await daemon.client.status()
        if status.upgrades > before.upgrades { return }
        if status.followers?.contains(where: \.isRunning) == true { limit = .now + .seconds(15) }
      } catch {
        // The control server of the old version has stopped, and that of the new one has not started.
        failure = error
      }
      try? await Task.sleep(for: .milliseconds(10))
    }
    throw failure
  }
}
