// The README's cluster with the real Traefik: the first tutorial, and the faults that its cluster file exists for.

import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The stack's health checks have real timeouts, and would count the load of other tests as failures. So this suite
/// runs alone.
@Suite("Three Swarm managers with Traefik", .secondTier, .failsOnCrashes, .needsNamespaces, .usesRealTime, .serialized)
struct TraefikTests {
  static let tutorial = "SwarmManagers.md"

  @Test("The tutorial works, and its cluster serves clients through updates and faults")
  func tutorialAndFaults() async throws {
    let page = try #require(try DocumentationPage.all().first { $0.name == Self.tutorial })
    try await withTaskExecutorPreference(OwnThreadExecutor()) {
      try await Testbed.with(PageReader.Environment.managers.layout) { testbed in
        let managers = try Managers(testbed: testbed, reader: PageReader(testbed, .managers))
        do {
          try await managers.follow(page)
        } catch {
          Issue.record(error, "\(managers.logs)")
        }
      }
    }
  }

  @Test("Traefik accepts the tutorial's traefik.yml, and the tutorial's flags are those of the example")
  func ownTraefik() async throws {
    let stack = try DocumentationPage.example("traefik-stack.yaml")
    for line in try DocumentationPage.block(of: Self.tutorial, with: "stop_grace_period").split(separator: "\n") {
      #expect(stack.contains(line))
    }
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      try node.write(DocumentationPage.block(of: Self.tutorial, with: "entryPoints:"), toRun: "traefik.yml")
      let program = try PageReader.traefik()
      let traefik = try node.spawn("sh", ["-c", "cd /run && exec '\(program)'"])
      try await eventually("the health check passes: \(traefik.log)") {
        let check = "'\(program)' healthcheck --ping.entrypoint=web --entrypoints.web.address=:80"
        return try node.shell("cd /run && \(check)").hasPrefix("OK")
      }
      traefik.terminate()
      try await eventually("Traefik still responds while it stops") {
        try node.shell("curl -si 127.0.0.1/ping").contains(" 503 ")
      }
    }
  }

  @Test("If Traefik redirects /ping, the settings to which the doctor points make Traefik answer it")
  func redirectedPing() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      func start(adding flags: [String], until response: String) async throws -> NodeProcess {
        let entryPoints = [
          "web.address=:80", "websecure.address=:443", "web.http.redirections.entrypoint.to=websecure",
        ]
        let traefik = try node.spawn(PageReader.traefik(), entryPoints.map { "--entrypoints.\($0)" } + flags)
        try await eventually("Traefik responds with \(response): \(traefik.log)") {
          try node.shell("curl -si 127.0.0.1/ping").contains(response)
        }
        return traefik
      }
      func advice() throws -> [String] {
        let examination = try DoctorTestbed(testbed: testbed).examine(
          "n1", ["--listen", "0", "--config", "/run/vipd.yaml"])
        return examination.findings.filter { $0.subject == "http" }.compactMap(\.fix.advice)
      }
      let options = "10.0.10.39/24 --nodes n1=10.0.10.31 --check http://127.0.0.1/ping --directory /run"
      try node.perform("'\(Programs.beside("vipctl"))' init \(options)")

      let traefik = try await start(adding: [], until: "301 Moved")
      let pointer = try #require(
        advice().first?.firstMatch(of: /under "(.*)" in the tutorial \/usr\/share\/doc\/vipd\/tutorials\/(\S+);/))
      let page = try #require(DocumentationPage.all().first { $0.name == pointer.2 })
      let section = try #require(page.text.split(separator: "\n#").first { $0.contains("# \(pointer.1)\n") })
      let flags = section.matches(of: /\n +- (--\S+)/).map { String($0.1) }
      traefik.kill()
      traefik.waitBlocking()
      _ = try await start(adding: flags, until: "200 OK")
      #expect(try advice().isEmpty)
    }
  }
}

private struct Managers {
  private static let address = "192.168.20.39"

  let testbed: Testbed
  let reader: PageReader

  /// Types the page's commands, with a client during the planned events. The faults come before the page's variant.
  func follow(_ page: DocumentationPage) async throws {
    try await reader.prepare()
    let phone = try AlertReceiver(on: testbed.client)
    var landmarks = 0
    for command in page.commands {
      if command.text.contains("connections: keep") {
        #expect(landmarks == 0, "the optional step must precede the faults, which expect connections to survive")
        landmarks += 1
        try await reader.type(command, of: page)
      } else if command.text.hasPrefix("systemctl stop docker") {
        landmarks += 1
        try keepApplicationOffHolder()
        try await expectNoLoss("Docker stops", cutsOverlay: true) { try await reader.type(command, of: page) }
      } else if command.text == "systemctl start docker" {
        landmarks += 1
        try await reader.type(command, of: page)
        try await awaitReturnToSwarm()
      } else if command.text.hasPrefix("docker service update") {
        landmarks += 1
        try await expectNoLoss("Traefik is updated") { try await reader.type(command, of: page) }
      } else if command.text.contains("https://ntfy.sh") {
        landmarks += 1
        var local = command
        local.text.replace("https://ntfy.sh", with: "http://192.168.20.250:81")
        try await reader.type(local, of: page)
      } else if command.text.hasPrefix("sed ") {
        landmarks += 1
        try await eventually(within: .seconds(90), "the first alert arrives, not \(phone.messages)") {
          phone.messages.contains("/my-cluster swarm-prod: OK. 192.168.20.39 is on swarm1. Reported by swarm1.")
        }
        try await injectFaults()
        try await reader.type(command, of: page)
        // These hosts have no systemd, so the first check that runs as root needs a restart.
        let edited = try reader.require("base64 -w 0 new.yaml", on: command.host)
        for node in testbed.nodes {
          try reader.require("echo \(edited) | base64 -d >/etc/vipd/vipd.yaml; systemctl restart vipd", on: node.name)
        }
      } else {
        try await reader.type(command, of: page)
      }
    }
    #expect(landmarks == 6, "the page no longer has the commands that this test looks for")
  }

  /// Then requests cross the overlay network, and a stop of swarm1 ends no backend.
  private func keepApplicationOffHolder() throws {
    try reader.require("docker service update --quiet --constraint-add node.hostname!=swarm1 web_whoami", on: "swarm2")
  }

  /// Waits until swarm1 runs Traefik again. If dockerd has returned just as its heartbeat expired, the Swarm lists the
  /// manager as Down for good. Only in that state, this restarts Docker once, as Troubleshooting.md advises.
  private func awaitReturnToSwarm() async throws {
    let query = "timeout 5 docker node ls --filter name=swarm1 --format '{{.Status}} {{.ManagerStatus}}'"
    var lastOtherState = ContinuousClock.now
    var isStuck = false
    try await eventually(within: DockerEngine.patience, "swarm1 runs Traefik, or stays Down") {
      let state = try testbed["swarm2"].shell(query)
      if !["Down Reachable\n", "Down Leader\n"].contains(state) { lastOtherState = .now }
      isStuck = .now - lastOtherState > .seconds(60)
      let ping = try testbed["swarm1"].shell("curl --silent --max-time 2 127.0.0.1/ping")
      return isStuck || (state.hasPrefix("Ready") && ping == "OK")
    }
    guard isStuck else { return }
    print("swarm1 has been Down for a minute although its dockerd runs: restarting Docker")
    try reader.require("systemctl restart docker", on: "swarm1")
  }

  private func injectFaults() async throws {
    try await expectNoLoss("the holder shuts down", cutsOverlay: true) {
      try reader.require("systemctl stop vipd & systemctl stop docker; wait", on: "swarm1")
    }
    try await expectNoLoss("it boots, and takes the address back") {
      try reader.require("systemctl start docker; systemctl start vipd", on: "swarm1")
      try await awaitReturnToSwarm()
      try await awaitStatus(saying: "OK", "main swarm1")
    }

    try await expectFailover(because: "swarm1 was demoted") {
      try testbed["swarm1"].perform("sysctl -qw net.ipv4.ip_forward=0")
    }
    try reader.require("sysctl -qw net.ipv4.ip_forward=1; vipctl resume", on: "swarm1")
    try await awaitStatus(saying: "OK", "main swarm1")

    try await expectFailover(because: "failed on swarm1") { try testbed["swarm1"].perform("pkill -KILL -x traefik") }
    try await awaitStatus(saying: "OK", "main swarm1")

    try await rejoinLate()
    try await cutOverlay()

    // The Traefik beside a hung dockerd still responds to /ping, but keeps the routes to the old containers.
    try await expectFailover(because: "dockerd has not responded") {
      try await testbed["swarm1"].freeze("^dockerd$")
      try await eventually(within: DockerEngine.patience, "the Swarm has a leader") {
        try testbed["swarm2"].run("timeout", ["5", "docker", "node", "ls"]).status.isSuccess
      }
      try reader.require("docker service update --quiet --force web_whoami", on: "swarm2")
    }
    try testbed["swarm1"].thaw()
  }

  /// As after a power cut, swarm1 gets its tasks from another manager while its own Raft is still away. Its Traefik
  /// then passes /ping, but cannot list the services.
  private func rejoinLate() async throws {
    let others = ["swarm2", "swarm3"].map { testbed[$0] }
    let rule = "chain out { type filter hook output priority 0; ip daddr 192.168.20.31 tcp dport 2377 drop; }"
    try reader.require("systemctl stop docker", on: "swarm1")
    try reader.require("sed -i s/192.168.20.31/192.168.20.32/ /run/docker-data/swarm/state.json", on: "swarm1")
    for node in others { try node.require("nft", ["table ip late { \(rule); }"]) }
    let client = try await ProxyClient(on: testbed.client, to: Self.address)
    try reader.require("systemctl start docker", on: "swarm1")
    try await Task.sleep(for: .seconds(35))
    print("before it has rejoined: \(try reader.require("vipctl status; curl -s 127.0.0.1; true", on: "swarm1"))")
    #expect(!testbed["swarm1"].holds(Self.address))
    #expect(client.failures.isEmpty, "\(logs)")

    for node in others { try node.perform("nft delete table ip late") }
    try await awaitReturnToSwarm()
    try await awaitStatus(saying: "OK", "main swarm1")
    try await client.awaitService()
    _ = try await client.finish()
    // Traefik's random backoff can outlast the failback delay, and it responds with 404 until then. See Limits.md.
    let failures = client.failures.split(separator: "\n")
    #expect(failures.allSatisfy { $0.contains("404 page not found") }, "\(client.failures)\n\(logs)")
  }

  /// Follows the recipe in HealthChecks.md, and drops the holder's VXLAN packets.
  private func cutOverlay() async throws {
    let guide = "HealthChecks.md"
    let labels = try DocumentationPage.block(of: guide, with: "routers.overlay").matches(of: /(\S+): "?([^"\n]+)/)
    let options = labels.map { "--label-add '\($0.1)=\($0.2)'" }.joined(separator: " ")
    try reader.require("docker service update --detach \(options) web_traefik", on: "swarm2")
    let original = try reader.require("cat /etc/vipd/vipd.yaml", on: "swarm1")
    let tracker = try DocumentationPage.block(of: guide, with: "check-overlay]").replacing(
      "/usr/local/bin", with: "/run")
    for node in testbed.nodes {
      try node.install(DocumentationPage.block(of: guide, with: "responses="), as: "check-overlay")
      try await eventually(within: .seconds(120), "the route works on \(node.name)") {
        try node.shell("/run/check-overlay").hasPrefix("9 of 9")
      }
    }
    try reload(
      original.replacing("trackers:\n", with: "trackers:\n" + tracker).replacing("track: [", with: "track: [overlay, "))
    try await awaitStatus(saying: "OK", "main swarm1")
    // Any other request shifts Traefik's rotation, on which the check must not depend.
    try reader.require("curl --silent --insecure https://127.0.0.1/overlay", on: "swarm1")
    try await expectFailover(because: "overlay fails") { try testbed["swarm1"].filterInput("udp dport 4789 drop") }
    try testbed["swarm1"].openInput()
    try reload(original)
    // The failures so far have prolonged the failback delay, which a restart resets.
    try reader.require("systemctl restart vipd", on: "swarm1")
    try await awaitStatus(saying: "OK", "main swarm1")
  }

  private func reload(_ file: String) throws {
    for node in testbed.nodes {
      try node.require("sh", ["-c", "cat >/etc/vipd/vipd.yaml"], input: file)
      try reader.require("vipctl reload", on: node.name)
    }
  }

  /// - Parameter cutsOverlay: whether dockerd stops. It leaves the overlay network before it stops its containers, so
  ///   streams from other nodes no longer reach Traefik, with or without vipd.
  private func expectNoLoss(_ event: String, cutsOverlay: Bool = false, _ happen: () async throws -> Void) async throws
  {
    let client = try await ProxyClient(on: testbed.client, to: Self.address)
    try await happen()
    try await client.awaitService()
    var losses = try await client.finish()
    if cutsOverlay { losses.streams = 0 }
    #expect(losses == ProxyClient.Losses(), "\(event):\n\(client.failures)\n\(logs)")
  }

  private func expectFailover(because cause: String, _ happen: () async throws -> Void) async throws {
    let client = try await ProxyClient(on: testbed.client, to: Self.address)
    try await happen()
    try await awaitStatus(saying: "WARNING", "main swarm2", cause)
    try await client.awaitService()
    print("\(cause): \(try await client.finish())")
  }

  private func awaitStatus(saying texts: String...) async throws {
    var status = ""
    try await eventually(within: .seconds(120), "the status says \(texts), not \(status)") {
      status = try reader.require("vipctl status", on: "swarm3").split(whereSeparator: \.isWhitespace).joined(
        separator: " ")
      return texts.allSatisfy(status.contains)
    }
  }

  var logs: String {
    let script = """
      tail -n 25 /run/vipd.log /run/docker.log
      timeout 5 sh -c 'docker logs --tail 5 $(docker ps -lqf name=traefik); docker node ls; docker service ps web_traefik'
      """
    return testbed.nodes.map { "\($0.name):\n\((try? $0.shell(script)) ?? "")" }.joined()
  }
}
