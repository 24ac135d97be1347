// The output of `vipctl check`: errors and warnings, and a summary of what the cluster file does.

import TextOutput
import VRRP

/// The result of reading a cluster file, as text or JSON.
public struct CheckReport: Sendable {
  public let outcome: ClusterFile.Outcome

  public init(_ outcome: ClusterFile.Outcome) { self.outcome = outcome }

  var errorCount: Int { outcome.diagnostics.count { $0.severity == .error } }
  var warningCount: Int { outcome.diagnostics.count { $0.severity == .warning } }

  /// The exit code of `vipctl check`: 1 if the file has errors, or warnings with `strict`; otherwise 0.
  public func exitCode(strict: Bool = false) -> Int32 {
    let failsOnWarnings = strict && warningCount > 0
    return errorCount > 0 || failsOnWarnings ? 1 : 0
  }

  /// The report for a terminal: the diagnostics, the summary, and a verdict. It ends with a newline.
  public func text(_ style: TextStyle = .plain) -> String {
    var paragraphs = outcome.diagnostics.map { $0.rendered(style) }
    if let configuration = outcome.configuration {
      paragraphs += ConfigurationSummary(cluster: configuration, style: style).paragraphs
    }
    paragraphs.append(verdict(style))
    return paragraphs.joined(separator: "\n\n").hidingPasswords + "\n"
  }

  private func verdict(_ style: TextStyle) -> String {
    var parts: [String] = []
    if errorCount > 0 { parts.append(counted(errorCount, "error")) }
    if warningCount > 0 { parts.append(counted(warningCount, "warning")) }
    let counts = parts.joined(separator: ", ")
    let file = printable(outcome.fileName)
    if errorCount > 0 { return style("\(file): rejected, \(counts)", .bad) }
    if warningCount > 0 { return style("\(file): good, \(counts)", .warning) }
    return style("\(file): good", .good)
  }
}

/// Describes what a configuration does.
private struct ConfigurationSummary {
  /// A width at which the table of nodes is not shortened.
  private static let tableWidth = 1000

  let cluster: ClusterConfiguration
  let style: TextStyle

  var paragraphs: [String] {
    [nodes] + virtualRouters + alerts + keepalivedLeftovers
  }

  /// A paragraph has a line for each tracker on each node, so a large cluster gets paragraphs only up to a limit.
  private var virtualRouters: [String] {
    var paragraphs: [String] = []
    var size = 0
    var remaining = cluster.virtualRouters[...]
    while size < SizeLimits.summaryBytes, let router = remaining.popFirst() {
      let paragraph = virtualRouter(router)
      paragraphs.append(paragraph)
      size += paragraph.utf8.count
    }
    guard !remaining.isEmpty else { return paragraphs }
    let note = "without details, which `vipctl check --json` has:"
    return paragraphs + [([note] + remaining.map(title)).joined(separator: "\n")]
  }

  private func title(of router: ClusterConfiguration.VirtualRouterEntry) -> String {
    style("virtual router \(router.name)", .bold) + ": \(printable(addresses(of: router)))"
  }

  private var alerts: [String] {
    guard !cluster.alerts.isEmpty else { return [] }
    let destinations = printable(cluster.alerts.map { $0.request?.url.authority ?? $0.destination }.inWords)
    return [style("alerts", .bold) + ": changes of the status go to \(destinations)"]
  }

  /// Settings that `vipctl convert` writes only so that vipd and keepalived can share an election.
  private var keepalivedLeftovers: [String] {
    let routers = cluster.virtualRouters
    let usesVersion2 = routers.contains { $0.version == .v2 }
    let usesMulticast = routers.contains { $0.transport == .multicast }
    let statesDefaultInterval = routers.contains { $0.configuredInterval == .oneSecond }
    // Priorities alone may be an admin's choice.
    guard usesVersion2 || statesDefaultInterval else { return [] }

    var lines = [style("if no host runs keepalived, you can remove", .bold)]
    if usesVersion2 { lines.append("`version: 2` and `password`") }
    if usesMulticast { lines.append("`transport: multicast`") }
    if statesDefaultInterval { lines.append("`interval: 1s`, which is the default") }
    if hasNeedlessPriorities {
      let hasWeights = routers.flatMap(\.trackers).contains { !$0.isAutomatic && $0.weight != 0 }
      let weights = hasWeights ? ", and each `weight` except 0" : ""
      lines.append("each `priority`\(weights): the order of the nodes is enough")
    }
    return [lines.joined(separator: "\n  ")]
  }

  /// Whether the file's priorities only repeat the order of its nodes. Removing any others would move the addresses.
  private var hasNeedlessPriorities: Bool {
    let areDescending = zip(cluster.nodes, cluster.nodes.dropFirst()).allSatisfy { node, next in
      node.priority > next.priority
    }
    return areDescending && !PriorityRules.areImplicit(in: cluster.nodes)
  }

  private var nodes: String {
    var table = TextTable()
    for node in cluster.nodes {
      table.addRow(
        .init("  \(node.name)"), .init(node.addresses.map(\.description).joined(separator: ", ")),
        .init("priority \(node.priority)"))
    }
    let rows = table.rendered(width: Self.tableWidth, style: style).dropLast()
    return style("cluster \(cluster.name)", .bold) + "\n" + rows
  }

  private func virtualRouter(_ router: ClusterConfiguration.VirtualRouterEntry) -> String {
    let cases = cluster.failoverCases(of: router)
    var lines = [
      "  VRID \(router.advertisedVRID), advertised every \(router.interval)\(nonDefaultSettings(of: router))"
    ]
    lines += assumedWeights(in: router)
    lines += holders(of: router, cases)
    if !router.tracksPrimary { lines += failoverTimeLines(in: cases) }
    if router.interval < .oneSecond, !router.keepsConnections {
      let pause = (router.interval.duration * 2).inWords
      lines.append("  note: a pause of more than \(pause) can move the addresses, and break open connections")
      lines.append("    remove `interval`, or add `connections: keep` for a web proxy,")
      lines.append("    unless your network filters source addresses, as most clouds do")
    }
    if router.verify?.check.port == 3306 {
      lines.append("  note: MySQL and MariaDB block a standby that keeps connecting to port 3306; remove `verify`")
    }
    let demotionLines = demotion(in: router, cases)
    if router.trackers.isEmpty, demotionLines.isEmpty {
      lines.append("  no trackers: the addresses move only if the host dies, its link fails, or vipd stops")
    }
    for tracker in router.trackers {
      lines += effects(of: tracker, router.tracksPrimary ? [] : cases)
    }
    return ([title(of: router)] + (lines + demotionLines).map(printable)).joined(separator: "\n")
  }

  /// A note for each weight file, whose number on each node this summary cannot know.
  private func assumedWeights(in router: ClusterConfiguration.VirtualRouterEntry) -> [String] {
    router.trackers.compactMap { tracked in
      guard case .file(let file)? = cluster.tracker(named: tracked.tracker)?.kind, file.holdsWeight else { return nil }
      return "  note: this prediction assumes 0 in \(file.path); another number can outweigh a failed check"
    }
  }

  /// What `failover: true` does, and where a demoted node ranks.
  private func demotion(in router: ClusterConfiguration.VirtualRouterEntry, _ cases: [FailoverCase]) -> [String] {
    guard let port = router.verify?.check.port, let step = router.demotionStep,
      cluster.obstacleToDemotion(in: router) == nil
    else { return [] }
    var lines = ["  if no standby can connect to port \(port), but a standby's own port is open, the holder is demoted"]
    for node in cases.map(\.holder) {
      guard node.priority != .addressOwner else {
        lines.append("    \(node.name) is never demoted, because it has priority 255")
        continue
      }
      let demoted = node.priority.demoted(by: step)
      let others = cases.filter { $0.holder != node }
      let ahead = others.flatMap { failures(in: $0, of: router, thatOutrank: demoted, step: step) }
      var line = "    \(node.name): \(node.priority) → \(demoted)"
      if !ahead.isEmpty {
        line += ", so it does not replace \(ahead.joined(separator: ", or "))"
      } else if !router.trackers.isEmpty {
        line += ", so it still replaces a node with a failed check"
      }
      lines.append(line)
    }
    return lines
  }

  /// The single failures after which a holder keeps the addresses from a demoted node: `swarm1 if only docker fails (220)`.
  private func failures(
    in failover: FailoverCase, of router: ClusterConfiguration.VirtualRouterEntry, thatOutrank demoted: Priority,
    step: Int
  ) -> [String] {
    router.trackers.map(\.tracker).filter(failover.tracks).compactMap { tracker in
      guard let remaining = failover.priority(failed: [tracker]) else { return nil }
      // Without preemption, a holder stays as long as it has lost less than a demotion costs.
      let isProtected = router.settings.preemption == .never && remaining > failover.holder.priority.demoted(by: step)
      guard remaining >= demoted || isProtected else { return nil }
      return "\(failover.holder.name) if only \(tracker) fails (\(remaining))"
    }
  }

  private func holders(of router: ClusterConfiguration.VirtualRouterEntry, _ cases: [FailoverCase]) -> [String] {
    if let primary = router.trackers.first(where: \.isPrimary) {
      return ["  held by the primary: the node on which \(primary.tracker) passes"]
    }
    guard !cases.isEmpty else { return [] }
    let ranking = cases.map(\.holder).map { node in "\(node.name) (\(node.priority))" }
    return ["  held by " + ranking.joined(separator: ", then ")]
  }

  private func failoverTimeLines(in cases: [FailoverCase]) -> [String] {
    guard let first = cases.first, let next = first.next, let time = first.maxFailoverTime else { return [] }
    return ["  if \(first.holder.name) dies, \(next.name) takes over within \(time.inWords)"]
  }

  private func addresses(of router: ClusterConfiguration.VirtualRouterEntry) -> String {
    router.addresses.map { virtual in
      guard let interface = virtual.interface else { return virtual.address.description }
      return "\(virtual.address) on \(interface)"
    }.joined(separator: ", ")
  }

  /// The settings that differ from the defaults, each after a comma.
  private func nonDefaultSettings(of router: ClusterConfiguration.VirtualRouterEntry) -> String {
    let preemption: String? =
      switch router.preemption {
      case .standard: nil
      case .immediate: "a better node that comes back takes over immediately (preempt: true)"
      case .never: "a better node that comes back waits until the holder is unhealthy (preempt: false)"
      case .after(let delay): "a better node that comes back waits \(delay.written)"
      }
    let release = router.releasesWhenUnhealthy ? "unhealthy nodes hold no address, even if all are unhealthy" : nil
    let interface = router.interface.map { "on \($0)" }
    let settings = [interface, preemption, release].compactMap(\.self)
    return settings.map { ", \($0)" }.joined()
  }

  /// A heading for the tracker, and a line about its failure on each node.
  private func effects(of tracker: ClusterConfiguration.TrackedBy, _ cases: [FailoverCase]) -> [String] {
    var lines = [heading(for: tracker)]
    guard !tracker.isPrimary else { return lines }
    let hasSingleNode = cases.count == 1
    for (index, failover) in cases.enumerated() where failover.tracks(tracker.tracker) {
      guard failover.next != nil || hasSingleNode else { continue }
      let betterNodes = cases[..<index].map(\.holder.name)
      lines.append("    " + failover.message(for: tracker.tracker, away: betterNodes))
    }
    return lines
  }

  private func heading(for tracker: ClusterConfiguration.TrackedBy) -> String {
    var heading = "  tracks \(tracker.tracker)"
    if let check = cluster.tracker(named: tracker.tracker) { heading += ": \(check.words)" }
    guard !tracker.isPrimary else { return heading }
    let sign = tracker.weight > 0 ? "+" : ""
    heading += ", weight \(sign)\(tracker.weight)"
    if tracker.isAutomatic { heading += ", computed" }
    if !tracker.nodes.isEmpty { heading += ", only on \(tracker.nodes.map(\.rawValue).joined(separator: ", "))" }
    return heading
  }
}

extension ClusterConfiguration.Tracker {
  /// The tracker in a few words: `process dockerd`, `script /usr/local/bin/check-site every 1s`.
  var words: String {
    let timing = "every \(interval.written)"
    var thresholds = ""
    if rise > 1 { thresholds += ", up after \(rise) successes" }
    if fall > 1 { thresholds += ", down after \(fall) failures" }
    switch kind {
    case .process(let check):
      let what: String =
        switch check.match {
        case .name(let name): name
        case .commandLine(let text): "with \(text.quoted) in its command line"
        }
      return "process \(what)" + (check.minimumCount > 1 ? " (at least \(check.minimumCount))" : "") + thresholds
    case .script(.shell(let text)): return "shell script \(text.quoted) \(timing)\(thresholds)"
    case .script(let program): return "script \(program.words.joined(separator: " ")) \(timing)\(thresholds)"
    case .http(let check):
      let method = check.method == "GET" ? "" : "\(check.method) "
      let socket = check.socket.map { " by \($0)" } ?? ""
      return "\(method)\(check.url)\(socket) \(timing)\(thresholds)"
    case .tcp(let service): return "connects to \(service) \(timing)\(thresholds)"
    case .unit(let name): return "unit \(name)\(thresholds)"
    case .file(let check): return (check.holdsWeight ? "the number in " : "file ") + check.path + thresholds
    case .interface(let name): return "carrier of \(name)\(thresholds)"
    case .docker(let check):
      let workload = check.workload.map { " and its \($0)" } ?? ""
      return "Docker\(workload) \(timing)\(thresholds)"
    case .swarm: return "the Swarm's quorum \(timing)\(thresholds)"
    }
  }
}
