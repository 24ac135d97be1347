// Reports from other nodes: each transition is published once, and what other hosts send has no effect.

import Logging
import NIOCore
import NIOPosix
import NetworkTypes
import Testing
import TextOutput
import VRRP

@testable import ControlAPI
@testable import Daemon
@testable import Failover

@Suite("Reports of other nodes")
struct PeerReportsTests {
  private let daemon = FakeDaemon()
  private let eventLoop = MultiThreadedEventLoopGroup.singleton.any()
  private let reports: PeerReports

  /// The time of swarm2's last hello.
  private static let latest: UInt64 = 1 << 60

  private static let status: NodeStatus = {
    var status = NodeStatus.sample
    status.addresses = ["10.0.10.31"]
    status.strays = StrayStatus(discarded: [:], unexamined: 0, malformedClaims: [:], unsigned: 0)
    return status
  }()

  /// What a member signs its reports to this node with.
  private static func secret(of node: String) throws -> Secret {
    try #require(Secret(bytes: Array((node + String(repeating: "*", count: 16)).utf8.prefix(16))))
  }

  init() async throws {
    reports = PeerReports(daemon, eventLoop: eventLoop, logger: Logger(label: "reports"))
    let members = try [("swarm2", "10.0.10.32"), ("swarm3", "10.0.10.33")].map { node, address in
      var member = Member(
        node: node, address: try #require(IPAddress(address)), ownAddress: try #require(IPAddress("10.0.10.31")),
        isNamed: true, ownSecret: try Self.secret(of: node))
      member.clock.latest = Self.latest
      return member
    }
    await reports.send(BriefStatus(Self.status, members: members))
  }

  private static func transition(_ number: Int) -> ControlEvent {
    ControlEvent(kind: .transition, message: "transition \(number)")
  }

  private static func report(_ transitions: [ControlEvent] = []) throws -> String {
    var report = NodeReport(status)
    report.transitions = transitions
    return try JSON.line(report)
  }

  /// - Parameter time: in seconds since the last hello.
  private func receive(
    _ text: String, from address: String = "10.0.10.32", signedBy node: String = "swarm2", time: Int
  ) async throws {
    let time = Self.latest &+ UInt64(bitPattern: Int64(time * 1_000_000))
    let bytes = try Self.secret(of: node).signedReport(text, at: time)
    await reports.receive(ByteBuffer(bytes: bytes), from: address)
  }

  private func known(_ node: String) async -> NodeReport? {
    await reports.complete(Self.status).nodes?.first { $0.node == node }?.report
  }

  @Test("A repeated transition is published once, even if other nodes had hundreds in the meantime")
  func repeatedTransitions() async throws {
    let old = (1...4).map(Self.transition)
    try await receive(Self.report(old), time: 1)
    try await receive(Self.report(), from: "10.0.10.33", signedBy: "swarm3", time: 1)
    for part in 0..<4 {
      let transitions = (100 + part * 50..<150 + part * 50).map(Self.transition)
      try await receive(Self.report(transitions), from: "10.0.10.33", signedBy: "swarm3", time: 2 + part)
    }
    let next = daemon.events.nextNumber
    #expect(next == 1200, "200 events of swarm3, and none from before the start")
    try await receive(Self.report(old + [Self.transition(5)]), time: 2)
    let published = try #require(daemon.events.events(from: next, limit: 9))
    #expect(published.map { $0.event.message } == ["swarm2: transition 5"])
  }

  @Test("Reports of other hosts, and repeated ones, are counted and otherwise ignored")
  func forgedReports() async throws {
    let text = try Self.report()
    await reports.receive(ByteBuffer(string: text), from: "10.0.10.32")
    await reports.receive(ByteBuffer(), from: "10.0.10.32")
    try await receive(text, signedBy: "swarm3", time: 1)
    try await receive(text, from: "10.0.10.66", time: 1)
    try await receive(text, time: -4)
    #expect(await known("swarm2") == nil)
    try await receive(text, time: 2)
    #expect(await known("swarm2") != nil)
    try await receive(Self.report([Self.transition(1)]), time: 2)
    try await receive(Self.report([Self.transition(1)]), time: 1)
    #expect(await reports.complete(Self.status).strays?.unsigned == 7)
    #expect(daemon.events.nextNumber == 1000)
  }

  @Test("Of a member's report, only names of this node's file, short texts, and possible times are used")
  func oddReport() async throws {
    var report = NodeReport(Self.status)
    let role = report.virtualRouters[0]
    report.virtualRouters += [role, role]
    report.virtualRouters[1].name = "unknown"
    report.virtualRouters[0].activeNode = "stranger"
    report.virtualRouters[0].began = .min
    report.clock = .max
    report.health.problems = Array(repeating: Problem(.tracker, String(repeating: "x", count: 1000)), count: 50)
    var odd = ["", "soon", "2026-99-01T00:00:00.000Z", "2026-02-31T00:00:00.000Z", "9999-01-01T00:00:00.000Z"].map {
      ControlEvent(time: $0, kind: .transition, message: "odd")
    }
    odd.append(ControlEvent(kind: .transition, message: "odd", virtualRouter: "unknown"))
    odd.append(ControlEvent(kind: .daemon, message: "odd"))
    report.transitions = odd + [Self.transition(1)]
    try await receive(JSON.line(report), time: 1)
    let known = try #require(await known("swarm2"))
    #expect(known.virtualRouters.map(\.name) == ["ingress"])
    #expect(known.virtualRouters[0].activeNode == nil && known.virtualRouters[0].began == nil && known.clock == nil)
    #expect(known.health.problems.map(\.text) == Array(repeating: String(repeating: "x", count: 200), count: 16))
    let record = try await eventLoop.submit { [reports] in reports.record }.get()
    #expect(record.others?.map(\.message) == ["transition 1"])
  }
}
