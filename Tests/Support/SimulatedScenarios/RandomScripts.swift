// Notify scripts, for some of the scenarios that ScenarioGenerator draws.

import Simulator

extension Scenario {
  mutating func addScripts(using random: inout SplitMix64) {
    let times: [Duration] = [.milliseconds(20), .milliseconds(500), .seconds(1), .seconds(3)]
    for index in blueprint.routers.indices {
      blueprint.routers[index].notify = ScriptTimes(start: random.one(of: times), stop: random.one(of: times))
    }
    if random.happens(perMille: 500) { appendPlannedMove(using: &random) }
    // For the slowest stop and start.
    end += .seconds(6)
  }

  /// A planned move of a calm cluster is rare among random faults.
  private mutating func appendPlannedMove(using random: inout SplitMix64) {
    let router = random.one(of: blueprint.routers)
    let preferred = given(router.candidates.max { $0.priority < $1.priority }).node
    let immediate = router.trackers.filter { blueprint.checks[$0.tracker] == nil }
    let failedChecks = immediate.map { ExternalEvent.tracker($0.tracker, on: preferred, isUp: false) }
    let commands: [ExternalEvent] = [
      .stop(preferred), .drain(preferred, isForced: false),
      .move(preferred, to: random.one(of: router.candidates).node),
    ]
    insert(random.one(of: failedChecks + [random.one(of: commands)]), at: end)
  }
}
