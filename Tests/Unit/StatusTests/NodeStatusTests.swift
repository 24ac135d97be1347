import ProblemTypes
import Testing
import TextOutput

@testable import Status

/// The exact JSON that other programs rely on, and its compatibility with newer versions.
@Suite struct NodeStatusTests {
  /// The keys that stay the same in all versions.
  static let promised = NodeStatus(
    cluster: "swarm-prod", node: "swarm1", version: "0.1.0", uptime: .milliseconds(12_300),
    virtualRouters: [
      VirtualRouterStatus(
        name: "ingress", family: .ipv4, vrid: 12, interface: "eth0", state: .active, since: .microseconds(4_200_400),
        priority: 200, effectivePriority: 200, reason: "highest priority",
        activeRouter: HolderStatus(node: "swarm1", address: "10.0.10.31", priority: 200),
        addresses: [VirtualAddressStatus(address: "10.0.10.39/24", installed: true)], transitions: 1,
        advertisementsSent: 5, advertisementsReceived: 0, discarded: ["ttl": 0, "checksum": 0], interval: .seconds(1),
        protocolVersion: 3, checks: .passing)
    ],
    trackers: [
      TrackerStatus(name: "docker", kind: "process", up: true, weight: -120, since: .seconds(12), detail: "pid 812")
    ],
    peers: [PeerStatus(node: "swarm2", address: "10.0.10.32", lastHeard: nil)],
    summary: ClusterSummary(problems: [], addresses: []),
    configuration: ConfigurationStatus(file: "/etc/vipd/vipd.yaml", digest: "a1b2", loaded: .seconds(3)),
    timerDelay: TimerDelayStatus(buckets: []), pid: 811)

  @Test func writesThePromisedKeys() throws {
    let text = try JSON.line(Self.promised)
    #expect(
      text == """
        {"address_conflicts":[],"clock":{"last_step_seconds":null,"since_last_step_seconds":null,"steps":0},\
        "cluster":"swarm-prod","configuration":{"digest":"a1b2","file":"/etc/vipd/vipd.yaml","loaded_seconds":3},\
        "connections":{"abandoned":0,"ignored":[],"keeping":false,"old":0,"old_elsewhere":{},"oldest":[],"open":0,\
        "resets":0},\
        "drain":null,"freshness":{"files_examined_at":0,"max_regular_age_seconds":0,"probed_at":{},\
        "rechecked_at":{},"requested_at":null},\
        "health":{"healthy":true,"problems":[]},"hooks":[],"node":"swarm1","nodes":[],\
        "peers":[{"address":"10.0.10.32","interval_seconds":null,"last_heard_seconds":null,"mismatches":[],\
        "node":"swarm2","sends_hellos":false}],\
        "pid":811,"silences":[],"strays":{"discarded":{},"malformed_claims":{},"unexamined":0,"unsigned":0},\
        "summary":{"addresses":[],"level":"ok","problems":[],"verdict":"there is no virtual address"},\
        "timer_delay":{"buckets":[],"last_seconds":0,"max_seconds":0,"sum_seconds":0,"timers":0},\
        "trackers":[{"detail":"pid 812","duration_seconds":null,"kind":"process","name":"docker","pending":false,\
        "since_seconds":12,"up":true,"weight":-120}],\
        "unknown_senders":[],"uptime_seconds":12.3,"version":"0.1.0",\
        "virtual_routers":[{"active_router":{"address":"10.0.10.31","node":"swarm1","priority":200},\
        "addresses":[{"address":"10.0.10.39/24","installed":true}],"addresses_lost":0,"adjustments":[],\
        "advertisements_received":0,"advertisements_sent":5,"announcements_sent":0,"checks":"passing","conflicts":0,\
        "discarded":{"checksum":0,"ttl":0},"effective_priority":200,"family":"ipv4","holders":[],\
        "interface":"eth0","interval_seconds":1,"name":"ingress","one_way_links":[],"priority":200,\
        "protocol_version":3,"reason":"highest priority","settings":[],"since_seconds":4.2,"state":"active",\
        "transitions":1,"vrid":12}]}
        """)
  }

  @Test func writesNullWhereAPromisedKeyHasNothingToSay() throws {
    var status = Self.promised
    status.virtualRouters[0].activeRouter = nil
    status.virtualRouters[0].interface = nil
    status.trackers[0].weight = nil
    struct AnyValue: Decodable {
      init(from decoder: any Decoder) {}
    }
    struct Lists: Decodable {
      var virtualRouters, trackers, peers: [[String: AnyValue?]]

      enum CodingKeys: String, CodingKey {
        case trackers, peers
        case virtualRouters = "virtual_routers"
      }
    }
    func nullKeys(of object: [String: AnyValue?]) -> Set<String> { Set(object.filter { $0.value == nil }.keys) }
    let lists = try JSON.decode(Lists.self, from: JSON.line(status).utf8)
    #expect(nullKeys(of: lists.virtualRouters[0]) == ["active_router", "interface"])
    #expect(nullKeys(of: lists.trackers[0]) == ["duration_seconds", "weight"])
    #expect(nullKeys(of: lists.peers[0]) == ["interval_seconds", "last_heard_seconds"])
  }

  @Test func readsWhatItWrites() throws {
    var status = Self.promised
    status.virtualRouters[0].since = .milliseconds(4_200)
    status.virtualRouters[0].adjustments = [PriorityAdjustment(tracker: "docker", amount: -120)]
    status.virtualRouters[0].activeRouter = nil
    status.health = NodeHealth(isHealthy: false, problems: [Problem(.tracker, "docker is down")])
    status.timerDelay = TimerDelayStatus(timers: 8, maximum: .milliseconds(2), last: .zero)
    status.peers[0].lastHeard = .milliseconds(400)
    #expect(try JSON.decode(NodeStatus.self, from: JSON.document(status).utf8) == status)
  }

  @Test("Keys and reasons that a newer daemon adds do not prevent decoding")
  func readsNewerDaemons() throws {
    let text = try JSON.line(Self.promised)
      .replacing(#""node":"#, with: #""new":{"by":"admin"},"node":"#)
      .replacing(#""ttl":0"#, with: #""new_reason":4,"ttl":0"#)
    var expected = Self.promised
    expected.virtualRouters[0].since = .milliseconds(4_200)
    expected.virtualRouters[0].discarded["new_reason"] = 4
    #expect(text.contains(#""new":"#))
    #expect(try JSON.decode(NodeStatus.self, from: text.utf8) == expected)
  }

  @Test("An invalid number of seconds is rejected", arguments: ["1e300", "-1e13", "\"soon\"", "true", "1e999"])
  func refusesTimesThatAreNone(text: String) throws {
    func peer(_ time: String) throws -> PeerStatus {
      let json = """
        {"node": "p", "address": "a", "last_heard_seconds": \(time), "interval_seconds": null, "mismatches": [],
         "sends_hellos": false}
        """
      return try JSON.decode(PeerStatus.self, from: json.utf8)
    }
    #expect(try peer("1").lastHeard == .seconds(1))
    #expect(throws: (any Error).self) { try peer(text) }
  }

  private struct Peer: Decodable {
    var seconds: Double

    enum CodingKeys: String, CodingKey {
      case seconds = "last_heard_seconds"
    }
  }

  private func writtenSeconds(_ duration: Duration) throws -> Double {
    let text = try JSON.line(PeerStatus(node: "p", address: "a", lastHeard: duration))
    return try JSON.decode(Peer.self, from: text.utf8).seconds
  }

  @Test func roundsToTheMillisecond() throws {
    #expect(try writtenSeconds(.microseconds(1_234_567)) == 1.235)
    #expect(try writtenSeconds(.nanoseconds(999_999_999)) == 1)
    #expect(try writtenSeconds(.seconds(86_400 * 400) + .milliseconds(1)) == 34_560_000.001)
  }
}
