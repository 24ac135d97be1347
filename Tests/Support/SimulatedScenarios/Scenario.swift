import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// A cluster, the events that happen to it, and the expected results.
public struct Scenario: Equatable, Sendable {
  public var seed: UInt64 = 1
  public var blueprint = Blueprint()
  /// Ordered by time.
  public var script: [Entry] = []
  var end: Duration = .zero

  public struct Entry: Equatable, Sendable {
    var time: Duration
    var happening: Happening
    /// Their times count from `time`.
    var expectations: [Expectation] = []
  }

  enum Happening: Equatable, Sendable {
    case incident(ExternalEvent)
    /// One node reads a changed file.
    case reload(String, router: String, Change)
  }

  /// What has changed in a node's new file.
  enum Change: Equatable, Sendable {
    case interval(AdvertisementInterval)
    case preemption(Preemption)
    case version(VRRPVersion)
    case transport(Transport)
    case addresses([InterfaceAddress])
    /// The priority of this node.
    case priority(Priority)
    /// The priorities of all nodes.
    case priorities([Blueprint.Candidate])
    /// Another weight for a tracker, or a new tracker.
    case weight(tracker: String, Int)
    /// The file no longer has this node.
    case without(String)
    /// The file no longer has this virtual router.
    case removal
  }

  enum Expectation: Equatable, Sendable {
    /// Exactly these nodes are Active after this time.
    case held(by: [String], router: String, within: Duration)
    /// This node stays Active until the next entry, and no other node becomes Active.
    case kept(by: String, router: String)
    /// Until the next entry, no node holds the addresses for at most this time.
    case unheld(router: String, atMost: Duration)
    /// Until the next entry, several nodes hold the addresses for at most this time.
    case contested(router: String, atMost: Duration)
    /// Until the next entry, the history gets one entry for each step from one of these holders to the next, and no
    /// other.
    case moves(router: String, [String])
    /// After this time, the client's neighbor table leads to this node.
    case found(client: String, router: String, at: String, within: Duration)
  }
}

/// The result of a scenario.
public struct Outcome: Sendable {
  public var examination: CheckedSimulation
  /// Messages for expectations that were not met.
  var unmetExpectations: [String] = []

  public var violations: [String] { examination.violations.map(\.description) + unmetExpectations }
}

extension Scenario {
  public func run(
    detail: Transcript.Detail = .notable, checkers: [any Checker] = CheckedSimulation.standardCheckers
  ) -> Outcome {
    var examination = CheckedSimulation(
      blueprint.cluster, random: SplitMix64(seed: seed), checkers: checkers, detail: detail)
    let (incidents, missingReloads) = events
    for (time, incident) in incidents { examination.schedule(incident, at: Instant(sinceBoot: time)) }
    var outcome = Outcome(examination: examination)
    func advance(to limit: Duration, checking moments: [(Duration, Int, Expectation)]) {
      for (time, entry, expectation) in moments {
        outcome.examination.run(until: Instant(sinceBoot: time))
        if let words = unmetExpectation(expectation, script[entry], until: end(of: entry), outcome.examination) {
          outcome.unmetExpectations.append("\(script[entry].text): \(words)")
        }
      }
      outcome.examination.run(until: Instant(sinceBoot: limit))
      outcome.examination.runFinalCheck(reloads: missingReloads)
    }
    // The final check runs from the last event, and once more from the end, when late failbacks have happened too.
    let lastEvent = script.last?.time ?? .zero
    advance(to: lastEvent, checking: moments.filter { time, _, _ in time < lastEvent })
    advance(to: end, checking: moments.filter { time, _, _ in time >= lastEvent })
    if !checkers.isEmpty, let violation = violationByAttacker(outcome.examination) {
      outcome.examination.report(violation)
    }
    return outcome
  }

  /// The events, with the resulting configuration for each reload; and the reloads that would give all nodes the file
  /// that was read last.
  private var events: (incidents: [(Duration, ExternalEvent)], missingReloads: [ExternalEvent]) {
    var files: [String: Blueprint] = [:]
    var newest = blueprint
    let incidents = script.map { entry -> (Duration, ExternalEvent) in
      switch entry.happening {
      case .incident(let incident): return (entry.time, incident)
      case .reload(let node, let router, let change):
        newest = files[node] ?? blueprint
        newest.apply(change, to: router, on: node)
        files[node] = newest
        return (entry.time, .reload(node, newest.configurations(for: node)))
      }
    }
    let outdated = blueprint.nodes.map(\.name).filter { files[$0, default: blueprint] != newest }
    return (incidents, outdated.map { .reload($0, newest.configurations(for: $0)) })
  }

  /// Adds an event after all others at the same time.
  mutating func insert(_ incident: ExternalEvent, at time: Duration) {
    let index = script.firstIndex { $0.time > time } ?? script.count
    script.insert(Entry(time: time, happening: .incident(incident)), at: index)
  }

  /// When each expectation is checked, with the index of its entry.
  private var moments: [(Duration, Int, Expectation)] {
    script.indices.flatMap { index in
      script[index].expectations.map { expectation in
        switch expectation {
        case .held(_, _, let within), .found(_, _, _, let within): (script[index].time + within, index, expectation)
        case .kept, .unheld, .contested, .moves: (end(of: index), index, expectation)
        }
      }
    }
    .sorted { $0.0 < $1.0 }
  }

  /// Just before the next entry.
  private func end(of entry: Int) -> Duration {
    script[entry...].first { $0.time > script[entry].time }.map { $0.time - .microseconds(1) } ?? end
  }

  private func unmetExpectation(
    _ expectation: Expectation, _ entry: Entry, until end: Duration, _ examination: CheckedSimulation
  ) -> String? {
    let model = examination.model
    let begin = Instant(sinceBoot: entry.time)
    let end = Instant(sinceBoot: end)
    func isMet(_ condition: Bool, _ fact: String) -> String? { condition ? nil : "\(expectation.text), but \(fact)" }
    switch expectation {
    case .held(let nodes, let router, _):
      let active = model.active(vrid(of: router))
      return isMet(active == nodes, "\(active) are Active")
    case .kept(let node, let router):
      let spells = examination.history.spells(of: vrid(of: router))
      let first = spells.last { $0.begin <= begin }.map { [$0] } ?? []
      let holders = (first + spells.filter { begin < $0.begin && $0.begin <= end }).map(\.holders)
      return isMet(holders == [[node]], "the holders were \(holders)")
    case .unheld(let router, let most):
      let time = examination.history.unheld(vrid(of: router), from: begin, to: end)
      return isMet(time <= most, "no node held them for \(time)")
    case .contested(let router, let most):
      let time = examination.history.contested(vrid(of: router), from: begin, to: end)
      return isMet(time <= most, "two nodes held them for \(time)")
    case .moves(let router, let holders):
      let moves = examination.history.moves.filter {
        (begin...end).contains($0.time) && $0.move.virtualRouter == router
      }
      let steps = moves.map { [$0.move.from ?? "nobody", $0.move.to ?? "nobody"] }
      return isMet(steps == zip(holders, holders.dropFirst()).map { [$0, $1] }, "the history has \(steps)")
    case .found(let client, let router, let node, _):
      let addresses = blueprint.routers.first { $0.name == router }?.addresses.map(\.ip) ?? []
      let found = addresses.map { model.neighbors[client]?[$0] ?? "no node" }
      return isMet(found.allSatisfy { $0 == node }, "the client found \(found)")
    }
  }

  private func vrid(of router: String) -> VRID {
    guard let found = blueprint.routers.first(where: { $0.name == router }) else {
      preconditionFailure("there is no virtual router \(router)")
    }
    return found.vrid
  }
}

extension Blueprint {
  fileprivate mutating func apply(_ change: Scenario.Change, to name: String, on node: String) {
    guard let index = routers.firstIndex(where: { $0.name == name }) else { return }
    switch change {
    case .interval(let interval): routers[index].interval = interval
    case .preemption(let preemption): routers[index].preemption = preemption
    case .addresses(let addresses): routers[index].addresses = addresses
    case .priority(let priority):
      for candidate in routers[index].candidates.indices where routers[index].candidates[candidate].node == node {
        routers[index].candidates[candidate].priority = priority
      }
    case .weight(let tracker, let weight):
      if !routers[index].trackers.contains(where: { $0.tracker == tracker }) {
        routers[index].trackers.append(TrackerWeight(tracker: tracker, weight: 0))
      }
      for place in routers[index].trackers.indices where routers[index].trackers[place].tracker == tracker {
        routers[index].trackers[place].weight = weight
      }
    case .priorities(let candidates): routers[index].candidates = candidates
    case .version(let version):
      routers[index].version = version
      if version == .v3 { routers[index].password = nil }
    case .transport(let transport): routers[index].transport = transport
    case .without(let node): routers[index].candidates.removeAll { $0.node == node }
    case .removal: routers.remove(at: index)
    }
  }
}

extension Scenario {
  /// A shorter scenario that violates the same invariant. Leaves out each event that the failure does not need.
  public func reduced() -> Scenario {
    func fails(_ scenario: Scenario) -> String? { scenario.run(detail: .nothing).examination.violations.first?.rule }
    let rule = fails(self)
    var least = self
    var index = least.script.count - 1
    while index >= 0 {
      var shorter = least
      shorter.script.remove(at: index)
      if fails(shorter) == rule { least = shorter }
      index -= 1
    }
    return least
  }
}
