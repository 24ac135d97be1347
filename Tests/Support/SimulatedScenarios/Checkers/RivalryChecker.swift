import NetworkTypes
import Simulator
import VRRP

/// If two Active Routers receive each other's advertisements, the one with the higher priority stays and responds
/// immediately, without waiting for its next advertisement. The other one yields. Priority 0 from another router also
/// gets an immediate response. RFC 9568 §6.4.3 (FSM-10, FSM-11, FSM-12)
struct RivalryChecker: Checker {
  /// One for each conflict between two Active Routers that has ended, or is overdue.
  private(set) var verdicts = 0
  /// The time by which each loser must have yielded.
  private var ends: [Conflict: Instant] = [:]
  /// The time by which an Active Router must have responded to priority 0. FSM-10
  private var answers: [Place: Instant] = [:]

  /// The holders whose last advertisement had a last-resort priority: either 1, or their rank among the nodes, which
  /// they use until they hear another host. They may yield to any node.
  private var lastResorts: Set<Place> = []

  private struct Conflict: Hashable {
    var loser: String
    var winner: String
    var vrid: VRID
  }

  /// How long a response may be delayed, because one response covers all advertisements that arrive within this time.
  private static let answerDistance: Duration = .milliseconds(10)

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    defer { noteLastResorts(step, model) }
    guard let quiet = model.quietSince else {
      forget()
      return []
    }
    if quiet == step.time { forget() }  // The old deadlines no longer apply.
    var violations = step.trace.compactMap { wrongYield($0, since: quiet, model) }
    violations += overdue(model)
    for case .sent(let sending) in step.trace { note(sending, model) }
    return violations
  }

  private mutating func noteLastResorts(_ step: Step, _ model: ClusterModel) {
    for case .sent(let sending) in step.trace {
      let place = Place(node: sending.sender, vrid: sending.advertisement.vrid)
      if (1...model.nodes.count).contains(Int(sending.advertisement.priority.fieldValue)) {
        lastResorts.insert(place)
      } else {
        lastResorts.remove(place)
      }
    }
  }

  private mutating func forget() {
    ends = [:]
    answers = [:]
  }

  /// Reports a router that yields although no node beats it.
  private func wrongYield(_ event: TraceEvent, since quiet: Instant, _ model: ClusterModel) -> String? {
    // Right after a change, advertisements with an earlier priority may still arrive.
    guard case .transition(let name, let vrid, let transition) = event, transition.from == .active,
      case .superseded = transition.reason, model.time > quiet + model.worstLatency,
      !model.mayMisunderstand(vrid), let node = model[name],
      !lastResorts.contains(Place(node: name, vrid: vrid)),
      !model.nodes.contains(where: { $0.name != name && model.beats($0, node, vrid) }),
      // Exempt conflicts with a node that is cut off from the VRRP network. Those are resolved through hellos, not
      // advertisements.
      !model.nodes.contains(where: {
        ($0.active[vrid] != nil || $0.name == name) && model.isIsolated($0, vrid)
      })
    else { return nil }
    return "\(name), VRID \(vrid): yields, although no node has a higher priority"
  }

  private mutating func note(_ sending: Sending, _ model: ClusterModel) {
    let vrid = sending.advertisement.vrid
    answers[Place(node: sending.sender, vrid: vrid)] = nil
    if sending.advertisement.priority == .releasing, sending.passage == .arrives,
      let sender = model[sending.sender], let receiver = model[sending.receiver],
      receiver.active[vrid] != nil, !model.isIsolated(receiver, vrid),
      model.areCompatible(sender, receiver, vrid), !model.mayMisunderstand(vrid)
    {
      answers[Place(node: receiver.name, vrid: vrid)] = model.time + model.worstLatency + Self.answerDistance
    }
    guard case .contending = sending.advertisement.priority, sending.passage == .arrives,
      let loser = model[sending.sender], let winner = model[sending.receiver],
      loser.active[vrid] != nil, winner.active[vrid] != nil, model.beats(winner, loser, vrid),
      // The loser has to yield only to a configured peer that can advertise on the VRRP network.
      !model.isIsolated(winner, vrid), model.isNamedByAll(winner, vrid)
    else { return }
    let conflict = Conflict(loser: loser.name, winner: winner.name, vrid: vrid)
    guard ends[conflict] == nil else { return }
    // A winner that still takes the loser for deaf does not respond, so its next regular advertisement decides.
    let wait: Duration = model.time < model.hearingEnd ? model.longestInterval : .zero
    ends[conflict] = model.time + model.worstLatency * 2 + Self.answerDistance + wait
  }

  private mutating func overdue(_ model: ClusterModel) -> [String] {
    var violations: [String] = []
    for (conflict, end) in ends {
      let isOver =
        model[conflict.loser]?.active[conflict.vrid] == nil || model[conflict.winner]?.active[conflict.vrid] == nil
      guard isOver || model.time > end else { continue }
      ends[conflict] = nil
      verdicts += 1
      if isOver { continue }
      violations.append(
        "\(conflict.loser), VRID \(conflict.vrid): still Active, although it must yield to \(conflict.winner)")
    }
    for (place, end) in answers {
      let isOver = model[place.node]?.active[place.vrid] == nil
      guard isOver || model.time > end else { continue }
      answers[place] = nil
      if !isOver { violations.append("\(place.node), VRID \(place.vrid): does not respond to priority 0") }
    }
    return violations.sorted()
  }
}

extension ClusterModel {
  /// Whether `one`, if Active, makes `other` yield: by priority, or by primary address if the priorities are equal.
  fileprivate func beats(_ one: NodeModel, _ other: NodeModel, _ vrid: VRID) -> Bool {
    guard areCompatible(one, other, vrid), let mine = effectivePriority(one, vrid),
      let theirs = effectivePriority(other, vrid)
    else { return false }
    if mine != theirs { return mine > theirs }
    // With two families, only the addresses of the first one count. Otherwise both nodes could yield to each other.
    guard let address = one.configuration(of: vrid)?.families.first?.primaryAddress,
      let otherAddress = other.configuration(of: vrid)?.families.first?.primaryAddress
    else { return false }
    return address > otherAddress
  }
}
