import NetworkTypes
import Peers
import ProblemTypes
import Testing
import TextOutput
import VRRP

@testable import Status

/// Reports from other nodes: each transition is published once, and what a report says is checked.
final class ClusterMonitorTests {
  private var monitor = ClusterMonitor()
  private var history = HistoryLog()
  private var published: [String] = []
  private var local = swarm1(state: .backup, holder: nil)

  private static func transition(_ number: Int) -> ControlEvent {
    let time = wallClock - .seconds(1) + .milliseconds(number)
    return ControlEvent(time: time.timestamp(), kind: .transition, message: "transition \(number)")
  }

  private static func move(_ second: Int, cause: String = "why") -> HistoryEntry {
    HistoryEntry(
      time: "2026-01-01T00:00:0\(second).000Z", virtualRouter: "ingress", kind: .move(from: nil, to: "swarm2"),
      cause: cause)
  }

  private func report(_ transitions: [ControlEvent] = []) -> [UInt8] {
    var message = ReportMessage(report: local.report)
    message.transitions = transitions
    return message.encoded
  }

  /// - Returns: What this node knows of the peer afterwards.
  @discardableResult
  private func receive(_ encoded: [UInt8], from peer: Int = 0) -> NodeReport? {
    let now = Instant(sinceBoot: .zero)
    local.peers[peer].contact = .hellos
    local.peers[peer].report = .init(
      encoded: encoded, digest: UInt64(truncatingIfNeeded: encoded.hashValue), age: .zero, clockOffset: 0)
    let directives = monitor.update(with: local, history: history, at: now, wallClock: wallClock)
    for case .record(let entry) in directives { #expect(history.add(entry) == true, "only new entries are recorded") }
    for case .publish(let event) in directives { published.append(event.message) }
    let view = monitor.view(from: local, history: history, at: now, wallClock: wallClock)
    return view.cluster.reports[local.peers[peer].name]?.report
  }

  @Test("The problems of many virtual routers are all in the node's own summary, and in its peers'")
  func manyProblems() throws {
    let problems = (1...100).map { Problem(.route, virtualRouter: "ingress", "route \($0) fails") }
    local.report.health.problems = problems + [Problem(.stateDisk, "the disk is full")]
    let own = clusterView(local, reports: [:]).summary.problems.filter { $0.node == "swarm1" }
    let received = try #require(receive(ReportMessage(local.report, history: history, wallClock: wallClock).encoded))
    #expect(own.count == 101 && received.health.problems.count == 101)
    #expect(received.health.problems.prefix(NodeReport.minProblems).contains { $0.kind == .stateDisk })
  }

  @Test("A report of the next version, with an unknown field, says the same")
  func newerVersion() throws {
    var message = ReportMessage(report: local.report)
    message.report.health.problems = [Problem("a_new_kind", virtualRouter: "ingress", "it fails", advice: "mend it")]
    message.transitions = [
      ControlEvent(
        time: wallClock.timestamp(), kind: .transition, message: "up", family: .ipv6, from: .backup, to: .active)
    ]
    message.moves = [Self.move(1)]
    let unknownField: [UInt8] = [15 << 3, 1]
    #expect(ReportMessage(decoding: message.encoded + unknownField) == message)
  }

  @Test("A problem with a sender and no subject crashes nothing")
  func senderWithoutSubject() {
    var problem = Problem(.oneWay, "lost")
    problem.peer = "swarm1"
    var message = ReportMessage(report: local.report)
    message.report.health.problems = [problem]
    #expect(receive(message.encoded)?.health.problems.map(\.text) == ["lost"])
    #expect([problem].oneForEachCause(addresses: []) == [])
  }

  @Test("A report that is too long loses its oldest moves, and stays readable")
  func longReport() {
    var message = ReportMessage(report: local.report)
    message.moves = (0..<1000).map { Self.move(1, cause: String(repeating: "x", count: 190) + "\($0)") }
    let received = ReportMessage(decoding: message.encoded)
    #expect(message.encoded.count <= StatusPart.maxStatusSize)
    #expect(received?.report.roles == message.report.roles && received?.moves.last == message.moves.last)
  }

  @Test("Each move is in the history once and in order, whichever nodes report it")
  func moves() throws {
    for (peer, seconds) in [(0, [1, 3]), (1, [1, 2, 3]), (0, [3, 4])] {
      var message = ReportMessage(report: local.report)
      message.moves = seconds.map { Self.move($0) }
      receive(message.encoded, from: peer)
    }
    #expect(history.moves == (1...4).map { Self.move($0) })
  }

  @Test("A repeated transition is published once, even if other nodes had hundreds in the meantime")
  func repeatedTransitions() throws {
    let old = (1...4).map(Self.transition)
    receive(report(old))
    receive(report(), from: 1)
    for part in 0..<4 { receive(report((100 + part * 50..<150 + part * 50).map(Self.transition)), from: 1) }
    #expect(published.count == 200, "200 events of swarm3, and none from before the start")
    receive(report(old + [Self.transition(5)]))
    #expect(published.dropFirst(200) == ["swarm2: transition 5"])
  }

  @Test("Of a member's report, only names of this node's file, short texts, and possible times are used")
  func oddReport() throws {
    var message = ReportMessage(report: local.report)
    let role = message.report.roles[0]
    message.report.roles += [role, role]
    message.report.roles[1].name = "unknown"
    message.report.roles[0].activeNode = "stranger"
    message.report.roles[0].began = .min
    message.report.health.problems = Array(repeating: Problem(.tracker, String(repeating: "x", count: 1000)), count: 50)
    var odd = ["", "soon", "2026-99-01T00:00:00.000Z", "2026-02-31T00:00:00.000Z", "9999-01-01T00:00:00.000Z"].map {
      ControlEvent(time: $0, kind: .transition, message: "odd")
    }
    odd.append(ControlEvent(time: wallClock.timestamp(), kind: .transition, message: "odd", virtualRouter: "unknown"))
    message.transitions = odd + [Self.transition(1)]
    let known = try #require(receive(message.encoded))
    #expect(known.roles.map(\.name) == ["ingress"])
    #expect(known.roles[0].activeNode == nil && known.roles[0].began == nil)
    #expect(known.health.problems.map(\.text) == Array(repeating: String(repeating: "x", count: 199) + "…", count: 50))
    let record = history.record
    #expect(record.others.map(\.message) == ["transition 1"])
  }
}
