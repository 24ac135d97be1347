// `failover: true` and closed ports, for some of the scenarios that ScenarioGenerator draws.

import Simulator
import VRRP

extension Scenario {
  /// Whether ten more minutes take only a few seconds to simulate.
  var canAffordDemotions: Bool { blueprint.routers.allSatisfy { $0.interval.duration >= .seconds(1) } }

  /// Closes some ports between the other events, opens them again, and runs until the demotions must have expired.
  mutating func addDemotions(using random: inout SplitMix64) {
    for (index, router) in blueprint.routers.enumerated() {
      let priorities = router.candidates.filter { $0.priority != .addressOwner }.map { Int($0.priority.rawValue) }
      blueprint.routers[index].demotionStep = given(priorities.max()) - given(priorities.min()) + 1
    }
    // Only a holder is demoted, so close the ports in the order in which the nodes are likely to take over.
    let succession = random.one(of: blueprint.routers).candidates.sorted { $0.priority > $1.priority }
    var time = random.duration(upTo: end)
    for candidate in succession.prefix(1 + random.below(succession.count)) {
      insert(.port(candidate.node, isOpen: false), at: time)
      insert(.port(candidate.node, isOpen: true), at: time + random.duration(upTo: .seconds(40)))
      time += random.duration(upTo: .seconds(20))
    }
    end = max(end, given(script.last).time) + DemotionChecker.timeLimit
  }
}
