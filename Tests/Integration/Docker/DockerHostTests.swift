import FoundationEssentials
import Repository
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// vipd's image on real Docker engines: two hosts with Compose, and a Swarm with a worker.
@Suite("Containers on Compose hosts and workers", .secondTier, .runsClusters)
struct DockerHostTests {
  private static let nodes = ["n1", "n2"]
  private static let compose = "cd /run/app && docker-compose"
  private static let composeFile = """
    services:
      vipd:
        image: vipd
        network_mode: host
        cap_add: [NET_ADMIN]
        restart: always
        volumes: ["/var/run/docker.sock:/var/run/docker.sock", "./key:/run/secrets/vipd-key", "./config:/etc/vipd:ro"]
      web:
        image: web
        container_name: web
        ports: ["80:80"]
        restart: always
        healthcheck: {test: [CMD, traefik, healthcheck], interval: 1s}

    """

  /// Without failback, only a test's events move the address. A dockerd on a busy machine may need seconds to respond.
  private static let clusterFile = """
    cluster: docker
    nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
    trackers:
      web: {docker: {container: web}, timeout: 5s}
    virtual_routers:
      - {name: site, vrid: 48, addresses: [10.0.10.48/24], track: [web], connections: keep, verify: {tcp: 80}, preempt: false}

    """

  private func withHosts(_ body: (SwarmHosts) async throws -> Void) async throws {
    try await Testbed.with(.lan(nodes: 2)) { testbed in
      let hosts = SwarmHosts(testbed)
      do {
        try await body(hosts)
      } catch {
        Issue.record(error, "\(hosts.logs)")
      }
    }
  }

  private func startCompose(on hosts: SwarmHosts) async throws {
    for name in Self.nodes {
      try await hosts.startEngine(on: name)
      try await startContainers(on: name, among: hosts)
    }
    try await hosts.expectReady()
  }

  private func startContainers(on name: String, among hosts: SwarmHosts) async throws {
    try hosts.makeWebImage("web", on: name)
    try hosts.testbed[name].write(Self.composeFile, toRun: "app/compose.yaml")
    try hosts.testbed[name].write(Self.clusterFile, toRun: "app/config/vipd.yaml")
    try hosts.testbed[name].write(TestbedKey.text, toRun: "app/key")
    try hosts.run("\(Self.compose) up --detach", on: name)
    try await hosts.expect(tracker: "web", on: name, isUp: true, saying: "web runs here")
  }

  /// Runs `event` on the present holder, while a client sends requests, and waits until the other node answers.
  ///
  /// - Returns: The former holder.
  @discardableResult
  private func expectMove(among hosts: SwarmHosts, isPlanned: Bool, _ event: (String) throws -> Void) async throws
    -> String
  {
    for name in Self.nodes { try await hosts.expectReady(on: name) }
    let client = try TrafficClient(
      from: hosts.testbed.client, to: SwarmHosts.address, period: .milliseconds(20), deadline: .seconds(10))
    try await eventually(within: DockerEngine.patience, "the client gets an answer") { client.record.responder != nil }
    let holder = try #require(client.record.responder)
    try event(holder)
    try await eventually(within: DockerEngine.patience, "the other node answers") {
      client.record.responders.contains { $0 != holder }
    }
    let record = client.stop()
    if isPlanned { #expect(record.failures == [:], "\(record.outages)\n\(hosts.logs)") }
    return holder
  }

  @Test("With Compose, an update, a stop, and `down` cost a client nothing")
  func plannedWithCompose() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts)
      try await eventually(within: DockerEngine.patience, "the standby has verified the address") {
        try hosts.status("n1").summary.addresses.first?.state == .reachable
      }
      for command in ["up --detach --force-recreate web", "stop web", "rm --stop --force web", "down"] {
        let holder = try await expectMove(among: hosts, isPlanned: true) {
          try hosts.run("\(Self.compose) \(command)", on: $0)
        }
        try hosts.run("\(Self.compose) up --detach", on: holder)
      }
    }
  }

  @Test("With Compose, a killed container and a power cut move the address, whatever other containers run")
  func faultsWithCompose() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts)
      let killed = try await expectMove(among: hosts, isPlanned: false) { holder in
        for name in ["web-2", "my-web"] { try hosts.run("docker run --detach --name \(name) web", on: holder) }
        try startContainerWithHugeLabel(on: holder, among: hosts)
        try hosts.run("docker kill web", on: holder)
      }
      try await hosts.expect(tracker: "web", on: killed, isUp: false, saying: "web is not running here")
      try hosts.run("docker rm --force huge && \(Self.compose) up --detach", on: killed)
      let rebooted = try await expectMove(among: hosts, isPlanned: false) { try hosts.cutPower(of: $0) }
      try await hosts.restart(rebooted)
      try await hosts.expectReady(on: rebooted)
    }
  }

  @Test("With the example's restart policies, containers run again after dockerd was killed")
  func killedDocker() async throws {
    let example = try String(contentsOfFile: "\(Repository.root)/Packaging/examples/compose.yaml", encoding: .utf8)
    #expect(example.matches(of: /restart: (\S+)/).map(\.1) == Self.composeFile.matches(of: /restart: (\S+)/).map(\.1))
    try await withHosts { hosts in
      try await hosts.startEngine(on: "n1")
      try await startContainers(on: "n1", among: hosts)
      hosts.engines["n1"]?.process.kill()
      try await hosts.restart("n1")
      try await hosts.expect(tracker: "web", on: "n1", isUp: true, saying: "web runs here")
    }
  }

  @Test("Only a container's exact name counts: not a part of it, a pattern, or the start of its ID")
  func exactName() async throws {
    try await withHosts { hosts in
      try await hosts.startEngine(on: "n1")
      try await startContainers(on: "n1", among: hosts)
      let id = try hosts.run("docker inspect --type container --format '{{.Id}}' web", on: "n1")
      for name in ["we", "eb", "w.b", String(id.prefix(12))] {
        let file = Self.clusterFile.replacing("container: web", with: "container: \"\(name)\"")
        try hosts.testbed["n1"].write(file, toRun: "app/config/vipd.yaml")
        try hosts.run("\(Self.compose) exec -T vipd vipctl reload --force", on: "n1")
        try await hosts.expect(tracker: "web", on: "n1", isUp: false, saying: "no container here is named \(name)")
      }
    }
  }

  @Test("The doctor warns if the tracked container has no health check, or Docker's default timers")
  func detectionTime() async throws {
    try await withHosts { hosts in
      try await hosts.startEngine(on: "n1")
      try await startContainers(on: "n1", among: hosts)
      try hosts.run("docker run --detach --name untracked web", on: "n1")
      func findings(withOptions options: String) throws -> String {
        try hosts.run("docker rm --force web && docker run --detach --name web \(options) web", on: "n1")
        return try hosts.run("\(Self.compose) exec -T vipd vipctl doctor --listen 0 --json || true", on: "n1")
      }
      let missing = try findings(withOptions: "--no-healthcheck")
      #expect(missing.contains("it has no health check") && !missing.contains("container untracked"), "\(missing)")
      let slow = try findings(withOptions: "--health-cmd true")
      #expect(slow.contains("to 3 min to notice a hang") && slow.contains("interval: 2s"), "\(slow)")
      let fast = try findings(withOptions: "--health-cmd true --health-interval 2s --health-timeout 2s")
      #expect(!fast.contains("to notice a hang") && !fast.contains("it has no health check"), "\(fast)")
    }
  }

  @Test("The address leaves an unhealthy container, and a host whose dockerd hangs")
  func unhealthy() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts)
      let sick = try await expectMove(among: hosts, isPlanned: false) {
        try hosts.run("docker exec web busybox touch /sick", on: $0)
      }
      try await hosts.expect(tracker: "web", on: sick, isUp: false, saying: "web is not healthy here")
      try hosts.run("docker exec web busybox rm /sick", on: sick)

      defer { for engine in hosts.engines.values { engine.process.resume() } }
      try await expectMove(among: hosts, isPlanned: false) { hosts.engines[$0]?.process.suspend() }
    }
  }

  /// Keeps Docker's socket open as systemd does, and exits with 1 if a connection waits there after dockerd has exited.
  private static let socketActivator = """
    import os, select, socket, sys
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("/run/docker.sock")
    os.system("chgrp docker /run/docker.sock; chmod 660 /run/docker.sock")
    listener.listen()
    if os.fork() == 0:
        os.set_inheritable(os.dup2(listener.fileno(), 3), True)
        os.execvpe("env", sys.argv[1:], {**os.environ, "LISTEN_FDS": "1", "LISTEN_PID": str(os.getpid())})
    os.wait()
    sys.exit(len(select.select([listener], [], [], 3)[0]))
    """

  @Test("vipd's container does not start a stopped Docker, and explains a replaced socket", arguments: [false, true])
  func stoppedDocker(hasLiveRestore: Bool) async throws {
    try await withHosts { hosts in
      let host = hosts.testbed["n1"]
      var command = try DockerEngine.command(on: host).map { $0.hasPrefix("unix://") ? "fd://" : $0 }
      if hasLiveRestore { command.append("--live-restore") }
      let activator = try host.spawn("/usr/bin/python3", ["-c", Self.socketActivator] + command)
      try await eventually(within: DockerEngine.patience, "dockerd answers") {
        try host.run("docker", ["ps"]).status.isSuccess
      }
      try hosts.loadImage(on: "n1")
      try await startContainers(on: "n1", among: hosts)
      try await hosts.expect("n1")

      try hosts.run("kill $(cat /run/docker.pid)", on: "n1")
      #expect(try await activator.wait(within: DockerEngine.patience).isSuccess)
      guard hasLiveRestore else { return }
      try host.perform("rm /run/docker.sock")
      try await hosts.expect(tracker: "web", on: "n1", isUp: false, saying: "restart vipd's container")
    }
  }

  private func startContainerWithHugeLabel(on node: String, among hosts: SwarmHosts) throws {
    let script = #"""
      { printf '{"Image":"web","Labels":{"huge":"'; head -c 17000000 /dev/zero | tr '\0' x; printf '"}}'; } |
        curl --silent --fail --unix-socket /run/docker.sock --header 'Content-Type: application/json' --data-binary @- \
          'http://engine/containers/create?name=huge' && docker start huge
      """#
    try hosts.run(script, on: node)
  }

  @Test("The status explains a container that cannot start because its port is in use")
  func portInUse() async throws {
    try await withHosts { hosts in
      try await hosts.startEngine(on: "n1")
      try await startContainers(on: "n1", among: hosts)
      try hosts.run("docker rename web other && ! docker run --detach --name web --publish 80:80 web", on: "n1")
      // Docker's errors are shown only on the Unix socket.
      let status = "\(Self.compose) exec -T vipd vipctl status --json"
      try await eventually(within: DockerEngine.patience, "the status has Docker's error") {
        try hosts.run(status, on: "n1").contains("port is already allocated")
      }
    }
  }

  @Test("A worker holds the address while it runs a task of the service, and an image cannot pose as one")
  func worker() async throws {
    try await withHosts { hosts in
      // n1, which the address prefers, is the worker.
      for name in ["n2", "n1"] {
        try await hosts.join(name, servesHTTP: false)
        try hosts.makeWebImage("web", on: name)
        try hosts.makeWebImage("impostor", on: name, with: "LABEL com.docker.swarm.service.name=web")
        try hosts.run("docker run --detach --name web.1.impostor impostor", on: name)
      }
      try hosts.run("docker node demote n1", on: "n2")
      let file = Self.clusterFile.replacing("container: web", with: "service: web")
        .replacing(", verify: {tcp: 80}, preempt: false", with: "")
      try hosts.createService(file: file, options: "--cap-add NET_ADMIN", on: "n2")
      try await hosts.expect(tracker: "web", on: "n1", isUp: false, saying: "web has no container here")
      try hosts.run(
        "docker service create --no-resolve-image --name web --replicas 2 --publish mode=host,target=80,published=80 web",
        on: "n2")
      try await hosts.expect(tracker: "web", on: "n1", isUp: true, saying: "web runs here")
      try await hosts.expect("n1")

      let update = "docker service update --no-resolve-image web"
      let task = "$(docker ps --quiet --filter is-task=true --filter name=web)"
      try await expectMove(among: hosts, isPlanned: true) { _ in
        try hosts.run("\(update) --force --update-delay 5s", on: "n2")
      }
      try await hosts.expect("n1")
      try await expectMove(among: hosts, isPlanned: true) { try hosts.run("docker stop \(task)", on: $0) }
      try await expectMove(among: hosts, isPlanned: false) { try hosts.run("docker kill \(task)", on: $0) }
      let rebooted = try await expectMove(among: hosts, isPlanned: false) { try hosts.cutPower(of: $0) }
      try await hosts.restart(rebooted)
      try await hosts.expectReady(on: rebooted)
    }
  }
}
