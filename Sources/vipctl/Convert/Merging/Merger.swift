import Configuration
import NetworkTypes
import TextOutput
import VRRP

/// Makes one cluster of the settings of all hosts: first the nodes, then each virtual router with its trackers and
/// programs, and last the weights, which depend on the whole cluster. Each step is a type in this folder.
struct Merger {
  enum Outcome {
    case cluster(ClusterConfiguration)
    /// The admin must give these addresses with `--address`: `swarm1=IPV4_ON_eth0`.
    case missingAddresses([String])
    /// The log has the errors.
    case failed
  }

  let clusterName: String
  /// The hosts' own addresses from `--address`, by the name of the host.
  let givenAddresses: [String: [IPAddress]]
  let inspector: ScriptInspector
  let log: FindingLog

  func merge(_ files: [KeepalivedHost]) -> Outcome {
    refuseUnknownConditions(in: files.map(\.file))
    let hostsWithFile = read(files)
    guard !log.hasErrors else { return .failed }

    let found = NodeFinder(hosts: hostsWithFile, givenAddresses: givenAddresses, log: log)
    guard found.missingAddresses.isEmpty else { return .missingAddresses(found.missingAddresses) }
    guard !log.hasErrors else { return .failed }

    let hosts = found.hosts.map(PrefixGuesser(nodes: found.nodes, log: log).addingPrefixLengths)
    let routers = MatchedRouter.all(of: hosts)
    let nodes = NodeRanking(log: log).ranked(found.nodes, by: routers)
    let draft = makeDraft(nodes: nodes, routers: routers)
    guard !log.hasErrors, draft.validated(log: log) != nil else { return .failed }

    let corrected = WeightCorrector(log: log).correctingWeights(of: draft)
    guard let cluster = corrected.validated(log: log) else { return .failed }
    for (router, entry) in zip(routers, cluster.virtualRouters) { reportSyncGroup(of: router, convertedTo: entry) }
    return .cluster(cluster)
  }

  /// The lines for a host that was given under another name, or not at all, would be lost.
  private func refuseUnknownConditions(in files: [KeepalivedFile]) {
    let names = files.map(\.configurationID)
    for file in files {
      for condition in file.conditions where !names.contains(condition.host) {
        let argument = "\(condition.host)=\(file.path)".shellWord
        log.error(
          "no given host has this name (pass that host as \(argument); if it no longer exists, remove the line, "
            + "or only the condition if that begins with @^)", about: "@\(condition.host)", at: condition.place)
      }
    }
  }

  private func read(_ files: [KeepalivedHost]) -> [SourceHost] {
    var hosts: [SourceHost] = []
    for host in files {
      let start = log.findings.count
      let settings = KeepalivedReader(host.file, log: log).settings
      hosts.append(SourceHost(name: NodeName(cleaning: host.name, unlike: hosts.map(\.name)), settings: settings))
      let isRefused = log.findings[start...].contains { $0.severity == .error }
      if settings.instances.isEmpty, !isRefused {
        log.error(
          "there is no vrrp_instance, so there is nothing for vipd to do",
          at: KeepalivedPlace(file: host.file.path, line: 1))
      }
    }
    return hosts
  }

  private func makeDraft(nodes: [ClusterConfiguration.NodeEntry], routers: [MatchedRouter]) -> ClusterDraft {
    var cluster = ClusterConfiguration(name: NodeName(cleaning: clusterName).rawValue, nodes: nodes, virtualRouters: [])
    let keepalivedVRIDs = routers.flatMap(\.members).compactMap(\.instance.vrid)
    let scripts = ScriptConverter(inspector: inspector, log: log)
    var trackerConverter = TrackerConverter(scripts: scripts, log: log)
    for router in routers {
      let converter = RouterConverter(router: router, cluster: cluster, keepalivedVRIDs: keepalivedVRIDs, log: log)
      guard var entry = converter.makeEntry() else { continue }
      entry.trackers = trackerConverter.addTrackers(of: router)
      entry.notify = scripts.programs(of: router)
      if !entry.notify.isEmpty { entry.timeout = ScriptConverter.notifyTimeout }
      if router.members.count == 1 {
        log.warning("only one host has it, so it cannot move", about: router.best.name, at: router.place)
      }
      cluster.virtualRouters.append(entry)
    }
    warnOfSeveralNetworks(routers)
    cluster.trackers = trackerConverter.trackers
    cluster.signing = signing(of: routers)
    return ClusterDraft(cluster: cluster, routers: routers, trackerPlaces: trackerConverter.places)
  }

  /// keepalived's instances are independent of each other, but vipd's hellos over one network count for all of them.
  private func warnOfSeveralNetworks(_ routers: [MatchedRouter]) {
    for router in routers {
      let interfaces = Set(router.members[0].host.settings.instances.compactMap(\.interface))
      guard interfaces.count > 1 else { continue }
      // With different checks, the virtual routers of a sync group would split.
      let isInGroup = router.members[0].syncedInstances.count > 1
      let checks = isInGroup ? "a check of every gateway of its sync group" : "a check of its network's gateway"
      log.warning(
        "with several networks, vipd fails over from a switch port that loses its VLAN only if a check fails "
          + "(give each virtual router \(checks))", about: router.best.name, at: router.place)
    }
  }

  /// Only preemption brings the virtual routers of a sync group together again after they have split, and no node
  /// preempts one with the same priority.
  private func reportSyncGroup(of router: MatchedRouter, convertedTo entry: ClusterConfiguration.VirtualRouterEntry) {
    let hasEqualPriorities = Set(entry.candidates.map(\.priority)).count < entry.candidates.count
    let risk = "a short link failure can leave its addresses on different nodes permanently"
    for member in router.members where member.syncedInstances.count > 1 {
      guard let group = member.group else { continue }
      if router.members[0].preemption == .never {
        log.warning(
          "with nopreempt, \(risk) (after the migration, put them into one virtual router, with a check of each "
            + "network's gateway)", about: group.name, at: group.place)
      } else if hasEqualPriorities {
        log.warning(
          "with equal priorities, \(risk) (give the nodes distinct priorities)", about: group.name, at: group.place)
      } else {
        log.note(
          "its virtual routers track each other's links and checks, so they move together, "
            + "except while spanning tree blocks only one of their ports", about: group.name, at: group.place)
      }
    }
  }

  /// The keys for signed advertisements. vipd has one set for the whole cluster.
  private func signing(of routers: [MatchedRouter]) -> SigningEntry? {
    let members = routers.flatMap(\.members)
    let signing = members[0].signing
    if let other = members.first(where: { $0.signing != signing }) {
      log.error(
        "auth_hmac differs between hosts or instances, and vipd has one for all (make it the same first)",
        at: other.instance.place)
    }
    return signing
  }
}
