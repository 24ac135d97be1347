// What system tests add to the test bed's cluster: vipd and an HTTP service on each host, vipd's status, and clients.

import ControlAPI
import NetworkTypes
import Status
import Testbed
import Testing
import TextOutput

extension Cluster {
  /// The cluster of the running test. The logs of its daemons are added to each failure.
  @TaskLocal fileprivate static var current: Cluster?

  /// Runs `body` with a cluster, and removes it afterwards in any case.
  ///
  /// - Parameters:
  ///   - services: whether each node runs an HTTP service that returns the node's name.
  ///   - daemons: whether vipd is started on each node.
  static func with(
    _ file: ClusterFile, on layout: TestbedLayout = .lan(), services: Bool = true, daemons: Bool = true,
    _ body: (Cluster) async throws -> Void
  ) async throws {
    try await with(text: file.text(for: layout), on: layout, services: services, daemons: daemons, body)
  }

  /// Runs `body` with a cluster that uses this text as its cluster file.
  static func with(
    text: String, on layout: TestbedLayout = .lan(), services: Bool = true, daemons: Bool = true,
    _ body: (Cluster) async throws -> Void
  ) async throws {
    let testbed = try Testbed(layout)
    defer { testbed.close() }
    let cluster = try await Cluster(on: testbed) { _ in
      .vipd(file: text)
    } services: { node in
      if services { try await node.startHTTPService() }
    }
    await $current.withValue(cluster) {
      do {
        if daemons { try cluster.startAll() }
        try await body(cluster)
      } catch is ExpectationFailedError {
        // `#require` has already reported it.
      } catch {
        Issue.record(error)
      }
    }
  }

  /// The cluster file that daemons are started with.
  var fileText: String { program(on: testbed.nodes[0].name).clusterFile }

  // MARK: Daemons

  /// Starts vipd on a node.
  ///
  /// - Parameter executable: its path in the node. With nil, the one that was built.
  @discardableResult
  func start(_ node: String, executable: String?) throws -> NodeProcess {
    try start(node, running: .vipd(file: fileText, executable: executable))
  }

  /// Restarts vipd on a node as `systemctl restart` does.
  func restart(_ node: String) async throws {
    try await inject(.restart, on: node)
    try await wait(until: "vipd responds on \(node)") { try status(node).node == node }
  }

  /// Writes another file to all nodes that are alive, for reloads and later starts.
  func write(_ file: ClusterFile) throws { try write(text: file.text(for: testbed.layout)) }

  func write(text new: String) throws {
    replaceProgram(with: .vipd(file: new))
    for node in testbed.nodes where node.isAlive { try node.write(new, toRun: "rehearsal/vipd.yaml") }
  }

  // MARK: Status

  func status(_ node: String) throws -> NodeStatus {
    let answer = try testbed[node].ask("/v1/status")
    guard answer.status == 200 else { throw ControlFailure("\(node): status \(answer.status): \(answer.text)") }
    return try JSON.decode(NodeStatus.self, from: answer.body)
  }

  /// What `vipctl history` shows.
  func moves(on node: String) throws -> [HistoryEntry] {
    try JSON.decode(TransitionRecord.self, from: self[node].ask("/v1/history").body).moves
  }

  /// The status of a virtual router. Without `family`, that of its first family.
  func router(
    _ name: String = "ingress", _ family: IPFamily? = nil, on node: String
  ) throws -> VirtualRouterStatus {
    let routers = try status(node).virtualRouters
    guard let router = routers.first(where: { $0.name == name && (family == nil || $0.family == family) }) else {
      throw ControlFailure("\(node) has no virtual router \(name)")
    }
    return router
  }

  func tracker(_ name: String, on node: String) throws -> TrackerStatus {
    guard let tracker = try status(node).trackers.first(where: { $0.name == name }) else {
      throw ControlFailure("\(node) has no tracker \(name)")
    }
    return tracker
  }

  /// Waits until the condition holds. An error in it counts as "not yet".
  func wait(
    within limit: Duration = .seconds(60), until what: @autoclosure () -> String, _ condition: () throws -> Bool
  ) async throws {
    var blocker: (any Error)?
    try await eventually(within: limit, what() + (blocker.map { " (\($0))" } ?? "")) {
      do {
        blocker = nil
        return try condition()
      } catch {
        blocker = error
        return false
      }
    }
  }

  /// Waits until `vipctl status` on a node has all these texts, wherever its lines are wrapped.
  func awaitStatus(on node: String, saying texts: String...) async throws {
    var page = ""
    try await wait(until: "\(node) says \(texts), not \(page)") {
      let output = try self[node].run(Programs.beside("vipctl"), ["status"]).output
      page = output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
      return texts.allSatisfy(page.contains)
    }
  }

  /// Waits until exactly one node is Active in all families, only its kernel has the addresses, and every Backup follows it.
  ///
  /// - Parameter expected: the node that must be Active. Default: any.
  @discardableResult
  func holder(
    of name: String = "ingress", is expected: String? = nil, within limit: Duration = .seconds(60)
  ) async throws -> String {
    var holder: String?
    let wanted = expected ?? "one node"
    try await eventually(within: limit, "only \(wanted) holds \(name); \(picture(of: name))") {
      holder = try? agreedHolder(of: name)
      return holder != nil && (expected == nil || holder == expected)
    }
    return try #require(holder)
  }

  /// Waits until all trackers of all nodes are up.
  func allNodesAreHealthy() async throws {
    for node in runningNodes {
      try await wait(until: "\(node.name) is healthy") { try node.ask("/healthz").status == 200 }
    }
  }

  private func agreedHolder(of name: String) throws -> String? {
    var active: [String] = []
    var followed: Set<String> = []
    var addresses: Set<String> = []
    for node in runningNodes {
      for router in try status(node.name).virtualRouters where router.name == name {
        addresses.formUnion(router.addresses.map { String($0.address.prefix { $0 != "/" }) })
        // The daemon's view of the kernel may be slightly out of date.
        guard router.addresses.allSatisfy({ $0.installed == (router.state == .active) }) else { return nil }
        switch router.state {
        case .active: active.append(node.name)
        case .backup:
          guard let followedNow = router.activeRouter else { return nil }
          followed.insert(try followedNow.node ?? self.node(at: followedNow.address) ?? "?")
        case .initialize: break
        }
      }
    }
    guard let holder = active.first, Set(active).count == 1, followed.isSubset(of: [holder]), !addresses.isEmpty else {
      return nil
    }
    return addresses.allSatisfy { testbed.holders(of: $0).map(\.name) == [holder] } ? holder : nil
  }

  /// With multicast, IPv6 advertisements come from link-local addresses, which are not in the file.
  private func node(at address: String) throws -> String? {
    testbed.nodes.first { $0.addresses.contains { $0.address == address } }?.name
  }

  private var runningNodes: [TestbedNode] { testbed.nodes.filter { $0.isAlive && isRunning($0.name) } }

  /// One line with the states of all nodes, and the addresses that their kernels have.
  private func picture(of name: String) -> String {
    testbed.nodes.map { node in
      let routers = (try? status(node.name).virtualRouters.filter { $0.name == name }) ?? []
      let states = routers.map { "\($0.state) with \($0.effectivePriority) (\($0.reason))" }
      let words = states.isEmpty ? "does not respond" : states.joined(separator: ", ")
      return "\(node.name) \(words), has \(node.addresses.map(\.address).joined(separator: " "))"
    }.joined(separator: "; ")
  }

  fileprivate static let logTitle = "End of each daemon's log:"
}

// MARK: - Clients

extension Cluster {
  static let address = "10.0.10.39"

  /// A client that opens 100 connections per second to an address, and has already received answers from `holder`.
  ///
  /// - Parameter deadline: when a request without an answer fails. The default is so long that no request fails on a busy
  ///   machine.
  func client(
    to address: String = Cluster.address, answeredBy holder: String = "n1", deadline: Duration = .seconds(10)
  ) async throws -> TrafficClient {
    if testbed.holders(of: address).isEmpty {
      // Requests from before the first election must not count: they fail if it is not over within ARP's 3 s.
      let early = try TrafficClient(from: testbed.client, to: address, period: .milliseconds(10), deadline: deadline)
      defer { early.stop() }
      try await early.waitForAnswer(from: holder, for: .milliseconds(100))
    }
    let client = try TrafficClient(
      from: testbed.client, to: address, period: .milliseconds(10), deadline: deadline)
    try await client.waitForAnswer(from: holder, for: .milliseconds(100))
    return client
  }

  /// Expects that `holder` answers a client before something happens, and `successor` afterwards.
  ///
  /// - Parameter losesNothing: whether each request must get an answer, as in a planned move. Without
  ///   `connections: keep`, the requests that are under way at that moment may break.
  func expectMove(
    of address: String = Cluster.address, from holder: String = "n1", to successor: String = "n2",
    losesNothing: Bool = false, sourceLocation: SourceLocation = #_sourceLocation, when happens: () async throws -> Void
  ) async throws {
    let client = try await client(
      to: address, answeredBy: holder, deadline: losesNothing ? .seconds(10) : .milliseconds(500))
    try await happens()
    try await client.waitForAnswer(from: successor, for: .milliseconds(200))
    let record = client.stop()
    // On a busy machine, the third node may answer for a moment between the two.
    #expect(record.responders.first == holder && record.responders.last == successor, sourceLocation: sourceLocation)
    guard losesNothing else { return }
    // The client sends this many requests in 200 ms, and even a busy machine answers sooner.
    let maxUnderWay = 20
    let maxFailures = fileText.contains("connections: keep") ? 0 : maxUnderWay
    #expect(record.failed <= maxFailures, "\(record.failures)", sourceLocation: sourceLocation)
  }

  /// Expects that one node has answered all of the client's requests.
  func expectUndisturbed(
    _ client: TrafficClient, by node: String = "n1", sourceLocation: SourceLocation = #_sourceLocation
  ) {
    let record = client.stop()
    #expect(record.responders == [node], sourceLocation: sourceLocation)
    #expect(record.failures == [:], sourceLocation: sourceLocation)
  }
}

// MARK: - Failures

extension Trait where Self == IssueHandlingTrait {
  /// Adds the end of the daemons' logs to each failure.
  static var printsDaemonLogs: IssueHandlingTrait {
    .compactMapIssues { issue in
      // This trait runs for the suite and for the test, so the logs may already be there.
      guard let cluster = Cluster.current, !issue.comments.contains(where: { $0.rawValue.hasPrefix(Cluster.logTitle) })
      else { return issue }
      var issue = issue
      issue.comments.append(Comment(rawValue: "\(Cluster.logTitle)\n\(cluster.logs(lastLines: 30))"))
      return issue
    }
  }
}
