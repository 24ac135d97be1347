// What can go wrong between a Docker Swarm and a virtual address.

import ClusterConfiguration
import NetworkTypes
import TextOutput

/// What Docker says about the Swarm and its services.
public struct SwarmFacts: Sendable {
  /// The addresses that the Swarm uses for its nodes.
  var nodeAddresses: [String]
  /// The networks from which overlay networks get theirs: `10.0.0.0/8`.
  var addressPools: [String]
  /// Services whose ports are published through the routing mesh.
  var meshPorts: [Port]

  struct Port {
    var service: String
    /// `tcp` or `udp`.
    var transport: String
    var target: Int
    var published: Int
  }
}

extension SwarmFacts {
  /// - Parameters:
  ///   - swarm: `Swarm` in Docker's response to `GET /info`.
  ///   - services: its response to `GET /services`.
  public init(swarm: JSONTree, services: JSONTree) {
    let managers = swarm["RemoteManagers"].list.map { String($0["Addr"].text.prefix { $0 != ":" }) }
    nodeAddresses = [swarm["NodeAddr"].text] + managers
    addressPools = swarm["Cluster"]["DefaultAddrPool"].list.map(\.text)
    meshPorts = services.list.flatMap { service in
      service["Endpoint"]["Ports"].list.compactMap { port -> Port? in
        // The other mode is `host`.
        guard port["PublishMode"].text == "ingress", let published = port["PublishedPort"].number,
          let target = port["TargetPort"].number
        else { return nil }
        let transport = port["Protocol"].text
        return Port(
          service: service["Spec"]["Name"].text, transport: transport.isEmpty ? "tcp" : transport, target: target,
          published: published)
      }
    }
  }
}

struct SwarmFindings {
  let facts: SwarmFacts
  let context: DoctorContext

  var findings: [Finding] { nodeAddresses + pools + meshPorts }

  private var virtualAddresses: [InterfaceAddress] { context.routers.flatMap { $0.addresses.map(\.address) } }

  private var nodeAddresses: [Finding] {
    let used = Set(facts.nodeAddresses.compactMap { IPAddress($0) })
    return virtualAddresses.map(\.address).filter(used.contains).map { address in
      Finding(
        .swarm, .error, "Docker Swarm", seen: "it uses the virtual address \(address) as a node's own address",
        why: "the node loses its connection to the Swarm when the address moves",
        fix: [
          "docker node demote \(context.node.name)", "docker swarm leave",
          "docker swarm join --advertise-addr \(context.node.addresses[0]) --token TOKEN MANAGER:2377",
        ])
    }
  }

  private var pools: [Finding] {
    let pools = facts.addressPools.compactMap { InterfaceAddress($0) }
    return virtualAddresses.compactMap { address in
      guard let pool = pools.first(where: { $0.network(contains: address.address) })
      else { return nil }
      return Finding(
        .swarm, .warning, "Docker Swarm", seen: "its overlay networks use \(pool), which includes \(address.address)",
        why: "containers on an overlay network that overlaps this network cannot reach the virtual address",
        fix: ["docker network create --driver overlay --subnet 172.30.0.0/24 NAME"])
    }
  }

  private var meshPorts: [Finding] {
    facts.meshPorts.map { port in
      Finding(
        .swarm, .warning, "service \(port.service)",
        seen: "port \(port.published) is published through the routing mesh",
        why: "the service sees no client addresses, and responds on nodes where it does not run",
        fix: [
          "docker service update --publish-rm \(port.target)/\(port.transport) --publish-add mode=host,"
            + "protocol=\(port.transport),target=\(port.target),published=\(port.published) \(port.service)"
        ])
    }
  }
}
