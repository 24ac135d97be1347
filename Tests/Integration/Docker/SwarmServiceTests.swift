import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// vipd as a service of a real Docker Swarm: the example's stack, and managers that fail or leave.
@Suite("vipd as a Swarm service", .secondTier, .runsClusters)
struct SwarmServiceTests {
  private static let managers = ["n1", "n2", "n3"]
  private static let fourManagers = managers + ["n4"]
  private static let onManagers = "--constraint node.role==manager"
  private static let options = "\(onManagers) --cap-add NET_ADMIN"

  /// A cluster file. Several dockerds on a busy machine may need seconds to respond.
  private static func file(nodes: [String], check: String = "docker: {service: proxy}") -> String {
    let entries = zip(nodes, 31...).map { name, number in "{name: \(name), address: 10.0.10.\(number)}" }
    return """
      cluster: swarm
      nodes: [\(entries.joined(separator: ", "))]
      trackers:
        service: {\(check), timeout: 5s}
        membership: {swarm: on}
      virtual_routers:
        - {name: ingress, vrid: 48, addresses: [10.0.10.48/24], track: [service, membership], connections: keep}

      """
  }

  /// It exists only for the tracker. The hosts themselves answer the clients.
  private static let proxy = """
    docker service create --name proxy --mode global \
    --no-healthcheck --stop-grace-period 2s --entrypoint /bin/sleep vipd 9999
    """

  /// Runs the doctor in the container, and succeeds also if it finds warnings.
  private static let doctor =
    "docker exec $(docker ps --quiet --filter 'name=^vipd\\.') vipctl doctor --listen 0 --memory 0 || test $? = 2"

  /// The start of a command that creates a service with busybox.
  private static let create =
    "docker service create --detach --no-healthcheck --entrypoint /busybox --stop-grace-period 2s --restart-delay 1s"
    + " --mount type=bind,src=$(which busybox),dst=/busybox --replicas-max-per-node 1"

  /// From the documentation. They include the volume for the history.
  private static func strictOptions() throws -> String {
    let page = try #require(try DocumentationPage.all().first { $0.name == "Container.md" })
    return String(try #require(page.text.firstMatch(of: /(?s)(--read-only.*?)--mount type=bind/)).output.1)
  }

  @Test("The documented updates of a service without a stack replace its image, and its key twice")
  func documentedUpdates() async throws {
    let page = try #require(try DocumentationPage.all().first { $0.name == "Container.md" })
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let swarm = SwarmHosts(testbed)
      try await swarm.join("n1")
      try swarm.createService(file: Self.file(nodes: ["n1"]), options: Self.options, on: "n1")
      try await swarm.expect("n1")
      try swarm.loadImage(on: "n1")
      for round in 2...3 {
        try swarm.run("openssl rand -hex 32 | tee /run/key | docker secret create vipd-key-\(round) -", on: "n1")
      }
      let container = "$(docker ps --quiet)"
      let newImage = try swarm.run("docker image inspect --format {{.Id}} vipd", on: "n1")
      for command in page.text.split(separator: "\n") where command.hasPrefix("docker service update") {
        try swarm.run(String(command), on: "n1")
        try await swarm.expectCompletedUpdate(of: "vipd", on: "n1")
        #expect(try swarm.run("docker inspect --format {{.Image}} \(container)", on: "n1") == newImage)
      }
      try swarm.run("docker exec \(container) cat /run/secrets/vipd-key | cmp - /run/key", on: "n1")
    }
  }

  @Test("The service keeps the address on a manager while managers come and go")
  func life() async throws {
    let testbed = try Testbed(.lan(nodes: 4))
    defer { testbed.close() }
    let swarm = SwarmHosts(testbed)
    do {
      for node in ["n1", "n2", "n3"] { try await swarm.join(node) }
      try swarm.run(Self.proxy, on: "n1")
      try swarm.createService(file: Self.file(nodes: Self.fourManagers), options: Self.options, on: "n1")
      try await swarm.holds("n1", nodes: Self.fourManagers, on: Self.managers)
      try await addFourthManager(swarm)
      try await swarm.expectReady(on: "n2")
      try expectHealthyStatus(swarm)
      try expectChecksCannotReadKey(swarm)
      try await expectQuietStart(swarm)
      try expectDoctorFindsOverlappingNetwork(swarm)
      try expectSecondVipdIsRefused(swarm)

      let client = try TrafficClient(
        from: testbed.client, to: "10.0.10.48", period: .milliseconds(10), deadline: .seconds(10))
      // The old holder serves until the next one takes over.
      try swarm.run("docker node demote n1", on: "n2")
      try await swarm.holds("n2", nodes: Self.fourManagers, on: ["n2", "n3", "n4"])
      let record = client.stop()
      // On a busy machine, another node may answer for a moment between the two.
      #expect(
        record.failures == [:] && record.responders.first == "n1" && record.responders.last == "n2",
        "\(record.outages)\n\(swarm.logs)")

      try await stopEnginesUntilQuorumIsLost(swarm)
    } catch {
      Issue.record(error, "\(swarm.logs)")
    }
  }

  @Test("The stack file deploys and updates vipd's cluster file, also if the Swarm has its own network")
  func stack() async throws {
    let testbed = try Testbed(.lanAndSwarmNetwork(nodes: 2))
    defer { testbed.close() }
    let swarm = SwarmHosts(testbed)
    let file = """
      cluster: swarm-prod
      nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
      trackers:
        engine: {process: dockerd, weight: 1}
        swarm: {swarm: on, weight: -100}
        single: {docker: {service: app_single}}
        short: {docker: {service: single}}
      virtual_routers:
        - {name: ingress, vrid: 12, addresses: [10.0.10.48/24], track: [engine, swarm]}
        - {name: other, vrid: 13, addresses: [10.0.10.40/24], track: [single, short]}

      """
    do {
      for node in ["n1", "n2"] { try await swarm.join(node) }
      try testbed["n1"].write(file, toRun: "stack/vipd.yaml")
      try swarm.run(
        "cp \(SwarmHosts.root)/Packaging/examples/vipd-stack.yaml /run/stack/ && cd /run/stack"
          + " && docker stack deploy --resolve-image never --compose-file vipd-stack.yaml vipd", on: "n1")
      try await swarm.holds("n1", nodes: ["n1", "n2"])
      let log = try swarm.run("docker logs $(docker ps --quiet --filter name=vipd_vipd) 2>&1", on: "n1")
      #expect(log.contains("tracker engine: sees only the processes of vipd's container"), "\(log)")
      try await explainsMissingContainers(swarm)
      try await updateStack(swarm, from: file)
      // All managers lose power, and return. Docker starts vipd when the Swarm has a leader again.
      for node in ["n1", "n2"] { try swarm.cutPower(of: node) }
      for node in ["n1", "n2"] { try await swarm.restart(node) }
      try await swarm.holds("n1", nodes: ["n1", "n2"])
      try swarm.run("docker stack rm vipd", on: "n1")
      try await eventually(within: DockerEngine.patience, "no node has the address") {
        testbed.holders(of: "10.0.10.48").isEmpty
      }
    } catch {
      Issue.record(error, "\(swarm.logs)")
    }
  }

  /// Deploys an edited cluster file, a new image tag, and a secret with a second key, with the tutorial's command.
  private func updateStack(_ swarm: SwarmHosts, from file: String) async throws {
    try swarm.testbed["n1"].write(
      file.replacing("vrid: 12,", with: "vrid: 12, interval: 2s,"), toRun: "stack/vipd.yaml")
    for node in ["n1", "n2"] { try swarm.run("docker tag vipd vipd:next", on: node) }
    let keys = "\(TestbedKey.text)\n\(String(repeating: "c3", count: 32))\n"
    try swarm.testbed["n1"].write(keys, toRun: "stack/keys")
    try swarm.run("docker secret create vipd-key-2 /run/stack/keys", on: "n1")
    let edits = "s/image: vipd/&:next/; s/vipd-key: {external: true/&, name: vipd-key-2/"
    try swarm.run("sed -i '\(edits)' /run/stack/vipd-stack.yaml", on: "n1")
    let deploy = try DocumentationPage.block(of: "Container.md", with: "REVISION=")
    try swarm.run("cd /run/stack && \(deploy)", on: "n1")
    try await swarm.expectCompletedUpdate(of: "vipd_vipd", on: "n1")
    try await swarm.holds("n1", nodes: ["n1", "n2"])
    #expect(try swarm.status("n1").virtualRouters.first?.interval == .seconds(2))
    let container = "$(docker ps --quiet --filter name=vipd_vipd)"
    #expect(try swarm.run("docker inspect --format '{{.Config.Image}}' \(container)", on: "n1").contains("vipd:next"))
    #expect(try swarm.run("docker exec \(container) sh -c 'cat /run/secrets/vipd-key'", on: "n1").contains("c3c3"))
  }

  /// One tracker has a service that runs only on n1, and the other one lacks the name of the stack.
  private func explainsMissingContainers(_ swarm: SwarmHosts) async throws {
    try swarm.run(
      "docker service create --detach --name app_single --constraint node.hostname==n1 --no-healthcheck --stop-grace-period 0s"
        + " --container-label org.opencontainers.image.title=app --entrypoint /bin/sleep vipd 9999", on: "n1")
    var page = ""
    try await eventually(
      within: DockerEngine.patience, "the status suggests the name, and has no other warning: \(page)"
    ) {
      page = try swarm.run("\(Self.vipctl()) status", on: "n2").split(whereSeparator: \.isWhitespace).joined(
        separator: " ")
      return page.contains("n1 and n2: short fails: the Swarm has no service single; did you mean app_single?")
        && page.contains("n2, not ready: single runs on other nodes") && !page.contains("single fails")
    }
    try swarm.run("docker service rm app_single", on: "n1")
  }

  /// What the documentation's alias stands for.
  private static func vipctl() throws -> String {
    let alias = try DocumentationPage.block(of: "Container.md", with: "alias vipctl=")
    return String(try #require(alias.firstMatch(of: /'(.*)'/)).output.1)
  }

  @Test("Planned events of the Swarm cost a client nothing, and none leaves an address behind")
  func events() async throws {
    let testbed = try Testbed(.lan())
    defer { testbed.close() }
    let swarm = SwarmHosts(testbed)
    do {
      for node in Self.managers { try await swarm.join(node) }
      let options = try Self.strictOptions() + Self.onManagers
      try swarm.createService(file: Self.file(nodes: Self.managers), options: options, on: "n1")
      try swarm.run(Self.proxy, on: "n1")
      try await swarm.holds("n1", nodes: Self.managers)
      try await swarm.expectReady()

      try await keepsConnection(swarm)

      let client = try TrafficClient(
        from: testbed.client, to: "10.0.10.48", period: .milliseconds(10), deadline: .seconds(10))
      try swarm.run("docker node update --availability drain n1", on: "n2")
      try await swarm.holds("n2", nodes: Self.managers, on: ["n2", "n3"])
      try swarm.run("docker node update --availability active n1", on: "n2")
      try await swarm.holds("n1", nodes: Self.managers)
      try await swarm.expectReady()
      // Waits until each node has a new container.
      try swarm.run("docker service update --force vipd", on: "n2")
      let record = client.stop()
      #expect(record.failures == [:], "\(record.outages)\n\(swarm.logs)")
      try expectHistoryOfEarlierContainers(swarm)
      try await killAndRestartEngineOfHolder(swarm)
      try await swarm.holds("n1", nodes: Self.managers)

      // vipd is killed, and the kernel removes the address.
      try swarm.run("docker swarm leave --force", on: "n1")
      try await swarm.holds("n2", nodes: Self.managers, on: ["n2", "n3"])
      try await eventually(within: DockerEngine.patience, "the service is removed") {
        (try? swarm.run("docker service rm vipd", on: "n2")) != nil
      }
      try await eventually(within: DockerEngine.patience, "no node has the address") {
        testbed.holders(of: "10.0.10.48").isEmpty
      }
    } catch {
      Issue.record(error, "\(swarm.logs)")
    }
  }

  @Test("The address follows a service's containers, also without a quorum")
  func followsContainers() async throws {
    let testbed = try Testbed(.lan())
    defer { testbed.close() }
    let swarm = SwarmHosts(testbed)
    do {
      for node in ["n1", "n2", "n3"] { try await swarm.join(node) }
      let file = Self.file(nodes: Self.managers, check: "docker: {service: who}, weight: 0")
      try swarm.createService(file: file, options: Self.options, on: "n1")
      try await deployServiceThatSeesClientAddress(swarm)
      try await pauseContainerOfHolder(swarm)
      try await cutHolderOffFromSwarm(swarm)
      try await expectFailoverWithoutQuorum(swarm)
    } catch {
      Issue.record(error, "\(swarm.logs)")
    }
  }

  /// A connection to a port with `mode=host` outlives a drain, with the capabilities that the service has.
  private func keepsConnection(_ swarm: SwarmHosts) async throws {
    try swarm.run(
      "docker service create --detach --name echo --constraint node.hostname==n1 --no-healthcheck --entrypoint /busybox"
        + " --mount type=bind,src=$(which busybox),dst=/busybox --publish mode=host,target=7,published=7"
        + " --stop-grace-period 0s vipd nc -ll -p 7 -e /busybox cat", on: "n1")
    var open: OpenConnection?
    try await eventually(within: DockerEngine.patience, "the container answers") {
      open = try swarm.testbed.client.living().inNetwork { try? OpenConnection(to: "10.0.10.48", port: 7, timeout: 15) }
      return open?.exchange([1], expecting: 1) == [1]
    }
    let vipctl = "docker exec $(docker ps --quiet --filter 'name=^vipd\\.') vipctl"
    #expect(try swarm.run("! \(vipctl) drain --wait 3s", on: "n1").contains("1 connection left after 3 s"))
    #expect(open?.exchange([2], expecting: 1) == [2])
    try swarm.run("docker service rm echo && \(vipctl) resume", on: "n1")
    try await swarm.holds("n1", nodes: ["n1", "n2", "n3"])
  }

  // MARK: Steps

  private func expectHealthyStatus(_ swarm: SwarmHosts) throws {
    let page = try swarm.run("docker exec $(docker ps --quiet --filter 'name=^vipd\\.') vipctl status", on: "n2")
    #expect(
      page.contains("swarm: OK, 10.0.10.48 passes its checks  (as n2 sees it)")
        && page.contains("10.0.10.48  ingress  n1 "),
      "\(page)")
  }

  private func expectChecksCannotReadKey(_ swarm: SwarmHosts) throws {
    let theft =
      "docker exec --user vipd-checks:vipd $(docker ps --quiet --filter 'name=^vipd\\.') cat /run/secrets/vipd-key"
    #expect(try swarm.testbed["n2"].shell(theft).contains("Permission denied"))
  }

  private func expectQuietStart(_ swarm: SwarmHosts) async throws {
    let history = try swarm.run(
      "docker exec $(docker ps --quiet --filter 'name=^vipd\\.') vipctl history --json", on: "n2")
    let entries = try HistoryEntry.decodeLines(history).filter { $0.hasStandby == nil }
    #expect(entries.count <= 2, "one holder, and one move at most: \(history)")
    // On a busy machine, two nodes may have held the address for a moment at the start.
    try await eventually(within: DockerEngine.patience, "no other host claims the address") {
      (try? swarm.status("n1"))?.addressConflicts.isEmpty == true
    }
  }

  private func expectDoctorFindsOverlappingNetwork(_ swarm: SwarmHosts) throws {
    // Docker's address pool includes this LAN, which is a problem only when a network uses it.
    let before = try swarm.run(Self.doctor, on: "n1")
    #expect(before.contains("/etc/vipd/vipd.yaml: ") && !before.contains("which includes"), "\(before)")
    try swarm.run("docker network create --driver overlay --subnet 10.0.10.32/27 overlapping", on: "n1")
    #expect(try swarm.run(Self.doctor, on: "n1").contains("it uses 10.0.10.32/27, which includes 10.0.10.48"))
  }

  private func expectSecondVipdIsRefused(_ swarm: SwarmHosts) throws {
    let run = "docker run --rm --network host --cap-add NET_ADMIN --volume /run/vipd.yaml:/etc/vipd/vipd.yaml vipd"
    let second = try swarm.testbed["n1"].run("sh", ["-c", "\(run) 2>&1"])
    #expect(second.status == .exited(78) && second.output.contains("another vipd runs on this host"), "\(second)")
  }

  private func addFourthManager(_ swarm: SwarmHosts) async throws {
    try await swarm.join("n4", hasImage: false)
    try await eventually(within: DockerEngine.patience, "n1 misses the vipd of n4") {
      try swarm.run("docker exec $(docker ps --quiet --filter 'name=^vipd\\.') vipctl status || true", on: "n1")
        .contains("n4: no vipd messages have arrived")
    }
    let advice = try swarm.run(Self.doctor + " || true", on: "n1")
    #expect(advice.contains("# on n4:\n        docker node ps --no-trunc"), "\(advice)")
    #expect(try swarm.run("docker node ps --no-trunc", on: "n4").contains("vipd."))
    try swarm.loadImage(on: "n4")
    try await swarm.holds("n1", nodes: Self.fourManagers)
  }

  private func stopEnginesUntilQuorumIsLost(_ swarm: SwarmHosts) async throws {
    // Its containers get SIGTERM, and no other dockerd can start one there.
    swarm.engines["n2"]?.process.terminate()
    try await swarm.holds("n3", nodes: Self.fourManagers, on: ["n3", "n4"])
    // One of three managers is left.
    swarm.engines["n4"]?.process.kill()
    try await swarm.engines["n4"]?.process.wait()
    try await eventually(within: DockerEngine.patience, "the Swarm has no leader") {
      (try? swarm.run("timeout 10 docker node ls", on: "n3")) == nil
    }
    try await swarm.holds("n3", nodes: Self.fourManagers, on: ["n3"])
  }

  private func expectHistoryOfEarlierContainers(_ swarm: SwarmHosts) throws {
    // The volume has the history of earlier containers.
    let command = "docker exec $(docker ps --quiet --filter 'name=^vipd\\.') vipctl history --details"
    let history = try swarm.run(command, on: "n1")
    #expect(
      history.split(separator: "\n").count { $0.contains("  ingress: initialize → backup") } > 1, "\(history)")
  }

  private func killAndRestartEngineOfHolder(_ swarm: SwarmHosts) async throws {
    // vipd continues to run without dockerd, but its health check fails.
    try await swarm.holds("n1", nodes: Self.managers)
    swarm.engines["n1"]?.process.kill()
    try await swarm.holds("n2", nodes: Self.managers)
    try await swarm.restart("n1")
  }

  private func deployServiceThatSeesClientAddress(_ swarm: SwarmHosts) async throws {
    try swarm.run(
      "\(Self.create) --name who --replicas 2 --constraint node.hostname!=n3"
        + " --publish mode=host,target=7,published=7 vipd nc -ll -p 7 -e /busybox netstat -tn", on: "n1")
    try await swarm.expect("n1")
    let seen = try swarm.testbed.client.shell("sleep 1 | busybox nc 10.0.10.48 7")
    #expect(
      seen.contains("\(swarm.testbed.client.layout.interfaces[0].addresses[0].prefix { $0 != "/" }):"),
      "the client's own address")
  }

  private func pauseContainerOfHolder(_ swarm: SwarmHosts) async throws {
    try swarm.run("docker pause $(docker ps --quiet --filter name=who)", on: "n1")
    try await swarm.expect("n2")
    try swarm.run("docker unpause $(docker ps --quiet --filter name=who)", on: "n1")
  }

  private func cutHolderOffFromSwarm(_ swarm: SwarmHosts) async throws {
    // The holder drops out of the Swarm, and its container stays healthy.
    try await swarm.expect("n1")
    try swarm.run(
      "iptables -I INPUT -p tcp --dport 2377 -j DROP; iptables -I OUTPUT -p tcp --dport 2377 -j DROP", on: "n1")
    try await swarm.expect("n2")
  }

  private func expectFailoverWithoutQuorum(_ swarm: SwarmHosts) async throws {
    // No manager has a quorum now.
    try swarm.testbed.killHost(swarm.testbed["n3"])
    try swarm.run("docker kill $(docker ps --quiet --filter name=who)", on: "n2")
    try await swarm.expect("n1")
  }
}
