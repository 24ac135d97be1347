import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A planned restart, as for an upgrade: vipd ends without a release, and the next one continues within the lease.
@Suite("Planned restarts", .runsClusters, .printsDaemonLogs)
struct RestartTests {
  /// The lease lasts five seconds. On a busy machine, the next vipd may need two to start.
  private static func file(_ more: String...) -> ClusterFile {
    ClusterFile(interval: "2s", addresses: ["10.0.10.39/24", "fd10::39/64"], more: more)
  }

  @Test("Restarts of the holder and of a Backup move nothing, and lose no request", arguments: ["ignore", "keep"])
  func nothingMoves(connections: String) async throws {
    try await Cluster.with(Self.file("connections: \(connections)")) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      let before = try cluster.router(on: "n3").transitions
      for node in ["n1", "n1", "n2", "n1"] { try await cluster.restart(node) }
      try await cluster.holder(is: "n1")
      cluster.expectUndisturbed(client)
      for address in ["10.0.10.39", "fd10::39"] { #expect(watch.holdings(of: address).map(\.node) == ["n1"]) }
      #expect(try cluster.router(on: "n3").transitions == before)
      #expect(try !cluster.daemon("n3").log.contains("stopped"))
    }
  }

  @Test("A drain outlives a restart")
  func drain() async throws {
    try await Cluster.with(ClusterFile(more: ["preempt: true"]), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.command("drain", on: "n1")
      try await cluster.restart("n1")
      try await cluster.holder(is: "n2")
      #expect(try cluster.status("n1").drain != nil)
    }
  }

  @Test("If no vipd follows, another node takes over when the lease has ended")
  func withoutSuccessor() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove {
        try cluster["n1"].perform("pkill -USR2 -o -x vipd")
        #expect(try await cluster.daemon("n1").wait() == .exited(0))
      }
      try await cluster.holder(is: "n2")
    }
  }

  private static let slowCheck = "trackers: {slow: {script: [/bin/sleep, '4'], timeout: 9s}}\nvirtual_routers:"

  /// Each edit is a list of replacements in the file's text.
  private static let edits: [[String: String]] = [
    ["cluster:": "# A comment\ncluster:", "priority: 200": "priority: 190", "interval: 2s": "interval: 3s"],
    ["vrid: 12": "vrid: 13"], ["name: ingress": "name: web"],
    ["virtual_routers:": slowCheck, "track: []": "track: [slow]"], ["track: []": "track: [], lease: off"],
  ]

  @Test("A restart with an edited file continues as the holder", arguments: edits)
  func editedFile(edit: [String: String]) async throws {
    try await Cluster.with(Self.file(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let watch = try HolderWatch(cluster.testbed)
      try cluster.write(text: edit.reduce(cluster.fileText) { $0.replacing($1.key, with: $1.value) })
      try await Self.restartAsHolder(cluster)
      try await cluster.waitForHolders(of: [Cluster.address], for: .seconds(8)) { $0 == ["n1"] }
      for address in ["10.0.10.39", "fd10::39"] { #expect(watch.holdings(of: address).map(\.node) == ["n1"]) }
    }
  }

  @Test("A renamed node continues as the holder, unless `--node` has its old name", arguments: [[], ["--node", "n1"]])
  func renamedNode(option: [String]) async throws {
    try await Cluster.with(Self.file(), on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let path = try cluster["n1"].write(cluster.fileText, toRun: "vipd.yaml")
      let arguments = ["--config", path, "--control", "/run/vipd.sock"] + option
      let old = try cluster["n1"].spawn(Programs.beside("vipd"), arguments)
      try cluster.start("n2")
      try await cluster.wait(until: "n1 holds, and n2 is ready") { old.log.contains("n2 is next, and ready") }
      _ = try cluster["n1"].write(cluster.fileText.replacing("name: n1", with: "name: first"), toRun: "vipd.yaml")
      old.send(cluster.program(on: "n1").restartSignal)
      try await old.wait()
      #expect(cluster["n1"].holds(Cluster.address) == option.isEmpty)
      guard option.isEmpty else { return }
      let new = try cluster["n1"].spawn(Programs.beside("vipd"), arguments)
      try await cluster.waitForHolders(of: [Cluster.address], for: .seconds(8)) { $0 == ["n1"] }
      #expect(new.log.contains("vipd restarted before another node could take over"))
    }
  }

  private static func restartAsHolder(_ cluster: Cluster) async throws {
    try await cluster.inject(.restart, on: "n1")
    try await cluster.awaitLog(of: "n1", saying: "vipd restarted before another node could take over")
  }

  @Test("A restart removes the addresses and routes that the file drops, and holds the new address")
  func droppedAddress() async throws {
    let file = Self.file("routes: [{to: 192.0.2.0/24, via: 10.0.10.1, source: 10.0.10.31}]")
    try await Cluster.with(file, on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.wait(until: "n1 has the route") { try cluster["n1"].shell("ip route").contains("192.0.2.0/24") }
      try cluster.write(ClusterFile(interval: "2s", addresses: ["10.0.10.40/24", "fd10::40/64"]))
      try await Self.restartAsHolder(cluster)
      #expect(try !cluster["n1"].shell("ip route").contains("192.0.2.0/24"))
      #expect(["10.0.10.39", "fd10::39", "10.0.10.40"].filter { cluster["n1"].holds($0) } == ["10.0.10.40"])
    }
  }

  private static func hook(_ word: String) -> String {
    "[/bin/sh, -c, 'sleep 0.3; echo \(word) $VIPD_ROLE >>/run/roles']"
  }

  @Test("A virtual router that the file drops is handed over with its stop; the other stays")
  func droppedRouter() async throws {
    var file = Self.file("notify: {run: \(Self.hook("first")), root: true}")
    file.routers.append(ClusterFile.Router(name: "second", vrid: 13, addresses: ["10.0.10.50/24"]))
    file.routers[1].more = ["notify: {run: \(Self.hook("second")), root: true}"]
    try await Cluster.with(file, on: .lan(nodes: 2), services: false) { cluster in
      func roles() throws -> [String] {
        try cluster["n1"].shell("cat /run/roles").split(separator: "\n").map { "\($0)" }
      }
      try await cluster.wait(until: "both hooks have finished") {
        try Set(roles()).isSuperset(of: ["first active", "second active"])
      }
      try await cluster.holder(is: "n1")
      try await cluster.holder(of: "second", is: "n1")
      let before = try roles().count
      let watch = try HolderWatch(cluster.testbed)
      var edited = file
      edited.routers.removeLast()
      try cluster.write(edited)
      try await Self.restartAsHolder(cluster)
      #expect(try roles().dropFirst(before).contains("second stop"))
      #expect(watch.holdings(of: "10.0.10.50").map(\.node).starts(with: ["n1", "n2"]))
      try await cluster.waitForHolders(of: [Cluster.address], for: .seconds(6)) { $0 == ["n1"] }
      #expect(watch.holdings(of: Cluster.address).map(\.node) == ["n1"])
      #expect(try roles().dropFirst(before).filter { $0.hasPrefix("first") } == [])
    }
  }

  @Test("A hook that the file adds, or puts in another's place, runs after the restart", arguments: [true, false])
  func addedHook(keepsFirst: Bool) async throws {
    let first = "{run: \(Self.hook("first")), root: true}"
    try await Cluster.with(Self.file("notify: [\(first)]"), on: .lan(nodes: 1), services: false) { cluster in
      try await cluster.wait(until: "the hook has run") { try cluster["n1"].shell("cat /run/roles").contains("active") }
      try cluster.write(
        Self.file("notify: [\(keepsFirst ? "\(first), " : ""){run: \(Self.hook("added")), root: true}]"))
      try await Self.restartAsHolder(cluster)
      try await cluster.wait(until: "the new hook has run") {
        try cluster["n1"].shell("cat /run/roles").contains("added active")
      }
    }
  }

  @Test(
    "A restart with a file that is invalid, or lacks this node, is a full stop",
    arguments: [("typo: true", "an invalid cluster file"), ("nodes: [n2, n3]", "a cluster file that continues none")])
  func unusableFile(key: String, reason: String) async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.write(ClusterFile(more: [key]))
      try cluster.daemon("n1").send(cluster.program(on: "n1").restartSignal)
      try await cluster.daemon("n1").wait()
      #expect(!cluster["n1"].holds(Cluster.address))
      #expect(try cluster.daemon("n1").log.contains("stopping: a restart with \(reason)"))
    }
  }

  @Test("No route outlives the address after the last node has stopped", arguments: [100, 254])
  func lastStop(table: Int) async throws {
    let file = ClusterFile(more: ["routes: [{to: 192.0.2.0/24, via: 10.0.10.1, table: \(table)}]"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false) { cluster in
      func hasRoute() throws -> Bool { try cluster["n1"].shell("ip route show table all").contains("192.0.2.0/24") }
      try await cluster.wait(until: "n1 has the route") { try hasRoute() }
      try await cluster.stop("n1")
      try await cluster.wait(until: "the route is gone") { try !hasRoute() }
    }
  }

  @Test("Addresses without a lease are handed over, because nothing would remove them")
  func withoutLease() async throws {
    try await Cluster.with(ClusterFile(more: ["lease: off"]), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("pkill -USR2 -o -x vipd")
      try await cluster.daemon("n1").wait()
      #expect(!cluster["n1"].holds(Cluster.address))
      try await cluster.holder(is: "n2")
    }
  }
}
