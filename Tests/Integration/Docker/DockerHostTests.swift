import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Labels with a list of nodes, on real Docker engines: two hosts with Compose, and a Swarm with a worker.
@Suite("Labels on Compose hosts and workers", .secondTier, .runsClusters)
struct DockerHostTests {
  private static let nodes = ["n1", "n2"]
  private static let compose = "cd /run/app && docker-compose"
  private static let composeFile = """
    services:
      vipd:
        image: vipd
        command: [--nodes, "10.0.10.31,10.0.10.32", --labels, 10.0.10.48-10.0.10.49/24]
        network_mode: host
        cap_add: [NET_ADMIN]
        restart: always
        volumes: ["/var/run/docker.sock:/var/run/docker.sock", "./key:/run/secrets/vipd-key"]
      web:
        image: web
        ports: ["80:80"]
        restart: always
        labels: {vipd.address: 10.0.10.48, vipd.connections: keep, vipd.verify: "80"}
        healthcheck: {test: [CMD, traefik, healthcheck], interval: 1s}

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

  private func startCompose(on hosts: SwarmHosts, file: String = composeFile) async throws {
    for name in Self.nodes {
      try await hosts.startEngine(on: name)
      try hosts.makeWebImage("web", on: name)
      try hosts.testbed[name].write(file, toRun: "app/compose.yaml")
      try hosts.testbed[name].write(TestbedKey.text, toRun: "app/key")
      try hosts.run("\(Self.compose) up --detach", on: name)
    }
    try await hosts.expectReady()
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
        try hosts.status("n1").summary?.addresses.first?.state == .reachable
      }
      for command in ["up --detach --force-recreate web", "stop web", "rm --stop --force web", "down"] {
        let holder = try await expectMove(among: hosts, isPlanned: true) {
          try hosts.run("\(Self.compose) \(command)", on: $0)
        }
        try hosts.run("\(Self.compose) up --detach", on: holder)
      }
    }
  }

  @Test("With Compose, a killed container and a power cut move the address, whatever labels other containers have")
  func faultsWithCompose() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts)
      let forged = "LABEL vipd.address=10.0.10.48 com.docker.compose.service=web com.docker.swarm.service.name=web"
      try hosts.makeWebImage("impostor", on: "n1", with: forged)
      try hosts.run("docker run --detach impostor && \(Self.compose) run --detach web", on: "n1")
      try startContainerWithHugeLabel(on: "n1", among: hosts)

      try await expectMove(among: hosts, isPlanned: false) { try hosts.run("\(Self.compose) kill web", on: $0) }
      try hosts.run("docker rm --force huge && \(Self.compose) up --detach", on: "n1")
      let rebooted = try await expectMove(among: hosts, isPlanned: false) { try hosts.cutPower(of: $0) }
      try await hosts.restart(rebooted)
      try await hosts.expectReady(on: rebooted)
    }
  }

  @Test("With Docker's default timers, a starting container holds the address, and doctor names the timers")
  func updateOnBothHosts() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts, file: Self.composeFile.replacing(", interval: 1s", with: ""))
      let findings = try hosts.run("\(Self.compose) exec -T vipd vipctl doctor --json || true", on: "n1")
      #expect(findings.contains("to 3 min to notice a hang") && findings.contains("interval: 2s"), "\(findings)")
      // n1 is still starting when n2 is updated.
      for _ in Self.nodes {
        let holder = try #require(hosts.testbed.holders(of: SwarmHosts.address).first?.name)
        let client = try TrafficClient(
          from: hosts.testbed.client, to: SwarmHosts.address, period: .milliseconds(20), deadline: .seconds(10))
        try hosts.run("\(Self.compose) up --detach --force-recreate web", on: holder)
        try await client.waitForAnswer(from: holder == "n1" ? "n2" : "n1", for: .seconds(2))
        #expect(client.stop().failures == [:])
      }
    }
  }

  @Test("An unhealthy container ranks below a healthy one, and so does one whose dockerd hangs")
  func ranking() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts)
      let inContainer = "\(Self.compose) exec -T web busybox"
      try await hosts.expect("n1")
      try await expectMove(among: hosts, isPlanned: false) { try hosts.run("\(inContainer) touch /sick", on: $0) }
      try hosts.run("\(inContainer) touch /sick", on: "n2")
      try await hosts.expect(problem: "holds it, but its container is unhealthy")
      for name in Self.nodes { try hosts.run("\(inContainer) rm /sick", on: name) }
      try await hosts.expect("n1")

      defer { hosts.engines["n1"]?.process.resume() }
      try await expectMove(among: hosts, isPlanned: false) { hosts.engines[$0]?.process.suspend() }
      try await hosts.expect(problem: "the health of web is unknown")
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
      try hosts.makeWebImage("web", on: "n1")
      try host.write(Self.composeFile, toRun: "app/compose.yaml")
      try host.write(TestbedKey.text, toRun: "app/key")
      try hosts.run("\(Self.compose) up --detach", on: "n1")
      try await hosts.expect("n1")

      try hosts.run("kill $(cat /run/docker.pid)", on: "n1")
      #expect(try await activator.wait(within: DockerEngine.patience).isSuccess)
      guard hasLiveRestore else { return }
      try host.perform("rm /run/docker.sock")
      try await hosts.expect(problem: "restart vipd's container")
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

  @Test("The status explains a misspelled label, a port that is in use, and a port that is not published")
  func mistakes() async throws {
    try await withHosts { hosts in
      try await startCompose(on: hosts)
      for (options, problem) in [
        ("--label vipd.adress=10.0.10.49", "its label 'vipd.adress' has no effect (did you mean vipd.address?)"),
        ("--label vipd.address=10.0.10.49 --publish 80:80", "port is already allocated"),
        ("--label vipd.address=10.0.10.49 --publish 127.0.0.1:81:80", "it publishes no port on its virtual address"),
      ] {
        try hosts.run("docker run --detach --name second \(options) web || true", on: "n2")
        // Docker's errors are shown only on the Unix socket.
        let status = "docker exec $(docker ps --quiet --filter name=vipd) vipctl status || true"
        try await eventually(within: DockerEngine.patience, "the status says '\(problem)'") {
          try hosts.run(status, on: "n1").contains(problem)
        }
        try hosts.run("docker rm --force second", on: "n2")
      }
    }
  }

  @Test("A worker holds the address of a service whose containers have the label")
  func worker() async throws {
    try await withHosts { hosts in
      // n1, which the address prefers, is the worker.
      for name in ["n2", "n1"] {
        try await hosts.join(name, servesHTTP: false)
        try hosts.makeWebImage("web", on: name)
        try hosts.makeWebImage("impostor", on: name, with: "LABEL com.docker.swarm.service.name=web")
        try hosts.run("docker run --detach --name web.1.impostor impostor", on: name)
      }
      let services = """
        set -e; docker node demote n1
        docker service create --detach --name vipd --mode global --network host --cap-add NET_ADMIN --secret vipd-key \
        --mount type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock vipd --nodes 10.0.10.31,10.0.10.32 --labels 10.0.10.48/24
        docker service create --detach --no-resolve-image --name web --publish mode=host,target=80,published=80 \
        --label vipd.address=10.0.10.48 --container-label vipd.connections=keep web
        """
      try hosts.run(services, on: "n2")
      try await hosts.expect(
        problem: "the Swarm may run it only on n1, where its address cannot follow (a worker", on: "n2")
      let update = "docker service update --no-resolve-image web"
      try hosts.run("\(update) --replicas 2 --container-label-add vipd.address=10.0.10.48", on: "n2")
      try await hosts.expect("n1")
      try await eventually(within: DockerEngine.patience, "a container without a health check is not called healthy") {
        try hosts.status("n1").summary?.verdict.hasSuffix("is held (no health check)") == true
      }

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
