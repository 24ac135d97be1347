// The predictions of `vipctl plan` for whole cluster files.

import Configuration
import Plan
import SimulatedScenarios
import Simulator
import Testing

struct PlanTests {
  @Test func countsOutagesAtTheWorstMoment() throws {
    let plan = try plan(cluster())
    // n2's Active_Down_Interval is 3 s plus its Skew_Time of (256 − 240) / 256 s. Up to 1 s of it has passed since the last
    // advertisement.
    let death = try row(plan, .hostDies, "n1")
    #expect(death.after.map(\.rawValue) == ["n2"])
    let noHolder = try #require(death.noHolder)
    #expect(near(noHolder.lowerBound, .microseconds(2_062_500)))
    #expect(near(noHolder.upperBound, .microseconds(3_062_500)))
    #expect(death.movedAfter == death.noHolder)
    #expect(death.reason.contains("n2 receives nothing from n1"))
    let stop = try row(plan, .stopped, "n1")
    #expect(near(try #require(stop.movedAfter).upperBound, .zero))
    #expect(stop.noHolder == .zero ... .zero, "it serves until then")
    #expect(stop.reason.contains("asks for a successor, and n2 takes over"))
    #expect(plan.warningCount == 0)
  }

  @Test func addsTheTimeThatACheckTakes() throws {
    let plan = try plan(cluster())
    let process = try row(plan, .trackerFails(given(TrackerName("docker"))), "n1")
    #expect(process.detection == .zero ... .zero)
    #expect(process.noHolder == .zero ... .zero)
    let script = try row(plan, .trackerFails(given(TrackerName("proxy"))), "n1")
    #expect(script.detection == .seconds(4)...(.seconds(6)))
    #expect(script.movedAfter.map { near($0.upperBound, .microseconds(6_000_000)) } == true)
    #expect(script.after.map(\.rawValue) == ["n2"])
  }

  @Test func showsThatNothingMovesWhereTheAddressIsNot() throws {
    let plan = try plan(cluster())
    for row in plan.virtualRouters[0].rows where row.node.rawValue != "n1" && row.fault != .cutOff {
      #expect(!row.isMove, "\(row)")
      #expect(row.noHolder == .zero ... .zero)
    }
  }

  @Test func hasAHolderOnEachSideOfAPartition() throws {
    let row = try row(plan(cluster()), .cutOff, "n1")
    #expect(row.after.map(\.rawValue) == ["n1", "n2"])
    // Clients are on the other side of the partition.
    #expect(try #require(row.noHolder).lowerBound > .seconds(2))
    #expect(row.splitBrain.upperBound > .zero)
    #expect(row.splitBrain.upperBound < .milliseconds(1010))
  }

  @Test func hasOneHolderInAPartitionWithAMajority() throws {
    let plan = try plan(cluster(extra: "when_cut_off: release"))
    let partition = try row(plan, .cutOff, "n1")
    #expect(partition.after.map(\.rawValue) == ["n2"] && partition.reason == "n1 has no majority, and n2 gets one")
    #expect(try #require(partition.noHolder).upperBound < .seconds(5))
    #expect(try !row(plan, .cutOff, "n2").isMove)
    #expect(plan.virtualRouters[0].rows.allSatisfy { $0.splitBrain.upperBound == .zero } && plan.warningCount == 0)
  }

  /// The mistake in the published configuration. `check` warns about the same trackers.
  @Test func marksWeightsThatNeverMove() throws {
    let text = cluster(
      priorities: [200, 100, 50], trackers: "docker: {process: a, weight: 20}, proxy: {process: b, weight: 10}")
    let configuration = try read(text)
    let plan = FailoverPlan(of: configuration)
    let marked = plan.virtualRouters[0].rows.filter { $0.warning == .neverMoves }
    #expect(marked.map(\.fault) == configuration.trackers.map { .trackerFails($0.name) })
    #expect(marked.map(\.node.rawValue) == ["n1", "n1"])
    #expect(plan.warningCount == 2)
  }

  /// If two failures together move the address on purpose, there is no warning.
  @Test func leavesWeightsAloneThatMoveTogether() throws {
    let plan = try plan(
      cluster(
        priorities: [200, 190, 180], trackers: "docker: {process: a, weight: -6}, proxy: {process: b, weight: -6}"))
    let row = try row(plan, .trackerFails(given(TrackerName("docker"))), "n1")
    #expect(!row.isMove)
    #expect(row.warning == nil)
    #expect(row.reason.contains("moves only if more fails"))
  }

  @Test func marksWhatLeavesNobody() throws {
    let weightless = try plan(cluster(trackers: "docker: {process: a, weight: 0}, proxy: {process: b}"))
    #expect(weightless.virtualRouters[0].rows.map { $0.warning == nil }.contains(false) == false)
    let chain = try #require(
      weightless.virtualRouters[0].chains.first { $0.isUniform && $0.failures[0].tracker.rawValue == "docker" })
    #expect(chain.holders.map { $0?.rawValue } == ["n1", "n2", "n3", nil])
    #expect(chain.warning == .noHolder)

    let alone = try plan(cluster(priorities: [200], trackers: "docker: {process: a}, proxy: {process: b}"))
    #expect(try row(alone, .hostDies, "n1").warning == .noHolder)
    #expect(try row(alone, .hostDies, "n1").noHolder == nil)
  }

  /// 250 − 15 is above 230: the address goes back to the unhealthy n1, and the healthy n3 never gets it.
  @Test func marksAnUnfitHolder() throws {
    let plan = try plan(
      cluster(
        priorities: [250, 240, 230], trackers: "docker: {process: a, weight: -15}, proxy: {process: b, weight: -15}"))
    let chain = try #require(plan.virtualRouters[0].chains.first)
    #expect(chain.holders.map { $0?.rawValue } == ["n1", "n2", "n1"])
    #expect(chain.warning == .unhealthyHolder)
  }

  @Test func isTheSameEveryTime() throws {
    #expect(try plan(cluster()) == plan(cluster()))
  }

  @Test func canBeNarrowed() throws {
    let configuration = try read(cluster())
    let plan = FailoverPlan(of: configuration, nodes: [given(NodeName("n2"))])
    #expect(Set(plan.virtualRouters[0].rows.map(\.node.rawValue)) == ["n2"])
    #expect(FailoverPlan(of: configuration, routers: []).virtualRouters.isEmpty)
  }

  @Test(
    arguments: [
      "version: 2", "version: 2, password: s3cret", "transport: multicast", "preempt: false", "preempt: true",
      "preempt: {after: 30s}", "interval: 10ms", "interval: 40s", "interface: ens160",
    ])
  func movesHoweverItIsSpoken(_ extra: String) throws {
    let plan = try plan(cluster(extra: extra))
    for fault in [.hostDies, .linkCut, .stopped, .trackerFails(given(TrackerName("docker")))] as [FailoverPlan.Fault] {
      let row = try row(plan, fault, "n1")
      #expect(row.after.map(\.rawValue) == ["n2"], "\(extra): \(row)")
    }
  }

  /// The address is on another interface than VRRP.
  @Test func movesBetweenInterfacesOfAnyName() throws {
    let text = cluster().replacing("[10.0.0.9/24]", with: "[{address: 10.0.0.9/24, interface: ens160}]")
    for fault in [.hostDies, .stopped] as [FailoverPlan.Fault] {
      #expect(try row(plan(text), fault, "n1").after.map(\.rawValue) == ["n2"])
    }
    // Both interfaces lose their link: another node takes over.
    #expect(try row(plan(text), .linkCut, "n1").after.map(\.rawValue) == ["n2"])
  }

  @Test(
    "Each fault and its repair do in the simulator what the plan calculates",
    arguments: [
      "interval: 300ms", "preempt: false, interval: 100ms", "preempt: true, version: 2",
      "when_cut_off: release, preempt: {after: 2s}",
      "when_all_fail: release, preempt: {after: 2s}, transport: multicast",
    ], ["10.0.0.9/24", "{address: 10.0.1.9/24, interface: eth1}"])
  func agreesWithTheSimulator(_ extra: String, _ address: String) throws {
    let text = cluster(trackers: "docker: {process: a, weight: 0}, proxy: {process: b}", extra: extra)
    let configuration = try read(text.replacing("10.0.0.9/24", with: address))
    let router = configuration.virtualRouters[0]
    let start = (PredictedRouter(router, in: configuration), SimulatedRouter(router, in: configuration))
    for node in router.members.prefix(2).map(\.node) {
      for fault in FailoverPlan.Fault.all(of: router) {
        var (predicted, simulated) = start
        for isRepair in [false, true] {
          let plan = predicted.apply([fault], on: node, isRepair: isRepair)
          let run = simulated.apply([fault], on: node, isRepair: isRepair)
          let step: Comment = "\(fault) on \(node), repair: \(isRepair): \(plan), but \(run)"
          #expect(plan.after == run.after, step)
          #expect(covers(plan.noHolder, run.noHolder), step)
          if !isRepair { #expect(covers(plan.movedAfter, run.movedAfter), step) }
        }
      }
    }
  }

  @Test("A delay of an hour costs the plan no time")
  func answersAtOnce() throws {
    let configuration = try read(cluster(extra: "preempt: {after: 1h}, interval: 10ms"))
    var router = PredictedRouter(configuration.virtualRouters[0], in: configuration)
    _ = router.apply([.hostDies], on: given(NodeName("n1")))
    #expect(
      router.apply([.hostDies], on: given(NodeName("n1")), isRepair: true).movedAfter?.lowerBound == .seconds(3600))
  }

  // MARK: Support

  /// The plan leaves out the latency of the network.
  private func covers(_ plan: ClosedRange<Duration>?, _ run: ClosedRange<Duration>?) -> Bool {
    guard let plan, let run else { return plan == run }
    return plan.lowerBound <= run.lowerBound + .milliseconds(3) && run.upperBound <= plan.upperBound + .milliseconds(3)
  }

  private func cluster(
    priorities: [Int?] = [nil, nil, nil],
    trackers: String = "docker: {process: a}, proxy: {script: [/bin/proxy], interval: 2s, fall: 3}",
    extra: String = "interval: 1s"
  ) -> String {
    let nodes = priorities.enumerated().map { index, priority in
      "  - {name: n\(index + 1), address: 10.0.0.\(index + 1)\(priority.map { ", priority: \($0)" } ?? "")}\n"
    }
    return """
      cluster: c
      nodes:
      \(nodes.joined())
      trackers: {\(trackers)}
      virtual_routers:
        - {name: r, vrid: 7, addresses: [10.0.0.9/24], track: [docker, proxy], \(extra)}

      """
  }

  private func read(_ text: String) throws -> ClusterConfiguration {
    let outcome = ClusterFile.parse(text: text, fileName: "f")
    return try #require(outcome.configuration, "\(outcome.diagnostics)")
  }

  private func plan(_ text: String) throws -> FailoverPlan { FailoverPlan(of: try read(text)) }

  private func row(
    _ plan: FailoverPlan, _ fault: FailoverPlan.Fault, _ node: String
  ) throws -> FailoverPlan.Row {
    try #require(plan.virtualRouters[0].rows.first { $0.fault == fault && $0.node.rawValue == node })
  }

  private func near(_ one: Duration, _ other: Duration) -> Bool {
    max(one, other) - min(one, other) < .milliseconds(2)
  }
}
