// Units and their faults, for some of the scenarios that ScenarioGenerator draws.

import Simulator

extension Scenario {
  /// Gives each virtual router a unit, and puts up to two faults of units between the other events.
  mutating func addUnits(using random: inout SplitMix64) {
    let times: [Duration] = [.milliseconds(20), .milliseconds(500), .seconds(1), .seconds(3)]
    for index in blueprint.routers.indices {
      let unit = UnitTimes(start: random.one(of: times), stop: random.one(of: times))
      // A cluster file cannot have both.
      let hasOwner = blueprint.routers[index].members.contains { $0.priority == .addressOwner }
      if !hasOwner { blueprint.routers[index].unit = unit }
    }
    let lastEvent = script.last?.time ?? .zero
    for _ in 0..<random.below(3) {
      let node = random.one(of: blueprint.nodes).name
      let fault = random.one(of: [UnitEvent.crash, .failToStart, .failToStop])
      insert(.units(node, fault), at: random.duration(upTo: lastEvent))
      insert(.units(node, .work), at: lastEvent)
    }
    if random.happens(perMille: 500) { appendPlannedMove(using: &random) }
    // For the slowest stop and start.
    end += .seconds(6)
  }

  /// Units matter most in a planned move of a calm cluster, which is rare among random faults.
  private mutating func appendPlannedMove(using random: inout SplitMix64) {
    let router = random.one(of: blueprint.routers)
    let preferred = given(router.members.max { $0.priority < $1.priority }).node
    let failedChecks = router.trackers.map { ExternalEvent.tracker($0.tracker, on: preferred, isUp: false) }
    let commands: [ExternalEvent] = [
      .stop(preferred), .drain(preferred, isForced: false), .move(preferred, to: random.one(of: router.members).node),
    ]
    insert(random.one(of: failedChecks + [random.one(of: commands)]), at: end)
  }
}
