import NetworkTypes
import SimulatedScenarios
import Simulator
import Testing

/// Either transport of the channel between nodes is enough.
struct TransportTests {
  @Test(
    "With one transport and no VRRP, a failed check, a move, and a death each give one holder",
    arguments: EnvelopeTransport.allCases)
  func alone(_ transport: EnvelopeTransport) throws {
    let scenario = try Scenario(
      text: """
        node n1 10.0.10.31
        node n2 10.0.10.32
        node n3 10.0.10.33
        router r vrid 12 addresses 10.0.10.39/24 members n1:200,n2:150,n3:100 interval 300ms track proxy:-120
        end 1s

        """)
    var simulation = Simulation(scenario.blueprint.cluster, random: SplitMix64(seed: 1))
    simulation.transports = [transport]
    let names = ["n1", "n2", "n3"]
    let firewall = names.flatMap { from in names.filter { $0 != from }.map { ExternalEvent.block(from: from, to: $0) } }
    let steps: [([ExternalEvent], holder: String)] = [
      (firewall + names.map(ExternalEvent.start), "n1"), ([.tracker("proxy", on: "n1", isUp: false)], "n2"),
      ([.move("n1", to: "n3")], "n3"), ([.crash("n3")], "n2"),
    ]
    for (events, holder) in steps {
      for event in events { simulation.schedule(event, at: simulation.now) }
      let end = simulation.now + .seconds(5)
      while simulation.next(until: end) != nil {}
      #expect(
        simulation.hosts.compactMap(\.vipd).filter { $0.routers.contains(where: \.isActive) }.map(\.conditions.name)
          == [holder])
    }
  }
}
