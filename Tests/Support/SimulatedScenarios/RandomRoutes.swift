// Default routes and their loss, for some of the scenarios that ScenarioGenerator draws.

import Simulator

extension Scenario {
  /// Gives each host a default route. Half of them lose it between the other events, and some of those get it back.
  mutating func addLostRoutes() {
    var random = SplitMix64(seed: ~seed << 16)
    let last = given(script.last).time
    for node in blueprint.nodes.map(\.name) {
      insert(.route(node, isThere: true), at: .zero)
      guard random.happens(perMille: 500) else { continue }
      let loss = random.duration(upTo: last)
      insert(.route(node, isThere: false), at: loss)
      if random.happens(perMille: 666) {
        insert(.route(node, isThere: true), at: loss + random.duration(upTo: last - loss))
      }
    }
  }
}
