// What can go wrong between a Docker Swarm and a virtual address.

import Configuration
import NetworkTypes
import ProblemTypes
import TextOutput

/// What Docker says about the Swarm and its services.
public struct SwarmFacts: Sendable {
  /// The addresses that the Swarm uses for its nodes.
  var nodeAddresses: [String]
  var overlays: [Overlay]
  var meshServices: [MeshService]

  /// One subnet of an overlay network.
  struct Overlay {
    var name: String
    var subnet: InterfaceAddress
  }
}

extension SwarmFacts {
  /// - Parameters:
  ///   - swarm: `Swarm` in Docker's response to `GET /info`.
  ///   - services: its response to `GET /services`.
  ///   - networks: its response to `GET /networks`.
  public init(swarm: JSONTree, services: JSONTree, networks: JSONTree) {
    let managers = swarm["RemoteManagers"].list.map { String($0["Addr"].text.prefix { $0 != ":" }) }
    nodeAddresses = [swarm["NodeAddr"].text] + managers
    overlays = networks.list.filter { $0["Driver"].text == "overlay" }.flatMap { network in
      let subnets = network["IPAM"]["Config"].list.compactMap { InterfaceAddress($0["Subnet"].text) }
      return subnets.map { Overlay(name: network["Name"].text, subnet: $0) }
    }
    meshServices = services.list.compactMap(MeshService.init(docker:))
  }
}

struct SwarmFindings {
  let facts: SwarmFacts
  let context: DoctorContext

  var findings: [Problem] { nodeAddresses + overlays + context.configuration.trackers.compactMap(mesh) }

  private var nodeAddresses: [Problem] {
    let used = Set(facts.nodeAddresses.compactMap { IPAddress($0) })
    return context.virtualAddresses.map(\.address).filter(used.contains).map { address in
      Problem(
        .swarm, .error, "Docker Swarm", seen: "it uses the virtual address \(address) as a node's own address",
        why: "the node loses its connection to the Swarm when the address moves",
        advice: "choose another virtual address, or let that node join again with its own one as --advertise-addr",
        fix: ["docker info --format '{{json .Swarm.RemoteManagers}}'"])
    }
  }

  /// Only networks that exist. Docker's default pool includes each LAN in 10.0.0.0/8.
  private var overlays: [Problem] {
    facts.overlays.compactMap { overlay in
      let hidden = context.virtualAddresses.map(\.address).first(where: overlay.subnet.network(contains:))
      return hidden.map { address in
        Problem(
          .swarm, .warning, "network \(overlay.name)", seen: "it uses \(overlay.subnet), which includes \(address)",
          why: "containers on this overlay network cannot reach the virtual address",
          advice: "create the network again, with another --subnet",
          fix: ["docker network inspect \(overlay.name.shellWord)"])
      }
    }
  }

  /// What the routing mesh means for a tracker; nil if it checks no service there.
  private func mesh(of tracker: ClusterConfiguration.Tracker) -> Problem? {
    func finding(_ severity: Problem.Severity, _ service: MeshService, why: String, advice: String) -> Problem {
      Problem(
        .swarm, severity, "tracker \(tracker.name)",
        seen: "it checks the service \(service.name), which is in the routing mesh",
        why: why, advice: advice, fix: ["docker service inspect --pretty \(service.name.shellWord)"])
    }
    if let service = context.configuration.meshService(of: tracker, among: facts.meshServices) {
      return finding(
        .note, service,
        why: "a failed task moves no address, and the service does not see the addresses of its clients",
        advice: "if you need either, publish its ports with mode=host")
    }
    guard case .script(let script) = tracker.kind, let port = ClusterConfiguration.ScriptCheck.port(in: script.words),
      let service = facts.meshServices.first(where: { $0.ports.contains(port) })
    else { return nil }
    return finding(
      .warning, service,
      why: "the script reaches a task on any node, so one bad task can move the address again and again",
      advice: "use an `http` or `tcp` tracker for port \(port), which tries other tasks too")
  }
}
