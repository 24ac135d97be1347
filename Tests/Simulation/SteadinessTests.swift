// When hellos replace reports, and that they never confirm a report from before a change.

import Failover
import NetworkTypes
import SimulatedScenarios
import Simulator
import Testing

struct SteadinessTests {
  /// Three nodes that have run for 30 s. n1 is the holder.
  private struct Cluster {
    var simulation: Simulation

    init(interval: Int = 80) throws {
      let scenario = try Scenario(
        text: """
          node n1 10.0.10.31
          node n2 10.0.10.32
          node n3 10.0.10.33
          router r vrid 12 addresses 10.0.10.39/24 members n1:200,n2:100,n3:99 interval \(interval)ms track proxy:-50
          end 1s

          """)
      simulation = Simulation(scenario.blueprint.cluster, random: SplitMix64(seed: 1))
      run(.start("n1"), .start("n2"), .start("n3"), for: .seconds(30))
    }

    mutating func run(_ events: ExternalEvent..., for time: Duration) {
      for event in events { simulation.schedule(event, at: simulation.now) }
      let end = simulation.now + time
      while simulation.next(until: end) != nil {}
    }

    /// The nodes that send reports rarely.
    var steady: [String] {
      simulation.hosts.compactMap(\.vipd).filter { $0.isClusterSteady(at: simulation.now) }.map(\.name)
    }

    /// The time in which hellos confirm the reports of n3 on n2.
    var confirmed: ClosedRange<Instant>? {
      simulation.hosts[1].vipd?.namedMembers.first { $0.node == "n3" }?.confirmed
    }
  }

  @Test("While nothing changes, each hello confirms the last report")
  func quiet() throws {
    var cluster = try Cluster()
    let report = cluster.simulation.now
    for _ in 0..<200 {
      cluster.run(for: .milliseconds(310))
      #expect(cluster.steady == ["n1", "n2", "n3"])
      let confirmed = try #require(cluster.confirmed)
      #expect(confirmed.lowerBound < report && cluster.simulation.now - confirmed.upperBound < .milliseconds(1100))
    }
  }

  @Test(
    "After a change, all nodes report each second again, and reports from before it are never confirmed again",
    arguments: [
      (ExternalEvent.tracker("proxy", on: "n3", isUp: false), ExternalEvent.tracker("proxy", on: "n3", isUp: true)),
      (.drain("n3", isForced: false), .resume("n3")), (.kill("n3"), .start("n3")), (.crash("n1"), .start("n1")),
      (.linkDown("n3"), .linkUp("n3")), (.partition([["n1", "n2"], ["n3"]]), .heal), (.freeze("n3"), .thaw("n3")),
    ])
  func change(_ fault: ExternalEvent, repair: ExternalEvent) throws {
    var cluster = try Cluster()
    let begin = cluster.simulation.now
    cluster.run(fault, for: .seconds(2))
    #expect(cluster.steady == [])
    #expect(try #require(cluster.confirmed).upperBound < begin + .seconds(1))
    cluster.run(for: .seconds(20))
    let end = cluster.simulation.now
    cluster.run(repair, for: .seconds(30))
    #expect(cluster.steady == ["n1", "n2", "n3"])
    #expect(try #require(cluster.confirmed).lowerBound > end - .seconds(3))
  }

  @Test("In a steady cluster, hellos are sent with advertisements, and need no timer of their own")
  func wakeUps() throws {
    var cluster = try Cluster()
    var deadlines: Set<Instant> = []
    for _ in 0..<10_000 {
      cluster.run(for: .milliseconds(1))
      deadlines.insert(try #require(cluster.simulation.hosts[0].vipd?.nextDeadline))
    }
    #expect((125...126).contains(deadlines.count), "one for each advertisement")
  }

  @Test("A node whose hellos do not arrive reports each second")
  func oneWay() throws {
    var cluster = try Cluster()
    cluster.run(.cut(from: "n3", to: "n2", nil), for: .milliseconds(2600))
    #expect(cluster.steady == ["n1"])
  }

  @Test("Hellos that are less frequent than reports do not replace them")
  func slowHellos() throws {
    let cluster = try Cluster(interval: 2000)
    #expect(cluster.steady == [] && cluster.confirmed == nil)
  }
}
