import NetworkTypes
import Simulator
import VRRP

/// Checks that in a settled cluster, every client's neighbor table points to the holder.
///
/// A client that could not receive the holder's announcement is exempt. But if another node redirected the client to
/// itself and later yielded, the holder must announce again. That is required only if the holder can know about it, so
/// not if the other node died unnoticed or its priority 0 advertisement was lost.
struct NeighborChecker: Checker {
  /// One for each check of a client's entries for a virtual router.
  private(set) var verdicts = 0
  /// The announcements to each client, by address.
  private var clients: [String: [IPAddress: AnnouncementLog]] = [:]
  /// When each node last became Active.
  private var takeovers: [Place: Instant] = [:]
  /// When each node last yielded to another Active Router.
  private var yields: [Place: Instant] = [:]
  /// For each node that has yielded, the peers that could not receive its hellos at that moment.
  private var deaf: [Place: [String]] = [:]
  /// The last advertisement of each node to each receiver when it stopped being Active, and whether it arrived.
  private var lastAdvertisements: [LastAdvertisement: (time: Instant, passage: Passage)] = [:]
  private var checkedDisturbanceAt: Instant?

  private struct LastAdvertisement: Hashable {
    var from: Place
    var to: String
  }

  /// The announcements of one address to one client.
  fileprivate struct AnnouncementLog {
    /// The node named by the last announcement whose path to the client was not cut. Random packet loss may still have
    /// dropped that announcement.
    var announcer: String?
    var announcedAt = Instant(sinceBoot: .zero)
    /// Nodes that announced while the path to this client was cut, and when.
    var missedAt: [String: Instant] = [:]
    /// Nodes whose last announcement arrived.
    var received: Set<String> = []
  }

  /// Time for the repeated announcements after a conflict, including their arrival.
  private static let announcingTime: Duration = .milliseconds(250)

  private func isActive(_ model: ClusterModel) -> Bool {
    guard let quiet = model.quietSince else { return false }
    return model.time >= quiet + model.settlingTime + Self.announcingTime
  }

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    for event in step.trace { note(event, model) }
    noteLastAdvertisements(step)
    guard checkedDisturbanceAt != model.lastDisturbance, isActive(model) else { return [] }
    checkedDisturbanceAt = model.lastDisturbance
    return model.vrids.flatMap { violations(about: $0, model) }
  }

  private mutating func note(_ event: TraceEvent, _ model: ClusterModel) {
    switch event {
    case .announced(let announcement):
      for (client, passage) in zip(model.clients, announcement.passages) {
        clients[client, default: [:]][announcement.address, default: AnnouncementLog()]
          .note(passage, from: announcement.holder, model.time)
      }
    case .transition(let node, let vrid, let transition):
      if transition.to == .active { takeovers[Place(node: node, vrid: vrid)] = model.time }
      if case .superseded = transition.reason, let loser = model[node] {
        yields[Place(node: node, vrid: vrid)] = model.time
        deaf[Place(node: node, vrid: vrid)] = model.nodes.filter { !model.connects($0, loser) }.map(\.name)
      }
    case .incident, .noticed, .sent, .named, .moved, .discarded, .installed, .removed, .expired,
      .taken, .learned,
      .spinning, .polled, .followed, .handover, .script:
      break
    }
  }

  /// Records what a node sends at the moment when it stops being Active.
  private mutating func noteLastAdvertisements(_ step: Step) {
    for case .transition(let node, let vrid, let transition) in step.trace where transition.from == .active {
      for case .sent(let sending) in step.trace
      where sending.sender == node && sending.advertisement.vrid == vrid {
        lastAdvertisements[LastAdvertisement(from: Place(node: node, vrid: vrid), to: sending.receiver)] = (
          step.time, sending.passage
        )
      }
    }
  }

  private mutating func violations(about vrid: VRID, _ model: ClusterModel) -> [String] {
    let active = model.active(vrid)
    guard active.count == 1, let holder = model[active[0]], let configuration = holder.configuration(of: vrid)
    else { return [] }
    verdicts += model.clients.count
    return configuration.addresses.map(\.address.ip).flatMap { address in
      model.clients.compactMap { client in
        let log = clients[client]?[address] ?? AnnouncementLog()
        if log.announcer != holder.name {
          // The holder does not learn that a node has yielded if its configuration no longer names that node.
          if let other = log.announcer.flatMap({ model[$0] }), !model.isNamedByAll(other, vrid) { return nil }
          if isExcused(log, holder.name, vrid, model.lastIncompatibility(vrid)) { return nil }
          return
            "the last announcement of \(address) to \(client) was for \(log.announcer ?? "no node"), but \(holder.name) holds it"
        }
        let found = model.neighbors[client]?[address]
        if log.received.contains(holder.name), found != holder.name,
          model.time > log.announcedAt + model.worstLatency
        {
          return
            "\(client) finds \(address) at \(found ?? "no node"), although it received the announcement of \(holder.name)"
        }
        return nil
      }
    }
  }

  private func isExcused(
    _ log: AnnouncementLog, _ holder: String, _ vrid: VRID, _ lastIncompatibility: Instant?
  ) -> Bool {
    guard let announcer = log.announcer else { return log.missedAt[holder] != nil }
    // Two holders that discard each other's advertisements do not know that the other one has misled a client.
    if let since = lastIncompatibility, log.announcedAt <= since { return true }
    let other = Place(node: announcer, vrid: vrid)
    let takeover = takeovers[other] ?? log.announcedAt
    let yieldedAt = yields[other].flatMap { $0 >= takeover ? $0 : nil }
    let lastAdvertisement = lastAdvertisements[LastAdvertisement(from: other, to: holder)].flatMap {
      $0.time >= takeover ? $0 : nil
    }
    if yieldedAt != nil, deaf[other]?.contains(holder) == true { return true }
    if let lastAdvertisement {
      if lastAdvertisement.passage != .arrives { return true }
    } else if let since = takeovers[Place(node: holder, vrid: vrid)], since <= yieldedAt ?? log.announcedAt {
      // Both nodes were Active at the same time, and the other node stopped without advertising to the holder. If it
      // died or yielded to a third node, the holder cannot know that it should announce again.
      if yieldedAt == nil || lastAdvertisements.contains(where: { $0.key.from == other && $0.value.time == yieldedAt })
      {
        return true
      }
    }
    guard let missedAt = log.missedAt[holder] else { return false }
    return (yieldedAt ?? missedAt) <= missedAt
  }
}

extension NeighborChecker.AnnouncementLog {
  fileprivate mutating func note(_ passage: Passage, from node: String, _ now: Instant) {
    switch passage {
    case .arrives:
      announcer = node
      announcedAt = now
      received.insert(node)
    case .lost:
      announcer = node
      announcedAt = now
      received.remove(node)
    case .cut:
      missedAt[node] = now
      received.remove(node)
    }
  }
}
