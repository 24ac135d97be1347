// Decides for which role the hooks of one virtual router should run, and when they must run again. `HookSchedule`, in
// the helper processes, decides when each individual hook starts.

import NetworkTypes
import Peers
import RouterTypes

/// The target role of one virtual router's hooks, and their progress toward it.
public struct HookState: Sendable {
  /// The role that the hooks were last given. It becomes Active only when the kernel has the addresses.
  public private(set) var role = StateName.initialize
  /// The hooks' progress toward ``role``; nil until the helpers first report it, and on a node without hooks.
  var progress: HookProgress?
  /// When the hooks of the Active role run again after a split brain, earliest first.
  private var repetitions: [Instant] = []
  /// The number of advertisements received from other Active Routers since this node became Active.
  private var competingAdvertisements = 0

  /// Whether this node is Active, and a hook has not succeeded yet.
  public var areUnfinished: Bool { role == .active && progress?.isDone == false }
  /// Whether each of those hooks has had its first attempt.
  public var areOnlyRetried: Bool { areUnfinished && progress?.isRunning == false }

  // MARK: The target role

  /// Runs the hooks for the election's role if that has changed. The hooks of the Active role wait until the kernel has
  /// the addresses, and do not start while this node is already transferring them to a successor.
  ///
  /// - Parameters:
  ///   - reason: the reason for the election's last transition.
  ///   - cause: why that transition has moved the addresses, if this node knows.
  ///   - hasAddresses: whether the kernel has confirmed the addresses.
  mutating func align(
    with phase: Phase, because reason: Transition.Reason, cause: String?, hasAddresses: Bool,
    of configuration: VirtualRouterConfiguration, _ outbox: inout Outbox
  ) {
    guard phase.role != role else { return }
    let isServing = hasAddresses && phase.handover?.hasBegunTransfer != true
    guard phase.role != .active || isServing else { return }
    outbox.add(
      .daemon(.follow(Transition(from: role, to: phase.role, reason: reason), of: configuration, cause: cause)))
    role = phase.role
    progress = nil
  }

  // MARK: After a split brain
  //
  // The other holder's hook may finish after this node's and, for example, move a cloud address to the wrong node. A
  // request that it has already sent cannot be canceled. So this node repeats its hooks. The last repetition comes
  // after the other node's hooks must have timed out.

  var nextRepetition: Instant? { repetitions.first }

  /// Counts an advertisement of another Active Router. The first one has no effect: it may be the predecessor's last.
  mutating func countCompetitor(_ configuration: VirtualRouterConfiguration, at now: Instant) {
    competingAdvertisements += 1
    if competingAdvertisements > 1 { scheduleRepetitions(configuration, at: now) }
  }

  mutating func scheduleRepetitions(_ configuration: VirtualRouterConfiguration, at now: Instant) {
    guard let timeout = configuration.hookTimeout else { return }
    // Wait longer than the time between hellos, so that the other holder's packets keep postponing the repetitions
    // until the split brain is over.
    let soon = now + max(configuration.holderTimeout, Timing.nextHelloWait)
    repetitions = [soon, soon + timeout / 4, soon + timeout]
  }

  mutating func cancelRepetitions() {
    repetitions = []
    competingAdvertisements = 0
  }

  mutating func removeDueRepetitions(at now: Instant) { repetitions.removeAll { $0 <= now } }
}
