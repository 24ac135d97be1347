import NetworkTypes
import ProblemTypes
import ProtocolFixtures
import RouterTypes
import Testing
import TextOutput
import VRRP

@testable import Peers
@testable import Status

/// What the last release sends to other nodes and to vipctl. The envelopes went from n1 to n2.
@Suite("Formats on the network")
struct NetworkFormatTests {
  private func contents(of name: String, _ trafficClass: TrafficClass) throws -> [[UInt8]] {
    let clusterKey = try ClusterKeys(text: LastRelease.text("key")).sealing
    let key = EnvelopeKey(clusterKey, trafficClass: trafficClass, to: ip("10.0.10.32"))
    return try LastRelease.lines(name).map { line in
      let digits = line.compactMap(\.hexDigitValue)
      let bytes = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
      return try #require(Envelope(bytes)?.open(with: key))
    }
  }

  private func messages() throws -> [PeerMessage] {
    try contents(of: "hellos.hex", .hellos).map { try #require(PeerMessage(decoding: $0)) }
  }

  @Test("The hello of a node that is demoted in one virtual router, and pinned in another")
  func hello() throws {
    let message = try messages()[0]
    #expect(message.stamp == PeerMessage.Stamp(incarnation: 17_397_851_523_932_530_104, microseconds: 402_870_571))
    #expect(message.echo?.delay == .microseconds(394_290))
    let hello = message.hello
    #expect(hello.transports == [.udp, .ethernet] && hello.clock == 1_799_124_949 && hello.signingKey == 1)
    #expect(hello.networks == [AddressDigest(ip("10.0.10.0"))])
    #expect(hello.routers.map(\.vrid.rawValue) == [39, 41] && hello.routers.map(\.isHolder) == [false, true])
    #expect(hello.routers.map(\.healthyPriority.rawValue) == [250, 240])
    #expect(
      hello.routers.map(\.fitness.priority) == [232, 254] && hello.routers.map(\.fitness.isHealthy) == [false, true])
    let standings = hello.routers.map {
      $0.fitness.inferredStanding(healthyPriority: $0.healthyPriority, demotionStep: 18)
    }
    #expect(hello.routers.allSatisfy { $0.fitness.standing == .unreported } && standings == [.onlyDemoted, .pinned])
    #expect(hello.routers.map(\.roleAge) == [.milliseconds(12_014), .milliseconds(1031)])
    #expect(hello.routers[0].addresses == [AddressDigest(ip("10.0.10.40")), AddressDigest(ip("10.0.10.39"))])
    #expect(hello.routers[0].rawPenalty == 21 && hello.routers[0].toleratedFailures?.trackersDigest == 1_629_584_044)
    #expect(hello.routers[1].succession.next == AddressDigest(ip("10.0.10.32")))
  }

  @Test("The status of that node, in six parts")
  func report() throws {
    var status = MemberStatus()
    let isComplete = status.add(try messages().flatMap(\.statusParts))
    #expect(isComplete && StatusPart.all(of: status.encoded).first?.digest == status.digest)
    let message = try #require(ReportMessage(decoding: status.encoded))
    var rewritten = try WireStatus(serializedBytes: message.encoded)
    for index in rewritten.roles.indices { rewritten.roles[index].clearIsDemoted() }
    #expect(rewritten.encoded == status.encoded)

    let report = message.report
    #expect(report.version == "0.11.6" && report.digest == "fa3c5be901dc4f75" && !report.isDrained)
    #expect(report.health.problems.map(\.kind) == [.demoted, .failedScript])
    #expect(report.trackers.map(\.name) == ["site", "page", "port", "daemon", "load", "link", "line", "proxy"])
    #expect(report.roles.map(\.state) == [.backup, .active] && report.roles.map(\.isPinned) == [false, true])
    #expect(report.roles.map(\.isDemoted) == [true, false])
    #expect(report.roles[0].reachability?.portSurvey == PortSurvey(openNodes: ["n2"], closedNodes: ["n3"]))
    #expect(message.moves.last?.kind == .move(from: "n2", to: "n1") && message.transitions.last?.to == .active)
  }

  @Test("Lists of connections")
  func lists() throws {
    let contents = try contents(of: "lists.hex", .connections)
    let lists = contents.compactMap(ListMessage.init(decoding:))
    #expect(lists.map(\.encoded) == contents)
    #expect(lists.map(\.sequence) == [0, 32, 45] && lists.allSatisfy { $0.validity == .seconds(3) })
    let role = ListMessage.AddressRole(isHolder: true, nextHop: ip("10.0.10.31"))
    let connection = ClientConnection(from: (ip("10.0.10.7"), 40000), to: (ip("10.0.10.39"), 8081))
    #expect(
      lists.map(\.entries) == [
        [.serves(ip("10.0.10.39"), role), .serves(ip("10.0.10.40"), role), .complete], [.began(connection)],
        [.ended(connection)],
      ])
  }

  @Test("The response of /v1/status, on a drained node")
  func status() throws {
    let text = try LastRelease.text("status.json")
    let status = try JSON.decode(NodeStatus.self, from: text.utf8)
    #expect(status.cluster == "lab" && status.node == "n1" && status.uptime == .milliseconds(114_614))
    #expect(status.drain?.remaining == .milliseconds(3_593_615))
    #expect(status.virtualRouters.map(\.effectivePriority) == [232, 240])
    try expect(status, isWrittenAs: text)
  }
}
