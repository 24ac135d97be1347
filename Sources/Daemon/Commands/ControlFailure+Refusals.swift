import ControlAPI
import Failover
import TextOutput

extension ControlFailure {
  /// The failure of a drain or a move with these refusals; nil if there are none. vipctl waits only if all may end soon.
  init?(_ refusals: [HandoverRefusal], prefix: String = "") {
    guard !refusals.isEmpty else { return nil }
    self.init(prefix + refusals.map(\.message).joined(separator: "; "))
    let conditions = refusals.compactMap(\.awaitedCondition)
    if conditions.count == refusals.count { awaitedCondition = conditions.uniqued.inWords }
  }
}
