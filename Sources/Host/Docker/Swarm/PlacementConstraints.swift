// Evaluates the placement constraints of a Swarm service.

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
