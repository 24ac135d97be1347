import Configuration
import ControlAPI
import Docker
import Glibc
import HostTools
import NetworkTypes
import TextOutput

/// With `nodes: swarm`, vipd needs the list of managers before it can start. A helper asks Docker for it.
struct SwarmMembers: Sendable {
  var managers: [SwarmManager]
  /// This host's ID in the Swarm.
  var own: String

  /// Waits up to 20 s, because managers do not respond while they elect a leader. Starts no thread.
  static func find(_ connect: HelperLink.Connect) throws(ControlFailure) -> SwarmMembers {
    let helperFailure = ControlFailure("nodes: swarm: vipd-docker does not start (journalctl -u 'vipd-docker*')")
    guard let channel = connect(.docker).map(HelperLink.Channel.init) else { throw helperFailure }
    channel.send(JobMessage(id: "swarm", serial: 0, content: .swarm))
    let end = Instant.now() + .seconds(20)
    var cause = "Docker does not respond"
    while true {
      switch channel.receive(until: end) {
      case .heartbeat, .unknown: continue
      case .closed: throw helperFailure
      case .timeout: throw ControlFailure("nodes: swarm: \(cause)")
      case .message(let message):
        switch message.content {
        case .swarm(.managers(let managers, let own)): return SwarmMembers(managers: managers, own: own)
        case .swarm(.none(let reason)):
          throw ControlFailure("nodes: swarm: \(reason) (on a manager, see `docker node ls`)")
        case .swarm(.unknown(let reason)): cause = reason
        default: continue
        }
      }
    }
  }
}

extension RunningNode {
  /// Updates the nodes whenever the Swarm has other managers.
  ///
  /// - Parameter ownID: this host's ID in the Swarm.
  func followSwarm(as ownID: String, updating source: ClusterSource) {
    context.helper(.docker).start("swarm", .swarm) { [loop] result in
      guard case .swarm(let membership) = result, source.adopt(membership, own: ownID) else { return }
      Task(executorPreference: loop) { await self.requestReload(for: .managers) }
    }
  }
}
