import SimulatedScenarios
import Testing

struct ManyRoutersTests {
  @Test("A standby that loses the link to more than 16 virtual routers demotes no holder")
  func lostLink() throws {
    let scenarios = stride(from: 29, to: 300, by: 30).lazy.map { ScenarioGenerator.scenario(seed: $0) }
    let pair = try #require(scenarios.first { $0.blueprint.nodes.count == 2 && !$0.text.contains(": port ") })
    #expect(pair.blueprint.routers.count > 16 && pair.text.contains("link n2 down"), "\(pair.text)")
    #expect(pair.run(detail: .nothing).violations == [])
  }
}
