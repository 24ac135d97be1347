import Glibc
import HostTools
import NetworkTypes
import Testbed
import TextOutput

/// The soak test: packs years of moves, reloads, failed checks, scripts, and status requests into a few minutes, and
/// records what each process of vipd uses meanwhile.
struct Soak {
  private static let address = "10.0.10.39"
  /// The script check fails while this file is not empty. The path is relative to a node's /run.
  private static let failureFlag = "soak/failure"
  /// The history keeps 1,000 transitions of each node, and a round adds at least two. Until it is full, vipd has to grow.
  private static let warmUpRounds = 500
  /// A round has five moves. The limits in ``Usage`` assume 1,000 moves in each quarter of these rounds.
  private static let measuredRounds = 800

  /// `vipctl move` waits a second or two for new checks, so the other rounds move the address with failed checks.
  private static let roundsPerCommand: Int = 25

  private let cluster: Cluster
  private var report = SoakReport()
  /// The process behind each of the report's usages.
  private var processes: [pid_t] = []

  /// - Throws: ``TestbedError`` if a command fails, the address does not move, alerts fail, or a process of vipd
  ///   exits.
  static func run() async throws -> SoakReport {
    try await Testbed.with { testbed in
      var soak = try await Soak(in: testbed)
      let client = try TrafficClient(from: testbed.client, to: address, period: .milliseconds(20))
      defer { _ = client.stop() }
      try await soak.repeatRounds()
      try soak.checkAlerts()
      return soak.report
    }
  }

  private init(in testbed: Testbed) async throws {
    cluster = try await Cluster(on: testbed) { _ in
      .vipd(file: Self.clusterFile(revision: 0))
    } services: { node in
      try await node.startHTTPService()
    }
    try cluster.startAll()
    try await cluster.waitForHolders(of: [Self.address], for: .seconds(2)) { $0.count == 1 }
    try await findProcesses()
  }

  /// Each revision replaces a health check, so that a reload has something to start and something to forget.
  static func clusterFile(revision: Int) -> String {
    """
    cluster: soak
    nodes:
      - {name: n1, address: 10.0.10.31}
      - {name: n2, address: 10.0.10.32}
      - {name: n3, address: 10.0.10.33}
    trackers:
      app: {script: [/usr/bin/test, "!", -s, /run/\(failureFlag)], interval: 100ms, timeout: 2s}
      proxy: {http: "http://127.0.0.1/?revision=\(revision)"}
    alerts:
      - run: [/usr/bin/true]
      - http: {url: "http://127.0.0.1/?level=${level}", method: GET}
    virtual_routers:
      - name: main
        vrid: 39
        addresses: [\(address)/24]
        track: [app, proxy]
        preempt: false
        connections: keep
        verify: {tcp: 80, failover: true}
        # After a script for the active role, a new holder would ignore its failed check for seconds.
        notify:
          - {run: [/usr/bin/true], when: [backup]}
          - {http: {url: "http://127.0.0.1/", method: GET}, when: [backup]}

    """
  }

  // MARK: The load

  private mutating func repeatRounds() async throws {
    // The address fails over to the first nodes, so in this order it has to be moved most often.
    let nodes = cluster.testbed.nodes.reversed()
    let rounds = Self.warmUpRounds + Self.measuredRounds
    let progress = Progress(total: rounds)
    defer { progress.end() }
    for round in 1...rounds {
      for node in nodes {
        // The moves mostly wait for checks, which leaves time for the requests.
        async let requests: Int = Self.requestStatus(of: node)
        try await move(to: node, byCommand: round.isMultiple(of: Self.roundsPerCommand))
        try await failCheck(on: node)
        report.statusRequests += try await requests
        try reload(node)
      }
      if round == Self.warmUpRounds { try checkAlerts() }
      let isWarm = round > Self.warmUpRounds
      if isWarm { try sample() }
      progress.advance(by: 1)
      progress.say("\(isWarm ? "measuring" : "filling the history"): \(report.moves) moves")
    }
  }

  private mutating func move(to node: TestbedNode, byCommand: Bool) async throws {
    guard !node.holds(Self.address) else { return }
    let failing: [TestbedNode] = byCommand ? [] : cluster.testbed.nodes.filter { $0.name != node.name }
    if byCommand { _ = try node.run(Programs.beside("vipctl"), ["move", node.name]) }
    for other in failing { _ = try other.write("fails", toRun: Self.failureFlag) }
    try await cluster.waitForHolders(of: [Self.address]) { $0 == [node.name] }
    for other in failing { _ = try other.write("", toRun: Self.failureFlag) }
    report.moves += 1
  }

  private mutating func failCheck(on holder: TestbedNode) async throws {
    _ = try holder.write("fails", toRun: Self.failureFlag)
    try await cluster.waitForHolders(of: [Self.address]) { $0.count == 1 && $0 != [holder.name] }
    _ = try holder.write("", toRun: Self.failureFlag)
    report.failedChecks += 1
    report.moves += 1
  }

  private mutating func reload(_ node: TestbedNode) throws {
    report.reloads += 1
    _ = try node.write(Self.clusterFile(revision: report.reloads), toRun: "rehearsal/vipd.yaml")
    try Self.request("POST", "/v1/reload", on: node)
  }

  /// - Returns: The number of requests.
  private static func requestStatus(of node: TestbedNode) throws -> Int {
    let paths: [String] = ["/v1/status", "/", "/v1/history", "/metrics"]
    for path in paths { try request("GET", path, on: node) }
    return paths.count
  }

  private static func request(_ method: String, _ path: String, on node: TestbedNode) throws {
    let response = try node.ask(path, method: method)
    guard response.status == 200 else { throw TestbedError("\(node.name): \(method) \(path)", cause: response.text) }
  }

  private mutating func checkAlerts() throws {
    let lines = cluster.logs().split(separator: "\n")
    if let failure = lines.first(where: { $0.contains("an alert failed") }) {
      throw TestbedError("alerts", cause: String(failure))
    }
    report.alerts = lines.count { $0.contains("alert sent to ") }
    guard report.alerts > 0 else { throw TestbedError("alerts", cause: "no node has sent one") }
  }

  // MARK: The processes

  /// Finds the daemons and their helpers. Unlike scripts, those are still there a second later.
  private mutating func findProcesses() async throws {
    for node in cluster.testbed.nodes {
      let family = ProcessFamily(of: try cluster.daemon(node.name).processIdentifier)
      try await Task.sleep(for: .seconds(1))
      for process in family.members {
        guard let name = SmallFile.text("/proc/\(process)/comm")?.dropLast() else { continue }
        for resource in Usage.Resource.allCases {
          report.usages.append(Usage(node: node.name, process: String(name), resource: resource))
          processes.append(process)
        }
      }
    }
  }

  private mutating func sample() throws {
    for (index, usage) in report.usages.enumerated() {
      let amount = usage.resource.amount(usedBy: processes[index])
      guard amount > 0 else { throw TestbedError("\(usage.process) on \(usage.node)", cause: "exited") }
      report.usages[index].samples.append(amount)
    }
  }
}

struct SoakReport: Sendable, Encodable {
  var moves = 0
  var failedChecks = 0
  var reloads = 0
  var statusRequests = 0
  var alerts = 0
  var usages: [Usage] = []

  var hasLeak: Bool { usages.contains(where: \.keepsGrowing) }

  var text: String {
    var table = TextTable("NODE", "PROCESS", "RESOURCE", "MEDIAN OF EACH QUARTER", "RESULT")
    for usage in usages {
      let amounts = usage.quarters.map(String.init).joined(separator: ", ") + (usage.resource == .memory ? " KiB" : "")
      let result = usage.keepsGrowing ? "KEEPS GROWING" : "ok"
      table.addRow([usage.node, usage.process, usage.resource.rawValue, amounts, result].map { TextTable.Cell($0) })
    }
    return table.rendered(width: 120, style: .plain)
      + "\(moves) moves, \(failedChecks) failed checks, \(reloads) reloads, \(statusRequests) status requests, "
      + "\(alerts) alerts\n"
  }
}
