import Configuration
import NetworkTypes
import TextOutput
import VRRP

/// Converts keepalived's checks to the cluster's trackers. Each host keeps its own checks.
struct TrackerConverter {
  typealias Tracker = ClusterConfiguration.Tracker

  /// The trackers of all virtual routers so far. Virtual routers with the same check share its tracker.
  private(set) var trackers: [Tracker] = []
  /// For each tracker, the line of keepalived.conf that first tracks it.
  private(set) var places: [TrackerName: KeepalivedPlace] = [:]
  let scripts: ScriptConverter
  let log: FindingLog

  /// Adds the trackers of a virtual router, and returns its references to them.
  mutating func addTrackers(of router: MatchedRouter) -> [ClusterConfiguration.TrackedBy] {
    let byMember = router.members.map { member in
      tracks(of: member).compactMap { track in convert(track, of: member) }
    }
    return router.merged(byMember, about: "checks", log: log).map { tracker, nodes in
      let name = add(tracker, on: nodes)
      // The weight is a placeholder: the list `track` in the new file has only names.
      return .init(tracker: name, weight: 0)
    }
  }

  /// Adds a tracker unless it exists. Returns its name, which gets a number if a different tracker has that name.
  private mutating func add(_ original: Tracker, on nodes: [NodeName]) -> TrackerName {
    var tracker = original
    tracker.nodes = nodes
    let differentTrackers = trackers.filter { other in
      var renamed = other
      renamed.name = original.name
      return renamed != tracker
    }
    tracker.name = Name(cleaning: original.name.rawValue, unlike: differentTrackers.map(\.name))
    let exists = trackers.contains { $0.name == tracker.name }
    if !exists { trackers.append(tracker) }
    places[tracker.name] = places[original.name]
    return tracker.name
  }

  /// Everything that an instance tracks. The instances of a sync group have the same trackers, and track each other's
  /// links.
  private func tracks(of member: HostInstance) -> [KeepalivedSettings.Track] {
    let instances = member.syncedInstances
    let written = instances.flatMap(\.tracks) + (member.group?.tracks ?? [])
    let own = addingRouteLinks(of: member, to: written)
    guard instances.count > 1, let group = member.group else {
      // The link that VRRP uses needs no tracker: a node does not participate without it.
      return own.filter { $0.kind != .interface || $0.name != member.instance.interface }
    }
    return own
      + instances.flatMap(\.links).map { link in
        .init(kind: .interface, name: link, precedesDefinition: false, place: group.place)
      }
  }

  /// Tracks the links that only routes use, with weight 0. As in keepalived, that overrides a weight in
  /// `track_interface`.
  private func addingRouteLinks(of member: HostInstance, to written: [KeepalivedSettings.Track])
    -> [KeepalivedSettings.Track]
  {
    var tracks = written
    let countedLinks = member.syncedInstances.flatMap(\.links)
    for link in member.syncedInstances.flatMap(\.routeLinks) {
      guard !countedLinks.contains(link.name), !member.host.settings.isVirtualInterface(link.name) else { continue }
      let existing = tracks.indices.filter { tracks[$0].kind == .interface && tracks[$0].name == link.name }
      if existing.isEmpty { tracks.append(link) }
      for index in existing where (tracks[index].weight ?? 0) != 0 {
        tracks[index].weight = 0
        log.note(
          "keepalived ignores its weight, because a route uses it; so does the new file", about: link.name,
          at: tracks[index].place)
      }
    }
    return tracks
  }

  private mutating func convert(_ track: KeepalivedSettings.Track, of member: HostInstance) -> Tracker? {
    guard let tracker = definition(of: track, member) else {
      log.warning(
        "tracked, but not defined: keepalived ignores it, and so does the new file", about: track.name,
        at: track.place)
      return nil
    }
    if places[tracker.name] == nil { places[tracker.name] = track.place }
    warnOfNewEffect(of: track, hasWeight: tracker.weight != 0, in: member)
    return tracker
  }

  /// Warns if a check moves the address in vipd, but does so later or never in keepalived.
  private func warnOfNewEffect(of track: KeepalivedSettings.Track, hasWeight: Bool, in member: HostInstance) {
    let groupIgnoresWeights = member.syncedInstances.count > 1 && member.group?.appliesWeights == false
    let isIgnoredByGroup = groupIgnoresWeights && hasWeight && track.kind != .interface
    if isIgnoredByGroup || track.precedesDefinition {
      let reason = isIgnoredByGroup ? "it has a weight in a sync group" : "it is defined after its instance"
      let risk = ", so a standby with vipd can outrank keepalived's master, and switching it can move the addresses"
      log.warning(
        "keepalived ignores it, because \(reason); vipd enforces it\(isIgnoredByGroup ? risk : "") (test it first)",
        about: track.name, at: track.place)
    } else if hasWeight, member.preemption != .immediate {
      let oldEffect =
        member.preemption == .never ? "never moves the address with nopreempt" : "moves the address after preempt_delay"
      log.warning(
        "in keepalived, a check with a weight \(oldEffect); in vipd, it does so immediately", about: track.name,
        at: track.place)
    }
  }

  // MARK: The kinds of trackers

  /// The tracker that `track` refers to. Nil if the host's file does not define it.
  private func definition(of track: KeepalivedSettings.Track, _ member: HostInstance) -> Tracker? {
    let settings = member.host.settings
    let name = TrackerName(cleaning: track.name)
    switch track.kind {
    case .interface:
      let link = member.instance.realInterface(track.name) ?? track.name
      return Tracker(name: Name(cleaning: "link-\(link)"), kind: .interface(link), weight: track.weight ?? 0)
    case .script:
      guard let script = settings.scripts.first(where: { $0.name == track.name }) else { return nil }
      return tracker(name, for: script, weight: track.weight ?? script.weight, in: settings)
    case .process:
      guard let process = settings.processes.first(where: { $0.name == track.name }) else { return nil }
      return tracker(name, for: process, weight: track.weight ?? process.weight)
    case .file:
      guard let file = settings.files.first(where: { $0.name == track.name }) else { return nil }
      return tracker(name, for: file, weight: track.weight ?? file.weight)
    }
  }

  private func tracker(
    _ name: TrackerName, for script: KeepalivedSettings.Script, weight: Int, in settings: KeepalivedSettings
  )
    -> Tracker
  {
    let check = scripts.check(for: script, in: settings)
    var tracker = Tracker(
      name: name, kind: check.kind, weight: weight, interval: Duration(roundingSeconds: script.interval),
      timeout: Duration(roundingSeconds: script.timeout ?? script.interval), rise: script.rise, fall: script.fall)
    tracker.user = check.user
    guard case .script(let command) = check.kind else { return tracker }
    let checksPort = ClusterConfiguration.ScriptCheck.port(in: command.words) != nil
    if checksPort, tracker.fall == 1 {
      tracker.fall = 2
      log.warning(
        "vipd also runs this check when its port closes, so it gets `fall: 2`, and a quick restart moves nothing",
        about: script.name, at: script.place)
    }
    return tracker
  }

  private func tracker(_ name: TrackerName, for process: KeepalivedSettings.Process, weight: Int) -> Tracker {
    log.noteSwarmChecks(ifDockerIsIn: process.command, at: process.place)
    let matchesCommandLine = process.isFullCommand || process.command.count > 1
    if matchesCommandLine {
      log.warning(
        "with full_command or arguments, vipd accepts any command line that contains the text, so /x/proxy_exporter "
          + "passes for /x/proxy (if `pgrep -af` finds other processes, check by process name, or with a script)",
        about: process.name, at: process.place)
    }
    let match: ClusterConfiguration.ProcessCheck.Match =
      matchesCommandLine ? .commandLine(process.command.joined(separator: " ")) : .name(process.command[0].baseName)
    return Tracker(name: name, kind: .process(.init(match, minimumCount: process.quorum)), weight: weight)
  }

  /// The tracker for a `track_file`. keepalived multiplies the file's number by the weight. With weight 0, any other
  /// number than 0 is a fault.
  private func tracker(_ name: TrackerName, for file: KeepalivedSettings.TrackFile, weight: Int) -> Tracker {
    guard weight != 1 else {
      log.warning(
        "the tracker fails unless the user vipd-checks can read a number there", about: file.path,
        at: file.place
      )
      return Tracker(name: name, kind: .file(.init(path: file.path, holdsWeight: true)))
    }
    if weight != 0 {
      log.error(
        "keepalived multiplies the file's number by the weight \(weight), and vipd cannot (write `weight 1`; when a "
          + "host switches to vipd, make the file's writer store the product)", about: file.path, at: file.place)
    }
    // grep succeeds if the file (`$0`) has a number other than 0.
    let line = "! grep -qs '[1-9]' \"$0\""
    let check = ClusterConfiguration.ScriptCheck.program(path: "/bin/sh", arguments: ["-c", line, file.path])
    scripts.warnOfTemporaryArgument(in: check.command, at: file.place)
    var tracker = Tracker(name: name, kind: .script(check), weight: 0)
    tracker.user = "root"
    return tracker
  }
}

extension FindingLog {
  /// A check of Docker suggests a Swarm, for which vipd has better checks than a conversion can write.
  func noteSwarmChecks(ifDockerIsIn texts: [String], at place: KeepalivedPlace) {
    guard texts.contains(where: { $0.contains("docker") }) else { return }
    note(
      "if the hosts are Swarm managers, finish with \"For a Swarm\" in /usr/share/doc/vipd/tutorials/FromKeepalived.md, "
        + "because this check can pass on a manager that has lost its Swarm", at: place)
  }
}
