import Configuration
import ProblemTypes
import TextOutput

/// Warns if the Swarm may run a labeled service only where its address cannot follow.
struct PlacementRisk {
  let service: SwarmService
  let swarmNodes: [SwarmNode]
  /// The names and the addresses of vipd's nodes.
  let vipdNodes: Set<String>

  /// The warning; nil if there is always a replica on a host that can hold the address.
  var problem: Problem? {
    let eligible = swarmNodes.filter(service.mayRun(on:))
    let outsiders = eligible.filter { !canHoldAddress($0) }
    guard !outsiders.isEmpty else { return nil }
    let runsOnlyOutside = outsiders.count == eligible.count
    guard runsOnlyOutside || allReplicasFit(onHosts: outsiders.count) else { return nil }

    let hosts = Array(outsiders.map(\.shortHostName).sorted().prefix(4)).inWords
    let advice =
      outsiders.allSatisfy(isVipdNode)
      ? "a worker sees only the labels of containers: move the label from `deploy.labels` to `labels`"
      : "add a constraint such as node.role==manager, or run vipd on all these hosts, with a list of nodes"
    return .label(
      of: service.name, "the Swarm may run it only on \(hosts), where its address cannot follow", advice: advice)
  }

  /// Whether this many hosts have room for all replicas. The Swarm never moves a replica back, so a few reboots can
  /// collect all of them on one host.
  private func allReplicasFit(onHosts count: Int) -> Bool {
    guard let replicas = service.replicas else { return false }
    guard let limit = service.spec.taskTemplate?.placement?.maxReplicas, limit > 0 else { return true }
    let hostsNeeded = (replicas - 1) / limit + 1
    return hostsNeeded <= count
  }

  private func canHoldAddress(_ node: SwarmNode) -> Bool {
    let seesLabel = node.isManager || service.containerLabels[LabeledService.addressLabel] != nil
    return isVipdNode(node) && seesLabel
  }

  private func isVipdNode(_ node: SwarmNode) -> Bool {
    let addresses = (node.address ?? "").split(separator: ",").map(String.init)
    return vipdNodes.contains(node.shortHostName) || addresses.contains(where: vipdNodes.contains)
  }
}

extension SwarmService {
  /// Whether a node is active, and meets the service's constraints.
  func mayRun(on node: SwarmNode) -> Bool {
    let constraints = spec.taskTemplate?.placement?.constraints ?? []
    return node.isActive && constraints.allSatisfy(node.meets)
  }
}

extension SwarmNode {
  /// https://docs.docker.com/reference/cli/docker/service/create/#constraint
  fileprivate func meets(_ constraint: String) -> Bool {
    guard let match = constraint.wholeMatch(of: #/\s*(?<key>\S+?)\s*(?<operation>==|!=)\s*(?<value>.*?)\s*/#) else {
      return true
    }
    let isEqual = attributes[match.key.lowercased()]?.lowercased() == match.value.lowercased()
    return match.operation == "==" ? isEqual : !isEqual
  }

  /// What a constraint can name.
  private var attributes: [String: String] {
    var attributes = ["node.id": id, "node.hostname": hostName, "node.role": isManager ? "manager" : "worker"]
    attributes["node.platform.os"] = description?.platform?.os
    attributes["node.platform.arch"] = description?.platform?.architecture
    for (key, value) in spec.labels ?? [:] { attributes["node.labels.\(key.lowercased())"] = value }
    for (key, value) in description?.engine?.labels ?? [:] { attributes["engine.labels.\(key.lowercased())"] = value }
    return attributes
  }
}
