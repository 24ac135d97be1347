import Glibc
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Reloads: vipd applies what has changed in the file and leaves the rest alone. An invalid file changes nothing.
@Suite("Reload", .secondTier, .runsClusters, .printsDaemonLogs)
struct ReloadTests {
  @Test("The same file changes nothing", arguments: Cluster.ReloadTrigger.allCases)
  func unchanged(trigger: Cluster.ReloadTrigger) async throws {
    try await Cluster.with(ClusterFile(trackers: ["docker": "process: dockerd, weight: -120"])) { cluster in
      for node in cluster.testbed.nodes { try node.startProcess(named: "dockerd") }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      let before = try cluster.testbed.nodes.map { try cluster.router(on: $0.name) }
      try await cluster.reloadAll(by: trigger)
      let after = try cluster.testbed.nodes.map { try cluster.router(on: $0.name) }
      #expect(after.map(\.transitions) == before.map(\.transitions))
      #expect(zip(before, after).allSatisfy { $0.since <= $1.since })
      try await cluster.wait(until: "n1 logs the reload") {
        try cluster.daemon("n1").log.contains("no virtual router changed")
      }
      #expect(watch.holdings(of: Cluster.address).map(\.node) == ["n1"], "the kernel kept the address")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      cluster.expectUndisturbed(client)
    }
  }

  @Test("A virtual router is added, and removed again, while another one keeps its address")
  func routers() async throws {
    var two = ClusterFile()
    two.routers.append(ClusterFile.Router(name: "second", vrid: 13, addresses: ["10.0.10.50/24"]))
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let transitions = try cluster.router(on: "n1").transitions
      let client = try await cluster.client()
      try cluster.write(two)
      try await cluster.reloadAll()
      try await cluster.holder(of: "second", is: "n1")
      try cluster.write(ClusterFile())
      try await cluster.reloadAll()
      try await cluster.wait(until: "its address is gone") { cluster.testbed.holders(of: "10.0.10.50").isEmpty }
      #expect(try cluster.status("n1").virtualRouters.map(\.name) == ["ingress"])
      #expect(try cluster.router(on: "n1").transitions == transitions)
      cluster.expectUndisturbed(client)
    }
  }

  @Test("A reload that changes a name and a VRID together is refused, and the steps that it names cost no request")
  func nameAndVRID() async throws {
    var renamed = ClusterFile()
    renamed.routers[0].name = "web"
    var new = renamed
    new.routers[0].vrid = 13
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      try cluster.write(new)
      let refusal = try cluster.vipctl("reload", on: "n1")
      #expect(refusal.status == .exited(1) && refusal.output.contains("change only the name"), "\(refusal)")
      for file in [renamed, new] {
        try cluster.write(file)
        try await cluster.reloadAll()
        try await cluster.holder(of: "web", is: "n1")
      }
      cluster.expectUndisturbed(client)
    }
  }

  @Test("A reload that gives an address to another virtual router is refused, and the steps that it names work")
  func movedAddress() async throws {
    var old = ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24"])
    old.routers.append(
      ClusterFile.Router(name: "second", vrid: 13, addresses: ["10.0.10.50/24"], more: ["nodes: [n2, n1, n3]"]))
    var new = old
    new.routers[0].addresses = ["10.0.10.39/24"]
    new.routers[1].addresses = ["10.0.10.50/24", "10.0.10.40/24"]
    try await Cluster.with(old) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.holder(of: "second", is: "n2")
      try cluster.write(new)
      let refusal = try cluster["n1"].run(Programs.beside("vipctl"), ["reload"])
      #expect(refusal.status == .exited(1), "\(refusal)")
      #expect(refusal.output.contains("10.0.10.40 would change from ingress to second"), "\(refusal)")
      #expect(refusal.output.contains("(first remove it from the file"), "\(refusal)")
      #expect(cluster.testbed.holders(of: "10.0.10.40").map(\.name) == ["n1"])

      var without = old
      without.routers[0] = new.routers[0]
      for (file, holders) in [(without, []), (new, ["n2"])] {
        try cluster.write(file)
        for node in cluster.testbed.nodes { try cluster.command("reload", on: node.name) }
        try await cluster.wait(until: "\(holders) have the address") {
          cluster.testbed.holders(of: "10.0.10.40").map(\.name) == holders
        }
      }
    }
  }

  /// The file without the line of that node, in `nodes` and elsewhere.
  private func text(without node: String, _ file: ClusterFile) -> String {
    file.text(for: .lan()).split(separator: "\n").filter { !$0.contains("name: \(node),") }.joined(separator: "\n")
      + "\n"
  }

  @Test(
    "One node is drained and the holder removed from the file: the third node holds the address until the drain ends")
  func removedDuringDrain() async throws {
    try await Cluster.with(ClusterFile().keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      #expect(try cluster["n1"].run(Programs.beside("vipctl"), ["drain"]).status.isSuccess)
      try await cluster.holder(is: "n2")
      let watch = try HolderWatch(cluster.testbed)
      try cluster.write(text: text(without: "n2", ClusterFile().keepingConnections))
      for node in ["n1", "n3", "n2"] {
        #expect(try cluster[node].run(Programs.beside("vipctl"), ["reload"]).status.isSuccess)
      }
      try await cluster.holder(is: "n3")
      #expect(
        watch.holdings(of: Cluster.address).map(\.node) == ["n2", "n3"], "the drained node does not take the address")
      #expect(try cluster["n1"].run(Programs.beside("vipctl"), ["resume"]).status.isSuccess)
      try await cluster.holder(is: "n1")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      #expect(client.stop().failures == [:])
    }
  }

  @Test("The VRID is changed on one node after another, with a drain in between: there is always exactly one holder")
  func changedVRID() async throws {
    // Their Skew_Times differ by most of an interval, so that n2 wins also on a busy machine.
    var old = ClusterFile()
    old.priorities = [200, 190, 10]
    var new = old
    new.routers[0].vrid = 13
    try await Cluster.with(old) { cluster in
      func vipctl(_ command: String, on node: String) async throws {
        #expect(try cluster[node].run(Programs.beside("vipctl"), [command]).status.isSuccess)
        // Long enough for a Backup to miss a holder with another VRID.
        try await Task.sleep(for: .milliseconds(1500))
      }
      try await cluster.holder(is: "n1")
      let watch = try HolderWatch(cluster.testbed)
      try cluster.write(new)
      try await vipctl("reload", on: "n3")
      try await cluster.wait(until: "n3 reports the difference") {
        try cluster.status("n3").health.problems.map(\.sentence).contains { $0.contains("uses VRID 12") }
      }
      try await vipctl("drain", on: "n1")
      try await vipctl("reload", on: "n2")
      try await vipctl("resume", on: "n1")
      try await vipctl("reload", on: "n1")
      try await cluster.holder(is: "n1")
      #expect(watch.holdings(of: Cluster.address).map(\.node) == ["n1", "n2", "n1"])
      try await cluster.wait(until: "no problem is left") { try cluster.status("n1").health.problems == [] }
      try await vipctl("drain", on: "n1")
      #expect(cluster.testbed.holders(of: Cluster.address).map(\.name) == ["n2"], "the old VRID is forgotten")
    }
  }

  @Test(
    "A node is removed from the file and reloads it last: there is always exactly one holder", arguments: ["n1", "n3"])
  func removedNode(name: String) async throws {
    try await Cluster.with(ClusterFile().keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      let transitions = try cluster.router(on: name).transitions
      try cluster.write(text: text(without: name, ClusterFile().keepingConnections))
      for node in ["n2", "n1", "n3"] where node != name {
        #expect(try cluster[node].run(Programs.beside("vipctl"), ["reload"]).status.isSuccess)
        // Long enough for the other nodes to miss a node that has stopped.
        try await Task.sleep(for: .seconds(1))
      }
      // After a restart, a node still knows which nodes may not have read the new file.
      if name == "n3" {
        try await cluster.stop("n2")
        try cluster.start("n2")
        try await Task.sleep(for: .seconds(1))
      }
      #expect(try cluster.router(on: name).transitions == transitions)
      #expect(watch.holdings(of: Cluster.address).map(\.node) == ["n1"])

      let answer = try cluster[name].run(Programs.beside("vipctl"), ["reload"])
      #expect(answer.status.isSuccess && answer.output.contains("does not name \(name)"), "\(answer)")
      try await cluster.holder(is: name == "n1" ? "n2" : "n1")
      try await cluster.wait(until: "\(name) has no virtual router") { try cluster.status(name).virtualRouters.isEmpty }
      #expect(
        try cluster.status(name).health.problems.map(\.sentence).contains { $0.contains("does not name \(name)") }
          == true)
      if name == "n1" { try await client.waitForAnswer(from: "n2", for: .milliseconds(300)) }
      let record = client.stop()
      #expect(record.failures == [:] && record.responders == (name == "n1" ? ["n1", "n2"] : ["n1"]))

      // The removed node participates again when the file has it again.
      try cluster.write(ClusterFile().keepingConnections)
      try await cluster.reloadAll()
      try await cluster.holder(is: "n1")
    }
  }

  @Test("Priorities and the interval change while the cluster runs")
  func values() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      var other = ClusterFile(interval: "200ms")
      other.priorities = [200, 250, 100]
      try cluster.write(other)
      try await cluster.reloadAll()
      try await cluster.holder(is: "n2")
      #expect(try cluster.router(on: "n1").interval == .milliseconds(200))
    }
  }

  @Test(
    "An invalid file is rejected with line and column, and the old configuration stays",
    arguments: Cluster.ReloadTrigger.allCases)
  func broken(trigger: Cluster.ReloadTrigger) async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let digest = try cluster.status("n1").configuration.digest
      let client = try await cluster.client()
      let transitions = try cluster.router(on: "n1").transitions
      try cluster.write(text: ClusterFile(interval: "1s").text(for: .lan()).replacing("interval:", with: "intervall:"))
      switch trigger {
      case .signal:
        try cluster.daemon("n1").send(SIGHUP)
      case .command:
        let answer = try cluster["n1"].run(Programs.beside("vipctl"), ["reload"])
        #expect(!answer.status.isSuccess)
        #expect(answer.output.contains("/run/rehearsal/vipd.yaml:7:"), "\(answer.output)")
      }
      try await cluster.wait(until: "the status shows that the file was rejected") {
        try cluster.status("n1").configuration.rejected != nil
      }
      let refused = try #require(try cluster.status("n1").configuration.rejected)
      #expect(refused.contains("vipd.yaml:7:") && refused.contains("intervall"), "\(refused)")
      try await cluster.wait(until: "n1 logs the rejection") {
        try cluster.daemon("n1").log.contains("rejected, keeping the current configuration")
      }
      #expect(try cluster.status("n1").configuration.digest == digest)
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      cluster.expectUndisturbed(client)
      #expect(try cluster.router(on: "n1").transitions == transitions)
      // After the file is fixed, a reload works again.
      try cluster.write(ClusterFile())
      try await cluster.reloadAll(by: trigger)
    }
  }

  @Test("vipd does not start with an invalid file, and prints the line of the error")
  func brokenAtStart() async throws {
    let text = ClusterFile().text(for: .lan()).replacing("vrid: 12", with: "vrid: 1200")
    try await Cluster.with(text: text, services: false, daemons: false) { cluster in
      let daemon = try cluster.start("n1")
      // EX_CONFIG, so that a service manager does not restart vipd again and again.
      #expect(try await daemon.wait() == .exited(78))
      #expect(daemon.log.contains("/run/rehearsal/vipd.yaml:7:"), "\(daemon.log)")

      let vipd = try Programs.beside("vipd")
      #expect(try cluster["n1"].run(vipd, ["--config", "/run/missing.yaml"]).status == .exited(78))
      // Reading this file fails with EIO, after which a restart may help.
      #expect(try cluster["n1"].run(vipd, ["--config", "/proc/self/mem"]).status == .exited(71))
    }
  }
}
