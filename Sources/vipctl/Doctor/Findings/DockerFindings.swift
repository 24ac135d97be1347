import Configuration
import Docker
import NetworkTypes
import ProblemTypes
import TextOutput

/// What Docker says about this host and its Swarm.
public struct DockerFacts: Sendable {
  var containers: [Container] = []
  /// The addresses that the Swarm uses for its nodes.
  var nodeAddresses: [String] = []
  var networks: [DockerNetwork] = []
  var meshServices: [MeshService] = []
  var detectionTimes: [DetectionTime] = []
}

extension DockerFacts {
  /// Asks Docker, and leaves empty whatever it cannot find out. Most hosts have no Docker, and a check that needs it
  /// reports its failure itself.
  public init(for context: DoctorContext, timeout: Duration) async {
    for case .docker(let check) in context.trackers.map(\.kind).uniqued {
      guard let name = check.container, context.file.trustProblem == nil else { continue }
      let time = await Engine(socket: check.socket, timeout: timeout).detectionTime(ofContainer: name)
      if let time { detectionTimes.append(time) }
    }
    let engine = Engine(timeout: timeout)
    guard let swarm = try? await engine.swarmInfo() else { return }
    containers = (try? await engine.runningContainers()) ?? []
    guard swarm.controlAvailable else { return }
    nodeAddresses = swarm.nodeAddresses
    networks = (try? await engine.networks()) ?? []
    meshServices = ((try? await engine.services()) ?? []).compactMap(MeshService.init)
  }
}

/// What can go wrong between Docker and a virtual address.
struct DockerFindings {
  let facts: DockerFacts
  let context: DoctorContext

  var findings: [Problem] {
    let trackers = context.configuration.trackers
    return nodeAddressConflicts + overlayConflicts + trackers.compactMap(mesh) + trackers.compactMap(dockerProxy)
      + facts.detectionTimes.compactMap(slowHealthCheck)
  }

  private func slowHealthCheck(_ time: DetectionTime) -> Problem? {
    let timers = "interval: 2s, timeout: 2s, retries: 2"
    let subject = "container \(time.container)"
    let command = "docker inspect --format '{{json .Config.Healthcheck}}' \(time.container.shellWord)"
    guard let range = time.range else {
      return Problem(
        .tracker, .warning, subject, seen: "it has no health check", why: "if it hangs, the address stays on this node",
        advice: "add `healthcheck: {test: COMMAND, \(timers)}` to its service", fix: [command])
    }
    guard range.upperBound > .seconds(30) else { return nil }
    return Problem(
      .tracker, .warning, subject,
      seen: "its health check needs \(range.lowerBound.inWords) to \(range.upperBound.inWords) to notice a hang",
      why: "clients get no answer until then", advice: "add `healthcheck: {\(timers)}` to its service", fix: [command])
  }

  /// A warning if the tracker connects to a published port on a loopback address, where docker-proxy answers.
  private func dockerProxy(behind tracker: ClusterConfiguration.Tracker) -> Problem? {
    guard case .tcp(let target) = tracker.kind else { return nil }
    let publisher = facts.containers.first { container in
      (container.ports ?? []).contains { $0.publicPort == target.port && $0.type == "tcp" }
    }
    guard target.isLoopback, let publisher else { return nil }
    return Problem(
      .clusterFile, .warning, "tracker \(tracker.name)",
      seen: "\(target) is answered by docker-proxy, and not by the container \(publisher.name)",
      why: "the check passes even if the service in the container is dead",
      advice: "use an `http` tracker, or give the container a Docker health check, and use a `docker` tracker",
      fix: ["docker port \(publisher.name.shellWord)"])
  }

  private var nodeAddressConflicts: [Problem] {
    let used = Set(facts.nodeAddresses.compactMap { IPAddress($0) })
    return context.virtualAddresses.map(\.ip).filter(used.contains).map { address in
      Problem(
        .swarm, .error, "Docker Swarm", seen: "it uses the virtual address \(address) as a node's own address",
        why: "the node loses its connection to the Swarm when the address moves",
        advice: "choose another virtual address, or let that node join again with its own one as --advertise-addr",
        fix: ["docker info --format '{{json .Swarm.RemoteManagers}}'"])
    }
  }

  /// Overlay networks that include a virtual address. Only existing networks count, because Docker's default pool
  /// includes each LAN in 10.0.0.0/8.
  private var overlayConflicts: [Problem] {
    let subnets = facts.networks.filter { $0.driver == "overlay" }.flatMap { network in
      network.subnets.compactMap { InterfaceAddress($0) }.map { (name: network.name, subnet: $0) }
    }
    return subnets.compactMap { overlay in
      let hidden = context.virtualAddresses.map(\.ip).first(where: overlay.subnet.network(contains:))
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
      why: "the script reaches a task on any node, so one bad task can move the address repeatedly",
      advice: "use an `http` or `tcp` tracker for port \(port), which tries other tasks too")
  }
}
