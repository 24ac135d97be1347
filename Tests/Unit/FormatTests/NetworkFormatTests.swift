import Failover
import NetworkTypes
import ProblemTypes
import ProtocolFixtures
import RouterTypes
import Testing
import TextOutput
import VRRP

@testable import Peers
@testable import Status

/// What the releases send to other nodes and to vipctl. The envelopes went to n2: those of `hellos-doubt` from n3,
/// and the others from n1.
@Suite("Formats on the network")
struct NetworkFormatTests {
  private func contents(of name: String, _ trafficClass: TrafficClass, in release: Release) throws -> [[UInt8]] {
    let clusterKey = try ClusterKeys(text: release.text("key")).sealing
    let key = EnvelopeKey(clusterKey, trafficClass: trafficClass, to: ip("10.0.10.32"))
    return try release.lines(name).map { line in
      let digits = line.compactMap(\.hexDigitValue)
      let bytes = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
      return try #require(Envelope(bytes)?.open(with: key))
    }
  }

  private func messages(_ name: String = "hellos", in release: Release) throws -> [PeerMessage] {
    try contents(of: "\(name).hex", .hellos, in: release).map { try #require(PeerMessage(decoding: $0)) }
  }

  /// The status that these hellos of 0.14.0 carry. This version must write it with the same bytes.
  private func reportMessage(_ name: String) throws -> ReportMessage {
    var status = MemberStatus()
    let isComplete = status.add(try messages(name, in: .v0_14_0).flatMap(\.statusParts))
    #expect(isComplete && StatusPart.all(of: status.encoded).first?.digest == status.digest)
    let message = try #require(ReportMessage(decoding: status.encoded))
    #expect(message.encoded == status.encoded)
    return message
  }

  // MARK: 0.14.0

  @Test("A hello that states a demotion and a pin")
  func helloWithStandings() throws {
    let message = try messages(in: .v0_14_0)[0]
    #expect(message.stamp == PeerMessage.Stamp(incarnation: 11_289_797_680_372_280_592, microseconds: 1_759_185_100))
    #expect(message.echo?.delay == .microseconds(64_988))
    let hello = message.hello
    #expect(hello.transports == [.udp, .ethernet] && hello.clock == 1_799_520_408 && hello.signingKey == 1)
    #expect(hello.routers.map(\.vrid.rawValue) == [39, 41] && hello.routers.map(\.isHolder) == [false, true])
    #expect(hello.routers.map(\.fitness.priority) == [232, 254])
    #expect(hello.routers.map(\.fitness.standing) == [.onlyDemoted, .pinned])
    #expect(hello.routers.map(\.roleAge) == [.milliseconds(16_478), .milliseconds(109)])
    #expect(hello.routers[0].rawPenalty == 21 && hello.routers[0].toleratedFailures?.trackersDigest == 1_629_584_044)
    #expect(hello.routers[1].succession.next == AddressDigest(ip("10.0.10.32")))
  }

  @Test("A status with standby changes, the addresses of an outage, and a live node whose port is closed")
  func reportWithStandbyChanges() throws {
    let message = try reportMessage("hellos")
    let report = message.report
    #expect(report.version == "0.14.0" && report.digest == "45d69aeccfdb9393" && !report.isDrained)
    #expect(report.health.problems.map(\.kind) == [.demoted, .failedScript, .failedAlert])
    #expect(report.roles.map(\.state) == [.backup, .active] && report.roles.map(\.isPinned) == [false, true])
    #expect(report.roles.map(\.isDemoted) == [true, false] && report.roles.map(\.isClosed) == [false, false])
    #expect(report.roles[0].reachability?.portSurvey?.liveClosedNodes == ["n3"])
    #expect(message.moves.count == 12 && message.standbyChanges.count == 4)
    #expect(message.standbyChanges.last?.kind == .standby(isReady: false, holder: "n2", virtualRouters: ["main"]))
    let outage = try #require(message.moves.first { $0.outage != nil })
    #expect(outage.kind == .outage(.seconds(5), observers: ["n3"]))
    #expect(outage.addresses == [ip("10.0.10.39"), ip("10.0.10.40")])
  }

  @Test("The status of a standby that is demoted because its port is closed")
  func closedStandby() throws {
    let report = try reportMessage("hellos-closed").report
    #expect(report.health.problems.first?.kind == .closedPort)
    #expect(report.roles.map(\.isDemoted) == [true, false] && report.roles.map(\.isClosed) == [true, false])
    let routers = try messages("hellos-closed", in: .v0_14_0)[0].hello.routers
    #expect(routers.map(\.fitness.standing) == [.onlyDemoted, .ordinary])
  }

  @Test("The status of a holder that receives only Ethernet frames from a standby")
  func muteStandby() throws {
    let roles = try reportMessage("hellos-mute").report.roles
    #expect(roles.map(\.muteStandbys) == [["n3"], []])
  }

  @Test("A status with a request for a recheck, the responses to requests, and the latest alert")
  func recheck() throws {
    let message = try reportMessage("hellos-recheck")
    #expect(message.recheck.request == .milliseconds(20_083))
    let responses: [String: Duration] = ["n1": .milliseconds(20_083), "n2": .milliseconds(18_190)]
    #expect(message.recheck.responses == responses)
    #expect(message.recheck.probeResponses == responses)
    #expect(message.lastAlert == LastAlert(digest: 17_812_343_560_193_476_406, deliveries: 2))
  }

  @Test(
    "The status of a node that has lost its default route",
    arguments: [("hellos-route-brief", RouteGap.brief), ("hellos-route-lasting", RouteGap.lasting)])
  func routeGap(name: String, gap: RouteGap) throws {
    let roles = try reportMessage(name).report.roles
    #expect(roles.map(\.routeGaps) == [[.ipv4: gap], [.ipv4: gap]])
    let unrouted: Set<IPFamily> = [.ipv4]
    #expect(roles.map(\.unroutedFamilies) == [unrouted, unrouted])
  }

  @Test("The status of a node with a check that has failed once, and still counts as passing")
  func failedRun() throws {
    let roles = try reportMessage("hellos-failed-run").report.roles
    #expect(roles.map(\.unlistedFailedRun) == ["site", nil])
  }

  @Test("The status of a holder whose only unfinished hook is being retried")
  func retriedHook() throws {
    let roles = try reportMessage("hellos-retried-hook").report.roles
    #expect(roles.map(\.areHooksOnlyRetried) == [true, false])
  }

  @Test("The status of a standby that loses a fifth of its attempts to connect")
  func packetLoss() throws {
    let roles = try reportMessage("hellos-loss").report.roles
    #expect(roles[0].reachability?.lossPercent == nil)
    #expect(roles[1].reachability?.lossPercent == 20)
  }

  @Test("The status of a node whose cluster file on disk is invalid")
  func restartObstacle() throws {
    let obstacle = try #require(try reportMessage("hellos-restart-obstacle").report.restartObstacle)
    #expect(obstacle.hasPrefix("/etc/vipd/vipd.yaml is invalid, so vipd would not start again"))
  }

  @Test("A status with the latest cluster files that have taken effect")
  func fileChanges() throws {
    let changes = try reportMessage("hellos-files").fileChanges
    #expect(changes.map(\.time) == ["2027-01-09T18:45:38.007Z", "2027-01-09T18:45:48.036Z"])
    #expect(changes.last?.message == "main changed; removed 10.0.10.42/24; main: addresses changed")
  }

  @Test("The status of a node whose demotion has expired without a sign of a repair")
  func unprovenRepair() throws {
    let roles = try reportMessage("hellos-unproven").report.roles
    #expect(roles.map(\.isRepairUnproven) == [true, false] && roles.map(\.isDemoted) == [false, false])
  }

  @Test("The status of a standby whose file has an address that no holder has had")
  func newAddress() throws {
    let roles = try reportMessage("hellos-new-address").report.roles
    #expect(roles.map(\.newAddresses) == [[ip("10.0.10.43")], []])
  }

  @Test("A hello of a node that doubts its Swarm's quorum")
  func quorumDoubt() throws {
    let routers = try messages("hellos-doubt", in: .v0_14_0)[0].hello.routers
    #expect(routers.map(\.quorumDoubt) == [42])
  }

  @Test("A list of connections that is empty at first")
  func emptyList() throws {
    let contents = try contents(of: "lists.hex", .connections, in: .v0_14_0)
    let lists = contents.compactMap(ListMessage.init(decoding:))
    #expect(lists.map(\.encoded) == contents)
    #expect(lists.map(\.sequence) == [0, 1, 52, 69] && lists.allSatisfy { $0.validity == .seconds(3) })
    let role = ListMessage.AddressRole(isHolder: true, nextHop: ip("10.0.10.31"))
    let connection = ClientConnection(from: (ip("10.0.10.7"), 40000), to: (ip("10.0.10.39"), 8081))
    let entries: [[ListMessage.Entry]] = [
      [.complete], [.serves(ip("10.0.10.40"), role), .serves(ip("10.0.10.39"), role)], [.began(connection)],
      [.ended(connection)],
    ]
    #expect(lists.map(\.entries) == entries)
  }

  @Test(
    "The response of /v1/status, on a drained node",
    arguments: [(Release.v0_14_0, 86_156, 3_590_343)])
  func status(release: Release, uptime: Int, remaining: Int) throws {
    let text = try release.text("status.json")
    let status = try JSON.decode(NodeStatus.self, from: text.utf8)
    #expect(status.cluster == "lab" && status.node == "n1" && status.uptime == .milliseconds(uptime))
    #expect(status.drain?.remaining == .milliseconds(remaining))
    #expect(status.virtualRouters.map(\.effectivePriority) == [232, 240])
    #expect(status.freshness.requestedAt == .milliseconds(68_448))
    #expect(status.freshness.recheckedAt.keys.sorted() == ["n1", "n2", "n3"])
    #expect(status.freshness.probedAt.keys.sorted() == ["n1", "n2", "n3"])
    let concerns: [Concern] = [.unfit(fault: "backend fails"), .closedPort(port: "port 8080")]
    #expect(status.summary.addresses.first?.readiness.concerns["n3"] == concerns)
    try expect(status, isWrittenAs: Self.withoutKeyOf13(text))
  }

  /// vipctl 0.14.0 does not need this key, which only 0.13 read.
  private static func withoutKeyOf13(_ status: String) -> String {
    status.replacing(/"older_nodes" *: *\[\s*\],/, with: "")
  }

  @Test("The response of /v1/status, with a loss of packets and a failed run")
  func statusWithLoss() throws {
    let text = try Release.v0_14_0.text("status-loss.json")
    let status = try JSON.decode(NodeStatus.self, from: text.utf8)
    let concerns: [Concern] = [.unfit(fault: "backend fails"), .failedRun(check: "manager")]
    #expect(status.summary.addresses.first?.readiness.concerns["n3"] == concerns)
    let loss = try #require(status.summary.addresses.last?.outsideView?.loss)
    #expect(loss.percent == 20 && loss.observers == ["n1"])
    try expect(status, isWrittenAs: Self.withoutKeyOf13(text))
  }
}
