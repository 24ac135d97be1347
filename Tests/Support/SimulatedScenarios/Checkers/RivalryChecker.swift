// If two Active Routers receive each other's advertisements, the one with the higher priority stays and responds
// immediately, without waiting for its next advertisement. The other one yields. Priority 0 from another router also
// gets an immediate response. RFC 9568 §6.4.3 (FSM-10, FSM-11, FSM-12)

import NetworkTypes
import Simulator
import VRRP

struct RivalryChecker: Checker {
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

  mutating func observe(_ step: Step, _ picture: ClusterPicture) -> [String] {
    defer { noteLastResorts(step, picture) }
    guard let quiet = picture.quietSince else {
      forget()
      return []
    }
    if quiet == step.time { forget() }  // The old deadlines no longer apply.
    var complaints = step.trace.compactMap { wrongYield($0, since: quiet, picture) }
    complaints += overdue(picture)
    for case .sent(let sending) in step.trace { note(sending, picture) }
    return complaints
  }

  private mutating func noteLastResorts(_ step: Step, _ picture: ClusterPicture) {
    for case .sent(let sending) in step.trace {
      let place = Place(node: sending.sender, vrid: sending.advertisement.vrid)
      if (1...picture.nodes.count).contains(Int(sending.advertisement.priority.fieldValue)) {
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
  private func wrongYield(_ event: TraceEvent, since quiet: Instant, _ picture: ClusterPicture) -> String? {
    // Right after a change, advertisements with an earlier priority may still arrive.
    guard case .transition(let name, let vrid, let transition) = event, transition.from == .active,
      case .superseded = transition.reason, picture.time > quiet + picture.worstLatency,
      !picture.mayMisunderstand(vrid), let node = picture[name],
      !lastResorts.contains(Place(node: name, vrid: vrid)),
      !picture.nodes.contains(where: { $0.name != name && picture.beats($0, node, vrid) }),
      // Exempt conflicts with a node that is cut off from the VRRP network. Those are resolved through hellos, not
      // advertisements.
      !picture.nodes.contains(where: {
        ($0.active[vrid] != nil || $0.name == name) && picture.isIsolated($0, vrid)
      })
    else { return nil }
    return "\(name), VRID \(vrid): yields, although no node has a higher priority"
  }

  private mutating func note(_ sending: Sending, _ picture: ClusterPicture) {
    let vrid = sending.advertisement.vrid
    answers[Place(node: sending.sender, vrid: vrid)] = nil
    if sending.advertisement.priority == .releasing, sending.passage == .arrives,
      let sender = picture[sending.sender], let receiver = picture[sending.receiver],
      receiver.active[vrid] != nil, !picture.isIsolated(receiver, vrid),
      picture.speakAlike(sender, receiver, vrid), !picture.mayMisunderstand(vrid)
    {
      answers[Place(node: receiver.name, vrid: vrid)] = picture.time + picture.worstLatency + Self.answerDistance
    }
    guard case .contending = sending.advertisement.priority, sending.passage == .arrives,
      let loser = picture[sending.sender], let winner = picture[sending.receiver],
      loser.active[vrid] != nil, winner.active[vrid] != nil, picture.beats(winner, loser, vrid),
      // The loser has to yield only to a configured peer that can advertise on the VRRP network.
      !picture.isIsolated(winner, vrid), picture.isNamedByAll(winner, vrid)
    else { return }
    let conflict = Conflict(loser: loser.name, winner: winner.name, vrid: vrid)
    guard ends[conflict] == nil else { return }
    ends[conflict] = picture.time + picture.worstLatency * 2 + Self.answerDistance
  }

  private mutating func overdue(_ picture: ClusterPicture) -> [String] {
    var complaints: [String] = []
    for (conflict, end) in ends {
      let isOver =
        picture[conflict.loser]?.active[conflict.vrid] == nil || picture[conflict.winner]?.active[conflict.vrid] == nil
      guard isOver || picture.time > end else { continue }
      ends[conflict] = nil
      if isOver { continue }
      complaints.append(
        "\(conflict.loser), VRID \(conflict.vrid): still Active, although it must yield to \(conflict.winner)")
    }
    for (place, end) in answers {
      let isOver = picture[place.node]?.active[place.vrid] == nil
      guard isOver || picture.time > end else { continue }
      answers[place] = nil
      if !isOver { complaints.append("\(place.node), VRID \(place.vrid): does not respond to priority 0") }
    }
    return complaints.sorted()
  }
}

extension ClusterPicture {
  /// Whether `one`, if Active, makes `other` yield: by priority, or by primary address if the priorities are equal.
  fileprivate func beats(_ one: NodePicture, _ other: NodePicture, _ vrid: VRID) -> Bool {
    guard speakAlike(one, other, vrid), let mine = effectivePriority(one, vrid),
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
