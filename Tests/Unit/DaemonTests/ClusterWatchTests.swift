// Reports from other nodes: each transition is published once, and what a report says is checked.

import Logging
import NIOCore
import NIOPosix
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import ControlAPI
@testable import Daemon

@Suite("Reports of other nodes", .usesRealTime)
final class ClusterWatchTests {
  private let daemon = FakeDaemon()
  private let eventLoop = MultiThreadedEventLoopGroup.singleton.any()
  private let watch: ClusterWatch
  private var status = NodeStatus.sample

  init() {
    watch = ClusterWatch(daemon, eventLoop: eventLoop, logger: Logger(label: "watch"))
    status.addresses = ["10.0.10.31"]
    status.peers = [2, 3].map { PeerStatus(node: "swarm\($0)", address: "10.0.10.3\($0)", lastHeard: nil) }
  }

  private static func transition(_ number: Int) -> ControlEvent {
    ControlEvent(kind: .transition, message: "transition \(number)")
  }

  private static func move(_ second: Int, cause: String = "why") -> AddressMove {
    AddressMove(
      time: "2026-01-01T00:00:0\(second).000Z", virtualRouter: "ingress", from: nil, to: "swarm2", cause: cause)
  }

  private func report(_ transitions: [ControlEvent] = []) -> [Record] {
    var report = NodeReport(status)
    report.transitions = transitions
    return report.records
  }

  /// - Returns: What this node knows of the peer afterwards.
  @discardableResult
  private func receive(_ records: [Record], from peer: Int = 0) async -> NodeReport? {
    status.peers[peer].member = .init(
      records: records, digest: shortDigest(of: records.bytes), age: .zero, clockOffset: 0)
    return await watch.complete(status).nodes?.first { $0.node == status.peers[peer].node }?.report
  }

  @Test("A report of the next version, with unknown records and longer ones, says the same")
  func newerVersion() throws {
    var report = NodeReport(status)
    report.health.problems = [Problem("a_new_kind", virtualRouter: "ingress", "it fails", advice: "mend it")]
    report.transitions = [
      ControlEvent(kind: .transition, message: "up", family: .ipv6, from: .backup, to: .active)
    ]
    report.moves = [Self.move(1)]
    let newer = report.records.flatMap { [Record(.init(99), value: [1]), Record($0.kind, value: $0.value + [7, 7])] }
    #expect(NodeReport(report.records) == report && NodeReport(newer) == report)
  }

  @Test("Each move is in the history once and in order, whichever nodes report it")
  func moves() async throws {
    for (peer, seconds) in [(0, [1, 3]), (1, [1, 2, 3]), (0, [3, 4])] {
      var report = NodeReport(status)
      report.moves = seconds.map { Self.move($0) }
      await receive(report.records, from: peer)
    }
    #expect(daemon.history.moves == (1...4).map { Self.move($0) })
  }

  @Test("A repeated transition is published once, even if other nodes had hundreds in the meantime")
  func repeatedTransitions() async throws {
    let old = (1...4).map(Self.transition)
    await receive(report(old))
    await receive(report(), from: 1)
    for part in 0..<4 { await receive(report((100 + part * 50..<150 + part * 50).map(Self.transition)), from: 1) }
    let next = daemon.events.nextNumber
    #expect(next == 1200, "200 events of swarm3, and none from before the start")
    await receive(report(old + [Self.transition(5)]))
    let published = try #require(daemon.events.events(from: next, limit: 9))
    #expect(published.map { $0.event.message } == ["swarm2: transition 5"])
  }

  @Test("Of a member's report, only names of this node's file, short texts, and possible times are used")
  func oddReport() async throws {
    var report = NodeReport(status)
    let role = report.virtualRouters[0]
    report.virtualRouters += [role, role]
    report.virtualRouters[1].name = "unknown"
    report.virtualRouters[0].activeNode = "stranger"
    report.virtualRouters[0].began = .min
    report.health.problems = Array(repeating: Problem(.tracker, String(repeating: "x", count: 1000)), count: 50)
    var odd = ["", "soon", "2026-99-01T00:00:00.000Z", "2026-02-31T00:00:00.000Z", "9999-01-01T00:00:00.000Z"].map {
      ControlEvent(time: $0, kind: .transition, message: "odd")
    }
    odd.append(ControlEvent(kind: .transition, message: "odd", virtualRouter: "unknown"))
    report.transitions = odd + [Self.transition(1)]
    let known = try #require(await receive(report.records))
    #expect(known.virtualRouters.map(\.name) == ["ingress"])
    #expect(known.virtualRouters[0].activeNode == nil && known.virtualRouters[0].began == nil)
    #expect(known.health.problems.map(\.text) == Array(repeating: String(repeating: "x", count: 200), count: 16))
    let record = try await eventLoop.submit { [watch] in watch.record }.get()
    #expect(record.others?.map(\.message) == ["transition 1"])
  }
}
