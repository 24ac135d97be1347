import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// vipctl on a node of a real cluster, with the commands that an admin uses during an outage.
@Suite("vipctl on a running node", .runsClusters, .printsDaemonLogs)
struct CommandTests {
  private func withDocker(_ body: (Cluster, NodeProcess) async throws -> Void) async throws {
    // If its tracker fails, n1 has priority 120. That is above n3, so that only n2 takes over.
    let file = ClusterFile(trackers: ["docker": "process: dockerd, weight: -80"])
    try await Cluster.with(file, daemons: false) { cluster in
      // The processes must run before the daemons start, because those search again only after a second.
      let docker = try cluster.testbed.nodes.map { try $0.startProcess(named: "dockerd") }
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await body(cluster, docker[0])
    }
  }

  private func vipctl(_ arguments: String..., on node: String, of cluster: Cluster) throws -> CommandResult {
    try cluster[node].run(Programs.beside("vipctl"), arguments)
  }

  @Test("status prints a table, or the daemon's JSON object")
  func status() async throws {
    try await withDocker { cluster, _ in
      let table = try vipctl("status", "--details", on: "n2", of: cluster)
      #expect(table.status.isSuccess)
      for word in ["ingress", "10.0.10.39/24", "backup", "n1", "docker"] {
        #expect(table.output.contains(word), "\(table.output)")
      }
      let json = try vipctl("status", "--json", on: "n2", of: cluster)
      let status = try JSON.decode(NodeStatus.self, from: json.output.utf8)
      #expect(status.node == "n2" && status.virtualRouters.map(\.state) == [.backup])
      try cluster["n2"].perform("echo '127.0.0.1 n2.example' >>/run/hosts", "mount --bind /run/hosts /etc/hosts")
      let byName = try vipctl("status", "--url", "http://n2.example:9112", on: "n2", of: cluster)
      #expect(byName.output.contains("as n2 sees it"), "\(byName)")
      let overTCP = try vipctl("status", "--json", "--url", "http://127.0.0.1:9112", on: "n2", of: cluster)
      #expect(try JSON.decode(NodeStatus.self, from: overTCP.output.utf8).node == "n2")
    }
  }

  @Test("After a failure, probe exits with 1 and watch prints the transition")
  func failure() async throws {
    try await withDocker { cluster, dockerd in
      #expect(try vipctl("probe", on: "n1", of: cluster).status == .exited(0))
      let watch = try cluster["n2"].spawn(Programs.beside("vipctl"), ["watch", "--lines"])
      // `watch` shows only events that happen after it has connected, so this causes events until one appears.
      try await eventually("vipctl watch is connected") {
        try vipctl("reload", on: "n2", of: cluster).status.isSuccess && watch.log.contains(" applied: ")
      }
      dockerd.kill()
      try await cluster.holder(is: "n2")
      #expect(try vipctl("probe", on: "n1", of: cluster).status == .exited(1))
      try await eventually("vipctl watch prints the transition: \(watch.log)") { watch.log.contains("backup → active") }
    }
  }

  @Test("vipctl finds vipd at the socket that the cluster file names")
  func socketOfTheFile() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.write(cluster.fileText + "control: {socket: /run/other.sock}\n", toRun: "etc/vipd/vipd.yaml")
      try node.perform("mount -t overlay -o lowerdir=/run/etc:/etc overlay /etc")
      try node.spawn(Programs.beside("vipd"))
      try await cluster.wait(until: "vipctl shows the status") {
        try node.run(Programs.beside("vipctl"), ["status"]).output.contains("as n1 sees it")
      }
      // A mistake in another key does not hide the socket.
      try node.write(cluster.fileText + "control: {socket: /run/other.sock}\nbad: 1\n", toRun: "etc/vipd/vipd.yaml")
      let reload = try node.run(Programs.beside("vipctl"), ["reload"])
      #expect(reload.status == .exited(1) && reload.output.contains("unknown key 'bad'"), "\(reload)")
    }
  }

  @Test("status --details shows the failure and its weight, and history shows the transition")
  func trackersAndHistory() async throws {
    try await withDocker { cluster, dockerd in
      dockerd.kill()
      try await cluster.holder(is: "n2")
      let page = try vipctl("status", "--details", on: "n1", of: cluster)
      let row = try #require(page.output.split(separator: "\n").first { $0.hasPrefix("docker ") }, "\(page.output)")
      for word in ["process", "DOWN", "−80", "no running process"] { #expect(row.contains(word), "\(row)") }
      let table = try vipctl("status", "--json", on: "n1", of: cluster).output
      let trackers = try JSON.decode(NodeStatus.self, from: table.utf8).trackers
      #expect(trackers.map(\.name) == ["docker"] && trackers[0].weight == -80 && !trackers[0].up)

      let cause =
        "active → backup: n2 (10.0.10.32) won the election with priority 150; this node has 120 (200 − 80 docker);"
        + " cause: docker failed on n1: no running process"
      try await eventually("history shows the transitions of both nodes") {
        let history = try vipctl("history", "--details", on: "n1", of: cluster).output.split(separator: "\n")
        return history.contains { $0.contains(cause) }
          && history.contains { $0.contains("  n2: ") && $0.contains("backup → active") }
      }
      try await eventually("history shows the move, which n2 has recorded") {
        try vipctl("history", on: "n1", of: cluster).output.contains(/10\.0\.10\.39  n1 → n2 +docker failed on/)
      }
      let json = try vipctl("history", "--details", "--json", on: "n1", of: cluster).output
      let events = try json.split(separator: "\n").map { try JSON.decode(ControlEvent.self, from: $0.utf8) }
      let last = try #require(events.last { $0.node == nil })
      #expect(last.from == .active && last.to == .backup && last.virtualRouter == "ingress")
    }
  }

  @Test("If vipd is not running, status names the socket and probe exits with 2")
  func nobodyThere() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let status = try vipctl("status", on: "n1", of: cluster)
      #expect(!status.status.isSuccess)
      #expect(status.output.contains("/run/vipd/vipd.sock"), "\(status.output)")
      #expect(try vipctl("probe", on: "n1", of: cluster).status == .exited(2))
    }
  }
}
