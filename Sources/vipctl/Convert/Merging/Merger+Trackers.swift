// Converts checks and their weights. Each host keeps its own checks.

import Configuration
import NetworkTypes
import TextOutput
import VRRP

extension Merger {
  typealias Tracker = ClusterConfiguration.Tracker

  /// Adds the trackers of a virtual router to the cluster.
  mutating func trackers(of router: Router) -> [ClusterConfiguration.TrackedBy] {
    let own = router.members.map { member in tracks(of: member).compactMap { tracker(for: $0, of: member) } }
    return merged(own, in: router, "checks").map { found, nodes in
      var tracker = found
      tracker.nodes = nodes
      let taken = cluster.trackers.filter { other in
        var renamed = other
        renamed.name = found.name
        return renamed != tracker
      }
      tracker.name = Name(cleaning: found.name.rawValue, unlike: taken.map(\.name))
      if cluster.tracker(named: tracker.name) == nil { cluster.trackers.append(tracker) }
      places[tracker.name] = places[found.name]
      return .init(tracker: tracker.name, weight: 0)
    }
  }

  /// Each value once, with the nodes that have it: none if all do.
  ///
  /// - Parameter values: those of each member.
  mutating func merged<Value: Hashable>(_ values: [[Value]], in router: Router, _ what: String) -> [(Value, [NodeName])]
  {
    values.joined().uniqued.map { value in
      let owners = zip(router.members, values).filter { $1.contains(value) }.map(\.0)
      guard owners.count < values.count else { return (value, []) }
      say(
        .note, "the hosts have different ones, and each keeps its own (see `nodes` in the new file)", about: what,
        at: router.first.place)
      return (value, owners.map(\.host.name))
    }
  }

  /// The members of a sync group have the same trackers, and track each other's links. So they move together.
  private mutating func tracks(of member: Member) -> [KeepalivedMeaning.Track] {
    let instances = member.companions
    let own = instances.flatMap(\.tracks) + (member.group?.tracks ?? [])
    // A node does not participate without the link that VRRP uses.
    guard instances.count > 1, let group = member.group else {
      return own.filter { $0.kind != .interface || $0.name != member.instance.interface }
    }
    say(
      .note, "its virtual routers track each other's links and checks, so they move together", about: group.name,
      at: group.place)
    let links = instances.flatMap { instance in
      [instance.interface] + instance.allAddresses.map { instance.realInterface($0.interface) }
    }
    return own + links.compactMap(\.self).map { .init(kind: .interface, name: $0, isEarly: false, place: group.place) }
  }

  private mutating func tracker(for track: KeepalivedMeaning.Track, of member: Member) -> Tracker? {
    guard let tracker = definition(of: track, member) else {
      say(
        .warning, "tracked, but not defined: keepalived ignores it, and so does the new file", about: track.name,
        at: track.place)
      return nil
    }
    if places[tracker.name] == nil { places[tracker.name] = track.place }
    var ignored = track.isEarly ? "it is defined after its instance" : nil
    if tracker.weight != 0, member.companions.count > 1, member.group?.appliesWeights == false, track.kind != .interface
    {
      ignored = "it has a weight in a sync group"
    }
    if let ignored {
      say(
        .warning, "keepalived ignores it, because \(ignored); it counts from now on (try it first)", about: track.name,
        at: track.place)
    } else if tracker.weight != 0, member.preemption != .immediate {
      let old =
        member.preemption == .never ? "never moves the address with nopreempt" : "moves the address after preempt_delay"
      say(
        .warning, "in keepalived, a check with a weight \(old); in vipd, it does so immediately", about: track.name,
        at: track.place)
    }
    return tracker
  }

  private mutating func definition(of track: KeepalivedMeaning.Track, _ member: Member) -> Tracker? {
    let (meaning, name) = (member.host.meaning, TrackerName(cleaning: track.name))
    switch track.kind {
    case .interface:
      let link = member.instance.realInterface(track.name) ?? track.name
      return Tracker(name: Name(cleaning: "link-\(link)"), kind: .interface(link), weight: track.weight ?? 0)
    case .script:
      guard let script = meaning.scripts.first(where: { $0.name == track.name }) else { return nil }
      func duration(_ seconds: Double) -> Duration { .milliseconds(Int((seconds * 1000).rounded())) }
      let (kind, user) = check(script, user: script.user ?? meaning.scriptUser)
      var tracker = Tracker(
        name: name, kind: kind, weight: track.weight ?? script.weight, interval: duration(script.interval),
        timeout: duration(script.timeout ?? script.interval), rise: script.rise,
        fall: script.fall)
      tracker.user = user
      if tracker.fall == 1, case .script(let check) = kind,
        ClusterConfiguration.ScriptCheck.port(in: check.words) != nil
      {
        tracker.fall = 2
        say(
          .warning,
          "vipd also runs this check when its port closes, so it gets `fall: 2`, and a quick restart moves nothing",
          about: script.name, at: script.place)
      }
      return tracker
    case .process:
      guard let process = meaning.processes.first(where: { $0.name == track.name }) else { return nil }
      let match: ClusterConfiguration.ProcessCheck.Match =
        process.isFullCommand || process.command.count > 1
        ? .commandLine(process.command.joined(separator: " ")) : .name(process.command[0].baseName)
      return Tracker(
        name: name, kind: .process(.init(match, minimumCount: process.quorum)), weight: track.weight ?? process.weight)
    case .file:
      return meaning.files.first { $0.name == track.name }.map {
        tracker(name, for: $0, weight: track.weight ?? $0.weight)
      }
    }
  }

  /// keepalived multiplies the file's number by the weight. With weight 0, any other number than 0 is a fault.
  private mutating func tracker(_ name: TrackerName, for file: KeepalivedMeaning.TrackFile, weight: Int) -> Tracker {
    guard weight != 1 else {
      say(
        .warning, "the tracker fails unless the user vipd-checks can read a number there", about: file.path,
        at: file.place
      )
      return Tracker(name: name, kind: .file(.init(path: file.path, holdsWeight: true)))
    }
    if weight != 0 { say(.warning, "any other number than 0 counts as 1", about: file.path, at: file.place) }
    let line = (weight > 0 ? "" : "! ") + "grep -qs '[1-9]' \"$0\""
    var tracker = Tracker(
      name: name, kind: .script(.program(path: "/bin/sh", arguments: ["-c", line, file.path])),
      weight: min(max(weight, -253), 253))
    tracker.user = "root"
    return tracker
  }

  // MARK: Weights

  /// Leaves out weights that cannot move the addresses, so that vipd computes them. Each change may concern other virtual routers.
  mutating func correctWeights(_ routers: [Router]) {
    var hasRenumbered = false
    while let resolved = checked(routers) {
      let stuck = zip(resolved.virtualRouters, routers).flatMap { stuckTrackers(of: $0, $1, in: resolved) }
      guard let (name, cause) = stuck.first(where: { cluster.tracker(named: $0.0)?.weight != nil }) ?? stuck.first
      else { break }
      let place = places[name] ?? routers[0].first.place
      if let index = cluster.trackers.firstIndex(where: { $0.name == name }),
        let weight = cluster.trackers[index].weight
      {
        cluster.trackers[index].weight = nil
        say(.warning, "weight \(weight) cannot move the address (\(cause)); vipd now computes one that does", at: place)
      } else {
        guard !hasRenumbered else { break }
        hasRenumbered = true
        renumberNodes(because: "no weight can move the address to a node with priority 1", at: place)
      }
    }
    for tracker in cluster.trackers
    where cluster.nodes.allSatisfy({ Int($0.priority.rawValue) + (tracker.weight ?? 0) < 1 }) {
      say(
        .note,
        "if it fails on all nodes, one keeps the address, as with keepalived (`when_all_fail: release` removes it)",
        about: tracker.name.rawValue, at: places[tracker.name] ?? routers[0].first.place)
    }
  }

  private func stuckTrackers(of entry: Entry, _ router: Router, in resolved: ClusterConfiguration) -> [(
    TrackerName, String
  )] {
    func written(_ node: NodeName?) -> Int { router.members.first { $0.host.name == node }?.priority ?? 0 }
    let cases = resolved.failoverCases(of: entry).filter { $0.next != nil }
    return entry.trackers.compactMap { tracked in
      let own = cases.filter { $0.tracks(tracked.tracker) }
      if tracked.weight > 0,
        own.contains(where: { $0.holder.base != $0.next?.base && $0.next?.priority.rawValue == 254 })
      {
        return (tracked.tracker, "\(tracked.tracker) lifts several nodes to the maximum, 254")
      }
      return own.first { failover in
        // The new priorities may be further apart than keepalived's.
        let hasMoved =
          tracked.nodes.isEmpty && abs(tracked.weight) > written(failover.holder.name) - written(failover.next?.name)
        return failover.isStuck(tracked.tracker) || hasMoved && !failover.moves(failed: [tracked.tracker])
      }.map { (tracked.tracker, $0.message(for: tracked.tracker)) }
    }
  }
}
