import SimulatedScenarios
import TestTraits
import Testing

/// Each way in which one node can lose packets, on each node and with each holder. The promise for one fault is exact:
/// clients are served again soon, and then the address stays where it is.
@Suite(.secondTier)
struct SingleFaultTests {
  struct Fault: Sendable, CustomTestStringConvertible {
    var testDescription: String
    /// The directions in which all packets are lost.
    var cuts: [(from: String, to: String)]
    /// The node that cannot serve clients.
    var victim: String?
  }

  private static func faults(of nodes: [String]) -> [Fault] {
    nodes.flatMap { node -> [Fault] in
      let others = nodes.filter { $0 != node }
      return [
        Fault(
          testDescription: "\(node) receives nothing", cuts: (others + ["laptop"]).map { ($0, node) }, victim: node),
        Fault(testDescription: "\(node) sends nothing", cuts: (others + ["laptop"]).map { (node, $0) }, victim: node),
      ] + others.map { Fault(testDescription: "\($0) does not receive \(node)", cuts: [(node, $0)]) }
    }
  }

  @Test(
    "After one fault, clients reach a node that can serve them, and the address does not go around",
    arguments: [2, 3], [("n1", "true"), ("n1", "10s"), ("n2", "false")])
  func lostPackets(_ count: Int, _ start: (holder: String, preempt: String)) throws {
    let nodes = (1...count).map { "n\($0)" }
    for fault in Self.faults(of: nodes) {
      let text = """
        \((1...count).map { "node n\($0) 10.0.0.\($0)" }.joined(separator: "\n"))
        router r vrid 1 addresses 10.0.0.9/24 members \((1...count).map { "n\($0):\(260 - 10 * $0)" }.joined(separator: ",")) interval 300ms preempt \(start.preempt)
        client laptop
        at 0s: start \(start.holder)
        at 3s: start \(nodes.filter { $0 != start.holder }.joined(separator: " "))
        \(fault.cuts.map { "at 20s: cut \($0.from) > \($0.to)" }.joined(separator: "\n"))
        end 40s
        """
      let outcome = try Scenario(text: text).run()
      let run = outcome.examination
      let comment: Comment = "\(fault.testDescription)\n\(run.transcript.text)"
      #expect(outcome.violations == [], comment)
      #expect(run.history.spells(of: run.model.vrids[0]).allSatisfy { $0.begin.sinceBoot < .seconds(26) }, comment)
      let reached = try #require(run.model.neighbors["laptop"]?.values.first)
      #expect(reached != fault.victim && run.model.holders(run.model.vrids[0]).contains(reached), comment)
      // Only if there are two nodes, or one is deaf, can a second holder not be told from a healthy one.
      if count > 2, !fault.testDescription.hasSuffix("receives nothing") {
        #expect(run.model.holders(run.model.vrids[0]).count == 1, comment)
      }
      if let victim = fault.victim, victim != start.holder, count > 2 {
        #expect(
          run.history.spells(of: run.model.vrids[0]).dropFirst().allSatisfy { $0.holders.contains(start.holder) },
          comment)
      }
    }
  }
}
