import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// What people read about one virtual router: lines of the log, events for `vipctl watch`, and entries of the history.
/// No decision of the election depends on this type.
struct RouterReporter: Sendable {
  private(set) var splitBrain = SplitBrain()
  /// The number of role changes since vipd started.
  private(set) var transitionCount = 0
  /// The last handover that this node or another holder has aborted. `vipctl drain` and `vipctl move` report it.
  private(set) var lastAbort: (successor: Successor, obstacle: HandoverObstacle, time: Instant)?
  private var moves = MoveRecorder()
  private var linkReports = LinkReports()
  /// The failed trackers that the log has already reported as ignored.
  private var ignoredTrackers: [String] = []

  // MARK: The history

  /// Why the addresses moved in this node's last transition; nil if they did not, or if this node does not know why.
  var causeOfLastMove: String? { moves.cause }

  /// Reports a role change, and the move of the addresses if it is this node's task to record that.
  ///
  /// - Parameter isLeftToLease: whether the kernel keeps the addresses although vipd has stopped.
  mutating func record(
    _ transition: Transition, _ election: Election, _ causes: MoveCauses, isLeftToLease: Bool, _ outbox: inout Outbox
  ) {
    let configuration = causes.inputs.configuration
    transitionCount += 1
    if transition.to == .active, transition.reason == .resumption {
      outbox.log(.notice, "\(configuration.name): continues as the holder")
    }
    let move = moves.record(transition, election, causes, isLeftToLease: isLeftToLease)
    outbox.add(.daemon(.transition(transition, of: configuration, cause: moves.cause)))
    if let move { outbox.add(.daemon(.moved(move))) }
  }

  mutating func recordHello(of member: MemberState, isHolder: Bool) {
    if isHolder, !member.report.isHolder { moves.recordStandby(member.node) }
    if !member.report.fitness.participates { moves.recordDeparture(of: member.node) }
  }

  /// Writes the history's entries about an earlier stall or split brain, as soon as their facts are complete.
  mutating func finishEvent(_ inputs: RouterInputs, _ election: Election, _ outbox: inout Outbox) {
    if let entry = moves.takeStallEntry(inputs, election) { outbox.add(.daemon(.moved(entry))) }
    if let entry = moves.takeSplitBrainEntry(inputs) { outbox.add(.daemon(.moved(entry))) }
    moves.recordHandover(election.phase.handover?.progress, inputs)
  }

  mutating func recordAbort(to successor: Successor, because obstacle: HandoverObstacle, at now: Instant) {
    lastAbort = (successor, obstacle, now)
  }

  // MARK: Split brains

  /// Records that another router is Active beside this holder, and reports that once for each split brain.
  mutating func recordSplitBrain(
    with other: IPAddress, _ priority: Priority, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant
  ) {
    let configuration = inputs.configuration
    let peer = configuration.peer(at: other)?.node
    let isNew = splitBrain.record(other, peer, priority, at: now, holderTimeout: configuration.holderTimeout)
    guard isNew, let text = MessageFormatter(configuration: configuration, now: now).text(for: splitBrain) else {
      return
    }
    if outbox.admitMessage(text, from: inputs.node(at: other), at: now) != nil { outbox.log(.warning, text) }
    outbox.publish(.peer, text, about: configuration.name)
  }

  mutating func endSplitBrain(isHolder: Bool, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    guard let ended = splitBrain.finish(at: now) else { return }
    let text = MessageFormatter(configuration: inputs.configuration, now: now).text(forEndOf: ended, isActive: isHolder)
    outbox.log(.notice, text)
    outbox.publish(.peer, text, about: inputs.configuration.name)
  }

  // MARK: The log

  func logAbort(_ cause: String, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    outbox.logOccasionally("\(inputs.configuration.name): the handover was aborted: \(cause)", at: now)
  }

  /// Logs each failed tracker once when the ``TakeoverGrace`` begins to ignore it.
  mutating func logIgnoredTrackers(_ trackers: [String], _ inputs: RouterInputs, _ outbox: inout Outbox) {
    for tracker in trackers where !ignoredTrackers.contains(tracker) {
      outbox.log(
        .notice, "\(inputs.configuration.name): \(tracker) fails, which is \(MessageFormatter.graceExplanation)")
    }
    ignoredTrackers = trackers
  }

  func logDemotion(_ demotion: Demotion?, _ inputs: RouterInputs, _ outbox: inout Outbox) {
    var change = demotion.map { "demoted, because \($0.cause)" } ?? "no longer demoted"
    if demotion?.kind == .expired { change = "no longer demoted, but does not fail back, because no repair was seen" }
    let text = "\(inputs.configuration.name): \(inputs.nodeName) is \(change)"
    outbox.log(demotion == nil ? .notice : .warning, text)
    outbox.publish(.address, text, about: inputs.configuration.name)
  }

  mutating func logOneWayLinks(_ links: [OneWayLink], _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    linkReports.report(links, of: inputs.configuration, on: inputs.nodeName, &outbox, at: now)
  }

  /// Logs why the addresses have no interface in a new setup, unless the cause is the same as before.
  func logPlacementFailure(of setup: RouterSetup, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    guard let blocker = setup.binding.placementFailure, blocker != inputs.binding.placementFailure, !setup.isRemoved
    else { return }
    outbox.logOccasionally("\(setup.configuration.name): cannot hold its addresses: \(blocker.sentence)", at: now)
  }

  func logReturnOfOwnAddress(_ inputs: RouterInputs, _ outbox: inout Outbox) {
    outbox.log(.notice, "\(inputs.configuration.name): this host's own address was removed and added again")
  }

  /// Logs what the kernel has refused, and why the reconciler had to install an address again.
  func log(
    _ outcome: KernelReport.Outcome, _ failures: AddressFailures, isHolder: Bool, _ inputs: RouterInputs,
    _ outbox: inout Outbox, at now: Instant
  ) {
    let name = inputs.configuration.name
    for failure in (outcome.refusals ?? [:]).values.sorted() + outcome.routeFailures {
      outbox.logOccasionally(failure, at: now)
    }
    guard isHolder, outcome.refusals != nil else { return }
    if case .addressesRefused(let cause)? = failures.blocker { outbox.publish(.address, cause, about: name) }
    switch outcome.repair {
    case .removed(let addresses):
      let names = addresses.map(\.description).joined(separator: ", ")
      let text = "\(name): another program removed \(names); installing it again"
      outbox.logOccasionally(text, at: now)
      outbox.publish(.address, text, about: name)
    case .expired(let addresses):
      let names = addresses.map(\.description).joined(separator: ", ")
      outbox.log(.warning, "\(name): the lease of \(names) expired while vipd was delayed; installing it again")
    case .becameSource:
      outbox.log(
        .notice,
        "\(name): its addresses had become this host's source addresses; installing them again after the host's")
    case nil: break
    }
  }

  /// Logs new differences between a sender's advertisements and this node's configuration, or that none is left.
  func logMismatches(
    _ new: [ConfigMismatch], areResolved: Bool, of sender: IPAddress, _ inputs: RouterInputs, _ outbox: inout Outbox,
    at now: Instant
  ) {
    let name = inputs.configuration.name
    let messages = MessageFormatter(configuration: inputs.configuration, now: now)
    let texts =
      areResolved
      ? ["\(messages.name(of: sender)) and this node match again"] : new.map { messages.text(for: $0, by: sender) }
    for text in texts {
      outbox.report(
        areResolved ? .notice : .warning, "\(name): \(text)", .peer, from: inputs.node(at: sender), about: name, at: now
      )
    }
  }
}
