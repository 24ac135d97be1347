// Carries out an admin's commands. The longer ones have files of their own in this folder.

import ControlAPI
import Failover
import HostTools
import NetworkTypes

extension NodeDriver {
  var checks: CommandChecks { CommandChecks(of: node, at: .now()) }

  package func execute(_ command: ControlCommand) async throws(ControlFailure) -> String {
    switch command {
    case .reload: try await reload().get()
    case .compareFiles: try await compareFiles()
    case .drain(let request): try await drain(request)
    case .move(let successor, let wanted): try await move(wanted, to: successor)
    case .forget(let voter): try forget(voter)
    case .resume: await resume()
    }
  }

  /// An admin declares that a node is gone, so that this one no longer waits for it to confirm a list of voters.
  private func forget(_ voter: String) throws(ControlFailure) -> String {
    if let obstacle = checks.forgetObstacle(voter) { throw ControlFailure("\(voter): \(obstacle)") }
    publish(.daemon, "an admin has declared that \(voter) is gone")
    handle(.forget(voter))
    rearm()
    return "\(name) no longer waits for \(voter) (run this on the other nodes too)"
  }
}
