import Testing

@testable import ControlTool
@testable import Status

/// What `vipctl drain` does after vipd has drained the node.
struct DrainProcedureTests {
  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    var before = status(holder: node)
    var isForced = false
    var waitLimit: Duration?
    /// Each takes a second.
    var outcomes: [DrainProcedure.Outcome] = []
    /// The beginning of each step's description, and a part of the last one.
    let steps: [String]
    var words = ""
  }

  static let node = NodeStatus.fine.node
  static let router = "ingress"

  static func status(
    holder: String = "other", verify result: Reachability.Result? = nil, isDrained: Bool = false,
    change: (inout ConnectionsStatus) -> Void = { _ in }
  ) -> NodeStatus {
    var status = NodeStatus.fine
    var address = AddressSummary(
      virtualRouter: router, addresses: ["10.0.10.39"], holders: [holder], successor: .ready(node: "third"),
      state: .held,
      isPinned: false, movesLastHour: 0)
    address.outsideView = result.map { OutsideView(nodes: ["third": Reachability(result: $0)], hasSucceeded: true) }
    address.state = address.outsideView?.state ?? .healthy
    status.summary.addresses = [address]
    status.nodes = [ClusterNodeStatus(node: holder, lastReport: .zero, alive: true)]
    for index in status.virtualRouters.indices {
      status.virtualRouters[index].state = holder == node ? .active : .backup
    }
    status.drain = isDrained ? DrainStatus(forced: false, remaining: nil) : nil
    status.connections = ConnectionsStatus()
    change(&status.connections)
    return status
  }

  static func moves(from holder: String) -> DrainProcedure.Outcome {
    .history([
      HistoryEntry(.init(time: "2027-01-01T00:00:00.000Z", virtualRouter: router, from: holder, to: "other", cause: ""))
    ])
  }

  static let verified = status(holder: node, verify: .reachable)
  static let stranded = status(verify: .unreachable, isDrained: true)
  static let silence = DrainProcedure.Outcome.checked(.init(cause: "silent", harmed: []))
  static let harm = DrainProcedure.Outcome.checked(.init(cause: "closed", harmed: [router]))
  static let open = DrainProcedure.Outcome.status(status { $0.open = 2 })

  static let rows: [Row] = [
    Row(testDescription: "without verify", steps: ["succeed"]),
    Row(
      testDescription: "the new holder answers", before: verified, outcomes: [.checked(nil), .status(status())],
      steps: ["check", "readStatus", "succeed"]),
    Row(
      testDescription: "another admin has resumed the node", before: verified,
      outcomes: [.checked(nil), .status(verified)], steps: ["check", "readStatus", "fail"], words: "holds it again"),
    Row(
      testDescription: "the new holder seems silent", before: verified, outcomes: [silence], steps: ["check", "fail"],
      words: "if clients cannot either"),
    Row(
      testDescription: "a forced drain stays", before: verified, isForced: true, outcomes: [harm],
      steps: ["check", "fail"], words: "if clients cannot either"),
    Row(
      testDescription: "a harmful drain fails back", before: verified, outcomes: [harm, .resumed, .status(verified)],
      steps: ["check", "resume", "readStatus", "fail"], words: "was not drained: closed; \(node) holds"),
    Row(
      testDescription: "or is moved back", before: verified,
      outcomes: [harm, .resumed, .status(status()), .movedBack("moved")],
      steps: ["check", "resume", "readStatus", "moveBack", "fail"], words: "was not drained: closed; moved"),
    Row(testDescription: "a standby", before: status(verify: .reachable), steps: ["succeed"]),
    Row(
      testDescription: "an earlier drain has stranded the address", before: stranded, outcomes: [moves(from: node)],
      steps: ["readHistory", "fail"], words: "is unreachable on other"),
    Row(
      testDescription: "this node has never held it", before: stranded, outcomes: [moves(from: "third")],
      steps: ["readHistory", "succeed"]),
    Row(testDescription: "--force does not look", before: stranded, isForced: true, steps: ["succeed"]),
    Row(
      testDescription: "the connections end", waitLimit: .seconds(9), outcomes: [open, .status(status())],
      steps: ["readStatus", "readStatus", "succeed"]),
    Row(
      testDescription: "they outlast the limit", waitLimit: .seconds(1), outcomes: [open, open],
      steps: ["readStatus", "readStatus", "fail"], words: "left after 1 s"),
    Row(
      testDescription: "they are lost", waitLimit: .seconds(9), outcomes: [.status(status { $0.abandoned = 2 })],
      steps: ["readStatus", "fail"], words: "2 connections lost"),
  ]

  @Test(arguments: rows)
  func steps(row: Row) {
    var procedure = DrainProcedure(
      after: row.before, first: row.before, isForced: row.isForced, waitLimit: row.waitLimit)
    var steps = ["\(procedure.step)"]
    for (second, outcome) in row.outcomes.enumerated() {
      procedure.record(outcome, at: .seconds(second))
      steps.append("\(procedure.step)")
    }
    #expect(steps.elementsEqual(row.steps) { $0.hasPrefix($1) }, "\(steps)")
    #expect(row.words.isEmpty || steps.last?.contains(row.words) == true, "\(steps)")
  }

  @Test("An outage that appears only while the command waits does not excuse the new holder", arguments: [true, false])
  func outageDuringWait(wasReachable: Bool) {
    let procedure = DrainProcedure(
      after: Self.status(holder: Self.node, verify: .unreachable),
      first: Self.status(holder: Self.node, verify: wasReachable ? .reachable : .unreachable), isForced: false,
      waitLimit: nil)
    let moved = if case .checkNewHolders(let moved) = procedure.step { moved } else { [AddressSummary]() }
    #expect(moved.map(\.state.isFailure) == [!wasReachable])
  }
}
