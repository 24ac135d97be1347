// What can go wrong between a Docker Swarm and a virtual address.

import ClusterConfiguration
import NetworkTypes
import TextOutput

/// What Docker says about the Swarm and its services.
public struct SwarmFacts: Sendable {
  /// The addresses that the Swarm uses for its nodes.
  var nodeAddresses: [String]
  var overlays: [Overlay]
  /// Services whose ports are published through the routing mesh.
  var meshPorts: [Port]

  /// One subnet of an overlay network.
  struct Overlay {
    var name: String
    var subnet: InterfaceAddress
  }

  struct Port {
    var service: String
    var published: Int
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
    meshPorts = services.list.flatMap { service in
      service["Endpoint"]["Ports"].list.compactMap { port -> Port? in
        // The other mode is `host`.
        guard port["PublishMode"].text == "ingress", let published = port["PublishedPort"].number else { return nil }
        return Port(service: service["Spec"]["Name"].text, published: published)
      }
    }
  }
}

struct SwarmFindings {
  let facts: SwarmFacts
  let context: DoctorContext

  var findings: [Finding] { nodeAddresses + overlays + meshPorts }

  private var nodeAddresses: [Finding] {
    let used = Set(facts.nodeAddresses.compactMap { IPAddress($0) })
    return context.virtualAddresses.map(\.address).filter(used.contains).map { address in
      Finding(
        .swarm, .error, "Docker Swarm", seen: "it uses the virtual address \(address) as a node's own address",
        why: "the node loses its connection to the Swarm when the address moves",
        advice: "choose another virtual address, or let that node join again with its own one as --advertise-addr",
        fix: ["docker info --format '{{json .Swarm.RemoteManagers}}'"])
    }
  }

  /// Only networks that exist. Docker's default pool includes each LAN in 10.0.0.0/8.
  private var overlays: [Finding] {
    facts.overlays.compactMap { overlay in
      let hidden = context.virtualAddresses.map(\.address).first(where: overlay.subnet.network(contains:))
      return hidden.map { address in
        Finding(
          .swarm, .warning, "network \(overlay.name)", seen: "it uses \(overlay.subnet), which includes \(address)",
          why: "containers on this overlay network cannot reach the virtual address",
          advice: "create the network again, with another --subnet",
          fix: ["docker network inspect \(overlay.name.shellWord)"])
      }
    }
  }

  private var meshPorts: [Finding] {
    facts.meshPorts.map { port in
      Finding(
        .swarm, .note, "service \(port.service)", seen: "port \(port.published) is published through the routing mesh",
        why: "the service sees no client addresses, and responds on nodes where it does not run",
        advice: "if this is the proxy behind the virtual address, publish its port with mode=host",
        fix: ["docker service inspect --pretty \(port.service.shellWord)"])
    }
  }
}
