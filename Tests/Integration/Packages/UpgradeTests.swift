import Repository
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Upgrades three hosts from the package of the last release, and downgrades them again.
///
/// Building that package takes minutes, so this suite runs only in `Tests/run integration release`, or if it is named.
@Suite("Upgrades from the last release's package", .secondTier, .failsOnCrashes, .serialized)
struct UpgradeTests {
  private static let address = "10.0.10.39"

  private let previousPackage = "\(Repository.root)/.build/last-release/vipd.deb"
  private let currentPackage: String
  private let file: String

  init() throws {
    currentPackage = try Packages.find(".deb")
    file = try DocumentationPage.swarmExample()
  }

  @Test("An upgrade and a downgrade move no address, and nodes of both versions hand over to each other")
  func oneNodeAtATime() async throws {
    let responders = try await withClients(of: file) { hosts in
      for package in [currentPackage, previousPackage] {
        try await replaceVersion(on: hosts[0], with: package, in: hosts)
        try hosts[0].must("vipctl", "drain")
        try hosts[0].must("vipctl", "resume")
        try await waitUntilSettled(hosts)
        for standby in hosts.dropFirst() { try await replaceVersion(on: standby, with: package, in: hosts) }
      }
    }
    #expect(responders == ["n1", "n2", "n1", "n2", "n1"])
  }

  @Test("With the README's file, neither an upgrade nor a downgrade moves the address, or ends a drain")
  func duringDrain() async throws {
    let responders = try await withClients(of: DocumentationPage.readmeFile()) { hosts in
      try hosts[1].must("vipctl", "drain")
      for package in [currentPackage, previousPackage] {
        for host in hosts { try await replaceVersion(on: host, with: package, in: hosts) }
        #expect(try hosts[0].run("vipctl", "status").output.contains("n2 is drained"))
      }
    }
    #expect(responders == ["n1"])
  }

  @Test("An upgrade and a downgrade keep a timed drain, a pin, and the history")
  func storedState() async throws {
    let responders = try await withClients(of: file) { hosts in
      for package in [currentPackage, previousPackage] {
        // Each version writes the state that the other one must read.
        try hosts[1].must("vipctl", "move", "n2")
        try hosts[2].must("vipctl", "drain", "--for", "1h")
        try await waitUntilSettled(hosts, on: "n2")
        for host in hosts {
          var moves = try history(of: host)
          // Version 0.14 does not know the address of a move.
          if package == previousPackage { for index in moves.indices { moves[index].addresses = [] } }
          let remaining = try #require(try hosts[2].status().drain?.remaining)
          try await replaceVersion(on: host, with: package, in: hosts, holder: "n2")

          #expect(moves.last?.to == "n2")
          #expect(try history(of: host) == moves)
          #expect(try hosts[1].status().virtualRouters.first?.isPinned == true)
          let stillRemaining = try #require(try hosts[2].status().drain?.remaining)
          #expect(stillRemaining < remaining && stillRemaining > .seconds(1800))
          #expect(try !host.must("journalctl", "--unit", "vipd*").contains("cannot read"))
        }
        for host in hosts.dropFirst() { try host.must("vipctl", "resume") }
        try await waitUntilSettled(hosts)
      }
    }
    #expect(responders == ["n1", "n2", "n1", "n2", "n1"])
  }

  /// The moves, and the host's own changes of role before its last move. Peers could restore only the former.
  private func history(of host: BootedHost) throws -> [HistoryEntry] {
    let output = try host.must("curl", "--silent", "--unix-socket", "/run/vipd/vipd.sock", "http://vipd/v1/history")
    let record = try JSON.decode(TransitionRecord.self, from: output.utf8)
    let lastMove = try #require(record.moves.last)
    return record.transitions.filter { $0.time < lastMove.time }.map(HistoryEntry.init) + record.moves
  }

  /// Runs `body` on hosts with the previous version, and expects that no request fails and no open connection breaks.
  ///
  /// - Returns: The nodes that have answered, in that order.
  private func withClients(of file: String, _ body: ([BootedHost]) async throws -> Void) async throws -> [String] {
    try await Testbed.with { testbed in
      var hosts: [BootedHost] = []
      for node in testbed.nodes { hosts.append(try await startPreviousVersion(on: node, with: file)) }
      try await waitUntilSettled(hosts)

      let open = try testbed.client.converse(with: Self.address, count: 10)
      let client = try TrafficClient(
        from: testbed.client, to: Self.address, period: .milliseconds(20), deadline: .seconds(10))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(200), within: .seconds(60))
      try await body(hosts)
      let record = client.stop()

      print("\(record.answered) requests; longest outage: \(record.longestOutage(since: record.startedAt))")
      let journal = try hosts[0].journal()
      #expect(record.failures == [:], "\(journal)")
      #expect(open.allSatisfy { $0.isWhole }, "\(journal)")
      return record.responders
    }
  }

  private func startPreviousVersion(on node: TestbedNode, with file: String) async throws -> BootedHost {
    let host = try await BootedHost.boot(on: node, sharing: [Programs.beside("stub"), previousPackage, currentPackage])
    try await host.startSwarmStandIns()
    try node.startEchoService()
    try install(previousPackage, on: host)
    try write(file, on: host)
    try host.installKey()
    try host.must("systemctl", "start", "vipd")
    return host
  }

  /// Writes a page's cluster file with the test bed's node names and subnet.
  private func write(_ file: String, on host: BootedHost) throws {
    let text = file.replacing("192.168.20", with: "10.0.10").replacing("name: swarm", with: "name: n")
    try host.write(text, to: "/etc/vipd/vipd.yaml")
  }

  private func replaceVersion(on host: BootedHost, with package: String, in hosts: [BootedHost], holder: String = "n1")
    async throws
  {
    let oldVersion = try host.status().version
    let output = try install(package, on: host)
    try #require(try installedVersion(on: host) != oldVersion, "both packages have the same version")
    #expect(try host.status().version == installedVersion(on: host), "\(output)")
    try await waitUntilSettled(hosts, on: holder)
    #expect(try host.unit("NRestarts") == "0")
  }

  @discardableResult
  private func install(_ package: String, on host: BootedHost) throws -> String {
    try host.must("apt-get", "install", "--yes", "--allow-downgrades", package)
  }

  private func installedVersion(on host: BootedHost) throws -> String {
    try host.must("dpkg-query", "--show", "--showformat", "${Version}", "vipd")
  }

  private func waitUntilSettled(_ hosts: [BootedHost], on holder: String = "n1") async throws {
    for host in hosts {
      try await eventually(within: .seconds(60), "\(host.name) reports a reachable \(holder), and a ready successor") {
        guard let address = try host.status().summary.addresses.first else { return false }
        return address.holders == [holder] && address.state == .reachable && address.isReady
      }
    }
  }
}
