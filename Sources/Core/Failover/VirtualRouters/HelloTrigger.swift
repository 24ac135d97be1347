import NetworkTypes
import Peers
import RouterTypes

/// The parts of a virtual router's state whose change causes an early hello.
struct AnnouncedState: Equatable {
  let fitness: Fitness
  let isHolder: Bool
  let isPinned: Bool
  let isRepairUnproven: Bool
  let lacksFamily: Bool
  let areHooksUnfinished: Bool
  let kernel: HeldAddresses.KernelState
  let handover: Handover.Progress?
  let succession: Succession
  let rawPenalty: UInt32
  let toleratedFailures: ToleratedFailures?
  let quorumDoubt: UInt32
  let recheckRequest: UInt32
  let recheckResponses: [String: UInt32]

  /// The parts are borrowed, because an initializer would otherwise get a copy of each for every advertisement.
  init(
    _ inputs: borrowing RouterInputs, _ health: borrowing RouterHealth, _ election: borrowing Election,
    _ addresses: borrowing HeldAddresses, _ hooks: borrowing HookState,
    at now: Instant
  ) {
    fitness = election.advertisedFitness
    isHolder = election.phase.tenure != nil
    isPinned = health.participation.isPinned
    isRepairUnproven = health.participation.isRepairUnproven
    lacksFamily = inputs.lacksFamily
    areHooksUnfinished = hooks.areUnfinished
    kernel = addresses.kernel
    handover = election.phase.handover?.progress
    succession = election.publishedSuccession(at: now)
    rawPenalty = health.comparison.own.penalty
    toleratedFailures = health.comparison.own.toleratedFailures
    quorumDoubt = health.comparison.own.quorumDoubt
    recheckRequest = health.comparison.request
    recheckResponses = health.comparison.responses
  }
}

/// Finds the changes of one virtual router that the members must learn before the next regular hello.
struct HelloTrigger: Sendable {
  private var last: AnnouncedState?

  /// Requests hellos if the state has changed, and urgent ones if another node is waiting for the change.
  mutating func update(to new: AnnouncedState, _ outbox: inout Outbox) {
    guard new != last else { return }
    let old = exchange(&last, with: new)

    outbox.request(.hellos)
    // Repeat a change of holder in case it is lost: if a firewall blocks VRRP, only hellos show it.
    if new.isHolder != (old?.isHolder ?? false) { outbox.request(.repeatedHellos) }
    // These must also be saved for a restart.
    if new.isPinned != old?.isPinned || new.isRepairUnproven != old?.isRepairUnproven { outbox.request(.settings) }

    // Send hellos urgently, because each step of a handover waits for one: first the holder's request, and then the
    // successor's confirmation.
    if case .member = new.handover?.successor, new.handover != old?.handover {
      outbox.request([.urgentHellos, .replyRequests])
    }
    if new.kernel != old?.kernel, [.ready, .installed].contains(new.kernel) { outbox.request(.urgentHellos) }

    // Send the request and the response of a check comparison urgently, because a failover waits for both.
    let hasNewRequest = new.recheckRequest != 0 && new.recheckRequest != old?.recheckRequest
    let hasNewResponse = !new.recheckResponses.isEmpty && new.recheckResponses != old?.recheckResponses
    if hasNewRequest || hasNewResponse { outbox.request(.urgentHellos) }
  }
}
