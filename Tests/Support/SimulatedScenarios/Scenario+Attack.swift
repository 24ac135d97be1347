// What an attacker achieves: the difference from the same run without it.

import NetworkTypes
import Simulator
import VRRP

extension Scenario {
  /// Whether an attacker is on a network that VRRP does not use. On VRRP's own network, it can do what plain VRRP
  /// allows.
  private var hasPublicAttacker: Bool {
    let attacked = script.compactMap(\.attackedNetwork)
    return !attacked.isEmpty && !attacked.contains("eth0")
  }

  private var withoutAttacks: Scenario {
    var calm = self
    calm.script.removeAll { $0.attackedNetwork != nil }
    return calm
  }

  /// An attacker on a public network can delay a takeover until a lease ends, and nothing more.
  func violationByAttacker(_ run: CheckedSimulation) -> Violation? {
    guard hasPublicAttacker, run.violations.isEmpty, !script.contains(where: \.isIncomparable) else { return nil }
    let calm = withoutAttacks.run(detail: .nothing, checkers: []).examination
    for vrid in run.model.vrids {
      let begin = Instant(sinceBoot: .zero)
      let end = Instant(sinceBoot: end)
      let more = run.history.unheld(vrid, from: begin, to: end) - calm.history.unheld(vrid, from: begin, to: end)
      guard more > run.model.longestLease else { continue }
      return Violation(
        time: end, rule: "Attack", words: "VRID \(vrid): no holder for \(more) longer than without the attacker")
    }
    return nil
  }
}

extension Scenario.Entry {
  fileprivate var attackedNetwork: String? {
    switch happening {
    case .incident(.attack): "eth0"
    case .incident(.on(let network, .attack)): network
    default: nil
    }
  }

  /// If packets are lost at random, two runs differ anyway. And a node that has the addresses by hand serves, although
  /// vipd did not install them.
  fileprivate var isIncomparable: Bool {
    switch happening {
    case .incident(.manual): true
    case .incident(.quality(let quality)), .incident(.linkQuality(let quality, _, _)): !quality.isClean
    default: false
    }
  }
}
