import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// There must be exactly one holder, even if the holder's vipd fails or another program removes its address.
@Suite("A holder whose vipd fails", .runsClusters, .printsDaemonLogs)
struct SafetyTests {
  enum Failure: String, CaseIterable, CustomTestStringConvertible {
    case kill = "SIGKILL without restart"
    case suspend = "SIGSTOP"
    case freeze = "a frozen cgroup"

    var testDescription: String { rawValue }

    func happen(to node: String, _ cluster: Cluster) async throws {
      switch self {
      case .kill: try cluster.daemon(node).kill()
      case .suspend: try cluster.daemon(node).suspend()
      case .freeze: try await cluster[node].freeze()
      }
    }

    func end(on node: String, _ cluster: Cluster) throws {
      switch self {
      case .kill: try cluster.start(node)
      case .suspend: try cluster.daemon(node).resume()
      case .freeze: try cluster[node].thaw()
      }
    }
  }

  @Test(
    "The kernel removes the address before the next node takes it, and the address returns in one move",
    arguments: Failure.allCases, ["1s", "100ms"])
  func lease(_ fault: Failure, interval: String) async throws {
    try await Cluster.with(ClusterFile(interval: interval)) { cluster in
      try await cluster.holder(is: "n1")
      let watch = try HolderWatch(cluster.testbed)
      try await fault.happen(to: "n1", cluster)
      func holding(_ node: String) -> HolderWatch.Holding? {
        watch.holdings(of: Cluster.address).last { $0.node == node }
      }
      try await cluster.wait(until: "n2 holds the address") { holding("n2") != nil }
      let (lost, taken) = (try #require(holding("n1")?.to), try #require(holding("n2")).from)
      #expect(lost < taken)

      let kernel = try await AddressMonitor(of: Cluster.address, on: cluster["n2"])
      try fault.end(on: "n1", cluster)
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "the monitor has recorded the removal") { try !kernel.removals().isEmpty }
      #expect(try kernel.removals().count == 1)
      _ = try await cluster.client()
    }
  }

  @Test("A vipd that is killed and restarted within its lease keeps the address")
  func restart() async throws {
    // The lease lasts for five seconds.
    try await Cluster.with(ClusterFile(interval: "2s")) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      let moves = try cluster.router(on: "n2").transitions
      try cluster.daemon("n1").kill()
      try await cluster.daemon("n1").wait()
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(500))
      cluster.expectUndisturbed(client)
      #expect(try cluster.router(on: "n2").transitions == moves)
      #expect(watch.holdings(of: Cluster.address).map(\.node) == ["n1"], "the kernel kept the address")
      #expect(try cluster.router(on: "n1").reason.contains("vipd restarted before another node"))
    }
  }

  @Test("A vipd that is restarted after its lease ended does not take the address back without an election")
  func lateRestart() async throws {
    try await Cluster.with(ClusterFile(interval: "200ms")) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.daemon("n1").kill()
      try await cluster.wait(until: "n2 holds the address") { cluster["n2"].holds(Cluster.address) }
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      #expect(try cluster.daemon("n1").log.contains("vipd restarted before another node") == false)
    }
  }

  @Test("A reload does not end the standbys' wait for the lease of a killed vipd")
  func reloadDuringWait() async throws {
    try await Cluster.with(ClusterFile(interval: "300ms")) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      try cluster.daemon("n1").kill()
      try cluster.write(ClusterFile(interval: "200ms", addresses: ["10.0.10.39/24", "10.0.10.40/24"]))
      for node in ["n3", "n2"] {
        #expect(try cluster[node].run(Programs.beside("vipctl"), ["reload"]).status.isSuccess)
      }
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      // If n1 starts in time, nothing moves.
      let holdings = watch.holdings(of: Cluster.address)
      if let taken = holdings.first(where: { $0.node != "n1" }) {
        #expect(try #require(holdings.first?.to) < taken.from)
      }
      #expect(cluster["n1"].holds("10.0.10.40"))
    }
  }

  @Test("Renewing a lease does not affect connections, neighbors, or routes")
  func renewals() async throws {
    try await Cluster.with(ClusterFile(interval: "200ms", addresses: ["10.0.10.39/24", "fd10::39/64"])) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let neighborsBefore = try cluster.testbed.client.run("ip", ["neigh", "show", Cluster.address]).output
      let routes = try cluster["n1"].run("ip", ["route", "show", "table", "all"]).output
      let monitor = try await AddressMonitor(of: Cluster.address, on: cluster["n1"])
      try await cluster.wait(until: "the lease was renewed ten times") { try monitor.additions().count >= 10 }
      #expect(try monitor.removals().isEmpty)
      cluster.expectUndisturbed(client)
      let lladdr = { (text: String) in text.split(separator: " ").drop { $0 != "lladdr" }.dropFirst().first }
      let later = try cluster.testbed.client.run("ip", ["neigh", "show", Cluster.address]).output
      #expect(lladdr(later) != nil && lladdr(later) == lladdr(neighborsBefore))
      #expect(try cluster["n1"].run("ip", ["route", "show", "table", "all"]).output == routes)
    }
  }

  @Test("lease: off installs the address without a time limit")
  func withoutLease() async throws {
    try await Cluster.with(ClusterFile(interval: "200ms", more: ["lease: off"])) { cluster in
      try await cluster.holder(is: "n1")
      let listed = try cluster["n1"].run("ip", ["-4", "address", "show", "to", Cluster.address]).output
      #expect(listed.contains("valid_lft forever"))
    }
  }
}

@Suite("Addresses that other programs change", .runsClusters, .printsDaemonLogs)
struct AddressGuardTests {
  private func remove(on cluster: Cluster) throws {
    #expect(try cluster["n1"].run("ip", ["address", "del", "\(Cluster.address)/24", "dev", "eth0"]).status.isSuccess)
  }

  @Test("vipd reinstalls a removed address immediately, and logs that another program removed it")
  func putBack() async throws {
    try await Cluster.with(ClusterFile(interval: "1s")) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let monitor = try await AddressMonitor(of: Cluster.address, on: cluster["n1"])
      try remove(on: cluster)
      try await cluster.wait(until: "n1 has the address again") { cluster["n1"].holds(Cluster.address) }
      // The kernel's notifications may still be on their way to the monitor.
      try await cluster.wait(until: "the monitor has recorded both changes") { try monitor.absence() != nil }
      let (lost, back) = try #require(try monitor.absence())
      #expect(lost <= back)
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      cluster.expectUndisturbed(client)
      #expect(try cluster.daemon("n1").log.contains("another program removed 10.0.10.39/24; installing it again"))
      #expect(try cluster.router(on: "n1").transitions == 2, "startup, and becoming Active")
      #expect(try cluster.router(on: "n1").addressesLost == 1)
    }
  }

  @Test("If another program keeps removing the address, vipd installs it again each time, and nothing moves")
  func repeatedRemovals() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      for _ in 1...15 {
        try cluster["n1"].require("ip", ["address", "del", "\(Cluster.address)/24", "dev", "eth0"])
        try await cluster.wait(until: "n1 has the address again") { cluster["n1"].holds(Cluster.address) }
      }
      #expect(try !cluster.daemon("n1").log.contains("ingress: active → "))
    }
  }

  @Test("vipd reinstalls an address that an admin added before vipd started and removed afterwards")
  func addedByHand() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      try cluster["n1"].require("ip", ["address", "add", "\(Cluster.address)/24", "dev", "eth0"])
      for node in ["n1", "n2", "n3"] { try cluster.start(node) }
      try await cluster.holder(is: "n1")
      try remove(on: cluster)
      try await cluster.wait(until: "n1 has the address again") { cluster["n1"].holds(Cluster.address) }
      try await cluster.holder(is: "n1")
      try await cluster.stop("n1")
      #expect(!cluster["n1"].holds(Cluster.address), "vipd has installed the address, and must remove it")
    }
  }

  /// The source address that the kernel chooses for the host's own connections.
  private func source(towards address: String, on node: TestbedNode) throws -> Substring? {
    let words = try node.run("ip", ["route", "get", address]).output.split { $0.isWhitespace }
    return words.firstIndex(of: "src").map { words[$0 + 1] }
  }

  @Test("The host's own address is removed and added again: the node stays Active")
  func ownAddress() async throws {
    try await Cluster.with(ClusterFile(interval: "2s")) { cluster in
      try await cluster.holder(is: "n1")
      let transitions = try cluster.router(on: "n1").transitions
      for _ in 1...5 {
        let script = "address del 10.0.10.31/24 dev eth0\naddress add 10.0.10.31/24 dev eth0\n"
        #expect(try cluster["n1"].run("ip", ["-batch", "-"], input: script).status.isSuccess)
        try await cluster.holder(is: "n1")
      }
      #expect(try cluster.router(on: "n1").transitions == transitions)
      // If the address is missing for longer than an interval, another node takes over.
      try cluster["n1"].deleteAddress("10.0.10.31/24")
      try await cluster.wait(until: "the virtual address is removed too") { !cluster["n1"].holds(Cluster.address) }
      try await cluster.holder(is: "n2")
    }
  }

  @Test("The virtual address is never the source of the host's own connections, even if the host's address changes")
  func sourceAddress() async throws {
    try await Cluster.with(ClusterFile(addresses: ["10.0.10.39/32", "10.0.10.40/24", "10.0.10.41/24"])) { cluster in
      try await cluster.holder(is: "n1")
      let node = cluster["n1"]
      for address in ["10.0.10.32", Cluster.address] {
        #expect(try source(towards: address, on: node) == "10.0.10.31", "towards \(address)")
      }
      // DHCP clients do this. vipd may see the two changes separately or together.
      for pause in ["0", "0", "0.005", "0.03"] {
        let script = """
          ip address del 10.0.10.31/24 dev eth0; sleep \(pause); ip address add 10.0.10.31/24 dev eth0
          """
        #expect(try node.run("sh", ["-c", script]).status.isSuccess)
        try await cluster.wait(until: "the host uses its own address as the source again") {
          try source(towards: "10.0.10.32", on: node) == "10.0.10.31"
        }
        try await cluster.holder(is: "n1")
        #expect(try source(towards: "10.0.10.32", on: node) == "10.0.10.31")
        #expect(try source(towards: Cluster.address, on: node) == "10.0.10.31")
      }
    }
  }

  @Test("vipd logs an address that another program added to a Backup, and does not remove it")
  func foreign() async throws {
    try await Cluster.with(ClusterFile(interval: "200ms")) { cluster in
      try await cluster.holder(is: "n1")
      #expect(
        try cluster["n2"].run("ip", ["address", "add", "\(Cluster.address)/24", "dev", "eth0"]).status.isSuccess)
      try await cluster.wait(until: "n2 logs the address") {
        try cluster.daemon("n2").log.contains("was not added by vipd")
      }
      #expect(cluster["n2"].holds(Cluster.address))
    }
  }
}
