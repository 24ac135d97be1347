import Failover
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// Whom a holder names: all cases of the one function.
@Suite("The successor")
struct SuccessionTests {
  struct Row: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var holder: Fitness
    /// In the order of their addresses.
    var candidates: [Fitness]
    var successor: Int?

    init(_ name: String, _ holder: Fitness, _ candidates: [Fitness], _ successor: Int?) {
      (testDescription, self.holder, self.candidates, self.successor) = (name, holder, candidates, successor)
    }
  }

  private static func node(_ priority: UInt8, penalty: UInt8 = 0, _ failback: Fitness.Failback = .atOnce) -> Fitness {
    Fitness(priority: priority, penalty: penalty, failback: failback)
  }

  private static var unhealthyAtPriorityOne: Fitness {
    var fitness = node(1)
    fitness.isHealthy = false
    return fitness
  }

  private static let rows = [
    Row("the best node stays", node(250), [node(240), node(230)], nil),
    Row("an equal one does not take over", node(240), [node(240)], nil),
    Row("a better node returns", node(230), [node(250), node(240)], 0),
    Row("the greater address wins a tie", .absent, [node(240), node(240)], 1),
    Row("preempt: false protects a healthy holder", node(230), [node(250, .never)], nil),
    Row("but not an unhealthy one", node(130, penalty: 100), [node(250, .never), node(240, .later)], 0),
    Row("even if its priority cannot fall", unhealthyAtPriorityOne, [node(100, .never)], 0),
    Row("a weight that is too small moves nothing", node(245, penalty: 5), [node(240)], nil),
    Row(
      "if all fail alike, a delay protects the holder", node(140, penalty: 100), [node(150, penalty: 100, .later)], nil),
    Row("a healthy holder waits for the best node's delay", node(230), [node(250, .later), node(240)], nil),
    Row("but not for a node that never takes over", node(230), [node(250, .never), node(240)], 1),
    Row(
      "an unhealthy holder does not wait", node(180, penalty: 20), [node(220, penalty: 30, .later), node(190, .later)],
      1),
    Row(
      "an ineligible node is passed over", .absent, [Fitness(priority: 250, isEligible: false), node(240)], 1),
    Row("a holder that stops takes the last resort", .absent, [.absent, node(1, penalty: 239, .never)], 1),
    Row("two last resorts do not swap", node(1, penalty: 249), [node(1, penalty: 239)], nil),
    Row("no node participates", .absent, [.absent], nil),
  ]

  @Test("The holder names the expected successor, whatever the order of the candidates", arguments: rows)
  func table(_ row: Row) {
    let candidates = row.candidates.enumerated().map {
      Candidate(address: ip("10.0.0.\($0.offset + 1)"), fitness: $0.element)
    }
    #expect(successor(of: row.holder, among: candidates) == row.successor.map { candidates[$0] })
    #expect(successor(of: row.holder, among: candidates.reversed()) == row.successor.map { candidates[$0] })
  }

  @Test("The obstacle says why a node does not take over")
  func obstacles() {
    let nodes = [
      Self.node(230), Fitness(priority: 250, isEligible: false), Self.node(250, .never), Self.node(250, .later),
      Self.node(250),
    ]
    #expect(
      nodes.map { $0.obstacle(toReplacing: Self.node(240)) } == [.priority, .ineligible, .noFailback, .delay, nil])
  }
}
