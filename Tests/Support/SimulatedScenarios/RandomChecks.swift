// Two polled checks and their failed runs, for some of the scenarios that ScenarioGenerator draws.

import RouterTypes
import Simulator
import VRRP

extension Scenario {
  private static let polledChecks = ["site", "disk"]

  /// In two thirds of the scenarios, the failed runs replace all other faults, because only a settled cluster has deadlines.
  mutating func addPolledChecks(to fileKind: ScenarioGenerator.FileKind) {
    var random = SplitMix64(seed: seed << 32)
    let unit = blueprint.routers[0].interval.duration
    for (name, intervals) in zip(Self.polledChecks, [[1, 2], [5, 12, 30]]) {
      let interval = unit * random.one(of: intervals)
      blueprint.checks[name] = PolledCheck(
        interval: interval, rise: 1 + random.below(3), fall: random.one(of: [1, 2, 3, 3]))
      // With `when_all_fail: release`, the nodes compare no checks.
      for index in blueprint.routers.indices where !blueprint.routers[index].releasesWhenUnhealthy {
        blueprint.routers[index].trackers.append(
          TrackerWeight(tracker: name, weight: random.one(of: [-100, -60, -30, 60])))
      }
    }
    blueprint.checks["site"]?.isQuorum = seed % 5 >= 3
    if fileKind == .defaults { blueprint = blueprint.withDefaults }

    if random.happens(perMille: 333) {
      for _ in 0..<3 { addFailedRuns(at: random.duration(upTo: end), using: &random) }
    } else {
      script = blueprint.nodes.map { Entry(time: .zero, happening: .incident(.start($0.name))) }
      end = unit * 30 + .seconds(5)
      addFailedRuns(at: end, using: &random)
    }
    end = max(end, given(script.last).time + unit * 45)
  }

  /// One check fails once or twice on some nodes. Then the other one fails on the preferred node, and perhaps on others.
  private mutating func addFailedRuns(at begin: Duration, using random: inout SplitMix64) {
    let names = random.happens(perMille: 750) ? Self.polledChecks : Self.polledChecks.reversed()
    let (failing, flaky) = (names[0], names[1])
    let preferred = given(blueprint.routers[0].candidates.max { $0.priority < $1.priority }).node
    let outage = begin + random.duration(upTo: given(blueprint.checks[flaky]).interval)
    for node in blueprint.nodes.map(\.name) {
      let isFlaky = random.happens(perMille: node == preferred ? 200 : 750)
      if isFlaky { insert(.fail(flaky, on: node, runs: 1 + random.below(2)), at: begin) }
      guard node == preferred || random.happens(perMille: 250) else { continue }
      insert(.fail(failing, on: node, runs: random.one(of: [3, 10, 1000, 1000])), at: outage)
    }
  }
}
