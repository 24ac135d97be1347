import ProblemTypes
import Testing

@testable import Status

/// The holder swarm1 reports that standbys miss its advertisements.
struct SilentNetworkTests {
  private func sentences(_ losses: [String: Problem.Kind]) -> [String] {
    var local = swarm1()
    local.report.health.problems = losses.map { receiver, kind in
      var loss = Problem(kind, virtualRouter: "ingress", subject: receiver, "")
      loss.peer = "swarm1"
      return loss
    }
    let reports = ["swarm2": report(priority: 150), "swarm3": report(priority: 100)]
    return clusterView(local, reports: reports).summary.problems.map(\.sentence)
  }

  @Test("If no standby hears the holder, a drain is advised with its condition")
  func holderUnheard() {
    let sentences = sentences(["swarm2": .silentNetwork, "swarm3": .silentNetwork])
    #expect(
      sentences.count == 1 && sentences[0].contains("only if clients get no answer, run `vipctl drain` on swarm1"))
  }

  @Test("If a standby hears the holder, only the other one's port is suspected, and a firewall is a separate problem")
  func holderHeard() throws {
    let sentences = sentences(["swarm2": .silentNetwork, "swarm3": .oneWay])
    try #require(sentences.count == 2)
    #expect(sentences[0].contains("the switch port of swarm2 may lack the VLAN") && !sentences[0].contains("drain"))
    #expect(sentences[1].contains("on swarm3 shows whether its firewall"))
  }
}
