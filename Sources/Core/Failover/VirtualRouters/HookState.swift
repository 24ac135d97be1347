// The node's part in the hooks that follow the addresses: which role they have, and when they must run again.
// `HookSchedule`, in the helpers, decides when each one runs.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// What the hooks of one virtual router were told to do, and how far they are.
public struct HookState: Sendable {
  /// The role that the hooks were last given. It becomes Active only when the kernel has the addresses.
  public private(set) var role = StateName.initialize
  /// Nil until the first report on ``role``, and on a node without hooks.
  var progress: HookProgress?
  /// When the programs of the Active role run again after a split brain, earliest first.
  private var repetitions: [Instant] = []
  /// Advertisements of other Active Routers since this node became Active.
  private var competingAdvertisements = 0

  /// Whether this node is Active, and a hook has not succeeded yet.
  public var areUnfinished: Bool { role == .active && progress?.isDone == false }

  /// Whether no hook works for the Active role any longer. Only quorum mode waits for that.
  func haveStopped(in configuration: VirtualRouterConfiguration) -> Bool {
    guard let progress else { return configuration.hookTimeout == nil }
    return role != .active && progress.isDone
  }

  // MARK: Orders

  /// Brings the hooks to the election's phase.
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
  // Another node's program may finish after this node's and, for example, move a cloud address to the wrong node. That
  // node cannot take back a request that it has sent. So this node's programs run again until the other's must have
  // ended.

  var nextRepetition: Instant? { repetitions.first }

  /// Counts an advertisement of another Active Router. The first one has no effect: it may be the predecessor's last.
  mutating func countCompetitor(_ configuration: VirtualRouterConfiguration, at now: Instant) {
    competingAdvertisements += 1
    if competingAdvertisements > 1 { scheduleRepetitions(configuration, at: now) }
  }

  mutating func scheduleRepetitions(_ configuration: VirtualRouterConfiguration, at now: Instant) {
    guard let timeout = configuration.hookTimeout else { return }
    // Longer than the time between hellos: each sign of the other node postpones them.
    let soon = now + max(configuration.memory, Timing.nextHelloWait)
    repetitions = [soon, soon + timeout / 4, soon + timeout]
  }

  mutating func cancelRepetitions() {
    repetitions = []
    competingAdvertisements = 0
  }

  mutating func removeDueRepetitions(at now: Instant) { repetitions.removeAll { $0 <= now } }
}

extension VirtualRouterConfiguration {
  /// An Active Router that sends no advertisement for this time is considered gone.
  public var memory: Duration { interval.duration * 3 }
}
