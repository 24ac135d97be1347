// `vipctl plan` as an admin runs it. FailoverSimulationTests checks its predictions.

import ControlAPI
import FoundationEssentials
import Repository
import TestTraits
import Testing
import TextOutput

@testable import vipctl

@Suite(.timeLimit(.minutes(3)), .usesRealTime) struct PlanCommandTests {
  @Test func printsTheMatrixOfTheExample() async throws {
    let run = try await vipctl(["plan", "\(examples)/swarm.yaml"], environment: ["COLUMNS=120"])
    #expect(run.code == 0)
    #expect(run.errors.isEmpty)
    #expect(run.output == Self.swarm.replacing("EXAMPLES", with: examples))
  }

  @Test(arguments: ["nginx-pair", "two-addresses", "two-interfaces"])
  func hasNothingToMarkInTheExamples(_ name: String) async throws {
    let run = try await vipctl("plan", "\(examples)/\(name).yaml")
    #expect(run.code == 0)
    #expect(run.output.hasSuffix("no warnings\n"))
  }

  @Test func marksThePublishedMistake() async throws {
    let file = "\(Repository.root)/Tests/Unit/ConfigurationTests/Fixtures/published.yaml"
    let run = try await vipctl("plan", file)
    #expect(run.code == 1)
    #expect(run.output.contains("NEVER MOVES"))
    #expect(run.output.hasSuffix("2 warnings\n"))
    #expect(run.errors.contains("no failure of a check can move the address"))
  }

  @Test func leavesAPrimaryToItsDatabase() async throws {
    let run = try await vipctl("plan", "\(Repository.root)/Tests/Unit/ConfigurationTests/Fixtures/primary.yaml")
    #expect(run.code == 0)
    #expect(run.output.contains("192.168.20.40/24 is where 'patroni' passes\n  no prediction"))
  }

  @Test func printsJSON() async throws {
    let run = try await vipctl("plan", "--json", "--node", "swarm1", "\(examples)/swarm.yaml")
    #expect(run.code == 0)
    let plan = try JSON.decode(PlanSample.self, from: run.output.utf8)
    #expect(plan.cluster == "swarm-prod")
    #expect(plan.warnings == 0)
    let rows = plan.virtualRouters[0].rows
    #expect(rows.map(\.fault) == ["tracker", "tracker", "host", "link", "stop", "partition"])
    #expect(rows.map(\.node).allSatisfy { $0 == "swarm1" })
    #expect(rows[2].after == ["swarm2"])
    #expect(rows[2].noHolderSeconds?.count == 2)
  }

  @Test func refusesWhatCheckRefuses() async throws {
    let refused = try await vipctl("plan", "\(Repository.root)/README.md")
    #expect(refused.code == 2)
    #expect(refused.errors.contains("error:"))
    #expect(try await vipctl("plan", "/nonexistent/vipd.yaml").code == 1)
    let unknown = try await vipctl("plan", "--node", "swarm9", "\(examples)/swarm.yaml")
    #expect(unknown.code == 1)
    #expect(unknown.errors.contains("there is no node swarm9 (there are: swarm1, swarm2, swarm3)"))
  }

  private struct PlanSample: Decodable {
    var cluster: String
    var warnings: Int
    var virtualRouters: [Router]
    enum CodingKeys: String, CodingKey {
      case cluster
      case warnings
      case virtualRouters = "virtual_routers"
    }
    struct Router: Decodable { var rows: [Row] }
    struct Row: Decodable {
      var fault: String
      var node: String
      var after: [String]
      var noHolderSeconds: [Double]?
      enum CodingKeys: String, CodingKey {
        case fault
        case node
        case after
        case noHolderSeconds = "no_holder_seconds"
      }
    }
  }

  private var examples: String { Repository.root + "/Packaging/examples" }

  private static let swarm = """
    virtual router ingress: 192.168.20.39/24, advertised every 300ms, held by swarm1

    FAULT                    ADDRESS            MOVES AFTER  NO HOLDER FOR  BECAUSE
    proxy fails on swarm1    swarm1 → swarm2    ≤ 1 s        none           swarm1: 250 → 229; swarm2 (240) takes over
    swarm fails on swarm1    swarm1 → swarm2    ≤ 5 s        none           swarm1: 250 → 229; swarm2 (240) takes over
    host dies on swarm1      swarm1 → swarm2    619–919 ms   619–919 ms     swarm2 receives nothing from swarm1
    link cut on swarm1       swarm1 → swarm2    619–919 ms   619–919 ms     swarm2 receives nothing from swarm1
    vipd stopped on swarm1   swarm1 → swarm2    at once      none           it asks for a successor, and swarm2 takes over
    partition around swarm1  swarm1 and swarm2  619–919 ms   619–919 ms     each side has a holder until it heals
      both hold it during the partition, and for up to 300 ms after it
    partition around swarm2  swarm1 and swarm2  619–919 ms   none           each side has a holder until it heals
      both hold it during the partition, and for up to 300 ms after it
    partition around swarm3  swarm1 and swarm3  630–930 ms   none           each side has a holder until it heals
      both hold it during the partition, and for up to 300 ms after it
      proxy fails on swarm1, then on swarm2, then on swarm3: swarm1 → swarm2 → swarm3 → swarm1
      swarm fails on swarm1, then on swarm2, then on swarm3: swarm1 → swarm2 → swarm3 → swarm1
      no move: proxy fails, swarm fails, host dies, link cut, vipd stopped on swarm2, swarm3

    EXAMPLES/swarm.yaml: 18 faults and 4 successive failures predicted, no warnings

    """
}
