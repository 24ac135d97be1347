// Where a Swarm wants a service, and where it may put it.

import Testing

@testable import Docker

struct SwarmPlacementTests {
  private static func task(
    _ number: Int, on node: String?, _ state: String, desired: String = "running", error: String? = nil, slot: Int? = 1
  ) -> SwarmTask {
    SwarmTask(
      createdAt: "\(number)", nodeID: node, slot: slot, desiredState: desired,
      status: .init(state: state, err: error))
  }

  private static let crashed = task(1, on: "here", "failed", desired: "shutdown", error: "exit 1")
  private static let otherReplica = task(1, on: "there", "running", slot: 2)

  @Test(
    "The tasks show whether a missing container is a failure",
    arguments: [
      ([], .nowhere),
      ([otherReplica], .elsewhere),
      ([crashed, task(2, on: "there", "running")], .elsewhere),
      ([otherReplica, task(1, on: "here", "shutdown", desired: "shutdown")], .elsewhere),
      ([otherReplica, crashed, task(2, on: "here", "ready", desired: "ready")], .wanted(error: "exit 1")),
      ([otherReplica, crashed], .wanted(error: "exit 1")),
      ([otherReplica, task(1, on: nil, "pending", error: "port in use")], .wanted(error: "port in use")),
      ([task(1, on: "there", "preparing")], .elsewhere),
    ] as [([SwarmTask], ServicePlacement)])
  func placement(tasks: [SwarmTask], expected: ServicePlacement) {
    let service = SwarmService(id: "web", spec: .init(name: "web"))
    #expect(ServicePlacement(of: service, tasks: tasks, on: "here", among: []) == expected)
  }

  @Test(
    "A global service that has lost its task is missing only on an active node that meets its constraints",
    arguments: [
      ("Global", "active", "manager", ServicePlacement.wanted(error: nil)), ("Global", "drain", "manager", .elsewhere),
      ("Global", "active", "worker", .elsewhere), ("Replicated", "active", "manager", .elsewhere),
    ])
  func lostTask(mode: String, availability: String, role: String, expected: ServicePlacement) throws {
    let serviceText = """
      {"ID":"web","Spec":{"Name":"web","Mode":{"\(mode)":{}},"TaskTemplate":{"Placement":{"Constraints":["node.role==\(role)"]}}}}
      """
    let service = try DockerJSON.decode(SwarmService.self, from: serviceText.utf8)
    let node = SwarmNode(id: "here", spec: .init(availability: availability), managerStatus: .init())
    let tasks = [Self.otherReplica, Self.task(1, on: "here", "shutdown", desired: "shutdown", slot: nil)]
    #expect(ServicePlacement(of: service, tasks: tasks, on: "here", among: [node]) == expected)
  }

  @Test("A service in another stack, or in none, is suggested", arguments: ["edge_proxy_traefik", "traefik"])
  func otherStack(name: String) {
    #expect(ServicePlacement(missing: "web_traefik", among: ["web_whoami", name]) == .noSuchService(similar: name))
  }

  @Test(
    "A constraint selects the nodes that meet it",
    arguments: ["node.role == manager", "node.hostname!=worker", "node.labels.Edge == YES", "node.id==1"])
  func constraints(constraint: String) throws {
    let list = """
      [{"ID":"1","Spec":{"Availability":"active","Labels":{"Edge":"yes"}},"Description":{"Hostname":"manager"},"ManagerStatus":{}},
       {"ID":"2","Spec":{"Availability":"active"},"Description":{"Hostname":"worker"}}]
      """
    let template = SwarmService.TaskTemplate(placement: .init(constraints: [constraint]))
    let service = SwarmService(id: "web", spec: .init(name: "web", taskTemplate: template))
    #expect(try DockerJSON.decode([SwarmNode].self, from: list.utf8).map(service.mayRun) == [true, false])
  }
}
